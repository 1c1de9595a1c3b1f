import { connect, createServer, type Server } from "node:net"
import { pipeline } from "node:stream"
import { fileURLToPath } from "node:url"
import { forkInNamespace, killAndWait } from "./process.ts"

/** A TCP proxy that listens on the host's 127.0.0.1. A child process forwards the connections inside a network namespace. */
export interface NamespaceProxy {
  /** The listening port on 127.0.0.1. */
  readonly port: number
  /** Starts forwarding the proxy's TCP connections to the given host and port inside the network namespace. */
  open(to: { readonly host: string; readonly port: number }): void
  close(): Promise<void>
}

export async function startNamespaceProxy(namespace: string): Promise<NamespaceProxy> {
  const server = createServer()
  await new Promise<void>((resolve, reject) => {
    server.on("error", reject)
    server.listen(0, "127.0.0.1", resolve)
  })
  const address = server.address()
  const port = typeof address === "object" && address !== null ? address.port : 0
  const child = forkInNamespace(namespace, fileURLToPath(import.meta.url))
  return {
    port,
    open(to) {
      child.send(to, server, () => server.close())
    },
    async close() {
      server.close()
      await killAndWait(child)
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
