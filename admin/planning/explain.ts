import { incompatibility, tiersFor } from "../../decisions/allocation/compatibility.ts"
import { type AllocationReason, describe, describeRefusal, methodText } from "../../decisions/allocation/reasons.ts"
import {
  poolAnnotation,
  requestedAddresses,
  requestedPool,
  sharingTermsOf,
  requestedPools,
} from "../../decisions/allocation/request.ts"
import { describeBgp } from "../../decisions/announcement/bgp.ts"
import { describeLayer2 } from "../../decisions/announcement/layer2-reasons.ts"
import { describeService, type ServiceVerdict } from "../../decisions/announcement/service.ts"
import type { ServiceFacts, ServiceKey } from "../../config/facts.ts"
import type { ConfigurationFault } from "../../config/fault.ts"
import type { Pool } from "../../config/snapshot.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { type ClusterFacts, clusterFacts } from "../manifests/facts.ts"
import { idText, type ObjectSet } from "../manifests/objects.ts"
import { type Said, type SaidSession, saidIn } from "../manifests/said.ts"
import { singleLine } from "../../common/plain-text.ts"
import { annotationWarnings } from "../../diagnosis/annotations.ts"
import { orderIn } from "../status/layer2.ts"
import { isUp } from "../status/session-states.ts"
import { Allocation } from "./allocation.ts"
import { announced, type InForce, inForce } from "./announcements.ts"
import type { Told } from "./told.ts"

export interface Explanation {
  readonly service: ServiceKey
  readonly addresses: readonly string[]
  /** Where the addresses came from, as the Service says. */
  readonly pool?: string
  /** What the Service asks for, and what bears on it. */
  readonly asks: readonly string[]
  readonly allocation: {
    readonly state: "assigned" | "waiting" | "not-wanted" | "not-decided"
    /** The rules that led to what it has or has not, in order. */
    readonly because: readonly string[]
    /** The rule by which the pool is the one. */
    readonly rule?: string
    /** Each pool, in the order in which they would be tried today. */
    readonly pools: readonly { readonly pool: string; readonly says: string }[]
    /** The controller would change this as soon as it looks. */
    readonly due?: readonly string[]
  }
  readonly sharesWith: readonly ServiceKey[]
  readonly announcements: {
    readonly layer2?: string
    /** Nodes that could answer ARP and NDP: the one that does, then who comes next. */
    readonly order: readonly string[]
    readonly election: readonly string[]
    readonly nodes: readonly NodeExplanation[]
  }
  readonly notes: readonly string[]
}

export interface NodeExplanation {
  readonly node: string
  readonly layer2: ProtocolExplanation
  readonly bgp: ProtocolExplanation
}

interface ProtocolExplanation {
  readonly announces: boolean
  readonly because: readonly string[]
}

export interface ExplainOptions {
  readonly home: string
  readonly loadBalancerClass: string
  /** What speakers say that they have in force. Absent: none was asked. */
  readonly told?: Told
}

/** Why a Service has what it has. Undefined: there is no such Service. */
export const explainService = (objects: ObjectSet, key: ServiceKey, options: ExplainOptions): Explanation | undefined =>
  explainer(objects, options)(key)

/** The same for many Services of one cluster: what they have in common is worked out once. */
export function explainer(objects: ObjectSet, options: ExplainOptions): (key: ServiceKey) => Explanation | undefined {
  const facts = clusterFacts(objects, options.home)
  const allocation = new Allocation({ ...options, namespace: options.home, objects })
  const faults = allocation.start(facts.services.values(), facts.configuration)
  const force = inForce(facts, options.home)
  const said = saidIn(objects.values())
  return (key) => {
    const service = facts.services.get(key)
    return service && explainOne(service, { facts, allocation, faults, force, said }, options)
  }
}

interface Common {
  readonly facts: ClusterFacts
  readonly allocation: Allocation
  readonly faults: readonly ConfigurationFault[]
  readonly force: InForce
  readonly said: Said
}

