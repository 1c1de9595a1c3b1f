import { isDeepStrictEqual } from "node:util"
import { type Member, type MembersHeader, type MembersUpdate, membersTopic } from "../../cluster/messages.ts"
import { setOrDelete } from "../../common/collections.ts"
import type { ClusterApi } from "../../config/cluster-api.ts"
import type { OtherHosts, ServiceKey } from "../../config/objects.ts"
import type { ConfigSnapshot, Pool } from "../../config/snapshot.ts"
import { findPool } from "../../decisions/allocation/pool-index.ts"
import { parseCurrentAddresses } from "../../decisions/allocation/request.ts"
import { listNextFree } from "../../decisions/allocation/scouting.ts"
import { computeElectionDigest } from "../../decisions/announcement/election.ts"
import type { Ip } from "../../protocols/ip.ts"
import { type Prefix, parsePrefix, prefixContains } from "../../protocols/prefix.ts"
import type { Actor, ActorContext } from "../../supervision/actor.ts"
import { DesiredStateReplica } from "../../supervision/desired-state.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import { isLiveMember } from "../announcer/members.ts"
import { type ActiveSnapshots, lastValidTopic } from "../announcer/messages.ts"
import { type ApiMessage, apiActor } from "../api.ts"
import { type OtherHostsReport, otherHostsTopic, type Question, type ScoutingPlan, scoutingTopic } from "./messages.ts"

interface ScoutConfig {
  readonly nodeName: string
  readonly api: ClusterApi
}

type Message =
  | ApiMessage
  | MembersUpdate
  | OtherHostsReport
  | ActiveSnapshots
  | { readonly kind: "plan-due" }
  | { readonly kind: "settled" }

/** It is changed in place. */
interface ScoutState {
  readonly config: ScoutConfig
  readonly members: DesiredStateReplica<MembersHeader, string, Member>
  readonly addresses: Map<ServiceKey, readonly Ip[]>
  snapshot: ConfigSnapshot | undefined
  /** The pools that this node looks after. Undefined after a change of the pools or the members. */
  own: readonly Pool[] | undefined
  /** Runs only while this node looks after a pool. */
  watch: ActorRef<never> | undefined
  isSynced: boolean
  hosts: OtherHosts
  plan: ScoutingPlan
}
type Context = ActorContext<Message>

/** A plan reads all Services, so their changes are batched. */
const planPauseMs = 1_000
/** How long a range counts as just added. By then, the controller has the first report about it. */
const freshMs = 10_000

/**
 * Finds out which addresses of the layer 2 pools other hosts have, so that the controller can avoid them. It chooses the free
 * addresses that the layer 2 thread asks about, and reports the answers. Nothing waits for it.
 */
export const scoutActor: Actor<ScoutConfig, ScoutState, Message> = {
  kind: "scout",
  start(config, context) {
    // This ends the plan of a predecessor, whose ranges would otherwise stay fresh.
    const plan: ScoutingPlan = { kind: "scouting", free: [], fresh: [] }
    context.publish(scoutingTopic, plan)
    for (const topic of [lastValidTopic, membersTopic, otherHostsTopic]) context.subscribe(topic)
    return {
      config,
      members: new DesiredStateReplica(),
      addresses: new Map(),
      snapshot: undefined,
      own: undefined,
      watch: undefined,
      isSynced: false,
      hosts: new Map(),
      plan,
    }
  },
  receive(state, message, context) {
    if (handle(state, message, context) && context.timers.throttle("plan", planPauseMs, { kind: "plan-due" }))
      publish(state, { free: listQuestions(state, context) }, context)
    return state
  },
}

