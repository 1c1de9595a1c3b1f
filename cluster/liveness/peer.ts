import type { FailureCause } from "../../protocols/heartbeat/message.ts"
import { minAckTimeoutMs } from "./settings.ts"

/**
 * The evidence that a peer speaker has failed. It is collected from the first unanswered heartbeat ping until the speaker answers
 * or is declared down.
 */
export interface PeerSuspicion {
  readonly sinceMs: number
  pings: number
  /** When to next ping the unresponsive speaker or declare it down. */
  dueMs: number
  port?: "accepts" | "refused"
  /** The type of failure that this node's pings and TCP probes indicate. Absent while it is too early to tell. */
  cause?: FailureCause
  /** When this node last checked that its own network link works, by sending ARP or NDP requests to its neighbors. */
  linkTestMs?: number
  /** True if this node has tested its own link with ARP or NDP requests and got no reply. */
  hasLinkTestFailed?: boolean
  /**
   * The other speakers that monitor the suspected speaker and have broadcast an alert that it is unresponsive.
   * An attacker could replay an old alert, so this node pings these speakers to get a fresh confirmation.
   */
  monitors?: readonly MonitoredPeer[]
  /**
   * A report from another node (`by`) that also cannot reach the suspected speaker. `isConfirmed` is true if the reporting node
   * has already declared that speaker down.
   */
  confirmation?: { readonly by: string; readonly cause: FailureCause; readonly isConfirmed: boolean }
}

/** Why another speaker is considered down on a layer 2 network segment. */
export interface PeerFailure {
  readonly cause: FailureCause
  readonly reasons: readonly string[]
}

const roundTripSamples = 8

/** The failure detector's state for one other speaker on one segment. */
export class MonitoredPeer {
  readonly name: string
  /** The peer's MAC. Undefined until one of its heartbeats has been seen. */
  mac: string | undefined
  /** When the last heartbeat from this speaker arrived. It may have been a replayed frame, so it is no proof of life. */
  lastSeenMs = -Infinity
  /** When the peer's last hello (its discovery broadcast) arrived. */
  helloMs = -Infinity
  /** When this node last pinged the peer. */
  pingedMs = -Infinity
  /** Send time of the newest ping that the peer has acknowledged. */
  ackedMs = -Infinity
  /** The number of heartbeat pings since the peer's last reply. A pause or link outage of this node does not reset the count. */
  unansweredPings = 0
  /** When this node was last asked to confirm that this speaker is down. */
  queriedMs = -Infinity
  suspicion: PeerSuspicion | undefined
  failure: PeerFailure | undefined
  /** True if the network seems to drop this speaker's heartbeats. Missing heartbeats then cause no failover. */
  isFiltered = false
  /**
   * True once the speaker's gossip port has accepted a TCP connection.
   * Until then, failed TCP probes do not count against the speaker, because a firewall may block the port.
   */
  isPortOpen = false
  nextPortProbeMs = 0
  /**
   * When the peer's node last accepted or refused a TCP connection to its gossip port. Either response shows that the
   * node's kernel is running, even if the speaker has crashed.
   */
  kernelSeenMs = -Infinity
  /** How often this node has declared this speaker down. The count wraps from 255 to 1, because 0 means never. */
  downCount = 0
  /** The number of past failures of this node, as counted by the other speaker and sent in its last heartbeat reply. */
  remoteDownCount = 0
  readonly #roundTripsMs: number[] = []

  constructor(name: string) {
    this.name = name
  }

  addRoundTrip(ms: number): void {
    if (this.#roundTripsMs.push(ms) > roundTripSamples) this.#roundTripsMs.shift()
  }

  /** The ack timeout: one and a half times the longest recent round trip. */
  get timeoutMs(): number {
    return Math.max(minAckTimeoutMs, 1.5 * Math.max(...this.#roundTripsMs))
  }

  /** The confirmed or suspected cause of the peer's failure to answer this node. Undefined while the peer answers. */
  get cause(): FailureCause | undefined {
    return this.failure?.cause ?? this.suspicion?.cause
  }

  get isResponsive(): boolean {
    return this.ackedMs > -Infinity && this.cause === undefined
  }
}
