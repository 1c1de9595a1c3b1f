import { hashIpAddress } from "../../cluster/node-meta.ts"
import { apiGroup } from "../../common/api-group.ts"
import type { EndpointFacts, NodeFacts, ServiceFacts, ServiceKey } from "../../config/facts.ts"
import type { Pool } from "../../config/snapshot.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { parseIp } from "../../protocols/ip.ts"
import type { SharedAddressElection } from "../../decisions/announcement/candidates.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import { isEndpointReadyOrServing, isEndpointReady } from "../../decisions/announcement/endpoints.ts"
import type { ElectionPolicyInputs } from "../../decisions/announcement/policies.ts"
import { emptySpreadPolicyAssignment } from "../../decisions/announcement/spread.ts"
import type { Layer2ElectionInput } from "../../decisions/announcement/shortlist.ts"
import { toTaggedJson } from "./json-value.ts"
import type { AllocationInputs, RecordedPoolRequestAndResponse } from "./messages.ts"
import type { RetentionAndConflictInputs } from "../../decisions/allocation/reservations.ts"

/**
 * A snapshot of one input of a decision, such as a node or a pool, which `troupe history replay` uses to repeat the decision. It
 * is valid until the next snapshot of the same subject. It contains only the fields that decisions read, and no secrets.
 */
export interface RecordedDecisionInput {
  readonly atMs: number
  readonly type: "fact"
  /**
   * The recorded object: `speaker`, `node alpha`, `pool default` or `service default/web`. The special subject `everything`,
   * without a value, invalidates all earlier inputs. It is written when the history actor starts or rotates its file.
   */
  readonly subject: string
  /** The recorded state of the subject. Absent if the subject was deleted. */
  readonly value?: unknown
}

/** Creates the history line after which decisions can be replayed. The buffer has dropped some inputs of earlier ones. */
export const createReplayStartMarker = (atMs: number): RecordedDecisionInput => ({
  atMs,
  type: "fact",
  subject: "everything",
  value: "above",
})

/** Returns true if a JSON line is a `RecordedDecisionInput`. String values cannot match, as their quotes are escaped. */
export const isRecordedDecisionInputLine = (line: string): boolean => line.includes('"type":"fact"')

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

/** The cluster-wide part of a speaker's `ClusterView`, as recorded in the history. Nodes and pools have their own lines. */
export type RecordedClusterWideState = Omit<ClusterView, "nodes" | "snapshot" | "hasFailoverRanks">

/** The recorded inputs of the decisions about one Service, from which they can be replayed. */
export interface RecordedServiceDecisionInputs {
  readonly service: ServiceFacts
  readonly endpoints?: EndpointFacts
  readonly shared?: SharedAddressElection
  /**
   * Inputs of election policies for the Service's first address. `claims` has the epoch in which each node claimed the address
   * (policy `sticky`). `order` lists the preferred nodes (policy `spread`).
   */
  readonly claims?: ReadonlyMap<string, number>
  readonly order?: readonly string[]
  /**
   * The controller's allocation requests to the address pools, with the responses. Absent in a speaker's history, and if the
   * decision made more than `maxExchanges` requests.
   */
  readonly exchanges?: readonly RecordedPoolRequestAndResponse[]
  readonly hints?: RetentionAndConflictInputs
}

/** The maximum number of pool requests that are recorded for one decision, which may try many full pools. */
const maxExchanges = 50

/** Yields the history lines that record an announcement decision's inputs. Omits what is unchanged since `before`. */
export function* recordAnnouncementInputs(
  atMs: number,
  key: ServiceKey,
  { service, endpoints, view, shared }: Layer2ElectionInput,
  before: ClusterView | undefined,
): Iterable<RecordedDecisionInput> {
  if (before === undefined) yield createInputDeletionRecord(atMs, "everything")
  if (view !== before) {
    const { nodes, snapshot, hasFailoverRanks: _, election, ...others } = view
    const speaker = omitUndefined<RecordedClusterWideState>({
      ...others,
      election: election && withoutAddresses(election),
    })
    yield createFact(atMs, "speaker", speaker)
    yield* recordChanges(atMs, "node", nodes, before?.nodes, trimNode)
    yield* recordChanges(atMs, "pool", snapshot.pools, before?.snapshot.pools, (pool) => pool)
  }
  if (service === undefined) return yield createInputDeletionRecord(atMs, `service ${key}`)
  const ip = shared?.ips[0] ?? parseIp(service.ingress[0]?.ip ?? "")
  const { claims, spread } = view.election?.kind === "on" ? view.election : {}
  const known = omitUndefined<RecordedServiceDecisionInputs>({
    service: trimService(service),
    endpoints: endpoints && trimEndpoints(endpoints),
    shared,
    claims: ip && claims?.get(hashIpAddress(ip)),
    order: ip && spread?.orders.get(ip),
  })
  yield createFact(atMs, `service ${key}`, known)
}

/** Yields the history lines that record an allocation decision's inputs. Omits pools that are unchanged since `before`. */
export function* recordAllocationInputs(
  atMs: number,
  key: ServiceKey,
  { service, pools, hints, exchanges }: AllocationInputs,
  before: ReadonlyMap<string, Pool> | undefined,
): Iterable<RecordedDecisionInput> {
  if (before === undefined) yield createInputDeletionRecord(atMs, "everything")
  if (pools !== before) yield* recordChanges(atMs, "pool", pools, before, (pool) => pool)
  const recorded = exchanges.length > maxExchanges ? undefined : exchanges
  const state = omitUndefined<RecordedServiceDecisionInputs>({
    service: trimService(service),
    hints,
    exchanges: recorded,
  })
  yield createFact(atMs, `service ${key}`, state)
}

/** Creates the history line that records the deletion of a decision input, such as `node alpha`. */
export const createInputDeletionRecord = (atMs: number, subject: string): RecordedDecisionInput => ({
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
  for (const name of before?.keys() ?? []) if (!now.has(name)) yield createInputDeletionRecord(atMs, `${kind} ${name}`)
}

/** Removes the per-address data from the inputs of the election policies. That data is recorded with each Service instead. */
const withoutAddresses = (election: ElectionPolicyInputs): ElectionPolicyInputs =>
  election.kind === "off" ? election : { ...election, claims: new Map(), spread: emptySpreadPolicyAssignment }

/**
 * Removes a node's labels before it is recorded, except for `node.kubernetes.io/*`. Only node selectors read the other labels,
 * and the recorded pools already list the nodes that they select.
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
  const serving = endpoints.filter(isEndpointReadyOrServing)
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
