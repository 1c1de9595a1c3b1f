import { type Ip, ipFromBytes } from "../../protocols/ip.ts"

/** Byte range of the sender's IP address in an ARP request and in a Neighbor Solicitation. */
const senderRange = { arp: [28, 32], ndp: [22, 38] } as const
/** The sender of an ARP or NDP request is recorded at most once in this interval, to limit the CPU use under load. */
const sampleIntervalMs = 100

/** Tracks the ARP and NDP packets that an interface receives. Incoming packets prove that this node's own link works. */
export class LinkActivity {
  /** When the last ARP or NDP packet arrived. A recent packet proves that this node's own link works. */
  receivedMs = -Infinity
  /** The last two hosts that sent an ARP or NDP request. This node probes them to check that its own link works. */
  neighbors: readonly Ip[] = []
  #sampledMs = -Infinity

  onRequest(protocol: "arp" | "ndp", frame: Uint8Array, nowMs: number): void {
    this.receivedMs = nowMs
    if (nowMs - this.#sampledMs < sampleIntervalMs) return
    this.#sampledMs = nowMs
    const ip = ipFromBytes(frame.subarray(senderRange[protocol][0], senderRange[protocol][1]))
    const isAnnouncement = protocol === "arp" && ip === ipFromBytes(frame.subarray(38, 42))
    if (ip === undefined || isAnnouncement || ip === "0.0.0.0" || ip === "::" || ip === this.neighbors[0]) return
    // Remember the last two ARP or NDP senders as targets for testing this node's link.
    // Two are needed, because one of the senders could be the node that failed.
    this.neighbors = [ip, ...this.neighbors.slice(0, 1)]
  }
}
