/*
 * When this speaker probes another node, from left to right. D is the detection time.
 *
 *               a probe or the                D has             D + 4 s             D + 60 s
 *               heartbeats fail               passed            (`newSilence`)      (`longSilentMs`)
 *   ──────────────────┬─────────────────────────┬───────────────────┬───────────────────┬───────────────────►
 *   routine rounds    │ thorough rounds: one at once, then after    │ after pauses      │ after pauses
 *                     │ pauses of 100 ms                            │ of 1 s            │ of 15 s
 *                                               └ From here on, each round is reported to the controller.
 *
 * Routine rounds probe the next three nodes: after 750 ms, or after 5 s if the node answers heartbeats. Once a minute, they
 * probe up to 32 nodes, as each thorough round does. A round lasts up to 250 ms, and a thorough one repeats its probes after
 * 110 ms. A round that ends more than 100 ms late proves no silence. An answer leads back to the routine rounds.
 */
import type { MonitoredNodes } from "../liveness/state.ts"

/** A speaker's schedule for the probes that check whether other nodes are alive. `actors/node-watch/` sends the probes. */
export interface NodeWatchSchedule {
  /** The other nodes, sorted by name. The list starts with the name that follows this node's, and wraps around. */
  readonly others: readonly string[]
  /**
   * When each node last answered a liveness probe. A node that has never answered is not reported as unresponsive, because a
   * firewall may be dropping all probes.
   */
  readonly answeredMs: ReadonlyMap<string, number>
  /** When each unresponsive node stopped answering. A node is listed only after repeated and indirect probes have also failed. */
  readonly silentSinceMs: ReadonlyMap<string, number>
  /** Those of them whose silence has lasted for the detection time. It yields both the report and this node's own verdict. */
  readonly provenSilent: ReadonlySet<string>
  /** When the last full round ended. */
  readonly probedAllMs: number
  /** The place in `others` at which the next full round begins. In time, each node has had the chance to answer. */
  readonly cursor: number
  /** The nodes that answer this speaker's layer 2 heartbeats. They are known to be up, so they get TCP probes less often. */
  readonly responsive: ReadonlySet<string>
  /** A shorter silence is not reported. It is the longest detection time that this speaker knows of. */
  readonly detectionMs: number
  /** The nodes that have told a shorter time. An entry stays while its node is silent. */
  readonly shorterMs: ReadonlyMap<string, number>
  /** True if the last report named a silent node. */
  readonly hasReported: boolean
}

export interface ProbeRound {
  readonly nodes: readonly string[]
  /**
   * If true, each node is probed at all its addresses and pinged through gossip, with one retry. If false, each node is
   * probed once, at one address.
   */
  readonly isThorough: boolean
  readonly inMs: number
}

export interface ProbeRoundResult {
  readonly probeRound: ProbeRound
  readonly answered: ReadonlySet<string>
  /** The nodes whose speaker hangs. Their kernel may drop probes, so their silence proves nothing. */
  readonly stalled: ReadonlySet<string>
  readonly requestedAtMs: number
  readonly nowMs: number
}

/** The nodes that did and did not answer a round of probes, as reported to the controller. */
export interface NodeSilence {
  /** For each unresponsive node, for how long its silence has exceeded the detection time. Empty if all nodes answer. */
  readonly silentForMs: ReadonlyMap<string, number>
  readonly answered: readonly string[]
}

export interface UpdatedNodeProbeSchedule {
  readonly schedule: NodeWatchSchedule
  readonly nextRound: ProbeRound
}

export const nodeProbeTimeoutMs = 250
/** The delay after which an unanswered probe is repeated within its round. */
export const probeRetryMs = 110
/**
 * The number of nodes that each speaker routinely probes. So each node is also probed by three speakers.
 * If one of them restarts, two can still confirm a failure.
 */
const watchedNodes = 3
/** When a node stops answering, a speaker probes up to this many nodes. If many are silent, the network is partitioned. */
const maxProbed = 32
/**
 * Limits the rate of routine liveness probes to one per this many milliseconds.
 * For example, a speaker that monitors three nodes waits at least three times this long between rounds of probes.
 */
const perNodeMs = 250
/** The interval between TCP probes of a node that answers layer 2 heartbeats. Such a node needs only occasional probes. */
const withHeartbeatsEveryMs = 5_000
const silenceIntervalMs = 1_000
/** A node that has just fallen silent is probed more often, to confirm its failure sooner. */
const newSilence = {
  forMs: 4_000,
  pauseMs: 100,
}
/** Liveness probes slow down once a node has been unresponsive for this long. Kubernetes has noticed the failure by then. */
const longSilentMs = 60_000
const longSilenceIntervalMs = 15_000
/**
 * The interval between full rounds of liveness probes.
 * A full round probes up to 32 nodes, whereas a routine round probes at most three.
 */