function explainOne(
  service: ServiceFacts,
  { facts, allocation, faults, force, said }: Common,
  options: ExplainOptions,
): Explanation {
  const { key } = service
  const addresses = service.ingress.flatMap(({ ip }) => (ip === "" ? [] : [ip]))
  const pool = service.annotations[poolAnnotation]
  return omitUndefined({
    service: key,
    addresses,
    pool,
    asks: [...asksOf(service).map(singleLine), ...annotationWarnings(service).map((text) => `warning: ${text}`)],
    allocation: explainAllocation(service, allocation, options),
    sharesWith: [...facts.services.values()]
      .filter((other) => other.key !== key && other.ingress.some(({ ip }) => addresses.includes(ip)))
      .map((other) => other.key),
    announcements: explainAnnouncements(service, facts, force, said, options),
    notes: [
      ...faults.map(
        ({ object, text }) =>
          `the pools are invalid, so the last valid ones stay active: ${object.kind} ${object.name}: ${text}`,
      ),
      ...facts.unreadable.map(({ id, text }) => `${idText(id)} is ignored because it does not match its schema: ${text}`),
      ...(force.without === undefined || options.told !== undefined
        ? []
        : [
            `the configuration is invalid, so the last valid one stays active. Announcements are predicted without ${force.without.join(", ")}`,
          ]),
      ...(facts.speakers === "off" ? ["no speaker Pod was found, so every node is assumed to run one"] : []),
    ],
  })
}

function asksOf(service: ServiceFacts): readonly string[] {
  const { type, loadBalancerClass, clusterIPs, ipFamilyPolicy, ipFamilies, externalTrafficPolicy } = service
  const requested = requestedAddresses(service)
  const pool = requestedPool(service)
  const { sharing, ports } = sharingTermsOf(service)
  return [
    `type ${type}${loadBalancerClass === undefined ? "" : `, class ${loadBalancerClass}`}`,
    `${ipFamilyPolicy || "SingleStack"} ${ipFamilies.join(", ")}, cluster IPs ${clusterIPs.join(", ") || "none"}`,
    ...(requested.ok && requested.value.length > 0 ? [`addresses ${requested.value.join(", ")}`] : []),
    ...(requested.ok ? [] : [describeRefusal(requested.error)]),
    ...(pool === "" ? [] : [`pool ${pool}`]),
    ...(sharing === "" ? [] : [`may share its address with Services that have the sharing key ${sharing} and other ports`]),
    `ports ${ports.join(", ") || "none"}, externalTrafficPolicy ${externalTrafficPolicy || "Cluster"}`,
  ]
}

function explainAllocation(
  service: ServiceFacts,
  allocation: Allocation,
  { loadBalancerClass }: ExplainOptions,
): Explanation["allocation"] {
  const { pools } = allocation
  if ((service.loadBalancerClass ?? "") !== loadBalancerClass) {
    const theirs = service.loadBalancerClass ?? "none"
    const because = [`its load-balancer class is ${theirs}, but the controller's is ${loadBalancerClass || "none"}`]
    return { state: "not-decided", because, pools: [] }
  }
  if (pools === undefined) return { state: "not-decided", because: ["no valid pools are known"], pools: [] }
  const verdict = allocation.judge(service)
  const { state, changed, ingress } = verdict.decision
  const rule = verdict.decision.condition?.status === "True" ? verdict.decision.condition.message : undefined
  return omitUndefined({
    state,
    because: verdict.because.map(describe),
    rule,
    pools: explainPools(service, pools, allocation.judge({ ...service, ingress: [] }).because),
    ...(changed &&
      ingress.join() !== service.ingress.map(({ ip }) => ip).join() && {
        due: [`it should have ${ingress.join(", ") || "no address"}, but the controller has not updated it yet`],
      }),
  })
}

/** What each pool answers to a Service that holds nothing, those first that are tried first. */
function explainPools(service: ServiceFacts, pools: ReadonlyMap<string, Pool>, because: readonly AllocationReason[]) {
  const { pinned, open } = tiersFor(service, pools)
  const tried = [...pinned, ...open]
  const order = [...tried, ...[...pools.values()].filter((pool) => !tried.includes(pool))]
  const requested = requestedAddresses(service)
  const asked = requestedPool(service)
  const given = because.find((reason) => reason.kind === "assigned")
  return order.map((pool) => {
    const refusals = because.filter((reason) => reason.kind === "pool-passed-over" && reason.pool === pool.name)
    const refused = incompatibility(pool, service)
    const says = (): string => {
      if (given?.pool.split(",").includes(pool.name))
        return `would assign ${given.addresses.join(", ")} (${methodText[given.how]})`
      if (refusals.length > 0) return [...new Set(refusals.map(describe))].join("; ")
      if (refused !== undefined) return describeRefusal(refused)
      if (requested.ok && requested.value.length > 0) return "skipped: the Service requests specific addresses"
      if (asked !== "" && !requestedPools(service).includes(pool.name))
        return `skipped: the Service requests pool ${asked}`
      const refusal = because.findLast((reason) => reason.kind === "not-assigned")
      if (asked !== "") return refusal === undefined ? "skipped" : describe(refusal)
      if (!pool.autoAssign) return describe({ kind: "pool-passed-over", pool: pool.name, because: "auto-assign-off" })
      if (!tried.includes(pool)) return "skipped: its serviceAllocation matches no namespace"
      if (given?.how === "retained") return "skipped: the Service has a retained address"
      if (given !== undefined) return `skipped: pool ${given.pool} comes first`
      return refusal === undefined ? "skipped" : describe(refusal)
    }
    return { pool: pool.name, says: says() }
  })
}

