// `arp-delay.ts INTERFACE ADDRESS SECONDS [EVERY_MS]`: sends ARP requests, and prints the longest wait for a reply in ms.
import { createPacketSocketApi } from "../../../io/packet-port.ts"
import { createPollLoop } from "../../../io/poll-loop.ts"
import { buildArpRequestFrame, decodeArpClaim } from "../../../protocols/arp/claim.ts"
import { parseIp } from "../../../protocols/ip.ts"

const [name, address = "", seconds, everyMs = "20"] = process.argv.slice(2)
const loop = createPollLoop()
const port = createPacketSocketApi(loop)
const links = port.interfaces()
const link = links.ok ? links.value.find((one) => one.name === name) : undefined
const target = parseIp(address)
if (link === undefined || target === undefined) throw new Error("Usage: arp-delay.ts INTERFACE ADDRESS SECONDS")

let sentMs: number | undefined
let maxMs = 0
function endWait(): void {
  if (sentMs !== undefined) maxMs = Math.max(maxMs, performance.now() - sentMs)
  sentMs = undefined
}
const socket = port.open(
  { interfaceIndex: link.index, frames: "arp-claim" },
  {
    frame(bytes) {
      const claim = decodeArpClaim(bytes)
      if (claim.ok && claim.value.ip === target && !claim.value.gratuitous) endWait()
    },
    error: (error) => console.error(error.message),
  },
)
if (!socket.ok) throw new Error(socket.error.message)
const request = buildArpRequestFrame({
  mac: link.mac,
  senderIp: parseIp(link.addresses[0]?.address ?? ""),
  target,
  to: undefined,
})
const send = () => {
  loop.timers.after(Number(everyMs), send)
  sentMs ??= performance.now()
  socket.value.send(request)
}
loop.timers.after(200, send)
loop.timers.after(Number(seconds) * 1000, () => {
  endWait()
  console.log(maxMs)
  process.exit()
})
