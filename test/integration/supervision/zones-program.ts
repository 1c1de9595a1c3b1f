// Sends to this host's own fe80::1 on an interface. Prints the source that the receiver sees, or an error.
//
//     zones-program.ts tcp|bound-tcp|udp INTERFACE
import dgram from "node:dgram"
import { once } from "node:events"
import net from "node:net"
import type { NetworkError } from "../../../common/host-network.ts"
import { prepareTcp } from "../../../io/tcp-socket.ts"
import { connectTcp, createTcpConnector } from "../../../supervision/real-tcp.ts"
import { openUdp } from "../../../supervision/real-udp.ts"

const [transport, device = ""] = process.argv.slice(2)
const to = { address: `fe80::1%${device}`, port: 1790, timeoutMs: 30_000 }
const finish = (text = "") => void process.stdout.write(text, () => process.exit())
const fail = (error: NetworkError | undefined) => finish(error?.message)

if (transport === "udp") {
  const receiver = dgram.createSocket("udp6", (_, from) => finish(from.address))
  await once(receiver.bind(to.port), "listening")
  const sender = await openUdp({ address: to.address, port: 0 }, { datagram: () => {}, error: fail })
  if (sender.ok) sender.value.send(Uint8Array.of(1), to)
  else fail(sender.error)
} else {
  const receiver = net.createServer((socket) => finish(socket.remoteAddress))
  await once(receiver.listen(to.port), "listening")
  const handlers = { opened: () => {}, data: () => {}, closed: fail }
  if (transport === "tcp") connectTcp(to, handlers)
  else createTcpConnector(prepareTcp)({ ...to, address: "fe80::1", device }, handlers)
}
