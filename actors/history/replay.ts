import { isDeepStrictEqual } from "node:util"
import { hashIpAddress } from "../../cluster/node-meta.ts"
import type { ParsedNode, ServiceKey } from "../../config/objects.ts"
import type { Pool } from "../../config/snapshot.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { parseIp } from "../../protocols/ip.ts"
import type { AllocationRequest } from "../../decisions/allocation/allocation-table.ts"
import { reconcileAllocation } from "../../decisions/allocation/decide.ts"
import { getIngressIps } from "../../decisions/allocation/pending-write.ts"
import type { AllocationVerdict } from "../../decisions/allocation/outcome.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import type { ElectionMeta } from "../../decisions/announcement/policies.ts"
import { decideService } from "../../decisions/announcement/service.ts"
import type { ElectionInput } from "../../decisions/announcement/shortlist.ts"
import {
  type AnnouncementProtocol,
  listAnnouncedAddresses,
  applyDecision,
} from "../../decisions/announcement/transition.ts"
import { buildAddressEntry } from "./addresses.ts"
import { buildAnnounceEntry, describeReasons } from "./announcements.ts"
import type { HistoryEntry } from "./entry.ts"
import type { ClusterObjectSnapshot, RecordedServiceState, RecordedSpeakerState } from "./snapshots.ts"
import { fromTaggedJson, toTaggedJson } from "./json-value.ts"
import type { PoolRequestRecord } from "./messages.ts"

/** The result of recomputing a daemon's recorded allocation or announcement decisions with this version of Troupe. */
export interface ReplayResult {
  /** The name of the node whose speaker recorded the replayed events. Absent for a controller's events, or if unknown. */
  readonly nodeName?: string
  /** The number of past allocation and announcement decisions for which `troupe history replay` got the original result. */
  readonly same: number
  readonly differences: readonly ReplayDifference[]
  /** The number of past allocation and announcement decisions that cannot be replayed because the history lacks their inputs. */
  readonly unknown: number
}

/**
 * A past allocation or announcement decision for which `troupe history replay` got a different result. `was` is the
 * original result, and `now` is the new result.
 */
export interface ReplayDifference {
  readonly was: Decision
  /** The result that `troupe history replay` gets when it reruns a past decision to verify it. */
  readonly now:
    | HistoryEntry
    | Unchanged
    /**
     * The request to an address pool at which the replay of an address allocation got stuck. A replay contacts no real
     * pools: it takes their responses from the event history, which has none for this request.
     */
    | AllocationRequest
}

/** Indicates that a recomputed decision leaves the Service's addresses and announcements as they were. */
interface Unchanged {
  readonly type: "unchanged"
  readonly reason?: string
}

/** A history entry that records an allocation or announcement decision. Only such entries can be replayed. */
type Decision = Extract<HistoryEntry, { readonly type: `address-${string}` | `announcement-${string}` }>

const isDecision = (entry: HistoryEntry | ClusterObjectSnapshot): entry is Decision =>
  entry.type.startsWith("address-") || entry.type.startsWith("announcement-")

/**
 * Replays the allocation and announcement decisions in one daemon's history. The history must be sorted oldest first.
 * @throws {TypeError} if a recorded input is malformed.
 */
export function replayDecisions(recorded: readonly (HistoryEntry | ClusterObjectSnapshot)[]): ReplayResult {
  const snapshots = new SnapshotStore()
  const differences: ReplayDifference[] = []
  let [same, unknown] = [0, 0]
  for (const entry of recorded) {
    if (entry.type === "fact") snapshots.add(entry)
    else if (isDecision(entry)) {
      const now = "protocol" in entry ? replayAnnouncement(entry, snapshots) : replayAllocation(entry, snapshots)
      if (now === undefined) unknown++
      else if (isSame(entry, now)) same++
      else differences.push({ was: entry, now })
    }
  }
  return omitUndefined({ nodeName: snapshots.nodeName, same, differences, unknown })
}

/** Returns true if recomputing a past allocation or announcement gave the original result. */
const isSame = (was: Decision, now: ReplayDifference["now"]): boolean =>
  "type" in now &&
  // Ignore the `reason` text, because its wording may differ between versions of Troupe.
  isDeepStrictEqual({ ...was, reason: "", overwrittenBy: "" }, { ...now, reason: "", overwrittenBy: "" })

function replayAnnouncement(
  entry: Extract<Decision, { readonly protocol: AnnouncementProtocol }>,
  snapshots: SnapshotStore,
): HistoryEntry | Unchanged | undefined {
  const { atMs, service: key, protocol, ips } = entry
  const before = entry.type === "announcement-ended" ? ips : undefined
  const inputs = snapshots.getElectionInput(key)
  if (inputs === undefined) return undefined
  const verdict = decideService(inputs.service, inputs.endpoints, inputs.view, inputs)
  const { decision } = verdict
  const chosen = decision.kind === "considered" ? decision[protocol].decision.kind : "withhold"
  const after = listAnnouncedAddresses(applyDecision(undefined, decision).after, protocol)
  const change = { protocol, before, after: chosen === "undecided" ? before : after }
  return (
    buildAnnounceEntry(change, { atMs, service: key, verdict, inputs }) ?? {
      type: "unchanged",
      reason: describeReasons(verdict, protocol),
    }
  )
}

