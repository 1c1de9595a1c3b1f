import { isDeepStrictEqual } from "node:util"
import { type Member, type MembersHeader, type MembersUpdate, membersTopic } from "../../cluster/messages.ts"
import { setOrDelete } from "../../common/collections.ts"
import type { ClusterApi } from "../../config/cluster-api.ts"
import type { OtherHosts, ServiceKey } from "../../config/objects.ts"
import type { ConfigSnapshot, Pool } from "../../config/snapshot.ts"
import { listAssignableRanges } from "../../decisions/allocation/capacity.ts"
import { findPool } from "../../decisions/allocation/pool-index.ts"
import { parseCurrentAddresses } from "../../decisions/allocation/request.ts"
import { createScoutTest, listNextFree } from "../../decisions/allocation/scouting.ts"
import { mergeInterfaces } from "../../decisions/announcement/interfaces.ts"
import type { Ip, IpFamily } from "../../protocols/ip.ts"
import { parsePrefix } from "../../protocols/prefix.ts"
import type { Actor, ActorContext } from "../../supervision/actor.ts"
import { DesiredStateReplica } from "../../supervision/desired-state.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import { isLiveMember } from "../announcer/members.ts"
import { type ActiveSnapshots, lastValidTopic } from "../announcer/messages.ts"
import { type ApiMessage, apiActor } from "../api.ts"
import { type NodeFacts, nodesTopic } from "../node-health/messages.ts"
import { type OtherHostsReport, otherHostsTopic, type ScoutingPlan, scoutingTopic } from "./messages.ts"

interface ScoutConfig {
  readonly nodeName: string
  readonly api: Pick<ClusterApi, "watch" | "reportOtherHosts">
}

type Message =
  ApiMessage | MembersUpdate | OtherHostsReport | ActiveSnapshots | NodeFacts | { readonly kind: "plan-due" }

interface PoolUsage {
  /** The number of Services that have each address. */
  readonly used: Map<Ip, number>
  /** What the last plan found, until `used` changes. */
  readonly free: Map<IpFamily, readonly Ip[]>
}

/** It is changed in place. */
interface ScoutState {
  readonly config: ScoutConfig
  readonly members: DesiredStateReplica<MembersHeader, string, Member>
  readonly addresses: Map<ServiceKey, readonly Ip[]>
  snapshot?: ConfigSnapshot | undefined
  /** The pools that this node may announce, and whether it looks after each. Undefined after a change of them or of the members. */
  pools?: ReturnType<typeof listPools> | undefined
  /** For the pools that this node looks after. Undefined after any change but that of a Service. */
  usage?: ReadonlyMap<Pool | undefined, PoolUsage> | undefined
  /** The watch of the Services runs only while this node looks after a pool. */
  watch?: { readonly actor: ActorRef<never>; isSynced: boolean } | undefined
  hosts?: OtherHosts
  nodes?: readonly string[]
  plan?: ScoutingPlan
}

/** A plan reads all addresses of each changed pool, so changes are batched. */
const planPauseMs = 1_000

/** Chooses the free addresses that the layer 2 thread asks about, and reports those that other hosts have. */
export const scoutActor: Actor<ScoutConfig, ScoutState, Message> = {
  kind: "scout",
  start(config, context) {
    for (const topic of [lastValidTopic, membersTopic, nodesTopic, otherHostsTopic]) context.subscribe(topic)
    return { config, members: new DesiredStateReplica(), addresses: new Map() }
  },
  receive(state, message, context) {
    // The first Service of a new pool may be waiting for the plan.
    const pauseMs = message.kind === "last-valid" ? 0 : planPauseMs
    if (!handle(state, message) || !context.timers.throttle("plan", pauseMs, { kind: "plan-due" })) return state
    const plan = buildPlan(state, context)
    if (!isDeepStrictEqual(plan, state.plan)) context.publish(scoutingTopic, plan)
    state.plan = plan
    return state
  },
}

