// Finds the longest delays of ARP replies and BFD packets. The times are the kernel's, so a slow observer adds nothing.
import path from "node:path"
import { createInterface } from "node:readline"
import { apiAddress } from "../../support/bundled/network.ts"
import { startProgram } from "../../support/bundled/router.ts"

/** The interval of ARP requests and BFD packets. A pause of a thread is underestimated by at most this much. */
export const probeMs = 10

/** Sends ARP requests for `address`, and watches the bridge. The returned function describes the time since its last call. */
export function watchDelays(address: string): () => string {
  startProgram(process.execPath, path.join(import.meta.dirname, "asker.ts"), "lan", address, String(probeMs))
  const filter = `(arp host ${address} and arp host ${apiAddress}) or (udp dst port 3784 and dst ${apiAddress})`
  const lastBfdMs = new Map<string, number>()
  let askedMs: number | undefined
  const delays = { "ARP replies": [] as number[], "BFD packets": [] as number[] }
  createInterface(startProgram("tcpdump", "-Z", "root", "-lnqtt", "-i", "lan", filter).stdout).on("line", (line) => {
    const [seconds, protocol, word = ""] = line.split(" ")
    const atMs = Number(seconds) * 1000
    if (protocol === "IP") {
      delays["BFD packets"].push(Math.max(0, atMs - (lastBfdMs.get(word) ?? atMs) - probeMs))
      lastBfdMs.set(word, atMs)
    } else if (word === "Request") askedMs ??= atMs
    else if (askedMs !== undefined) {
      delays["ARP replies"].push(atMs - askedMs)
      askedMs = undefined
    }
  })
  return () =>
    Object.entries(delays)
      .map(([name, all]) => {
        const taken = all.splice(0)
        const maxMs = taken.reduce((a, b) => Math.max(a, b), 0)
        return `${taken.length} ${name}, ${taken.filter((ms) => ms > 20).length} over 20 ms late, at most ${maxMs.toFixed(1)}`
      })
      .join("; ")
}
