// Sends hand-made TCP segments with 1,000 bytes from eth0: `node send-segments.ts DESTINATION_MAC COUNT SEGMENTS_AS_JSON`. Each of the COUNT
// rounds raises the source ports by one.
import { createPacketSocketApi } from "../../../io/packet-port.ts"
import { createPollLoop } from "../../../io/poll-loop.ts"
import { buildTcpFrame, type TcpSegment } from "../../../protocols/tcp/packet.ts"

const [mac = "", count, segments = ""] = process.argv.slice(2)
const port = createPacketSocketApi(createPollLoop())
const links = port.interfaces()
const link = links.ok ? links.value.find(({ name }) => name === "eth0") : undefined
if (link === undefined) throw new Error("no interface: eth0")
const opened = port.open({ interfaceIndex: link.index, frames: "heartbeat" }, { frame() {}, error() {} })
if (!opened.ok) throw new Error(opened.error.message)
const to = Buffer.from(mac.replaceAll(":", ""), "hex")
const data = new Uint8Array(1_000)
const parsed = JSON.parse(segments) as readonly TcpSegment[]
for (let round = 0; round < Number(count); round++)
  for (const segment of parsed)
    opened.value.send(buildTcpFrame(to, link.mac, { ...segment, sourcePort: segment.sourcePort + round }, data))
process.exit(0)
