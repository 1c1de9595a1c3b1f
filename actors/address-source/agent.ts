import { isDeepStrictEqual } from "node:util"
import { computeBackoffMs } from "../../common/backoff.ts"
import {
  decodeReport,
  decodeRequests,
  reportKeyPrefix,
  type SourceReport,
  type SourceRequest,
} from "../../config/address-source/exchange.ts"
import type { ClusterApi } from "../../config/cluster-api.ts"
import type { ConfigMapData, ConfigMapStore } from "../../config/config-map-store.ts"
import type { ParsedNode } from "../../config/objects.ts"
import { electSourceNode } from "../../decisions/address-source/election.ts"
import type { Actor, ActorContext, ThreadEntry } from "../../supervision/actor.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { ListenerCommand, ListenerReport } from "./listener.ts"

export interface SourceAgentConfig {
  readonly nodeName: string
  readonly api: Pick<ClusterApi, "watch">
  readonly store: ConfigMapStore
  readonly listener: ThreadEntry<ListenerCommand>
  /** Returns the nodes whose speakers gossip sees, `all` without gossip, or undefined if they are not known yet. */
  readonly listSpeakers: () => Promise<readonly string[] | "all" | undefined>
}

type Message =
  | ListenerReport
  | { readonly kind: "config-map"; readonly data: ConfigMapData }
  | { readonly kind: "nodes"; readonly nodes: readonly ParsedNode[] }
  | { readonly kind: "speakers"; readonly speakers: readonly string[] | "all" | undefined }
  | { readonly kind: "written"; readonly error: string | undefined }
  | { readonly kind: "tick" | "listener-started" }

interface AgentState {
  readonly config: SourceAgentConfig
  readonly watches: readonly { stop(): unknown }[]
  readonly reports: Map<string, SourceReport>
  data: ConfigMapData
  requests: readonly SourceRequest[]
  nodes: readonly ParsedNode[]
  /** The requests for which this node is elected. */
  own: readonly SourceRequest[]
  listener?: ActorRef<ListenerCommand> | undefined
  /** The number of threads so far. A new one may start before the last one has ended. */
  threads: number
  isWriting: boolean
  /** How often this node has replaced another node's report since it was elected, and when it may do so again. */
  takeovers: number
  nextTakeoverMs: number
  lastError?: string | undefined
}

/** How often the election is repeated, and a report that the ConfigMap lacks is written again. */
const tickMs = 2_000
/** Speakers that gossip does not connect are all elected, and would replace each other's report at every tick. */
const takeoverBackoff = { minMs: 1_000, maxMs: 60_000 }

