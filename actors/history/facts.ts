import { addressTag } from "../../cluster/speaker-mark.ts"
import { apiGroup } from "../../common/api-group.ts"
import type { EndpointFacts, NodeFacts, ServiceFacts, ServiceKey } from "../../config/facts.ts"
import type { Pool } from "../../config/snapshot.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { parseIp } from "../../protocols/ip.ts"
import type { SharedAddress } from "../../decisions/announcement/candidates.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import { canServe, isReady } from "../../decisions/announcement/endpoints.ts"
import type { ElectionFacts } from "../../decisions/announcement/policies.ts"
import { noSpread } from "../../decisions/announcement/spread.ts"
import type { DecidedOn } from "../announcer/service.ts"
import { toJson } from "./json-value.ts"
import type { AllocatedOn, Asked } from "./messages.ts"
import type { AllocationHints } from "../../decisions/allocation/reservations.ts"

/**
 * Something that decisions are made from, such as a node or a pool. A fact holds until the next fact about the same subject.
 * Facts stand among the entries, so that `replay.ts` can make the same decisions again. A fact contains only what a decision
 * reads, and no secret.
 */
export interface Fact {
  readonly atMs: number
  readonly what: "fact"
  /** `speaker`, `node alpha`, `pool default`, `service default/web`, or `everything`. */
  readonly about: string
  /** Absent: there is no such thing any more. */
  readonly is?: unknown
}

/** No fact before this one holds any more: the history actor has started, or has begun a new file, and writes down everything anew. */
const nothingKnown = (atMs: number): Fact => gone(atMs, "everything")

/**
 * Stands after the old lines that were kept because they still hold. All other old lines were dropped. From here on the facts
 * are complete. The decisions before this line cannot be made again, because their facts were dropped.
 */
export const allKnown = (atMs: number): Fact => ({ atMs, what: "fact", about: "everything", is: "above" })

/** Whether the line holds a fact. Inside a text the quotes would be escaped. */
export const isFactLine = (line: string): boolean => line.includes('"what":"fact"')

/** Checks a value from a file, or from a daemon of another version. */
export const isFact = (value: unknown): value is Fact =>
  typeof value === "object" &&
  value !== null &&
  "what" in value &&
  value.what === "fact" &&
  "about" in value &&
  typeof value.about === "string" &&
  "atMs" in value &&
  Number.isFinite(value.atMs)

/** The facts of a speaker that belong to no node, pool or Service. */
export type SpeakerFact = Omit<ClusterView, "nodes" | "snapshot" | "standings">

/** The facts about one Service that a decision reads. */
export interface ServiceFact {
  readonly service: ServiceFacts
  readonly endpoints?: EndpointFacts
  readonly shared?: SharedAddress
  /** Both are about its first address: nodes that have claimed it (policy `sticky`), and the order of nodes (policy `spread`). */
  readonly claims?: ReadonlyMap<string, number>
  readonly order?: readonly string[]
  /** Only from a controller: its questions to the pools, and their answers. Absent: there were too many. */
  readonly asked?: readonly Asked[]
  readonly hints?: AllocationHints
}

/** If a thousand pools are full, the controller asks each of them for an address. So many questions are not written down. */
const mostAsked = 50

export function* announcementFacts(
  atMs: number,
  key: ServiceKey,
  { service, endpoints, view, shared }: DecidedOn,
  before: ClusterView | undefined,
): Iterable<Fact> {
  if (before === undefined) yield nothingKnown(atMs)
  if (view !== before) {
    const { nodes, snapshot, standings: _, election, ...others } = view
    const speaker = omitUndefined<SpeakerFact>({ ...others, election: election && withoutAddresses(election) })
    yield fact(atMs, "speaker", speaker)
    yield* changes(atMs, "node", nodes, before?.nodes, nodeFact)
    yield* changes(atMs, "pool", snapshot.pools, before?.snapshot.pools, (pool) => pool)
  }
  if (service === undefined) return yield gone(atMs, `service ${key}`)
  const ip = shared?.ips[0] ?? parseIp(service.ingress[0]?.ip ?? "")
  const { claims, spread } = view.election?.kind === "on" ? view.election : {}
  const known = omitUndefined<ServiceFact>({
    service: serviceFact(service),
    endpoints: endpoints && endpointFact(endpoints),
    shared,
    claims: ip && claims?.get(addressTag(ip)),
    order: ip && spread?.orders.get(ip),
  })
  yield fact(atMs, `service ${key}`, known)
}

export function* allocationFacts(
  atMs: number,
  key: ServiceKey,
  { service, pools, hints, asked }: AllocatedOn,
  before: ReadonlyMap<string, Pool> | undefined,
): Iterable<Fact> {
  if (before === undefined) yield nothingKnown(atMs)
  if (pools !== before) yield* changes(atMs, "pool", pools, before, (pool) => pool)
  const answers = asked.length > mostAsked ? undefined : asked
  yield fact(
    atMs,
    `service ${key}`,
    omitUndefined<ServiceFact>({ service: serviceFact(service), hints, asked: answers }),
  )
}

export const gone = (atMs: number, about: string): Fact => ({ atMs, what: "fact", about })
const fact = (atMs: number, about: string, is: unknown): Fact => ({ atMs, what: "fact", about, is: toJson(is) })

function* changes<T>(
  atMs: number,
  kind: "node" | "pool",
  now: ReadonlyMap<string, T>,
  before: ReadonlyMap<string, T> | undefined,
  read: (one: T) => T,
): Iterable<Fact> {
  for (const [name, one] of now) if (before?.get(name) !== one) yield fact(atMs, `${kind} ${name}`, read(one))
  for (const name of before?.keys() ?? []) if (!now.has(name)) yield gone(atMs, `${kind} ${name}`)
}

/** Leaves out what is about single addresses: the facts of their Services contain it. */
const withoutAddresses = (election: ElectionFacts): ElectionFacts =>
  election.kind === "off" ? election : { ...election, claims: new Map(), spread: noSpread }

/** Only selectors read other labels, and pools already name the nodes that their selectors choose. */
const nodeFact = ({ labels, ...node }: NodeFacts): NodeFacts => ({
  ...node,
  labels: only(labels, (name) => name.startsWith("node.kubernetes.io/")),
})

/** Annotations of other programs may be long, or contain secrets. */
function serviceFact(whole: ServiceFacts): ServiceFacts {
  const { conditions: _, annotations, ...service } = whole
  const isOurs = (name: string) =>
    ["metallb.io", "metallb.universe.tf", apiGroup].some((prefix) => name.startsWith(`${prefix}/`))
  return { ...service, resourceVersion: "", annotations: only(annotations, isOurs) }
}

/** Keeps one endpoint of each node: a decision asks only whether the node has one, and whether one is ready. */
function endpointFact({ key, endpoints }: EndpointFacts): EndpointFacts {
  const serving = endpoints.filter(canServe)
  const kinds = Map.groupBy(serving, ({ nodeName = "", addresses }) => `${nodeName} ${addresses.length > 0}`)
  const inOrder = [...kinds.keys()]
    .sort()
    .flatMap((kind) => kinds.get(kind)?.find(isReady) ?? kinds.get(kind)?.[0] ?? [])
  return {
    key,
    endpoints: inOrder.map(({ addresses, nodeName, ready }) =>
      omitUndefined({ addresses: addresses.slice(0, 1), nodeName, ...(ready === false && { ready, serving: true }) }),
    ),
  }
}

const only = (texts: Readonly<Record<string, string>>, isWanted: (name: string) => boolean) =>
  Object.fromEntries(Object.entries(texts).filter(([name]) => isWanted(name)))
