import type { PassTableApi, TrackedState } from "../../common/pass-table.ts"
import type { Ip } from "../../protocols/ip.ts"

/** The shortest pause between two scans of conntrack. Among many entries it is longer, so that scans take 2 % of the time. */
const pauseMs = 5_000
const pauseFactor = 50
/** After a scan that has found no proof, or has failed. */
const idlePauseMs = 60_000
/** A client's connection proves for this long that netfilter handles Services here. A new one is looked for after a sixth of it. */
export const proofMs = 3_600_000

/**
 * Scans one family's conntrack entries for two purposes:
 * - It deletes the closed connections of addresses that this node does not announce. A client may use the port again on another
 *   node, and if the address returned, conntrack would take that connection for the closed one, so that it would not be passed.
 * - It looks for a client's connection that was translated from a Service address, which an eBPF program would have taken before netfilter.
 */
export class Sweeper {
  /** When a client's connection was last seen. */
  seenMs = Number.NEGATIVE_INFINITY
  /** For each Service address, whether this node announces it. */
  readonly #addresses = new Map<string, boolean>()
  #announced = 0
  /** See `DrainingAddress.isOwn`. */
  #own: string | undefined
  /** The addresses that this node does not announce, but may still have connections of. */
  #left = new Set<string>()
  #nextMs = 0
  #nextLookMs = 0

  /** Undefined removes the address. Only the start finds connections of an address that this speaker has never announced. */
  set(address: Ip, isAnnounced: boolean | undefined, isOwn = false): void {
    if (isOwn) this.#own = address
    const before = this.#addresses.get(address)
    this.#announced += Number(isAnnounced === true) - Number(before === true)
    if (isAnnounced === undefined) this.#addresses.delete(address)
    else this.#addresses.set(address, isAnnounced)
    if (isAnnounced !== false) this.#left.delete(address)
    else if (before === true || this.#nextMs === 0) this.#left.add(address)
  }

  /** Scans if that is needed and due. `createTest` returns a test of whether a source is a client, and not this node's own Pod. */
  run(
    scan: PassTableApi["scanConnections"],
    createTest: () => (source: string) => boolean,
    needsProof: boolean,
    nowMs: () => number,
  ): void {
    const fromMs = nowMs()
    const looks = needsProof && this.#announced > 0 && fromMs >= Math.max(this.seenMs + proofMs / 6, this.#nextLookMs)
    if (fromMs < this.#nextMs || (this.#left.size === 0 && !looks)) return
    const [isClient, open] = [createTest(), new Set<string>()]
    const visit = (source: string, destination: string, state: TrackedState, isTranslated: boolean) => {
      const isLeft = this.#left.has(destination)
      const isProof =
        isTranslated && this.seenMs < fromMs && this.#addresses.has(destination) && destination !== this.#own
      if (!(isLeft || isProof) || !isClient(source)) return false
      if (isProof) this.seenMs = fromMs
      if (isLeft && state !== "closed") open.add(destination)
      return isLeft && state === "closed"
    }
    const { ok } = scan(visit)
    if (ok) this.#left = open
    this.#nextMs = nowMs() + Math.max(ok ? pauseMs : idlePauseMs, pauseFactor * (nowMs() - fromMs))
    this.#nextLookMs = fromMs + idlePauseMs
  }
}
