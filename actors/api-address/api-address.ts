import { isDeepStrictEqual } from "node:util"
import type { NatTables, NatTablesOpener } from "../../common/nat-tables.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import {
  type Answer,
  countRound,
  failedRounds,
  hasFailed,
  initialServerState,
  recordAnswer,
  resumeServerState,
  roundMs,
  type ServerState,
  toAnswer,
} from "../../decisions/api-address/offer.ts"
import type { ApiAddress } from "../../decisions/api-address/settings.ts"
import { getIpFamily } from "../../protocols/ip.ts"
import type { Actor, ActorContext } from "../../supervision/actor.ts"
import { NatTable } from "../nat/table.ts"
import { type ApiFacts, apiFactsTopic, type ApiOffer, apiOfferTopic, type OwnServer } from "./messages.ts"

export interface ApiAddressConfig {
  readonly address: ApiAddress
  readonly server: OwnServer
  readonly openTables: NatTablesOpener
}

type Message = ApiFacts | { readonly kind: "round-due" } | { readonly kind: "answer"; readonly answer: Answer }
type Context = ActorContext<Message>

/** It is changed in place. */
interface State {
  readonly config: ApiAddressConfig
  readonly kernel: NatTables
  /** Its head is the address of this node's server. */
  readonly table: NatTable<string, readonly number[]>
  server: ServerState
  facts: ApiFacts | undefined
  /** The interface that has the address, as it does with kube-vip. */
  link: string | undefined
}

/** A node without a server asks only in one of so many rounds. */
const idleRounds = 4

/**
 * Asks the API server on this node whether it is ready, and offers it for the address. A node that offers leads the address to its
 * own server, also while another node announces it. So a takeover needs no write, and its own kubelet needs no other node.
 */
export const apiAddressActor: Actor<ApiAddressConfig, State, Message> = {
  kind: "api-address",
  start(config, context) {
    const { ip, ports } = config.address
    const kernel = config.openTables(getIpFamily(ip))
    const table = new NatTable(kernel.apiServer)
    table.set(ip, ports)
    context.subscribe(apiFactsTopic)
    context.timers.every("round", roundMs, { kind: "round-due" })
    ask(config, context)

    // A crash must neither end the offer at one bad answer, nor clear a failed server.
    const last = context.read(apiOfferTopic)
    const listens = last?.server === "ready" || last?.server === "unready"
    const server = last && listens ? resumeServerState(last.offer, last.server === "unready") : initialServerState
    return { config, kernel, table, server, facts: undefined, link: undefined }
  },
  receive(state, message, context) {
    const before = state.server
    const others = state.facts?.others ?? "unknown"
    if (message.kind === "api-facts") state.facts = message
    else if (message.kind === "answer") state.server = recordAnswer(before, message.answer, others)
    else {
      state.server = countRound(before, others)
      checkInterfaces(state, context)
      if (before.listens || before.missed % idleRounds === 0) ask(state.config, context)
    }
    state.config.server.shun(state.server.listens && state.server.offer === "none")
    if (message.kind !== "answer" || state.server.offer !== before.offer) publishOffer(state, context)
    return state
  },
  // The rules must outlast the time for which the others stand in for a speaker that restarts.
  stop({ kernel, table }) {
    if (table.head !== undefined) kernel.apiServer.update(table.head, new Map())
  },
}

function ask({ server }: ApiAddressConfig, context: Context): void {
  // Questions overlap, so that a slow server stays ready.
  void server.ask(failedRounds * roundMs).then((status) => {
    if (status !== "late") context.send(context.self, { kind: "answer", answer: toAnswer(status) })
  })
}

/** When the address leaves an interface, the kernel drops the packets of its connections. Their clients would wait for 45 s. */
function checkInterfaces(state: State, { environment }: Context): void {
  const { ip } = state.config.address
  const all = environment.packets.interfaces("cached")
  if (!all.ok) return
  const link = all.value.find(({ addresses }) => addresses.some(({ address }) => address === ip))?.name
  if (link === undefined && state.link !== undefined)
    state.kernel.forgetFlows("untranslated", ({ address }) => address === ip)
  state.link = link
}

function publishOffer({ config, kernel, table, server, facts, link }: State, context: Context): void {
  // Until both are known, the previous speaker's rules are left alone.
  if (server.offer === undefined || facts === undefined) return
  const { ip } = config.address
  const before = context.read(apiOfferTopic)
  table.keep(server.offer === "none" ? undefined : facts.target, context.environment.clock.monotonicMs())
  const offer = table.head === undefined ? "none" : server.offer
  // The next packet of each connection then gets a reset. A server that only answers pings would keep the kubelets. One that has
  // stopped listening ends its connections itself.
  if (offer === "none" && before?.offer !== "none" && server.listens && hasFailed(server))
    kernel.forgetFlows("tcp", ({ address, target }) => address === ip && target === facts.target)

  const missing = (before?.server ?? "absent") === "absent" ? "absent" : "stopped"
  const lacksTarget = facts.target === undefined && server.listens
  const next = omitUndefined<ApiOffer>({
    kind: "api-offer",
    offer,
    server: !server.listens ? missing : hasFailed(server) ? "unready" : "ready",
    interface: link,
    certified: server.listens ? config.server.listCertified().includes(ip) : undefined,
    problem: lacksTarget ? "the Node has no InternalIP in the family of the address" : table.failure?.message,
  })
  context.publish(apiOfferTopic, next)
  if (!isDeepStrictEqual(summarize(before), summarize(next))) logOffer(next, context)
}

const summarize = (one: ApiOffer | undefined) => one && [one.offer === "none", one.problem]

function logOffer({ offer, server, problem }: ApiOffer, { log }: Context): void {
  const fields = { event: "apiAddress", server, ...(problem && { error: problem }) }
  if (offer !== "none") log.info("this node offers its API server for the API server's address", fields)
  else log[problem ? "warn" : "info"]("this node offers no API server for the API server's address", fields)
}
