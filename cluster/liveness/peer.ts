import type { Ip } from "../../protocols/ip.ts"
import { LossyPath } from "./lossy-path.ts"
import { minAckTimeoutMs } from "./settings.ts"
import { Suspicion } from "./suspicion.ts"

/*
 * The phases of a peer. A healthy one is a suspect from each ping until its ack.
 *
 *            ping              six pings missed, or              detection time over, and
 *                              another speaker's verdict         the fault is not ours
 *   unseen ────────► suspect ───────────────────────────► silent ────────────────────────► failed
 *                     ▲   │                                 │                                │
 *                ping │   │ ack                             │ ack                            │ ack
 *                     │   ▼                                 │                                │
 *                   responsive ◄────────────────────────────┴────────────────────────────────┘
 *
 * A peer on which nothing depends any more is acquitted without an ack. It returns to where it was before the ping.
 */
type PeerPhase =
  /** It has acknowledged no ping. Its other heartbeats prove nothing, because they can be replayed. */
  | { readonly kind: "unseen" }
  | { readonly kind: "responsive" }
  | { readonly kind: "suspect"; readonly suspicion: Suspicion }
  /** Another node may stand in for it, but no address moves. `sinceMs` is the time of the first missed ping. */
  | { readonly kind: "silent"; readonly sinceMs: number; readonly suspicion: Suspicion }
  /** It has left the ring, and its addresses may move. */
  | { readonly kind: "failed"; readonly sinceMs: number; readonly failure: Failure }

interface Failure {
  /** The evidence, as short statements. */
  readonly reasons: readonly string[]
  /** This node was cut off itself, so other speakers must not rely on the verdict. */
  readonly isOwnFault: boolean
}

const roundTripSamples = 8
/** Of acks that are closer together, only the last is a sample. The sender's rate limit spreads them a little. */
const sameBatchMs = 50

/** The state of another speaker on one segment. */
export class MonitoredPeer {
  readonly name: string
  /** Undefined until one of its heartbeats has arrived. */
  mac: string | undefined
  /** Its machine's address on this segment. */
  address: Ip | undefined
  /** Its own `--detection-time`. */
  detectionMs: number | undefined
  readonly path = new LossyPath()
  helloMs = -Infinity
  pingedMs = -Infinity
  /** The send time of the newest ping that it has acknowledged. */
  ackedMs = -Infinity
  /** When that ack arrived. */
  heardMs = -Infinity
  /** When another speaker last asked about it. */
  queriedMs = -Infinity
  /** Until then, heartbeats tell it that it was replaced. */
  replacedUntilMs = 0
  /** Its last ack said that this node was replaced. */
  reportsReplaced = false
  hasBeenSilent = false
  #phase: PeerPhase = { kind: "unseen" }
  readonly #roundTripsMs: number[] = []

  constructor(name: string) {
    this.name = name
  }

  get phase(): PeerPhase["kind"] {
    return this.#phase.kind
  }

  /** Defined while it is suspect or silent. */
  get suspicion(): Suspicion | undefined {
    return "suspicion" in this.#phase ? this.#phase.suspicion : undefined
  }

  /** Defined while it is silent or has failed. */
  get silentSinceMs(): number | undefined {
    return "sinceMs" in this.#phase ? this.#phase.sinceMs : undefined
  }

  get failure(): Failure | undefined {
    return this.#phase.kind === "failed" ? this.#phase.failure : undefined
  }

  /** True if no ping awaits its ack. */
  get isIdle(): boolean {
    return this.phase === "unseen" || this.phase === "responsive"
  }

  /** A failed peer is still silent. */
  get isSilent(): boolean {
    return this.phase === "silent" || this.phase === "failed"
  }

  /** A suspect that has answered before gets the benefit of the doubt. */
  get isResponsive(): boolean {
    return this.phase === "responsive" || (this.phase === "suspect" && this.hasAcked)
  }

  get hasAcked(): boolean {
    return this.ackedMs > -Infinity
  }

  /** How long to wait for one ack. */
  get timeoutMs(): number {
    return Math.max(minAckTimeoutMs, 1.5 * Math.max(...this.#roundTripsMs))
  }

  /** Call it before `heardMs` is updated. */
  addRoundTrip(sentMs: number, nowMs: number): void {
    // After a pause, a speaker answers all waiting pings at once. Their delays would slow its next failover by seconds.
    if (nowMs - this.heardMs < sameBatchMs) this.#roundTripsMs.pop()
    if (this.#roundTripsMs.push(nowMs - sentMs) > roundTripSamples) this.#roundTripsMs.shift()
  }

  /** Unseen or responsive → suspect. */
  suspect(nowMs: number, timeoutMs: number): void {
    if (this.isIdle) this.#phase = { kind: "suspect", suspicion: new Suspicion(nowMs, timeoutMs) }
  }

  /** Suspect → silent. */
  markSilent(): void {
    if (this.#phase.kind !== "suspect") return
    const { suspicion } = this.#phase
    this.hasBeenSilent = true
    this.#phase = { kind: "silent", sinceMs: suspicion.sinceMs, suspicion }
  }

  /** Silent → failed. */
  fail(failure: Failure): void {
    if (this.#phase.kind === "silent") this.#phase = { kind: "failed", sinceMs: this.#phase.sinceMs, failure }
  }

  /** Any phase → responsive, or unseen if it has never answered. */
  acquit(): void {
    this.#phase = { kind: this.hasAcked ? "responsive" : "unseen" }
  }
}
