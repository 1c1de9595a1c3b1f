import type { FailureCause } from "../../protocols/heartbeat/message.ts"
import { heartbeatIntervalMs, minMissedPings, minAckTimeoutMs, pauseToleranceMs, peerDiscoveryMs } from "./settings.ts"

/** This node's own observations of a peer that has stopped answering pings. */
export interface SilenceEvidence {
  readonly missedPings: number
  /** Time since the first unanswered ping. */
  readonly silentMs: number
  /** How long to wait for the peer speaker to acknowledge a heartbeat ping. */
  readonly timeoutMs: number
  /**
   * The result of a TCP probe of the peer's gossip port.
   * - `unknown`: the port is not known to be open, so a firewall may block it.
   * - `no-answer`: the port was open earlier, but does not respond now.
   */
  readonly port: "unknown" | "no-answer" | "accepts" | "refused"
  /** Whether the peer has ever been seen on this segment. */
  readonly wasSeen: boolean
}

/** Returns the interval between repeated pings to a peer that does not answer, for a given ack timeout. */
export const computeRetryIntervalMs = (timeoutMs: number): number =>
  Math.min(heartbeatIntervalMs, Math.max(minAckTimeoutMs, timeoutMs / 4))

/** Returns how long a peer speaker must leave heartbeat pings unanswered before this node considers it failed. */
export function computeDeadlineMs(silentPeer: SilenceEvidence): number {
  const { timeoutMs, port, wasSeen } = silentPeer
  const retriesMs = 2 * timeoutMs + (minMissedPings - 2) * computeRetryIntervalMs(timeoutMs)
  if (!wasSeen) return retriesMs + peerDiscoveryMs
  // Allow extra time for a stalled speaker process, unless a TCP probe shows that the whole node is unreachable.
  return port === "no-answer" ? retriesMs : retriesMs + pauseToleranceMs
}

/** Returns why the peer has failed, as seen from this node, or undefined if it is too early to say. */
export function classifySilence(evidence: SilenceEvidence): FailureCause | undefined {
  const { missedPings, silentMs, port, wasSeen } = evidence
  if (port === "refused" && missedPings >= minMissedPings - 2) return "process-dead"
  if (missedPings < minMissedPings || silentMs < computeDeadlineMs(evidence)) return undefined
  if (!wasSeen) return "not-on-segment"
  return port === "no-answer" ? "node-gone" : "heartbeat-timeout"
}

const causes: Readonly<Record<FailureCause, string>> = {
  "process-dead": "the speaker that announced the address has died",
  "node-gone": "the node that announced the address is unreachable",
  "heartbeat-timeout":
    "the speaker that announced the address has stopped answering heartbeat pings on the local network",
  "not-on-segment": "the speaker that announced the address has never answered a heartbeat ping on the local network",
  released: "the speaker that announced the address no longer answers ARP or NDP for it",
}

/** Describes why a node lost an address to another node, as a clause for Kubernetes Events and the address history. */
export const describeCause = (cause: FailureCause): string => causes[cause]
