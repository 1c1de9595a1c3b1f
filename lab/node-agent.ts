// This program runs on each lab node. It serves HTTP as every Service's backend, and relays TCP to the API server's Unix socket.
import http from "node:http"
import net from "node:net"
import { parseArgs } from "node:util"

const { values } = parseArgs({
  options: { name: { type: "string" }, "api-socket": { type: "string" }, "api-port": { type: "string" } },
})
const { name = "", "api-socket": apiSocket = "", "api-port": apiPort = "" } = values

// Node would close a connection after 6 s without a request, which a client takes for one that a move has broken.
const application = http.createServer({ keepAliveTimeout: 0 }, (request, response) => {
  response.end(`${name} answers at ${request.socket.localAddress?.replace(/^::ffff:/, "")}\n`)
})
// Listen on IPv4 and IPv6.
application.listen(80, "::")

const relay = net.createServer((client) => {
  const api = net.connect(apiSocket)
  client.pipe(api).pipe(client)
  client.on("error", () => api.destroy())
  api.on("error", () => client.destroy())
})
relay.listen(Number(apiPort), "127.0.0.1")

process.stdin.resume()
process.stdin.on("end", () => process.exit(0))
process.on("SIGTERM", () => process.exit(0))
