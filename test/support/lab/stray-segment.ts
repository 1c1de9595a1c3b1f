// Sends one TCP ACK of no connection to port 81: `node stray-segment.ts SOURCE DESTINATION DESTINATION_MAC`, in the client's
// network namespace.
import { createPacketSocketApi } from "../../../io/packet-port.ts"
import { createPollLoop } from "../../../io/poll-loop.ts"
import type { Ip } from "../../../protocols/ip.ts"
import { buildTcpFrame } from "../../../protocols/tcp/packet.ts"

const [source, destination, mac] = process.argv.slice(2) as [Ip, Ip, string]
const port = createPacketSocketApi(createPollLoop())
const links = port.interfaces()
const link = links.ok ? links.value.find(({ name }) => name === "eth0") : undefined
if (link === undefined) throw new Error("no interface: eth0")
const opened = port.open({ interfaceIndex: link.index, frames: "heartbeat" }, { frame() {}, error() {} })
if (!opened.ok) throw new Error(opened.error.message)
const ends = { source, destination, sourcePort: 1024 + (process.pid % 60_000), destinationPort: 81 }
const segment = { ...ends, sequence: 1, acknowledgement: 1, syn: false, ack: true, rst: false }
opened.value.send(buildTcpFrame(Buffer.from(mac.replaceAll(":", ""), "hex"), link.mac, segment))
process.exit(0)