/** Returns true if the message may change the next free addresses. */
function handle(state: ScoutState, message: Message, context: Context): boolean {
  switch (message.kind) {
    case "last-valid":
      addFreshRanges(state, message.snapshot, context)
      state.snapshot = message.snapshot
      state.own = undefined
      return true
    case "settled":
      publish(state, { fresh: [] }, context)
      return false
    case "members":
      state.members.apply(message.update)
      state.own = undefined
      return true
    case "other-hosts":
      state.hosts = message.hosts
      state.config.api.reportOtherHosts(message.hosts, state.config.nodeName)
      return true
    case "service": {
      const addresses = message.service && parseCurrentAddresses(message.service)
      if (isDeepStrictEqual(addresses ?? [], state.addresses.get(message.key) ?? [])) return false
      setOrDelete(state.addresses, message.key, addresses)
      return state.isSynced
    }
    case "synced":
      for (const key of state.addresses.keys()) if (!message.services.has(key)) state.addresses.delete(key)
      state.isSynced = true
      return true
    case "plan-due":
      return true
    case "configuration":
    case "connection":
    case "endpoints":
    case "node":
    case "service-reports":
    case "silent-nodes":
    case "speaker-pods":
      return false
  }
}

function publish(state: ScoutState, change: Partial<ScoutingPlan>, context: Context): void {
  const plan = { ...state.plan, ...change }
  if (isDeepStrictEqual(plan, state.plan)) return
  state.plan = plan
  context.publish(scoutingTopic, plan)
}

const listLayer2Pools = (snapshot: ConfigSnapshot | undefined): readonly Pool[] =>
  [...(snapshot?.pools.values() ?? [])].filter(({ l2Advertisements }) => l2Advertisements.length > 0)

/** The first configuration adds nothing, because a speaker that restarts must announce at once. */
function addFreshRanges(state: ScoutState, snapshot: ConfigSnapshot | undefined, context: Context): void {
  const before = state.snapshot?.pools
  if (before === undefined) return
  const isKnown = ({ address }: Prefix) => Boolean(findPool(before, [address])?.l2Advertisements.length)
  const added = listLayer2Pools(snapshot).flatMap(({ name, blocks }) =>
    isDeepStrictEqual(before.get(name)?.blocks, blocks) && before.get(name)?.l2Advertisements.length
      ? []
      : blocks.filter((block) => !isKnown(block)),
  )
  if (added.length === 0) return
  publish(state, { fresh: [...added, ...state.plan.fresh].slice(0, maxFresh) }, context)
  context.timers.set("settled", freshMs, { kind: "settled" })
}

const maxFresh = 64

function listQuestions(state: ScoutState, context: Context): readonly Question[] {
  const { nodeName, api } = state.config
  state.own ??= listLayer2Pools(state.snapshot).filter((pool) => electScout(pool, state.members.entries) === nodeName)
  if (state.own.length === 0 || state.snapshot === undefined) return []
  state.watch ??= context.spawn({
    id: "api",
    actor: apiActor,
    config: { api, watched: { services: true }, subscriber: context.self },
  })
  if (!state.isSynced) return []

  const { pools } = state.snapshot
  const used = Map.groupBy([...state.addresses.values()].flat(), (address) => findPool(pools, [address]))
  return state.own.flatMap((pool) => {
    const named = pool.l2Advertisements.flatMap(({ nodes, interfaces }) => (nodes.has(nodeName) ? [interfaces] : []))
    const interfaces = named.includes("all") ? "all" : named.flat()
    return (["ipv4", "ipv6"] as const).flatMap((family) => {
      const addresses = listNextFree(pool, family, new Set(used.get(pool)), state.hosts)
      return addresses.length > 0 ? [{ addresses, interfaces }] : []
    })
  })
}

/** Chooses the node that looks after a pool: one that may announce it, runs a speaker of Troupe and, if possible, is in its subnet. */
function electScout(
  { name, blocks, l2Advertisements }: Pool,
  members: ReadonlyMap<string, Member>,
): string | undefined {
  const runs = (node: string) => {
    const member = members.get(node)
    return members.size === 0 || (member?.nodeMeta !== undefined && isLiveMember(member))
  }
  const isNear = (node: string) =>
    members.get(node)?.nodeMeta?.subnets?.list.some(({ prefix }) => {
      const subnet = parsePrefix(prefix)
      return subnet !== undefined && blocks.some(({ address }) => prefixContains(subnet, address))
    })
  const candidates = [...new Set(l2Advertisements.flatMap(({ nodes }) => [...nodes]))]
    .filter(runs)
    .map((node) => ({ node, digest: computeElectionDigest(node, name) }))
    .sort((a, b) => (a.digest < b.digest ? -1 : 1))
  return (candidates.find(({ node }) => isNear(node)) ?? candidates[0])?.node
}
