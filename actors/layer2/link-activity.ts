import { setLruEntry } from "../../common/collections.ts"
import { formatMac } from "../../protocols/ethernet/mac.ts"
import { type Ip, ipFromBytes } from "../../protocols/ip.ts"

/** Byte range of the sender's IP address in an ARP request and in a Neighbor Solicitation. */
const senderRange = { arp: [28, 32], ndp: [22, 38] } as const
/** The sender of an ARP or NDP request is recorded at most once in this interval, to limit the CPU use under load. */
const sampleIntervalMs = 100
const maxNeighbors = 8
const arpOperationAt = 21

/** Tracks the ARP and NDP packets that an interface receives. Incoming packets prove that this node's own link works. */
export class LinkActivity {
  /** When the last ARP or NDP packet arrived. A recent packet proves that this node's own link works. */
  receivedMs = -Infinity
  /** The last hosts that sent a request, newest first. This node asks them to test its own link. */
  neighbors: readonly { readonly ip: Ip; readonly mac: string }[] = []
  /** When the last request of each family arrived. */
  readonly askedMs = { ipv4: -Infinity, ipv6: -Infinity }
  /** Set by the watch. Called for each request that was answered. */
  onReply: ((ip: Ip, requesterMac: string) => void) | undefined
  /** The last senders of a broadcast, by MAC. */
  readonly #broadcastMs = new Map<string, number>()
  #sampledMs = -Infinity

  /** Returns when the last broadcast ARP packet of a host other than `mac` arrived. */
  getBroadcastMs(mac: string): number {
    return Math.max(...this.#broadcastMs.entries().map(([sender, atMs]) => (sender === mac ? -Infinity : atMs)))
  }

  onRequest(protocol: "arp" | "ndp", frame: Uint8Array, nowMs: number): void {
    this.receivedMs = nowMs
    if (protocol === "ndp") this.askedMs.ipv6 = nowMs
    else if (frame[arpOperationAt] === 1) this.askedMs.ipv4 = nowMs
    if (nowMs - this.#sampledMs < sampleIntervalMs) return
    this.#sampledMs = nowMs
    const mac = formatMac(frame.subarray(6, 12))
    if (frame[0] === 0xff) setLruEntry(this.#broadcastMs, mac, nowMs, 2)
    const ip = ipFromBytes(frame.subarray(senderRange[protocol][0], senderRange[protocol][1]))
    const isAnnouncement = protocol === "arp" && ip === ipFromBytes(frame.subarray(38, 42))
    if (ip === undefined || isAnnouncement || ip === "0.0.0.0" || ip === "::") return
    const others = this.neighbors.filter((neighbor) => neighbor.ip !== ip)
    this.neighbors = [{ ip, mac }, ...others].slice(0, maxNeighbors)
  }
}
