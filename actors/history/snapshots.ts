import { hashIpAddress } from "../../cluster/node-meta.ts"
import { apiGroup } from "../../common/api-group.ts"
import type { ServiceEndpoints, ParsedNode, ParsedService, ServiceKey } from "../../config/objects.ts"
import type { Pool } from "../../config/snapshot.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { parseIp } from "../../protocols/ip.ts"
import type { SharedAddress } from "../../decisions/announcement/candidates.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import { canServe, isEndpointReady } from "../../decisions/announcement/endpoints.ts"
import type { ElectionMeta } from "../../decisions/announcement/policies.ts"
import { emptySpreadAssignment } from "../../decisions/announcement/spread.ts"
import type { ElectionInput } from "../../decisions/announcement/shortlist.ts"
import { toTaggedJson } from "./json-value.ts"
import type { AllocationInputs, PoolRequestRecord } from "./messages.ts"
import type { AllocationHints } from "../../decisions/allocation/reservations.ts"

/**
 * A saved copy of a Node, address pool or Service, or of a speaker's view of the cluster. `troupe history replay` uses
 * these copies to recompute past decisions.
 */
export interface ClusterObjectSnapshot {
  /** When this snapshot of a Node, address pool or Service was taken. It applies until the object's next snapshot. */
  readonly atMs: number
  readonly type: "fact"
  /** The kind and name of the saved object, such as `pool default` or `service default/web`. */
  readonly subject: string
  /**
   * The fields of the Node, address pool or Service that the event history keeps. Never includes secrets.
   * Absent if the object was deleted.
   */
  readonly value?: unknown
}

/**
 * Returns the JSON line that marks the point before which history entries were dropped. `troupe history replay`
 * recomputes only later decisions.
 */
export const createReplayStartMarker = (atMs: number): string =>
  JSON.stringify(createSnapshot(atMs, "everything", "above"))

/** Returns true if a line of the event history is a snapshot of a cluster object. Snapshots have the type `fact`. */
export const isSnapshotLine = (line: string): boolean =>
  // This search for the `type` field cannot match inside a string value, because JSON escapes the quotes there.
  line.includes('"type":"fact"')

/** Returns true if parsed JSON from a file or another daemon has the form of a `ClusterObjectSnapshot`. */
export const isClusterObjectSnapshot = (value: unknown): value is ClusterObjectSnapshot =>
  typeof value === "object" &&
  value !== null &&
  "type" in value &&
  value.type === "fact" &&
  "subject" in value &&
  typeof value.subject === "string" &&
  "atMs" in value &&
  Number.isFinite(value.atMs)

/** The cluster state that a speaker saves in its event history, without the Nodes and address pools (saved separately). */
export type RecordedSpeakerState = Omit<ClusterView, "nodes" | "snapshot" | "hasFailoverRanks">

/** The data that `troupe history replay` needs to recompute one Service's address allocation or announcement. */
export interface RecordedServiceState {
  readonly service: ParsedService
  readonly endpoints?: ServiceEndpoints
  readonly shared?: SharedAddress
  /**
   * The nodes that recently announced the Service's address, each with a sequence number. The highest is the most
   * recent. The `sticky` election policy uses them.
   */
  readonly claims?: ReadonlyMap<string, number>
  /**
   * The preferred nodes for the Service's address, best first. Set only by the `spread` policy, which balances
   * addresses over nodes.
   */
  readonly order?: readonly string[]
  /**
   * The requests that the controller made to allocate the Service's addresses, with their responses. Absent if there
   * were too many.
   */
  readonly exchanges?: readonly PoolRequestRecord[]
  readonly hints?: AllocationHints
}

/** `troupe history` records the steps of an address allocation only if there are at most this many. */
const maxExchanges = 50

/** Yields snapshots of the data that a speaker used to decide whether to announce a Service. */
export function* snapshotAnnouncement(
  atMs: number,
  key: ServiceKey,
  electionInput: ElectionInput,
  /**
   * The cluster state that the event history last recorded.
   * Only nodes and pools that differ from it get a new snapshot.
   */
  lastRecordedView: ClusterView | undefined,
): Iterable<ClusterObjectSnapshot> {
  const { service, endpoints, view, shared } = electionInput
  // No snapshots have been recorded in this run yet, but the event history may hold outdated ones from before a
  // restart. Write a marker that invalidates all of those (the special subject `everything`).
  if (lastRecordedView === undefined) yield createTombstone(atMs, "everything")
  if (view !== lastRecordedView) {
    const { nodes, snapshot, hasFailoverRanks: _, election, ...others } = view
    const speaker = omitUndefined<RecordedSpeakerState>({
      ...others,
      election: election && withoutAddresses(election),
    })
    yield createSnapshot(atMs, "speaker", speaker)
    yield* recordChanges(atMs, "node", nodes, lastRecordedView?.nodes, trimNode)
    yield* recordChanges(atMs, "pool", snapshot.pools, lastRecordedView?.snapshot.pools, (pool) => pool)
  }
  if (service === undefined) return yield createTombstone(atMs, `service ${key}`)
  // The Service's first address determines which node wins the layer 2 election.
  const ip = shared?.ips[0] ?? parseIp(service.ingress[0]?.ip ?? "")
  const { claims, spread } = view.election?.kind === "on" ? view.election : {}
  const known = omitUndefined<RecordedServiceState>({
    service: trimService(service),
    endpoints: endpoints && trimEndpoints(endpoints),
    shared,
    claims: ip && claims?.get(hashIpAddress(ip)),
    order: ip && spread?.orders.get(ip),
  })
  yield createSnapshot(atMs, `service ${key}`, known)
}

