import type { Ip } from "../../protocols/ip.ts"
import { minAckTimeoutMs } from "./settings.ts"

/** The evidence against a peer, from the first unanswered ping until an ack or the verdict. */
export interface PeerSuspicion {
  /** Moves forward when this node itself was paused or cut off. */
  sinceMs: number
  pings: number
  dueMs: number
  /** When the detection time ran out. Pings from then on are the peer's last chance. */
  expiredMs?: number | undefined
  /** The senders of alerts about the peer. An alert can be replayed, so they are asked again. */
  monitors?: readonly MonitoredPeer[]
  /** Another speaker cannot reach the peer either. With `isFinal`, its detection time has run out. */
  confirmation?: { readonly by: string; readonly atMs: number; readonly isFinal: boolean } | undefined
}

const roundTripSamples = 8

/** The state of another speaker on one segment. */
export class MonitoredPeer {
  readonly name: string
  /** Undefined until one of its heartbeats has arrived. */
  mac: string | undefined
  /** Its machine's address on this segment. */
  address: Ip | undefined
  /** Its own `--detection-time`. */
  detectionMs: number | undefined
  helloMs = -Infinity
  pingedMs = -Infinity
  /** The send time of the newest ping that it has acknowledged. */
  ackedMs = -Infinity
  /** When that ack arrived. */
  heardMs = -Infinity
  /** When another speaker last asked about it. */
  queriedMs = -Infinity
  suspicion: PeerSuspicion | undefined
  /** Set when it has missed several pings in a row. That alone moves nothing. */
  silentSinceMs: number | undefined
  /** The evidence that it has been silent for its detection time. `isOwnFault`: this node was cut off itself. */
  failure: { readonly reasons: readonly string[]; readonly isOwnFault: boolean } | undefined
  /** Until then, heartbeats tell it that it was replaced. */
  replacedUntilMs = 0
  /** Its last ack said that this node was replaced. */
  reportsReplaced = false
  readonly #roundTripsMs: number[] = []

  constructor(name: string) {
    this.name = name
  }

  addRoundTrip(ms: number): void {
    if (this.#roundTripsMs.push(ms) > roundTripSamples) this.#roundTripsMs.shift()
  }

  get timeoutMs(): number {
    return Math.max(minAckTimeoutMs, 1.5 * Math.max(...this.#roundTripsMs))
  }

  get isSilent(): boolean {
    return this.silentSinceMs !== undefined
  }

  get isResponsive(): boolean {
    return this.ackedMs > -Infinity && !this.isSilent
  }
}