const fullRoundIntervalMs = 60_000
/**
 * If a round of node probes exceeds its timeout by more than this, this process was probably paused. Missing replies are then
 * ignored.
 */
const maxLatenessMs = 100

export const initialNodeWatch: NodeWatchSchedule = {
  others: [],
  answeredMs: new Map(),
  silentSinceMs: new Map(),
  provenSilent: new Set(),
  probedAllMs: Number.NEGATIVE_INFINITY,
  cursor: 0,
  responsive: new Set(),
  detectionMs: 0,
  shorterMs: new Map(),
  hasReported: false,
}

/** One node's long detection time must not slow the verdicts on the others. */
export const getDetectionMs = ({ detectionMs, shorterMs }: NodeWatchSchedule, node: string): number =>
  shorterMs.get(node) ?? detectionMs

export function withWatchedNodes(
  schedule: NodeWatchSchedule,
  ownNodeName: string,
  nodes: readonly string[],
  /** All nodes in the cluster, including those that this speaker does not probe. */
  existingNodes: ReadonlySet<string>,
): NodeWatchSchedule {
  const sorted = nodes.filter((name) => name !== ownNodeName).toSorted()
  const after = sorted.findIndex((name) => name > ownNodeName)
  const others = after < 0 ? sorted : [...sorted.slice(after), ...sorted.slice(0, after)]
  const probed = new Set(others)
  const filterTimes = (times: ReadonlyMap<string, number>, names: ReadonlySet<string>) =>
    new Map([...times].filter(([name]) => names.has(name)))
  // Probe new nodes at once, because a node can be reported as unresponsive only after it has answered at least once.
  const isNew = others.slice(0, maxProbed).some((name) => !schedule.others.includes(name))
  const probedAllMs = isNew ? Number.NEGATIVE_INFINITY : schedule.probedAllMs
  return {
    ...schedule,
    others,
    probedAllMs,
    cursor: isNew || schedule.cursor >= others.length ? 0 : schedule.cursor,
    // Remember when each node last answered, until the node is deleted from the cluster.
    answeredMs: filterTimes(schedule.answeredMs, existingNodes),
    shorterMs: filterTimes(schedule.shorterMs, existingNodes),
    // A node that is no longer probed cannot answer, so its silence would keep the rounds thorough.
    silentSinceMs: filterTimes(schedule.silentSinceMs, probed),
    provenSilent: schedule.provenSilent.intersection(probed),
  }
}

/** Records which nodes answer layer 2 heartbeats. If a node has just stopped answering, schedules immediate TCP probes. */
export function applyHeartbeats(
  previous: NodeWatchSchedule,
  nodes: MonitoredNodes,
  nowMs: number,
): UpdatedNodeProbeSchedule {
  const { responsive, silent } = nodes
  const kept = [...previous.shorterMs].filter(([name]) => !responsive.includes(name))
  const shorterMs = new Map([...kept, ...Object.entries(nodes.shorterMs ?? {})])
  const schedule = { ...previous, responsive: new Set(responsive), shorterMs }
  // Only a change counts. Otherwise each report would start another round of probes.
  const hasBecomeSilent = silent.some((name) => previous.responsive.has(name) && previous.answeredMs.has(name))
  return {
    schedule,
    nextRound: hasBecomeSilent ? planImmediateRound(schedule) : planProbeRound(schedule, nowMs),
  }
}

/** In a large cluster, it also has as many of the further nodes that are silent, or `suspect`. */
export const planImmediateRound = ({ others, silentSinceMs }: NodeWatchSchedule, ...suspect: string[]): ProbeRound => ({
  nodes: [
    ...others.slice(0, maxProbed),
    ...others
      .slice(maxProbed)
      .filter((name) => silentSinceMs.has(name) || suspect.includes(name))
      .slice(0, maxProbed),
  ],
  isThorough: true,
  inMs: 0,
})

/** Returns the watched nodes, and as many of the others as fit. */
function listFullRound({ others, cursor }: NodeWatchSchedule): readonly string[] {
  const rest = others.slice(watchedNodes)
  return [...others.slice(0, watchedNodes), ...rest.slice(cursor), ...rest.slice(0, cursor)].slice(0, maxProbed)
}

