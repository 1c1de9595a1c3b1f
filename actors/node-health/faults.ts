import { isDeepStrictEqual } from "node:util"
import { type FaultCause, faultCauses, maxFaults, type NodeFault, type NodeMeta } from "../../cluster/node-meta.ts"
import type { ConfigSnapshot } from "../../config/snapshot.ts"
import { getPoolScope, wholeNode } from "../../decisions/announcement/faults.ts"
import { rows, settleMs } from "../../decisions/announcement/fitness.ts"
import { includesInterface } from "../layer2/answers.ts"
import { mergeInterfaces } from "../../decisions/announcement/interfaces.ts"
import { judgeUnanswered, listUnanswered, retryMs } from "../../decisions/announcement/unanswered.ts"
import { parseIp } from "../../protocols/ip.ts"
import { parsePrefix, prefixContains } from "../../protocols/prefix.ts"
import type { Environment } from "../../supervision/environment.ts"
import type { Topic } from "../../supervision/topics.ts"
import type { Layer2Report } from "../layer2/messages.ts"
import { listUnforwardedPools } from "./forwarding.ts"
import { listStaleScopes } from "./stale-rules.ts"
import type { Layer2TableState } from "../announcer/layer2-table.ts"
import { type KnownMembers, listOtherSpeakers } from "../announcer/members.ts"

/** What this node tells the others about its own faults, and about theirs. */
export interface OwnFaults {
  readonly faults: readonly NodeFault[]
  readonly unanswered: NodeMeta["unanswered"]
  /** When this node tries each scope again in which its replies did not arrive. */
  readonly retries: ReadonlyMap<number, number>
  /** When each fault was first found, by cause and scope. */
  readonly sinceMs: ReadonlyMap<string, number>
  /** The time of the first check. */
  readonly startedMs: number | undefined
  /** Gossip cannot carry this one, so the heartbeats of another card do. */
  readonly isCardStalled: boolean
}

export const noFaults: OwnFaults = {
  faults: [],
  unanswered: undefined,
  retries: new Map(),
  sinceMs: new Map(),
  startedMs: undefined,
  isCardStalled: false,
}

/** A crash would otherwise draw the addresses back. */
export const faultsTopic: Topic<Pick<OwnFaults, "faults" | "retries">> = { name: "faults", isDurable: true }

/** It must stay below `settleMs`. */
export const faultCheckMs = 10_000
const maxNeighbors = 8_192

type Inputs = Parameters<typeof listUnforwardedPools>[0] & {
  readonly members: KnownMembers
  readonly layer2: Pick<Layer2TableState, "report" | "table">
  readonly own: OwnFaults
}

/** Reads all signals. Returns `inputs.own` if nothing has changed. */
export function checkFaults(inputs: Inputs, snapshot: ConfigSnapshot, { clock, host }: Environment): OwnFaults {
  const { config, members, layer2, health, own } = inputs
  const { heartbeats = {}, silentLeaders = {} } = layer2.report?.liveness ?? {}
  const nowMs = clock.monotonicMs()
  const { startedMs = nowMs } = own

  const speakers = listOtherSpeakers(members, config.nodeName)
  const others = speakers.flatMap(({ name, nodeMeta }) => (nodeMeta ? { ...nodeMeta, name } : []))
  const [heard = []] = Object.values(heartbeats)
    .map(({ responsive }) => responsive)
    .sort((a, b) => b.length - a.length)
  const announced = layer2.table.entries.entries().flatMap(([ip, { role }]) => (role === "own" ? [ip] : []))
  const retries = new Map([...own.retries].filter(([, atMs]) => nowMs < atMs))
  for (const scope of judgeUnanswered(config.nodeName, others, heard, announced, snapshot))
    if (!retries.has(scope) && retries.size < maxFaults) retries.set(scope, nowMs + retryMs)

  const { isKubeProxyUp, isProxyAnswering } = health ?? {}
  const hasNeverHadProxy =
    isKubeProxyUp === undefined && isProxyAnswering === false && others.some((one) => one.isProxyUp)
  const scopes: Record<FaultCause, readonly number[]> = {
    "no-kube-proxy": isKubeProxyUp === false || hasNeverHadProxy ? listWithoutProxy(inputs, others, snapshot) : [],
    "not-forwarding": host ? listUnforwardedPools(inputs, host, snapshot) : [],
    "no-link-local": layer2.report ? listPoolsWithoutNdp(config.nodeName, layer2.report, snapshot) : [],
    unanswered: [...retries.keys()],
  }
  const sinceMs = new Map<string, number>()
  const faults = faultCauses
    .flatMap((cause) => scopes[cause].map((scope) => ({ cause, scope })))
    .slice(0, maxFaults)
    .map((fault): NodeFault => {
      // A Service that changes later must not wait again.
      const key = fault.cause === "no-kube-proxy" ? fault.cause : `${fault.cause} ${fault.scope}`
      // A new speaker must not draw the addresses back, and some signals take it seconds.
      const isOld = nowMs - startedMs < settleMs || (fault.cause === "no-kube-proxy" && hasNeverHadProxy)
      const foundMs = isOld ? Number.NEGATIVE_INFINITY : (own.sinceMs.get(key) ?? nowMs)
      sinceMs.set(key, foundMs)
      return nowMs - foundMs < rows[fault.cause].delayMs ? { ...fault, isNew: true } : fault
    })
  const silent = Object.entries(silentLeaders).flatMap(([text, node]) => {
    const ip = parseIp(text)
    return ip === undefined ? [] : [[ip, node] as const]
  })
  const lost = [...members.byName.values()].filter(({ name, state }) => name !== config.nodeName && state === "dead")
  const isCardStalled = host !== undefined && speakers.length === 0 && isStalled(lost[0]?.address, host)
  const next = {
    faults,
    unanswered: listUnanswered(new Map(silent), snapshot),
    retries,
    sinceMs,
    startedMs,
    isCardStalled,
  }
  return isDeepStrictEqual(next, own) ? own : next
}

