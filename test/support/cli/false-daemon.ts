import { once } from "node:events"
import http from "node:http"
import net from "node:net"
import type { ExecutionContext } from "ava"

/** Starts a server, and returns a port-forwarded endpoint for it. Such a connection has no socket timeout. */
export async function serve(t: ExecutionContext, respond: (response: http.ServerResponse) => void) {
  const server = http.createServer((_request, response) => respond(response)).listen(0, "127.0.0.1")
  t.teardown(() => server.close().closeAllConnections())
  await once(server, "listening")
  const { port } = server.address() as net.AddressInfo
  return { name: "node-1", connect: () => Promise.resolve(net.connect(port, "127.0.0.1")) }
}

/** Yields copies of a JSON value in which one member, at any depth, is missing or of another type. */
export function* listDamaged(value: unknown): Generator {
  if (typeof value !== "object" || value === null) return
  for (const [key, member] of Object.entries(value))
    for (const other of [undefined, null, "x", 1e300, {}, ...listDamaged(member)])
      yield Object.assign(Array.isArray(value) ? [] : {}, value, { [key]: other })
}