/** Runs a thread for the AddressSources that this node is elected for, and reports what it learns. */
export const sourceAgentActor: Actor<SourceAgentConfig, AgentState, Message> = {
  kind: "source-agent",
  supervision: {
    strategy: "one_for_one",
    intensity: { restarts: Number.POSITIVE_INFINITY, withinMs: 60_000 },
    backoff: { minMs: 100, maxMs: 30_000, jitter: 0.2 },
  },
  start(config, context) {
    const watches = [
      config.store.watch((stored) => context.send(context.self, { kind: "config-map", data: stored?.data ?? {} })),
      config.api.watch(
        { configuration: true },
        { configuration: ({ nodes }) => context.send(context.self, { kind: "nodes", nodes }), synced: () => undefined },
      ),
    ]
    return {
      config,
      watches,
      reports: new Map(),
      data: {},
      requests: [],
      nodes: [],
      own: [],
      threads: 0,
      isWriting: false,
      takeovers: 0,
      nextTakeoverMs: 0,
    }
  },
  receive(state, message, context) {
    switch (message.kind) {
      case "config-map": {
        const isNew = message.data["requests"] !== state.data["requests"]
        state.data = message.data
        if (isNew) state.requests = decodeRequests(message.data)
        if (isNew) context.send(context.self, { kind: "tick" })
        break
      }
      case "nodes":
        state.nodes = message.nodes
        break
      case "tick":
        if (state.requests.length === 0) setOwnRequests(state, [], context)
        else {
          context.timers.set("tick", tickMs, { kind: "tick" })
          void state.config
            .listSpeakers()
            .then((speakers) => context.send(context.self, { kind: "speakers", speakers }))
        }
        break
      case "speakers": {
        const { speakers } = message
        const isElected = (request: SourceRequest) =>
          speakers === undefined
            ? state.own.some(({ name }) => name === request.name)
            : electSourceNode(request, state.nodes, speakers) === state.config.nodeName
        setOwnRequests(state, state.requests.filter(isElected), context)
        writeReports(state, context)
        break
      }
      case "listener-started":
        sendRequests(state, context)
        break
      case "report":
        state.reports.set(message.name, { node: state.config.nodeName, ...message.report })
        if (state.lastError === undefined) writeReports(state, context)
        break
      case "written":
        if (message.error !== undefined && state.lastError === undefined)
          context.log.warn("cannot report leases and prefixes to the controller. Renewals go on", {
            error: message.error,
          })
        if (message.error !== undefined) state.nextTakeoverMs = 0
        state.isWriting = false
        state.lastError = message.error
        break
      default:
        message satisfies never
    }
    return state
  },
  async stop({ watches }) {
    await Promise.all(watches.map(async (watch) => watch.stop()))
  },
}

function setOwnRequests(state: AgentState, own: readonly SourceRequest[], context: ActorContext<Message>): void {
  for (const name of state.reports.keys()) if (!own.some((request) => request.name === name)) state.reports.delete(name)
  if (isDeepStrictEqual(own, state.own)) return
  if (own.length > state.own.length) Object.assign(state, { takeovers: 0, nextTakeoverMs: 0 })
  state.own = own
  if (own.length === 0) {
    if (state.listener !== undefined) context.stop(state.listener)
    state.listener = undefined
  } else if (state.listener !== undefined) sendRequests(state, context)
  else
    state.listener = context.spawnThread({
      id: `listener-${++state.threads}`,
      entry: state.config.listener,
      started: () => ({ kind: "listener-started" }),
    })
}

function sendRequests({ listener, own, nodes, config }: AgentState, context: ActorContext<Message>): void {
  const nodeAddresses = nodes.find(({ name }) => name === config.nodeName)?.internalIPs ?? []
  if (listener !== undefined)
    context.send(listener, { kind: "requests", requests: own, nodeAddresses, replyTo: context.self })
}

function isConclusive({ interfaceError, leases, prefixProblem }: SourceReport): boolean {
  const hasResult = leases.some(({ address }) => address) || leases.every(({ problem }) => problem)
  return interfaceError !== undefined || (hasResult && prefixProblem !== "asking")
}

function writeReports(state: AgentState, context: ActorContext<Message>): void {
  const nowMs = context.environment.clock.monotonicMs()
  const changed = state.own.flatMap(({ name }) => {
    const report = state.reports.get(name)
    const stored = decodeReport(state.data, name)
    if (report === undefined || isDeepStrictEqual(report, stored)) return []
    // A speaker that has only begun to ask must not erase what its predecessor has found.
    if (stored !== undefined && isConclusive(stored) && !isConclusive(report)) return []
    const isTakeover = stored !== undefined && stored.node !== report.node
    return isTakeover && nowMs < state.nextTakeoverMs ? [] : { name, report, isTakeover }
  })
  if (changed.length === 0 || state.isWriting) return
  if (changed.some(({ isTakeover }) => isTakeover))
    state.nextTakeoverMs = nowMs + computeBackoffMs(takeoverBackoff, state.takeovers++)
  state.isWriting = true
  void state.config.store
    .patch(Object.fromEntries(changed.map(({ name, report }) => [reportKeyPrefix + name, JSON.stringify(report)])))
    .then((result) => context.send(context.self, { kind: "written", error: result.ok ? undefined : result.error }))
}