/** Returns the nodes to probe next, and the delay until those probes are due. */
export function planProbeRound(schedule: NodeWatchSchedule, nowMs: number): ProbeRound {
  const { others, answeredMs, silentSinceMs, probedAllMs, responsive } = schedule
  if (silentSinceMs.size > 0) {
    if (silentSinceMs.values().some((sinceMs) => nowMs - sinceMs < schedule.detectionMs + newSilence.forMs))
      return { ...planImmediateRound(schedule), inMs: newSilence.pauseMs }
    const isRecent = [...silentSinceMs.values()].some(
      (sinceMs) => nowMs - sinceMs < schedule.detectionMs + longSilentMs,
    )
    return { ...planImmediateRound(schedule), inMs: isRecent ? silenceIntervalMs : longSilenceIntervalMs }
  }
  const watched = others.slice(0, watchedNodes)
  const soonMs = nowMs + perNodeMs * Math.max(1, watched.length)
  const getDueMs = (name: string) =>
    responsive.has(name) ? (answeredMs.get(name) ?? Number.POSITIVE_INFINITY) + withHeartbeatsEveryMs : soonMs
  const allDueMs = probedAllMs + fullRoundIntervalMs
  const atMs = Math.max(soonMs, Math.min(allDueMs, ...watched.map(getDueMs)))
  const nodes = atMs >= allDueMs ? listFullRound(schedule) : watched.filter((name) => getDueMs(name) <= atMs)
  return { nodes, isThorough: false, inMs: atMs - nowMs }
}

/**
 * Records which nodes answered a round of liveness probes, and plans the next round. The returned `report` lists the
 * unresponsive nodes. If it is set, the caller must report it to the controller.
 */
export function applyProbeResults(
  previous: NodeWatchSchedule,
  roundResult: ProbeRoundResult,
): UpdatedNodeProbeSchedule & { readonly report?: NodeSilence } {
  const { probeRound, answered, stalled, requestedAtMs, nowMs } = roundResult
  const { nodes, isThorough } = probeRound

  const answeredMs = new Map(previous.answeredMs)
  for (const node of nodes) if (answered.has(node)) answeredMs.set(node, nowMs)
  const isLate = nowMs - requestedAtMs > nodeProbeTimeoutMs + maxLatenessMs
  const silent = nodes.filter((node) => !answered.has(node) && answeredMs.has(node) && !stalled.has(node))
  const probedAllMs = nodes.length >= Math.min(previous.others.length, maxProbed) ? nowMs : previous.probedAllMs
  const hasMoved = !isThorough && nodes.length === maxProbed && previous.others.length > maxProbed
  const cursor = hasMoved
    ? (previous.cursor + maxProbed - watchedNodes) % (previous.others.length - watchedNodes)
    : previous.cursor
  const schedule = { ...previous, answeredMs, probedAllMs, cursor }

  if (!isThorough || isLate) {
    // One lost probe, or a pause of this process, can make a healthy node look dead.
    // Probe again before reporting the node.
    const hasNewSilence = silent.some((node) => !previous.silentSinceMs.has(node))
    return {
      schedule,
      nextRound: hasNewSilence ? planImmediateRound(schedule, ...silent) : planProbeRound(schedule, nowMs),
    }
  }

  const silentSinceMs = new Map(silent.map((node) => [node, previous.silentSinceMs.get(node) ?? requestedAtMs]))
  // The silence is proven up to the round's last probe.
  const provenMs = requestedAtMs + probeRetryMs
  // A stalled node that does not answer may be cut off. Without it, a report could make a partition look like one dead node.
  const isConclusive = nodes.every((node) => answered.has(node) || !stalled.has(node))
  const getDueMs = (node: string) => (silentSinceMs.get(node) ?? nowMs) + getDetectionMs(previous, node)
  const provenSilent = new Set(silent.filter((node) => getDueMs(node) <= provenMs))
  // A node that answers heartbeats is alive, even if a firewall has closed its gossip port.
  const reported = isConclusive ? provenSilent.difference(previous.responsive) : []
  const silentForMs = new Map(Array.from(reported, (node) => [node, nowMs - getDueMs(node)]))

  const after = { ...schedule, silentSinceMs, provenSilent, hasReported: silentForMs.size > 0 }
  const nextRound = planProbeRound(after, nowMs)
  if (!after.hasReported && !previous.hasReported) return { schedule: after, nextRound }
  return { schedule: after, nextRound, report: { silentForMs, answered: nodes.filter((node) => answered.has(node)) } }
}
