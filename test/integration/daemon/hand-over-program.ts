// Takes over from an FRR that has a connection to each endpoint in the arguments, and prints the peers that the speaker awaits.
//
//     hand-over-program.ts NEIGHBORS-AS-JSON [ADDRESS,PORT...]
import { once } from "node:events"
import net from "node:net"
import { noLog } from "../../../common/log.ts"
import { ok } from "../../../common/result.ts"
import { takeOverFromFrrK8s } from "../../../daemon/frr/hand-over.ts"

const [neighbors = "", ...endpoints] = process.argv.slice(2)
const sockets: net.Socket[] = []
for (const [host = "", port] of endpoints.map((text) => text.split(","))) {
  const router = net.createServer((socket) => socket.resume()).listen(Number(port), host)
  await once(router, "listening")
  const socket = net.connect(Number(port), host)
  await once(socket, "connect")
  sockets.push(socket)
}

const stored = { spec: { bgp: { routers: [{ neighbors: JSON.parse(neighbors) as unknown }] } } }
const host = { desire: () => undefined, follow: () => ({ stop: () => undefined }) }
// The speaker logs when it begins to wait for FRR to close its connections.
const log = { ...noLog, info: () => sockets.map((socket) => socket.end()) }
const place = { namespace: "frr-k8s-system", nodeName: "a" }
const { peers } = await takeOverFromFrrK8s({ request: async () => ok(stored) }, host, place, log)
process.stdout.write(peers.join(" "), () => process.exit())