/** Returns true if the message may change the plan. */
function handle(state: ScoutState, message: Message): boolean {
  if (message.kind !== "service" && message.kind !== "plan-due") state.usage = undefined
  if (message.kind === "last-valid" || message.kind === "members") state.pools = undefined
  if (message.kind === "last-valid") state.snapshot = message.snapshot
  else if (message.kind === "members") state.members.apply(message.update)
  else if (message.kind === "nodes") state.nodes = message.addresses
  else if (message.kind === "other-hosts") {
    state.hosts = message.hosts
    state.config.api.reportOtherHosts(message.hosts, state.config.nodeName)
  } else if (message.kind === "service") {
    const addresses = message.service && parseCurrentAddresses(message.service)
    if (isDeepStrictEqual(addresses ?? [], state.addresses.get(message.key) ?? [])) return false
    countUsage(state, state.addresses.get(message.key) ?? [], -1)
    countUsage(state, addresses ?? [], 1)
    setOrDelete(state.addresses, message.key, addresses)
    return state.watch?.isSynced === true
  } else if (message.kind === "synced" && state.watch !== undefined) {
    for (const key of state.addresses.keys()) if (!message.services.has(key)) state.addresses.delete(key)
    state.watch.isSynced = true
  } else return message.kind === "plan-due"
  return true
}

function countUsage({ usage, snapshot }: ScoutState, addresses: readonly Ip[], step: 1 | -1): void {
  for (const ip of addresses) {
    const { used, free } = (snapshot && usage?.get(findPool(snapshot.pools, [ip]))) ?? {}
    if (used !== undefined) setOrDelete(used, ip, (used.get(ip) ?? 0) + step || undefined)
    free?.clear()
  }
}

function listPools({ config: { nodeName }, snapshot, members }: ScoutState) {
  const speakers = [...members.entries.values()].filter((member) => member.nodeMeta && isLiveMember(member))
  const parse = ({ nodeMeta }: Member) => nodeMeta?.subnets?.list.flatMap(({ prefix }) => parsePrefix(prefix) ?? [])
  const subnets = new Map(speakers.map((member) => [member.name, parse(member) ?? []]))
  const test = createScoutTest(nodeName, members.entries.size > 0 ? subnets : undefined)
  return [...(snapshot?.pools.values() ?? [])].flatMap((pool) => {
    const own = pool.l2Advertisements.filter(({ nodes }) => nodes.has(nodeName))
    if (own.length === 0) return []
    const [interfaces, isScout] = [mergeInterfaces(own), test(pool)]
    const families = Map.groupBy(listAssignableRanges(pool), ({ family }) => family)
    return [...families].map(([family, ranges]) => ({ pool, family, ranges, interfaces, isScout }))
  })
}

function buildPlan(state: ScoutState, context: ActorContext<Message>): ScoutingPlan {
  const { config, snapshot, hosts, nodes = [] } = state
  state.pools ??= listPools(state)
  const needsWatch = state.pools.some(({ isScout }) => isScout)
  if (needsWatch && state.watch === undefined) {
    const watch = { api: config.api, watched: { services: true }, subscriber: context.self }
    state.watch = { actor: context.spawn({ id: "api", actor: apiActor, config: watch }), isSynced: false }
  } else if (!needsWatch && state.watch !== undefined) {
    context.stop(state.watch.actor)
    state.watch = undefined
    state.addresses.clear()
  }

  if (state.usage === undefined) {
    const scouted = state.pools.filter(({ isScout }) => isScout)
    state.usage = new Map(scouted.map(({ pool }) => [pool, { used: new Map(), free: new Map() }]))
    for (const addresses of state.addresses.values()) countUsage(state, addresses, 1)
  }

  const taken = { has: (ip: Ip) => hosts?.get(ip)?.endsWith("proxied") === false }
  const pools = state.pools.map(({ pool, family, ranges, interfaces }) => {
    const usage = state.watch?.isSynced ? state.usage?.get(pool) : undefined
    const free = usage?.free.getOrInsertComputed(family, () => listNextFree(pool, family, usage.used, taken)) ?? []
    return { ranges, interfaces, free }
  })
  return { kind: "scouting", pools, routers: snapshot?.peers.map(({ session }) => session.address) ?? [], nodes }
}
