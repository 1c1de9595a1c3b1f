import type { MonitoredPeer } from "./peer.ts"
import { monitorsPerNode } from "./settings.ts"

/** The peers that have not failed, in name order. It starts after this node, and wraps around. */
export class Ring {
  /** The first peers, which this node pings. */
  subjects: readonly MonitoredPeer[] = []
  /** The last peers, which ping this node. */
  monitors: readonly MonitoredPeer[] = []
  #peers: readonly MonitoredPeer[] = []

  get size(): number {
    return this.#peers.length
  }

  isSubject(peer: MonitoredPeer): boolean {
    return this.subjects.includes(peer)
  }

  /** Adds the peer, unless it is in the ring. `self` is this node's name. */
  add(peer: MonitoredPeer, self: string): void {
    if (this.#peers.includes(peer)) return
    const next = this.#peers.findIndex((other) => precedes(peer.name, other.name, self))
    this.#set(this.#peers.toSpliced(next < 0 ? this.size : next, 0, peer))
  }

  delete(peer: MonitoredPeer): void {
    this.#set(this.#peers.filter((other) => other !== peer))
  }

  #set(peers: readonly MonitoredPeer[]): void {
    this.#peers = peers
    this.subjects = peers.slice(0, monitorsPerNode)
    this.monitors = peers.slice(-monitorsPerNode)
  }
}

function precedes(a: string, b: string, self: string): boolean {
  const isWrapped = (name: string) => name < self
  if (isWrapped(a) === isWrapped(b)) return a < b
  return isWrapped(b)
}