function explainAnnouncements(
  service: ServiceFacts,
  facts: ClusterFacts,
  force: InForce,
  said: Said,
  { loadBalancerClass, told }: ExplainOptions,
): Explanation["announcements"] {
  const { nodes, speakers, endpoints } = facts
  const { layer2, bgp, verdicts } = announced(
    service,
    endpoints.get(service.key),
    force,
    omitUndefined({ nodes, speakers, loadBalancerClass, told }),
    true,
  )
  // What it is computed from is not what is in force, so the speakers' own words count.
  const written = force.without === undefined || told !== undefined ? undefined : said.announced.get(service.key)
  const leader = layer2?.node ?? written?.layer2[0]
  const decided = layer2 && verdicts.get(layer2.node)
  const election = layer2Texts(decided, "election")
  const silent = [...nodes.keys()].filter((node) => !verdicts.has(node)).sort()
  return omitUndefined({
    layer2: leader,
    order: decided === undefined ? [] : orderIn(decided),
    election,
    nodes: [
      ...[...verdicts].map(([node, verdict]): NodeExplanation => {
        const leads = node === layer2?.node
        const own = bgp.filter((route) => route.node === node)
        const down = own.length === 0 ? [] : downSessions(said, node, own)
        return {
          node,
          layer2: { announces: leads, because: layer2Because(verdict, leads, layer2?.node) },
          bgp: {
            announces: own.some(({ peers }) => peers.some((peer) => !down.some((one) => one.peer === peer))),
            because:
              own.length > 0
                ? [...own.map(({ prefix, peers }) => `${prefix} to ${peers.join(", ")}`), ...down.map(downText)]
                : bgpBecause(verdict, force.snapshots.get(node)?.peers.length ?? 0),
          },
        }
      }),
      ...silent.map((node): NodeExplanation => {
        const because = [
          force.snapshots.has(node)
            ? "no speaker Pod runs there"
            : `no valid configuration: ${force.faults[0]?.text ?? ""}`,
        ]
        return { node, layer2: { announces: false, because }, bgp: { announces: false, because } }
      }),
    ],
  })
}

/** Sessions that should carry the routes and are not established. Of others nothing is known. */
const downSessions = (
  { sessions }: Said,
  node: string,
  routes: readonly { readonly peers: readonly string[] }[],
): readonly SaidSession[] =>
  sessions.filter(
    (one) => one.node === node && !isUp(one.state) && routes.some(({ peers }) => peers.includes(one.peer)),
  )

const downText = ({ peer, state, lastError }: SaidSession): string =>
  `BGP session to ${peer} is down (state ${state})${lastError === "" ? "" : `: ${lastError}`} (troupe status bgp ${peer})`

type Considered = Extract<ServiceVerdict["decision"], { kind: "considered" }>
const consideredIn = ({ decision }: ServiceVerdict): Considered | undefined =>
  decision.kind === "considered" ? decision : undefined

function layer2Texts(verdict: ServiceVerdict | undefined, rule: "election"): readonly string[] {
  const because = (verdict && consideredIn(verdict))?.layer2.because ?? []
  return because.filter((reason) => reason.rule === rule || reason.rule === "node-dropped").map(describeLayer2)
}

/** The election and who was dropped are said once for all nodes. */
function layer2Because(verdict: ServiceVerdict, leads: boolean, leader: string | undefined): readonly string[] {
  const considered = consideredIn(verdict)
  if (considered === undefined) return verdict.because.map(describeService)
  const { because } = considered.layer2
  const own = because.filter(({ rule }) => rule !== "election" && (leader === undefined || rule !== "node-dropped"))
  if (leads) return own.map(describeLayer2)
  return own.length > 0 ? own.map(describeLayer2) : [`${leader ?? "no node"} leads`]
}

function bgpBecause(verdict: ServiceVerdict, peers: number): readonly string[] {
  const considered = consideredIn(verdict)
  if (considered === undefined) return verdict.because.map(describeService)
  const { decision, because } = considered.bgp
  if (decision.kind === "withhold") return because.map(describeBgp)
  return [
    peers === 0 ? "there is no BGPPeer for this node" : "none of the advertisement's BGPPeers selects this node",
  ]
}
