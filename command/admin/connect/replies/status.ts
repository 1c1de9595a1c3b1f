import type { DrainStatus } from "../../../../actors/announcer/drain-messages.ts"
import type { ServiceStatus, SpeakerStatus } from "../../../../actors/announcer/messages.ts"
import type { LivenessReport } from "../../../../actors/layer2/messages.ts"
import type { Member } from "../../../../cluster/messages.ts"
import { getObjectAt } from "../../../../common/json.ts"
import { type AnyShape, describable, mapOf, oneOf, type Shape, union } from "../../../../common/shape.ts"
import { describeBgpReason } from "../../../../decisions/announcement/bgp.ts"
import { describePatience } from "../../../../decisions/draining/patience.ts"
import { describeUnfit } from "../../../../decisions/announcement/fitness.ts"
import { describeLayer2Reason } from "../../../../decisions/announcement/layer2-reasons.ts"
import type { AdvertisedRoute } from "../../../../decisions/announcement/route.ts"
import { describeServiceReason } from "../../../../decisions/announcement/service.ts"
import { describeNatProblem } from "../../../../decisions/nat/status.ts"
import { type DrainingStatus, describeDrainingProblem } from "../../../../decisions/draining/status.ts"
import { peersStatus } from "./sessions.ts"

const names = ["string"] as const
const interfaces = union((value) => (value === "all" ? "string" : names))
const onOrOff = { state: oneOf("on", "off"), "reason?": "string" } as const
const subnet = { interface: "number", prefix: "string" } as const

const route = {
  prefix: "string",
  localPref: "number",
  communities: names,
  "med?": "number",
  "prepend?": "number",
  peers: names,
} as const satisfies Shape<AdvertisedRoute>

/** Has the fields of `cases[kind]`. */
function byKind(cases: Readonly<Record<string, AnyShape>>) {
  const shapes = new Map<unknown, AnyShape>(Object.entries(cases))
  return union((value) => shapes.get(getObjectAt(value)["kind"]) ?? { kind: oneOf() })
}

const verdict = {
  reasons: [describable(describeServiceReason)],
  decision: byKind({
    ignored: {},
    stopped: { reason: "string" },
    considered: {
      pool: "string",
      ips: names,
      "layer2Ips?": names,
      bgp: {
        reasons: [describable(describeBgpReason)],
        decision: byKind({ announce: { routes: [route] }, withhold: { reason: "string" } }),
      },
      layer2: {
        reasons: [describable(describeLayer2Reason)],
        decision: byKind({ announce: { interfaces }, withhold: { reason: "string" }, undecided: {} }),
      },
    },
  }),
} as const

const protocolStatus = { announced: "boolean", "withheld?": "string", reasons: names } as const

const service = {
  key: "string",
  "additional?": "string",
  ips: names,
  "pool?": "string",
  reasons: names,
  bgp: protocolStatus,
  layer2: { ...protocolStatus, "interfaces?": interfaces, "leader?": "string" },
  verdict,
} as const satisfies Shape<ServiceStatus>

/** Commands read only the subnets. */
const nodeMeta = { "subnets?": { list: [subnet], complete: "boolean" } } as const

const member = {
  name: "string",
  address: "string",
  port: "number",
  state: oneOf("alive", "suspect", "dead", "left"),
  "nodeMeta?": union(() => nodeMeta),
} as const satisfies Shape<Member>

const gossip = {
  members: [member],
  "omitted?": { members: "number", alive: "number" },
  speakers: names,
  settled: "boolean",
} as const satisfies Shape<Exclude<SpeakerStatus["gossip"], string>>

const liveness = {
  counts: mapOf(union((value) => (typeof value === "number" ? "number" : mapOf("number")))),
  "heartbeats?": mapOf({ responsive: names, unresponsive: names, "replaced?": names }),
  "unheardLeaders?": names,
  taken: names,
  yielded: names,
  "handingOver?": names,
  "standingIn?": names,
  "silentLeaders?": mapOf("string"),
} as const satisfies Shape<LivenessReport>

const draining = {
  links: [
    {
      family: oneOf("ipv4", "ipv6"),
      interface: "string",
      "addresses?": { count: "number", first: names },
      "problem?": describable(describeDrainingProblem),
      reachable: "number",
      silent: names,
      skipped: "number",
      "packets?": { passed: "number", limited: "number" },
    },
  ],
  "auto?": "boolean",
} as const satisfies Shape<DrainingStatus>

export const speakerStatus = {
  ...peersStatus,
  node: "string",
  "nowMs?": "number",
  synced: "boolean",
  "ineligibleReason?": describable(describeUnfit),
  "lastResort?": describable(describeUnfit),
  "kubeProxyUp?": "boolean",
  notForwarding: [{ interface: "string", family: oneOf("ipv4", "ipv6"), services: names }],
  conflicts: [{ ip: "string", mac: "string", agoMs: "number", services: names }],
  "connection?": { connected: "boolean", reason: "string" },
  configuration: {
    loaded: "boolean",
    "partial?": "boolean",
    stale: "boolean",
    errors: names,
    "tolerated?": names,
    "omissions?": union((value) =>
      typeof value === "string" ? oneOf("all") : { peers: names, advertisements: names },
    ),
  },
  gossip: union((value) => (typeof value === "string" ? oneOf("off", "unknown") : gossip)),
  "missingToJoin?": "string",
  "gossipError?": "string",
  interfaces: names,
  "lacksNetRaw?": "boolean",
  "layer2Duty?": oneOf("starting", "selected"),
  "liveness?": {
    ...onOrOff,
    "detectionMs?": "number",
    "patience?": describable(describePatience),
    "report?": liveness,
  },
  "policies?": onOrOff,
  "witness?": {
    displayUrl: "string",
    "up?": "boolean",
    claims: "number",
    unclaimed: "number",
    conflicts: [{ ip: "string", node: "string", macs: names, epoch: "number", ownEpoch: "number" }],
    counts: { failures: "number", splits: "number" },
  },
  "draining?": draining,
  "nat?": {
    avoidance: {
      "problem?": describable(describeNatProblem),
      nodes: names,
      "unproven?": names,
      "limited?": names,
      "crowded?": "boolean",
    },
    ping: { "problem?": describable(describeNatProblem), addresses: "number" },
  },
  "apiAddress?": {
    ip: "string",
    ports: ["number"],
    announced: "boolean",
    offer: oneOf("ready", "doubtful", "none"),
    server: oneOf("ready", "unready", "stopped", "absent"),
    "certified?": "boolean",
    "problem?": "string",
    "advertisement?": "string",
    "interface?": "string",
    "service?": "string",
  },
  counts: { services: "number", layer2: "number", bgp: "number" },
  services: [service],
  "verdicts?": [{ key: "string", "additional?": "string", verdict }],
  "routed?": names,
  "continue?": "string",
  "skipped?": names,
} as const satisfies Shape<SpeakerStatus>

const connectionCount = union((value) => (value === "unknown" ? "string" : "number"))

export const drainStatus = {
  node: "string",
  command: "boolean",
  "ineligibleReason?": describable(describeUnfit),
  services: [
    {
      service: "string",
      protocol: oneOf("layer2", "bgp"),
      ips: names,
      // Without the Service, a drain would look harmless.
      state: "string",
      "routed?": names,
      "to?": "string",
      "confirmed?": "boolean",
      isOnlyCandidate: "boolean",
    },
  ],
  routes: mapOf("number"),
  done: "boolean",
  "connections?": connectionCount,
  "autoConnections?": connectionCount,
  "resetReason?": "string",
} as const satisfies Shape<DrainStatus>
