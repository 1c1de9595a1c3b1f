// `node listener.ts INTERFACE` records gratuitous ARP. For each input line, it prints when each MAC first announced
// each address since the previous line. Times are CLOCK_MONOTONIC.
import { createInterface } from "node:readline"
import { createPacketSocketApi } from "../../../io/packet-port.ts"
import { createPollLoop } from "../../../io/poll-loop.ts"
import { decodeArpClaim } from "../../../protocols/arp/claim.ts"
import { formatMac } from "../../../protocols/ethernet/mac.ts"

export interface FirstAnnouncements {
  /** The time of the first announcement, by MAC and address. */
  readonly announced: Readonly<Record<string, Readonly<Record<string, number>>>>
  readonly frames: number
}

const [name] = process.argv.slice(2)
const loop = createPollLoop()
const port = createPacketSocketApi(loop)
const links = port.interfaces()
const link = links.ok ? links.value.find((one) => one.name === name) : undefined
if (link === undefined) throw new Error(`no interface ${name}`)

const nowMs = () => Number(process.hrtime.bigint()) / 1e6
let announced: Record<string, Record<string, number>> = {}
let frames = 0
const opened = port.open(
  { interfaceIndex: link.index, frames: "arp-claim" },
  {
    frame(bytes) {
      const claim = decodeArpClaim(bytes)
      if (!claim.ok || !claim.value.gratuitous) return
      frames++
      const mac = formatMac(claim.value.mac)
      announced[mac] ??= {}
      announced[mac][claim.value.ip] ??= nowMs()
    },
    error: (error) => process.stderr.write(`${error.message}\n`),
  },
)
if (!opened.ok) throw new Error(opened.error.message)
createInterface({ input: process.stdin })
  .on("line", () => {
    const result: FirstAnnouncements = { announced, frames }
    announced = {}
    frames = 0
    process.stdout.write(`${JSON.stringify(result)}\n`)
  })
  .on("close", () => process.exit(0))