/** Returns the scopes that a node without kube-proxy leaves to the others. */
function listWithoutProxy({ cache, health, own }: Inputs, others: readonly NodeMeta[], snapshot: ConfigSnapshot) {
  if (!others.some(({ isProxyUp }) => isProxyUp)) return [wholeNode]
  // After a crash of the announcer, only the last faults tell which Services had changed.
  const known = own.faults.flatMap(({ cause, scope }) => (cause === "no-kube-proxy" ? scope : []))
  const stale = new Set([wholeNode, ...listStaleScopes(cache.records, snapshot, health?.proxyAnsweredMs), ...known])
  // A worse fault of another node stops counting if this node lists the same scope, unless a third node is free of it.
  const worse = others.flatMap(({ faults = [] }) => faults.filter(({ cause }) => rows[cause].severity === "failing"))
  const hasFreeNode = (scope: number) =>
    others.some(({ isProxyUp, faults }) => isProxyUp && faults?.every((one) => one.scope !== scope))
  return [...stale].filter((scope) => worse.every((one) => one.scope !== scope) || hasFreeNode(scope))
}

/**
 * Returns true if the kernel can resolve no neighbor on its way to a speaker that gossip has lost. Behind a firewall, ARP and NDP
 * would still work. A single silent neighbor may be at fault itself.
 */
function isStalled(peer: string | undefined, host: NonNullable<Environment["host"]>): boolean {
  if (peer === undefined) return false
  const [route, table] = [host.reach(peer), host.neighbors(maxNeighbors)]
  if (!route.ok || !table.ok) return false
  const entries = table.value.filter(({ interfaceIndex }) => interfaceIndex === route.value.interfaceIndex)
  // A host has an entry in each family.
  const failed = entries.filter(
    ({ state, address }) => ["failed", "incomplete"].includes(state) && address.includes(":") === peer.includes(":"),
  )
  return failed.length > 1 && entries.every(({ state }) => state !== "reachable")
}

/** A pool in a subnet of the node is left to `downLinks`. The clients of a routed one are on a segment that other speakers share. */
function listPoolsWithoutNdp(node: string, report: Layer2Report, { pools }: ConfigSnapshot): readonly number[] {
  const { withoutNdp, subnets, liveness } = report
  if (withoutNdp === undefined) return []
  const prefixes = (subnets?.list ?? []).flatMap(({ prefix }) => parsePrefix(prefix) ?? [])
  return [...pools.values()].flatMap(({ name, blocks, l2Advertisements }) => {
    const own = l2Advertisements.filter(({ nodes }) => nodes.has(node))
    const isRouted = blocks.some(
      ({ family, address }) => family === "ipv6" && !prefixes.some((prefix) => prefixContains(prefix, address)),
    )
    if (own.length === 0 || !isRouted) return []
    const links = Object.keys(liveness?.heartbeats ?? {}).filter((link) =>
      includesInterface(mergeInterfaces(own), link),
    )
    return links.length > 0 && links.every((link) => withoutNdp.includes(link))
      ? getPoolScope("layer2", name, "ipv6")
      : []
  })
}
