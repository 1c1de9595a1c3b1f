import { holdCauses } from "../../../../protocols/bgp/short-hold.ts"
import type { BfdSessionReport } from "../../../../actors/bfd/messages.ts"
import type { PeersStatus } from "../../../../actors/peers/messages.ts"
import type { BgpSessionReport, RoutesReport } from "../../../../actors/session/messages.ts"
import { type Fields, mapOf, oneOf, type Shape, union } from "../../../../common/shape.ts"
import { bfdStates } from "../../../../protocols/bfd/iana.ts"
import { failureKinds, familyObstacles } from "../../../../protocols/bgp/failure.ts"

const family = oneOf("ipv4", "ipv6")
const endpoint = { address: "string", port: "number" } as const
const notification = { direction: oneOf("sent", "received"), code: "number", subcode: "number" } as const
const capabilities = [{ code: "number", text: "string" }] as const
const messageCounts = {
  opens: "number",
  updates: "number",
  notifications: "number",
  keepalives: "number",
  routeRefreshes: "number",
  total: "number",
} as const

export const authentication = oneOf("none", "md5")

/** The fields of a BGP session that both the status and a probe report. */
export const sessionState = {
  ...endpoint,
  state: oneOf("idle", "connect", "active", "open-sent", "open-confirm", "established"),
  sinceMs: "number",
  "lostMs?": "number",
  "passwordChangedMs?": "number",
  "restartRisk?": "string",
  "lastError?": "string",
  "failure?": {
    kind: oneOf(...failureKinds),
    "notification?": { ...notification, "atMs?": "number" },
    "routerAsn?": "number",
  },
} as const

const bgpSession = {
  ...sessionState,
  name: "string",
  myASN: "number",
  peerASN: union((value) => (typeof value === "string" ? oneOf("internal", "external") : "number")),
  "blockedFamilies?": [{ family, reason: oneOf(...familyObstacles) }],
  prefixesDesired: "number",
  prefixesSent: "number",
  "prefixesRefused?": "number",
  updatesSent: "number",
  "messages?": { sent: messageCounts, received: messageCounts },
  "malformedMessages?": "number",
  ups: "number",
  downs: "number",
  "offered?": capabilities,
  "received?": capabilities,
  "reducedOffer?": "boolean",
  "negotiated?": {
    peerASN: "number",
    peerRouterId: "string",
    holdSeconds: "number",
    "holdCause?": oneOf(...holdCauses),
    keepaliveSeconds: "number",
    families: [family],
    fourOctetAs: "boolean",
    extendedMessage: "boolean",
    extendedNextHop: "boolean",
    routeRefresh: "string",
    gracefulRestart: "boolean",
    "restart?": { seconds: "number", notifications: "boolean" },
  },
  transport: {
    "local?": endpoint,
    remote: endpoint,
    authentication,
    "ttlSecurityHops?": "number",
    "interface?": "string",
    "vrf?": "string",
  },
  "imported?": { accepted: "number", maximum: "number", surplus: "boolean", rejected: mapOf("number") },
  "bfd?": oneOf(...bfdStates),
  "lastNotification?": { ...notification, text: "string", atMs: "number" },
} as const satisfies Shape<BgpSessionReport>

const bfdSession = {
  key: "string",
  peer: "string",
  "local?": "string",
  "interface?": "string",
  "vrf?": "string",
  multihop: "boolean",
  "multihopOffLink?": "boolean",
  state: oneOf(...bfdStates),
  sinceMs: "number",
  diagnostic: "string",
  "portTaken?": "boolean",
  "lastDown?": { atMs: "number", diagnostic: "string" },
  localDiscriminator: "number",
  "sourcePort?": "number",
  "sourceAddress?": "string",
  "remote?": {
    discriminator: "number",
    state: oneOf(...bfdStates),
    diagnostic: "string",
    detectMultiplier: "number",
    transmitInterval: "number",
    receiveInterval: "number",
    echoInterval: "number",
  },
  transmitIntervalMs: "number",
  "detectionTimeMs?": "number",
  echo: "string",
  "refusesEcho?": "boolean",
  counters: mapOf("number"),
} as const satisfies Shape<BfdSessionReport>

export const peersStatus = {
  sessions: [bgpSession],
  "sessionsUnknown?": "boolean",
  "awaitedPeers?": ["string"],
  "listeners?": [
    { ...endpoint, "vrf?": "string", peers: "number", accepted: "number", refused: "number", "error?": "string" },
  ],
  "kernel?": { routes: "number", rules: "number", unreachable: "number", failed: "number", "error?": "string" },
  "problem?": "string",
  "awaitsFrr?": "boolean",
  bfd: [bfdSession],
  "bfdDropped?": mapOf("number"),
} as const satisfies Fields<PeersStatus>

export const routesReport = {
  kind: "string",
  nextHops: mapOf("string"),
  groups: [
    {
      localPref: "number",
      communities: ["string"],
      "med?": "number",
      "prepend?": "number",
      sent: ["string"],
      waiting: ["string"],
    },
  ],
  refused: [{ prefix: "string", reason: "string" }],
} as const satisfies Shape<RoutesReport>
