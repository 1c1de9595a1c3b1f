import { isDeepStrictEqual } from "node:util"
import { memoize } from "../../common/collections.ts"
import { noLivenessCounts } from "../../cluster/liveness/state.ts"
import type { GossipKeys } from "../../cluster/messages.ts"
import { deriveKeys } from "../../protocols/heartbeat/frame.ts"
import { sameBytes } from "../../protocols/ethernet/mac.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { Actor, Context } from "../../supervision/actor.ts"
import { Replica } from "../../supervision/desired-state.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { Cancel } from "../../supervision/environment.ts"
import { askersFor } from "./askers.ts"
import { noCounts, Totals } from "./counts.ts"
import { answerIfDone, asked, without } from "./handing-over.ts"
import { interfaceActor, type InterfaceMessage, type InterfaceNews, type InterfaceSettings } from "./interface.ts"
import type { Layer2Command, Layer2Report, Layer2Table } from "./messages.ts"
import { linksOf, macsOf, mastersOf, nodesHeardOn, reportOf, withNodesHeard } from "./report.ts"
import { NodeResources } from "./node-resources.ts"
import { compilePattern, type InterfacePattern, judgeInterface, type NamePattern } from "./selection.ts"
import { requestsHeard } from "./requests-heard.ts"
import type { Answering, Layer2State } from "./state.ts"
import type { WatchReports } from "./watch.ts"
import { plus } from "./wire.ts"

/** Must survive structured clone: it is sent to the worker thread. */
export interface Layer2Config {
  /** Interfaces whose name matches this regular expression are ignored; see `compilePattern`. */
  readonly excludeInterfaces?: string
  /** Interfaces whose name matches this receive frames for all MACs: for cards or drivers that lose ARP broadcasts. */
  readonly promiscuousInterfaces?: string
  /** Interfaces whose name matches this receive all multicast groups: for cards that lose solicited-node groups. */
  readonly allMulticastInterfaces?: string
  /** Each address is announced again after this time. Absent: only when it is new on an interface. */
  readonly repeatSeconds?: number
  /** Limit for ARP and NDP packets from each port. Absent: no limit. */
  readonly maxPacketsPerSecond?: number
}

/** The commands, and what its children, its timers and the kernel tell it. */
export type Layer2Message =
  | Layer2Command
  | InterfaceNews
  | WatchReports
  | GossipKeys
  | { readonly kind: "links-changed" }
  | { readonly kind: "scan" }
  | { readonly kind: "ready"; readonly name: string }
  | { readonly kind: "report" }

type Self = Context<Layer2Message>

/** As often as MetalLB. The kernel reports most changes at once; this is for what it missed, and for what failed. */
const scanEveryMs = 10_000
/** With more than 40 interfaces the interval grows, so that the cost at rest does not. */
const scanMsPerInterface = 250
/**
 * A node that starts many Pods changes many links at the same time. One scan after this pause is enough for all of
 * them.
 */
const scanPauseMs = 50
const reportPauseMs = 1000
const mostSubscribers = 16

