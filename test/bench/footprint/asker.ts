// `asker.ts INTERFACE ADDRESS EVERY_MS` sends ARP requests for the address until it is killed.
import { createPacketSocketApi } from "../../../io/packet-port.ts"
import { createPollLoop } from "../../../io/poll-loop.ts"
import { buildArpRequestFrame } from "../../../protocols/arp/claim.ts"
import { parseIp } from "../../../protocols/ip.ts"

const [name, address = "", everyMs] = process.argv.slice(2)
const loop = createPollLoop()
const port = createPacketSocketApi(loop)
const links = port.interfaces()
const link = links.ok ? links.value.find((one) => one.name === name) : undefined
const target = parseIp(address)
if (link === undefined || target === undefined) throw new Error("Usage: asker.ts INTERFACE ADDRESS EVERY_MS")

const socket = port.open(
  { interfaceIndex: link.index, frames: "arp-claim" },
  { frame: () => undefined, error: (error) => console.error(error.message) },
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
  socket.value.send(request)
}
send()
