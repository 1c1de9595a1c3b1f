import type { SpeakerStatus } from "../actors/announcer/messages.ts"
import type { Clock } from "../common/clock.ts"
import { decideReadiness, type ReadinessFacts } from "../decisions/readiness.ts"
import type { HandOver } from "./frr/hand-over.ts"

export interface ReadinessParts {
  /** Undefined if the speaker does not answer. Unlike a published value, a reply shows that the announcer has worked through its mailbox. */
  readonly queryStatus: () => Promise<SpeakerStatus | undefined>
  /** Returns true if the speaker has started together with its node, and so replaces no running speaker. */
  readonly isBootStart: () => Promise<boolean>
  /** Returns the reason why the speaker has not joined gossip, if one is known. */
  readonly describeGossip: (status: SpeakerStatus) => string | undefined
  /** The peers whose sessions this speaker takes from frr-k8s. */
  readonly takenOver: Promise<HandOver> | undefined
  readonly usesFrrK8s: boolean
  readonly clock: Pick<Clock, "monotonicMs">
}

/** Returns the speaker's readiness probe, which gathers the facts for `decideReadiness`, and resolves to the reason to wait. */
export function createReadinessCheck(parts: ReadinessParts): () => Promise<string | undefined> {
  const { clock, takenOver } = parts
  /** What one probe leaves for the next. A probe without a status keeps what the last one knew about layer 2. */
  let known: Pick<ReadinessFacts, "wasReady" | "lacksNetRaw" | "layer2Duty"> = {
    wasReady: false,
    lacksNetRaw: false,
    layer2Duty: undefined,
  }
  let waitsSinceMs: number | undefined
  let handOver: HandOver | undefined
  void takenOver?.then((done) => (handOver = done))

  const gather = (status: SpeakerStatus | undefined, isBootStart: boolean): ReadinessFacts => ({
    ...known,
    isBootStart,
    isSynced: status?.synced === true,
    configuration: status?.configuration.loaded ? "loaded" : status?.configuration.partial ? "partial" : "none",
    hasJoined: status !== undefined && hasJoined(status),
    gossipProblem: status && parts.describeGossip(status),
    inherited: takenOver === undefined ? [] : (handOver?.peers ?? "closing"),
    awaitsFrr: status?.awaitsFrr === true,
    frrProblem: status?.problem,
    usesFrrK8s: parts.usesFrrK8s,
    awaitedPeers: status?.awaitedPeers,
    sessions: status?.sessions ?? [],
    waitedMs: waitsSinceMs === undefined ? 0 : clock.monotonicMs() - waitsSinceMs,
  })

  return async () => {
    // Nothing can make this speaker unready again, so a busy one is not asked.
    if (known.wasReady && !known.lacksNetRaw) return undefined

    const status = await parts.queryStatus()
    if (status !== undefined)
      known = { ...known, lacksNetRaw: known.lacksNetRaw || status.lacksNetRaw === true, layer2Duty: status.layer2Duty }
    // The question costs requests to the API server.
    const isBootRelevant = decideReadiness(gather(status, true)) !== decideReadiness(gather(status, false))
    const facts = gather(status, isBootRelevant && (await parts.isBootStart()))
    const wait = decideReadiness(facts)

    if (wait?.clock === "reset") waitsSinceMs = undefined
    if (wait?.clock === "start") waitsSinceMs ??= clock.monotonicMs()
    if (wait === undefined && !known.wasReady) {
      known = { ...known, wasReady: true }
      handOver?.finish()
    }
    return wait?.describe(facts)
  }
}

const hasJoined = ({ gossip }: SpeakerStatus): boolean => gossip === "off" || (gossip !== "unknown" && gossip.settled)