/** One actor per interface below it: `/…/layer2/eth0`. Nothing here is per frame. */
export const layer2Actor: Actor<Layer2Config, Layer2State, Layer2Message> = {
  kind: "layer2",
  start(config, context) {
    const exclude = compiled("excludeInterfaces", config.excludeInterfaces)
    context.send(context.self, { kind: "scan" })
    const table: Layer2State["table"] = new Replica()
    return {
      useOf: memoize((link) => judgeInterface(link, exclude).decision),
      resources: new NodeResources(context.environment.clock, config.maxPacketsPerSecond),
      settingsOf: settingsOf(config),
      stopWatching: watchLinks(context),
      table,
      takenBefore: undefined,
      watching: new Set(),
      ownMacs: new Set(),
      wire: undefined,
      leaving: false,
      masters: new Map(),
      present: [],
      down: [],
      answering: new Map(),
      macs: [],
      scannedMs: Number.NEGATIVE_INFINITY,
      totals: new Totals(table.entries),
      wireTotals: noLivenessCounts,
      wired: new Map(),
      reportedMs: Number.NEGATIVE_INFINITY,
      subscribers: [],
      told: undefined,
      nodesHeard: new Map(),
      nodeWatch: undefined,
      handingOver: undefined,
    }
  },
  receive(state, message, context) {
    switch (message.kind) {
      case "table":
        return updateTable(state, message, context)
      case "leaving":
        return notifyInterfaces({ ...state, leaving: true }, [], context)
      case "subscribe":
        return subscribed(state, message.subscriber, context)
      case "links-changed":
        return changed(state, context)
      case "keys":
        state.resources.keys = deriveKeys(message.keys)
        return state
      case "scan":
        context.timers.set("scan", Math.max(scanEveryMs, scanMsPerInterface * state.answering.size), message)
        // A gossip actor that was restarted has forgotten its subscriber.
        subscribeKeys(state.wire, context)
        return scan(state, "told-again", context)
      case "ready":
        tell(state, message.name, [], context)
        return handedOver(state, message.name, context)
      case "tell-when-handed-over": {
        const { answering } = state
        for (const [name, { child }] of answering) context.send(child, { kind: "tell-when-handed-over", name })
        const handingOver = asked(state.handingOver, message.replyTo, answering.keys())
        return { ...state, handingOver: answerIfDone(handingOver, context) }
      }
      case "requests-heard": {
        const { addresses, replyTo } = message
        const nowMs = context.environment.clock.monotonicMs()
        const requests = requestsHeard(state.totals.counts, addresses, nowMs)
        const askers = askersFor(state.totals.counts.askers, addresses, nowMs)
        context.send(replyTo, { kind: "heard-requests", requests, askers })
        return state
      }
      case "interface-handed-over":
        return handedOver(state, message.name, context)
      case "counted":
        state.totals.add(message.counts)
        return reportSoon(state, context)
      case "watch-changed":
        if (message.isWatching && state.answering.has(message.name)) state.watching.add(message.name)
        else state.watching.delete(message.name)
        return state
      case "wire-counted": {
        const wired = new Map(state.wired)
        // A watch reports once more when it ends. If nothing is watched there any more, the report is out of date.
        if (!state.watching.has(message.name)) wired.delete(message.name)
        else wired.set(message.name, message)
        state.totals.add({ ...noCounts, dropped: message.dropped })
        return reportSoon({ ...state, wired, wireTotals: plus(state.wireTotals, message.counts) }, context)
      }
      case "layer2-happened":
        if (state.told !== undefined) context.send(state.told, message)
        return state
      case "tell-happenings":
        return { ...state, told: message.to }
      case "nodes-heard-here": {
        return tellNodes({ ...state, nodesHeard: withNodesHeard(state.nodesHeard, message) }, context)
      }
      case "tell-nodes-heard":
        return tellNodes({ ...state, nodeWatch: message.to }, context)
      case "report":
        return report(state, context)
      default:
        return message satisfies never
    }
  },
  stop: (state) => state.stopWatching?.(),
}

function compiled(field: InterfacePattern, pattern: string | undefined): NamePattern | undefined {
  const result = compilePattern(field, pattern)
  if (!result.ok) throw new Error(`${result.error.field}: ${result.error.message}`)
  return result.value
}

function settingsOf(config: Layer2Config): (name: string) => InterfaceSettings {
  const promiscuous = compiled("promiscuousInterfaces", config.promiscuousInterfaces)
  const allMulticast = compiled("allMulticastInterfaces", config.allMulticastInterfaces)
  const repeat = config.repeatSeconds === undefined ? {} : { repeatMs: config.repeatSeconds * 1000 }
  return (name) => {
    if (promiscuous?.test(name) === true) return { receive: "promiscuous", ...repeat }
    if (allMulticast?.test(name) === true) return { receive: "all-multicast", ...repeat }
    return repeat
  }
}

function subscribeKeys(wire: Layer2State["wire"], context: Self): void {
  if (wire?.gossip !== undefined) context.send(wire.gossip, { kind: "subscribe-keys", subscriber: context.self })
}

function tellNodes(state: Layer2State, context: Self): Layer2State {
  if (state.nodeWatch !== undefined) context.send(state.nodeWatch, nodesHeardOn(state.nodesHeard))
  return state
}

const handedOver = (state: Layer2State, name: string, context: Self): Layer2State => ({
  ...state,
  handingOver: answerIfDone(without(state.handingOver, name), context),
})

function watchLinks(context: Self): Cancel | undefined {
  const watch = context.environment.packets.watchInterfaces(() => context.send(context.self, { kind: "links-changed" }))
  if (watch.ok) return watch.value
  context.log.error("couldn't watch interfaces", { op: "watchInterfaces", error: watch.error.message })
  return undefined
}

function updateTable(state: Layer2State, { update, taken }: Layer2Table, context: Self): Layer2State {
  const { table, totals } = state
  const previous = table.apply(update, context)
  if (previous === undefined) return state
  totals.prune(previous.keys())
  if (state.resources.keys.length === 0) subscribeKeys(table.header?.wire, context)
  context.environment.realTime?.(table.entries.size > 0)
  return notifyInterfaces({ ...state, wire: table.header?.wire, takenBefore: taken }, [...previous.keys()], context)
}

function notifyInterfaces(state: Layer2State, changed: readonly Ip[], context: Self): Layer2State {
  for (const name of state.answering.keys()) tell(state, name, changed, context)
  return state
}

