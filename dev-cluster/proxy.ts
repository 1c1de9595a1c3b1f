import { connect, createServer, type Server } from "node:net"
import { pipeline } from "node:stream"
import { fileURLToPath } from "node:url"
import { forkIn, killed } from "./process.ts"

/**
 * The API server listens in a network namespace, and people sit outside. A listener belongs to the namespace that it was
 * opened in, and a connection to that of the process that makes it: so a port of the machine's loopback is opened here and
 * handed to a process inside, which passes on what it accepts there.
 */
export interface Door {
  /** On 127.0.0.1. */
  readonly port: number
  /** Lets people in, to this address inside. */
  open(to: { readonly host: string; readonly port: number }): void
  close(): Promise<void>
}

export async function door(namespace: string): Promise<Door> {
  const server = createServer()
  await new Promise<void>((resolve, reject) => {
    server.on("error", reject)
    server.listen(0, "127.0.0.1", resolve)
  })
  const address = server.address()
  const port = typeof address === "object" && address !== null ? address.port : 0
  const child = forkIn(namespace, fileURLToPath(import.meta.url))
  return {
    port,
    open(to) {
      child.send(to, server, () => server.close())
    },
    async close() {
      server.close()
      await killed(child)
    },
  }
}

if (process.send !== undefined && process.argv[1] === fileURLToPath(import.meta.url)) {
  process.on("message", ({ host, port }: { host: string; port: number }, outside: unknown) => {
    ;(outside as Server).on("connection", (client) => {
      const inside = connect({ host, port })
      pipeline(client, inside, client, () => undefined)
    })
  })
  process.on("disconnect", () => process.exit())
}
