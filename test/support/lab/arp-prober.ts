// Sends ARP requests for an address at an interval, and prints a line whenever the replying MAC changes: `node arp-prober.ts
// INTERFACE ADDRESS EVERY_MS`, in the client's network namespace. Times are CLOCK_MONOTONIC, which all processes of a machine
// share. With an interval of 0, it asks only until it has a reply, and then follows announcements.
import { createPacketSocketApi } from "../../../io/packet-port.ts"
import { createPollLoop } from "../../../io/poll-loop.ts"
import { buildArpRequestFrame, decodeArpClaim } from "../../../protocols/arp/claim.ts"
import { formatMac } from "../../../protocols/ethernet/mac.ts"
import { parseIp } from "../../../protocols/ip.ts"

const [name, address = "", every = "10"] = process.argv.slice(2)
const target = parseIp(address)
if (target === undefined) throw new Error(`no address: ${address}`)
const loop = createPollLoop()
const port = createPacketSocketApi(loop)
const links = port.interfaces()
const link = links.ok ? links.value.find((one) => one.name === name) : undefined
if (link === undefined) throw new Error(`no interface: ${name}`)

const isPassive = every === "0"
let last = ""
const monotonicMs = () => Number(process.hrtime.bigint()) / 1e6
const opened = port.open(
  { interfaceIndex: link.index, frames: "arp-claim" },
  {
    frame(bytes) {
      const claim = decodeArpClaim(bytes)
      if (!claim.ok || claim.value.ip !== target || (claim.value.gratuitous && !isPassive)) return
      const mac = formatMac(claim.value.mac)
      if (mac === last) return
      last = mac
      process.stdout.write(`${JSON.stringify({ atMs: monotonicMs(), mac })}\n`)
    },
    error: (error) => process.stderr.write(`${error.message}\n`),
  },
)
if (!opened.ok) throw new Error(opened.error.message)
const socket = opened.value
const frame = buildArpRequestFrame({ mac: link.mac, senderIp: parseIp("192.0.2.100"), target, to: undefined })
const sendRequest = () => {
  if (isPassive && last !== "") return
  loop.timers.after(isPassive ? 100 : Number(every), sendRequest)
  socket.send(frame)
}
sendRequest()
process.stdin.resume()
process.stdin.on("end", () => process.exit(0))
