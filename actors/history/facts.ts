import { hashAddress } from "../../cluster/node-meta.ts"
import { apiGroup } from "../../common/api-group.ts"
import type { EndpointFacts, NodeFacts, ServiceFacts, ServiceKey } from "../../config/facts.ts"
import type { Pool } from "../../config/snapshot.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { parseIp } from "../../protocols/ip.ts"
import type { SharedAddress } from "../../decisions/announcement/candidates.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import { canServe, isEndpointReady } from "../../decisions/announcement/endpoints.ts"
import type { ElectionFacts } from "../../decisions/announcement/policies.ts"
import { emptySpreadAssignment } from "../../decisions/announcement/spread.ts"
import type { ElectionInput } from "../../decisions/announcement/shortlist.ts"
import { toTaggedJson } from "./json-value.ts"
import type { AllocationInputs, PoolRequestRecord } from "./messages.ts"
import type { AllocationHints } from "../../decisions/allocation/reservations.ts"

/**
 * A recorded input of decisions, such as a node or a pool, for `replay.ts`. It is valid until the next fact about the
 * same subject. Facts contain only the fields that decisions read, and no secrets.
 */
export interface RecordedDecisionInput {
  readonly atMs: number
  readonly type: "fact"
  /**
   * The object that the fact describes: `speaker`, `node alpha`, `pool default`, `service default/web`, or
   * `everything`. The deletion of `everything` invalidates all earlier facts. It is recorded when the history actor
   * starts or rotates its file.
   */
  readonly subject: string
  /** The recorded state of the subject. Absent if the subject was deleted. */
  readonly value?: unknown
}

/**
 * Creates a marker for the point from which facts are complete. Earlier decisions cannot be replayed, because their
 * facts were dropped.
 */
export const createReplayStartMarker = (atMs: number): RecordedDecisionInput => ({
  atMs,
  type: "fact",
  subject: "everything",
  value: "above",
})

/** Returns true if a JSON line is a fact. A string value cannot match, because its quotes would be escaped. */
export const isFactLine = (line: string): boolean => line.includes('"type":"fact"')

/** Validates parsed JSON from a file or another daemon. */
export const isRecordedDecisionInput = (value: unknown): value is RecordedDecisionInput =>
  typeof value === "object" &&
  value !== null &&
  "type" in value &&
  value.type === "fact" &&
  "subject" in value &&
  typeof value.subject === "string" &&
  "atMs" in value &&
  Number.isFinite(value.atMs)

/** The facts of a speaker that belong to no node, pool or Service. */
export type RecordedSpeakerState = Omit<ClusterView, "nodes" | "snapshot" | "hasFailoverRanks">

/** The facts about one Service that a decision reads. */
export interface RecordedServiceState {
  readonly service: ServiceFacts
  readonly endpoints?: EndpointFacts
  readonly shared?: SharedAddress
  /**
   * The epoch of each node's `sticky` claim to the Service's first address. `order` is that address's node order under
   * the policy `spread`.
   */
  readonly claims?: ReadonlyMap<string, number>
  readonly order?: readonly string[]
  /**
   * The controller's requests to the pools, with responses. Absent for a speaker, and if there are more than
   * `maxExchanges`.
   */
  readonly exchanges?: readonly PoolRequestRecord[]
  readonly hints?: AllocationHints
}

/** The maximum number of pool requests that are recorded for one decision, which may try many full pools. */
const maxExchanges = 50

/** Yields the inputs of an announcement decision that differ from the view `before`. */
export function* recordAnnouncementFacts(
  atMs: number,
  key: ServiceKey,
  { service, endpoints, view, shared }: ElectionInput,
  before: ClusterView | undefined,
): Iterable<RecordedDecisionInput> {
  if (before === undefined) yield createDeletionFact(atMs, "everything")
  if (view !== before) {
    const { nodes, snapshot, hasFailoverRanks: _, election, ...others } = view
    const speaker = omitUndefined<RecordedSpeakerState>({ ...others, election: election && withoutAddresses(election) })
    yield createFact(atMs, "speaker", speaker)
    yield* recordChanges(atMs, "node", nodes, before?.nodes, trimNode)
    yield* recordChanges(atMs, "pool", snapshot.pools, before?.snapshot.pools, (pool) => pool)
  }
  if (service === undefined) return yield createDeletionFact(atMs, `service ${key}`)
  const ip = shared?.ips[0] ?? parseIp(service.ingress[0]?.ip ?? "")
  const { claims, spread } = view.election?.kind === "on" ? view.election : {}
  const known = omitUndefined<RecordedServiceState>({
    service: trimService(service),
    endpoints: endpoints && trimEndpoints(endpoints),
    shared,
    claims: ip && claims?.get(hashAddress(ip)),
    order: ip && spread?.orders.get(ip),
  })
  yield createFact(atMs, `service ${key}`, known)
}

/** Yields the inputs of an allocation decision. Omits pools that are unchanged since `before`. */
export function* recordAllocationFacts(
  atMs: number,
  key: ServiceKey,
  { service, pools, hints, exchanges }: AllocationInputs,
  before: ReadonlyMap<string, Pool> | undefined,
): Iterable<RecordedDecisionInput> {
  if (before === undefined) yield createDeletionFact(atMs, "everything")
  if (pools !== before) yield* recordChanges(atMs, "pool", pools, before, (pool) => pool)
  const recorded = exchanges.length > maxExchanges ? undefined : exchanges
  const state = omitUndefined<RecordedServiceState>({ service: trimService(service), hints, exchanges: recorded })
  yield createFact(atMs, `service ${key}`, state)
}

/** Creates the fact that `subject` no longer exists. */
export const createDeletionFact = (atMs: number, subject: string): RecordedDecisionInput => ({
  atMs,
  type: "fact",
  subject,
})
const createFact = (atMs: number, subject: string, value: unknown): RecordedDecisionInput => ({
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
): Iterable<RecordedDecisionInput> {
  for (const [name, value] of now)
    if (before?.get(name) !== value) yield createFact(atMs, `${kind} ${name}`, trim(value))
  for (const name of before?.keys() ?? []) if (!now.has(name)) yield createDeletionFact(atMs, `${kind} ${name}`)
}

/** Returns the election facts without per-address data, which is recorded with each Service. */
const withoutAddresses = (election: ElectionFacts): ElectionFacts =>
  election.kind === "off" ? election : { ...election, claims: new Map(), spread: emptySpreadAssignment }

/**
 * Returns a node's facts without the labels that only selectors read. The recorded pools already list the selected
 * nodes.
 */
const trimNode = ({ labels, ...node }: NodeFacts): NodeFacts => ({
  ...node,
  labels: pickByName(labels, (name) => name.startsWith("node.kubernetes.io/")),
})

/** Returns a Service's facts without other programs' annotations, which may be long or contain secrets. */
function trimService(whole: ServiceFacts): ServiceFacts {
  const { conditions: _, annotations, ...service } = whole
  const isOwn = (name: string) =>
    ["metallb.io", "metallb.universe.tf", apiGroup].some((prefix) => name.startsWith(`${prefix}/`))
  return { ...service, resourceVersion: "", annotations: pickByName(annotations, isOwn) }
}

/** Keeps one endpoint per node, because a decision reads only whether the node has an endpoint and whether one is ready. */
function trimEndpoints({ key, endpoints }: EndpointFacts): EndpointFacts {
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