function replayAllocation(
  entry: Extract<Decision, { readonly type: `address-${string}` }>,
  snapshots: SnapshotStore,
): ReplayDifference["now"] | undefined {
  const { atMs, service: key } = entry
  const inputs = snapshots.getService(key)
  if (inputs === undefined) return undefined
  // A deleted Service leaves no inputs to replay, so return its history entry unchanged.
  if (inputs === "gone") return entry
  const { service, hints = {}, exchanges } = inputs
  if (exchanges === undefined) return undefined
  const verdict = runWithRecordedResponses(reconcileAllocation(service, snapshots.pools, hints), exchanges)
  if ("kind" in verdict) return verdict
  return (
    buildAddressEntry({ atMs, service: key, before: getIngressIps(service), ...verdict }) ?? {
      type: "unchanged",
    }
  )
}

/**
 * Reruns a past address allocation.
 * Each attempt to assign or release an address gets the result that the event history recorded.
 */
function runWithRecordedResponses(
  steps: ReturnType<typeof reconcileAllocation>,
  exchanges: readonly PoolRequestRecord[],
): AllocationVerdict | AllocationRequest {
  let step = steps.next()
  for (const { request, response } of exchanges) {
    if (step.done === true || !isDeepStrictEqual(toTaggedJson(step.value), toTaggedJson(request))) break
    step = steps.next(response)
  }
  // Return the allocation decision if the replay ran to its end.
  // The replay stops early if it asks an address pool something that the event history has no answer for.
  // In that case, return the unanswered request.
  return step.value
}

/** Holds the latest snapshot of each node, pool and Service while `troupe history replay` reads through the history. */
class SnapshotStore {
  readonly #bySubject = new Map<string, unknown>()
  #isComplete = false
  #view: ClusterView | undefined
  nodeName: string | undefined

  add({ subject, value }: ClusterObjectSnapshot): void {
    if (subject === "everything") {
      this.#isComplete = true
      if (value === undefined) this.#bySubject.clear()
    } else this.#bySubject.set(subject, value === undefined ? "gone" : fromTaggedJson(value))
    if (subject === "speaker") this.nodeName = this.#speaker?.nodeName
    if (!subject.startsWith("service ")) this.#view = undefined
  }

  /** Returns the Service's last recorded state, or `gone` if it was deleted. Returns undefined if the history is incomplete. */
  getService(key: ServiceKey): RecordedServiceState | "gone" | undefined {
    const snapshot = this.#bySubject.get(`service ${key}`) as RecordedServiceState | "gone" | undefined
    // Replaying a decision about a Service also needs the nodes and address pools as they were at that time.
    // So return the Service only if the event history has a complete set of those snapshots.
    // The decision about a deleted Service (`gone`) does not depend on them.
    return this.#isComplete || snapshot === "gone" ? snapshot : undefined
  }

  /** The address pools that the event history has recorded. They are sorted by name, as in a running daemon. */
  get pools(): ReadonlyMap<string, Pool> {
    return new Map([...this.#list<Pool>("pool")].sort(([a], [b]) => (a < b ? -1 : 1)))
  }

  getElectionInput(key: ServiceKey): ElectionInput | undefined {
    const snapshots = this.getService(key)
    const speaker = this.#speaker
    if (snapshots === undefined || speaker === undefined) return undefined
    this.#view ??= {
      ...speaker,
      snapshot: { pools: this.pools, peers: [] },
      nodes: new Map(this.#list<ParsedNode>("node")),
    }
    const view = this.#view
    if (snapshots === "gone") return { service: undefined, endpoints: undefined, view }
    const { service, endpoints, shared, claims, order } = snapshots
    const ip = shared?.ips[0] ?? parseIp(service.ingress[0]?.ip ?? "")
    const { election } = view
    if (election?.kind !== "on" || ip === undefined) return { service, endpoints, shared, view }
    const own: ElectionMeta = {
      ...election,
      claims: new Map(claims && [[hashIpAddress(ip), claims]]),
      spread: { ...election.spread, orders: new Map(order && [[ip, order]]) },
    }
    return { service, endpoints, shared, view: { ...view, election: own } }
  }

  get #speaker(): RecordedSpeakerState | undefined {
    return this.#bySubject.get("speaker") as RecordedSpeakerState | undefined
  }

  *#list<T>(kind: "node" | "pool"): Iterable<[string, T]> {
    for (const [subject, value] of this.#bySubject)
      if (subject.startsWith(`${kind} `) && value !== "gone") yield [subject.slice(kind.length + 1), value as T]
  }
}
