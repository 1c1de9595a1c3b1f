import { isDeepStrictEqual } from "node:util"
import { policiesVersion, type SpeakerMark } from "../../cluster/speaker-mark.ts"
import type { EndpointFacts, ServiceFacts } from "../../config/facts.ts"
import type { Snapshot } from "../../config/snapshot.ts"
import {
  advertisementsFor,
  considered,
  questionFor,
  type SharedAddress,
  scoreOf,
  whyDropped,
  ineligibleForEveryone,
} from "../../decisions/announcement/candidates.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import { type ElectionFacts, factsFrom } from "../../decisions/announcement/policies.ts"
import { serviceAddresses } from "../../decisions/announcement/service.ts"
import { noSpread, type Spread, type SpreadEntry, spreadOver } from "../../decisions/announcement/spread.ts"
import type { Facts } from "./facts.ts"
import { type KnownMembers, livenessOf } from "./members.ts"
import type { AnnouncerConfig } from "./wiring.ts"

/** How addresses with the policy `spread` were distributed last, and from what. */
export interface Spreading {
  readonly entries: readonly SpreadEntry[]
  readonly spread: Spread
}

export const nothingSpread: Spreading = { entries: [], spread: noSpread }

/**
 * Gathers the facts for election policies. A policy is in force only if all living speakers know policies: a speaker that
 * does not know them would elect another leader. Undefined: no advertisement asks for a policy.
 */
export function electionOf(
  config: AnnouncerConfig,
  snapshot: Snapshot,
  members: KnownMembers,
  { spread }: Spreading,
): ElectionFacts | undefined {
  if (!asksFor(snapshot, () => true)) return undefined
  const marks = new Map<string, SpeakerMark>()
  for (const { name, state: is, mark } of members.byName.values()) {
    const lives = is === "alive" || is === "suspect"
    if (mark !== undefined) marks.set(name, mark)
    if (!lives || (mark !== undefined && mark.version >= policiesVersion)) continue
    const what = mark === undefined ? "is no speaker of ours, or does not listen on the wire" : "knows of none"
    return { kind: "off", why: `${name} ${what}` }
  }
  const liveness = livenessOf(config, members)
  if (liveness === "on") return factsFrom(marks, spread)
  return { kind: "off", why: `speakers do not hear each other on the wire: ${liveness?.off ?? "nobody listens"}` }
}

const asksFor = ({ pools }: Snapshot, which: (policy: string) => boolean): boolean =>
  pools.values().some(({ l2Advertisements }) => l2Advertisements.some(({ election }) => election?.some(which) === true))

/**
 * Distributes the addresses with the policy `spread` anew, if they or their nodes have changed. `spread` stays the same
 * object when it comes out as before.
 */
export function spreadAnew(before: Spreading, facts: Facts, view: ClusterView): Spreading {
  if (view.election?.kind !== "on") return before
  const entries = asksFor(view.snapshot, (policy) => policy === "spread") ? entriesOf(facts, view) : []
  if (isDeepStrictEqual(entries, before.entries)) return before
  const spread = spreadOver(entries)
  return { entries, spread: isDeepStrictEqual(spread, before.spread) ? before.spread : spread }
}

/** In the order of the addresses; of several Services on one address the first speaks for all. */
function entriesOf({ records, endpoints }: Facts, view: ClusterView): readonly SpreadEntry[] {
  const byIp = new Map<string, SpreadEntry>()
  for (const [key, { service, shared }] of [...records].sort(([a], [b]) => (a < b ? -1 : 1))) {
    const entry = service && spreadEntry(service, endpoints.get(key), view, shared)
    if (entry !== undefined && !byIp.has(entry.ip)) byIp.set(entry.ip, entry)
  }
  return [...byIp.values()].sort((a, b) => (a.ip < b.ip ? -1 : 1))
}

/** Endpoints that come and go move nothing, unless the Service needs one on the node itself. */
function spreadEntry(
  service: ServiceFacts,
  endpoints: EndpointFacts | undefined,
  view: ClusterView,
  shared: SharedAddress | undefined,
): SpreadEntry | undefined {
  const { speakers } = view
  const found = serviceAddresses(service, view)
  if (found === undefined || speakers === "unknown") return undefined
  const { ips, pool } = found
  const advertisements = advertisementsFor(service, pool.l2Advertisements)
  const question = questionFor(service, ips, advertisements, endpoints, view, shared)
  if (question.policies?.spread !== true) return undefined
  const nodes = considered(view, speakers)
  // Preferences come first: addresses are distributed over the nodes with the highest score.
  const preferred = (among: readonly string[]): readonly string[] => {
    const scores = among.map((node) => scoreOf(node, advertisements))
    const most = Math.max(...scores)
    return among.filter((_, i) => scores[i] === most)
  }
  return {
    ip: question.ips[0],
    fit: preferred(nodes.filter((node) => ineligibleForEveryone(node, question) === undefined)),
    able: preferred(nodes.filter((node) => whyDropped(node, question, speakers) === undefined)),
  }
}