function tell(state: Layer2State, name: string, changed: readonly Ip[], context: Self): void {
  const answering = state.answering.get(name)
  if (answering === undefined) return
  const { child, link, arp, ndp } = answering
  // An interface that has crashed has forgotten which addresses it had taken over.
  const taken = state.wired.get(name)?.wire.taken ?? state.takenBefore
  context.send(child, { kind: "desired", link, arp, ndp, changed, watch: state.leaving ? "frozen" : state.wire, taken })
}

function changed(state: Layer2State, context: Self): Layer2State {
  const sinceMs = context.environment.clock.monotonicMs() - state.scannedMs
  if (sinceMs >= scanPauseMs) return scan(state, "changes-only", context)
  context.timers.set("links", scanPauseMs - sinceMs, { kind: "links-changed" })
  return state
}

/**
 * Reads the interfaces and tells each what it should do. `told-again`: also those for which nothing has changed, so
 * that they try again what has failed.
 */
function scan(state: Layer2State, how: "changes-only" | "told-again", context: Self): Layer2State {
  const scannedMs = context.environment.clock.monotonicMs()
  const links = context.environment.packets.interfaces("cached")
  if (!links.ok) {
    context.log.error("couldn't list interfaces", { op: "getInterfaces", error: links.error.message })
    return { ...state, scannedMs }
  }
  const judged = links.value.map((link) => ({ link, use: state.useOf(link) }))
  const wanted = judged.filter(({ use }) => use.arp || use.ndp)
  state.resources.setLinks(wanted.map(({ link }) => link))
  const names = new Set(wanted.map(({ link }) => link.name))
  for (const [name, { child }] of state.answering) {
    if (names.has(name)) continue
    context.stop(child)
    state.watching.delete(name)
  }
  const wired = new Map([...state.wired].filter(([name]) => names.has(name)))
  const answering = new Map<string, Answering>()
  for (const { link, use } of wanted) {
    const child = state.answering.get(link.name)?.child ?? spawn(state, link.name, context)
    answering.set(link.name, { child, link, arp: use.arp, ndp: use.ndp })
  }
  const present = judged.filter(({ use }) => use.present).map(({ link }) => link.name)
  const down = judged.filter(({ link, use }) => use.present && !link.up && !link.hasMaster).map(({ link }) => link)
  const handed = [...state.answering.keys()].filter((name) => !names.has(name)).reduce(without, state.handingOver)
  const macs = macsOf(answering)
  const next = {
    ...state,
    scannedMs,
    masters: mastersOf(judged.map(({ link }) => link)),
    present,
    down,
    answering,
    macs,
    wired,
    handingOver: answerIfDone(handed, context),
  }
  state.ownMacs.clear()
  for (const mac of macs) state.ownMacs.add(mac)
  for (const [name, now] of answering) {
    if (how === "told-again" || !sameUse(state.answering.get(name), now)) tell(next, name, [], context)
  }
  const same = isDeepStrictEqual(linksOf(next), linksOf(state))
  // Elections depend on these facts, so the announcer is told at once.
  return same ? next : report(next, context)
}

function spawn(
  { settingsOf, table, ownMacs, resources }: Layer2State,
  name: string,
  context: Self,
): ActorRef<InterfaceMessage> {
  return context.spawn({
    id: name,
    actor: interfaceActor,
    config: {
      parent: context.self,
      settings: settingsOf(name),
      table: table.entries,
      resources,
      isOwnMac: (mac: string) => ownMacs.has(mac),
    },
    started: () => ({ kind: "ready", name }),
  })
}

function sameUse(before: Answering | undefined, now: Answering): boolean {
  if (before === undefined) return false
  const { link, arp, ndp } = before
  if (link === now.link) return true
  return link.index === now.link.index && sameBytes(link.mac, now.link.mac) && arp === now.arp && ndp === now.ndp
}

function subscribed(state: Layer2State, subscriber: ActorRef<Layer2Report>, context: Self): Layer2State {
  const others = state.subscribers.filter(
    ({ path, thread }) => path !== subscriber.path || thread !== subscriber.thread,
  )
  context.send(subscriber, reportOf(state, "all"))
  return { ...state, subscribers: [...others, subscriber].slice(-mostSubscribers) }
}

function reportSoon(state: Layer2State, context: Self): Layer2State {
  const sinceMs = context.environment.clock.monotonicMs() - state.reportedMs
  if (sinceMs >= reportPauseMs) return report(state, context)
  context.timers.set("report", reportPauseMs - sinceMs, { kind: "report" })
  return state
}

function report(state: Layer2State, context: Self): Layer2State {
  context.timers.cancel("report")
  const changes = reportOf(state, "changes")
  for (const subscriber of state.subscribers) context.send(subscriber, changes)
  return { ...state, reportedMs: context.environment.clock.monotonicMs() }
}