/**
 * Yields snapshots of the inputs to an address allocation: the Service, and each pool that changed since its last
 * snapshot.
 */
export function* snapshotAllocation(
  atMs: number,
  key: ServiceKey,
  allocationInputs: AllocationInputs,
  lastRecordedPools: ReadonlyMap<string, Pool> | undefined,
): Iterable<ClusterObjectSnapshot> {
  const { service, pools, hints, exchanges } = allocationInputs
  // No snapshots have been recorded in this run yet, but the event history may hold outdated ones from before a
  // restart. Write a marker that invalidates all of those (the special subject `everything`).
  if (lastRecordedPools === undefined) yield createTombstone(atMs, "everything")
  if (pools !== lastRecordedPools) yield* recordChanges(atMs, "pool", pools, lastRecordedPools, (pool) => pool)
  const recorded = exchanges.length > maxExchanges ? undefined : exchanges
  const state = omitUndefined<RecordedServiceState>({
    service: trimService(service),
    hints,
    exchanges: recorded,
  })
  yield createSnapshot(atMs, `service ${key}`, state)
}

/** Creates a record for the event history that marks a Node, address pool or Service as deleted. */
export const createTombstone = (atMs: number, kindAndName: string): ClusterObjectSnapshot => ({
  atMs,
  type: "fact",
  subject: kindAndName,
})
const createSnapshot = (atMs: number, subject: string, value: unknown): ClusterObjectSnapshot => ({
  atMs,
  type: "fact",
  subject,
  value: toTaggedJson(value),
})

function* recordChanges<T>(
  atMs: number,
  kind: "node" | "pool",
  now: ReadonlyMap<string, T>,
  before: ReadonlyMap<string, T> | undefined,
  trim: (value: T) => T,
): Iterable<ClusterObjectSnapshot> {
  for (const [name, value] of now)
    if (before?.get(name) !== value) yield createSnapshot(atMs, `${kind} ${name}`, trim(value))
  for (const name of before?.keys() ?? []) if (!now.has(name)) yield createTombstone(atMs, `${kind} ${name}`)
}

/** Returns the layer 2 election's inputs without the per-address data, which is recorded with each Service instead. */
const withoutAddresses = (election: ElectionMeta): ElectionMeta =>
  election.kind === "off" ? election : { ...election, claims: new Map(), spread: emptySpreadAssignment }

/**
 * Returns a copy of a Node with only its `node.kubernetes.io/*` labels. `troupe history replay` needs no other labels,
 * because it does not evaluate node selectors again.
 */
const trimNode = ({ labels, ...node }: ParsedNode): ParsedNode => ({
  ...node,
  labels: pickByName(labels, (name) => name.startsWith("node.kubernetes.io/")),
})

/** Returns a copy of a Service for the history. Third-party annotations are removed, because they may be long or secret. */
function trimService(whole: ParsedService): ParsedService {
  const { conditions: _, annotations, ...service } = whole
  const isOwn = (name: string) =>
    ["metallb.io", "metallb.universe.tf", apiGroup].some((prefix) => name.startsWith(`${prefix}/`))
  return { ...service, resourceVersion: "", annotations: pickByName(annotations, isOwn) }
}

/** Keeps one endpoint per node. Announcement decisions depend only on whether a node has an endpoint and whether one is ready. */
function trimEndpoints({ key, endpoints }: ServiceEndpoints): ServiceEndpoints {
  const serving = endpoints.filter(canServe)
  const kinds = Map.groupBy(serving, ({ nodeName = "", addresses }) => `${nodeName} ${addresses.length > 0}`)
  const inOrder = [...kinds.keys()]
    .sort()
    .flatMap((kind) => kinds.get(kind)?.find(isEndpointReady) ?? kinds.get(kind)?.[0] ?? [])
  return {
    key,
    endpoints: inOrder.map(({ addresses, nodeName, ready }) =>
      omitUndefined({ addresses: addresses.slice(0, 1), nodeName, ...(ready === false && { ready, serving: true }) }),
    ),
  }
}

const pickByName = (texts: Readonly<Record<string, string>>, isWanted: (name: string) => boolean) =>
  Object.fromEntries(Object.entries(texts).filter(([name]) => isWanted(name)))
