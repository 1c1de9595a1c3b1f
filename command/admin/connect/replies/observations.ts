import { isObject } from "../../../../common/json.ts"
import { type AnyShape, exactly, oneOf, type Shape, union, whole } from "../../../../common/shape.ts"
import type { ObservationByProbe, Observations, ProbeName } from "../../../../diagnosis/observations.ts"
import { parseIp } from "../../../../protocols/ip.ts"
import { authentication, sessionState } from "./sessions.ts"

const ip = (value: unknown) => (typeof value === "string" && parseIp(value) ? undefined : " is not an IP address")

const error = {
  reason: oneOf("not-applicable", "not-known", "not-permitted", "failed", "no-route", "no-neighbor"),
  message: "string",
} as const

const resultOf = (observation: AnyShape) =>
  union((value) =>
    isObject(value) && "error" in value ? { error, "observation?": exactly(undefined) } : { observation },
  )

const outcomes = ["accepted", "refused", "silent", "unreachable"]
const attempt = {
  outcome: oneOf(...outcomes),
  afterMs: "number",
  "unreachable?": { by: "string", reason: "string" },
} as const

const portProbe = {
  ...attempt,
  outcome: oneOf(...outcomes, "looped-back", "no-source"),
  protocol: "string",
  port: "number",
  address: ip,
  "source?": "string",
  interface: "string",
  mac: "string",
  "mss?": "number",
  "lostBytes?": "number",
  "sample?": { sent: "number", failed: "number" },
} as const

const resolution = {
  requestsSent: "number",
  replies: [{ mac: "string", "node?": "string", afterMs: "number" }],
} as const

const byProbe = {
  interfaces: {
    interfaces: [
      {
        name: "string",
        mac: "string",
        up: "boolean",
        canAnnounce: "boolean",
        "restriction?": "string",
        "master?": "string",
        addresses: ["string"],
        serviceAddresses: ["string"],
        arpIgnore: "number",
        arpAnnounce: "number",
        rpFilter: "number",
        proxyArp: "boolean",
      },
    ],
    neighbors: [{ address: "string", interface: "string", mac: "string", state: "string" }],
  },
  answerers: [
    {
      address: ip,
      interface: "string",
      ownMac: "string",
      isInSubnet: "boolean",
      byBroadcast: resolution,
      "byUnicast?": resolution,
      "forNodeAddress?": { ...resolution, address: "string" },
    },
  ],
  receivedRequests: [
    {
      address: ip,
      requestsReceived: "number",
      repliesSent: "number",
      probes: [
        {
          mac: "string",
          interface: "string",
          byBroadcast: "number",
          unicastToThisNode: "number",
          repliesSent: "number",
          lastAgoMs: "number",
        },
      ],
    },
  ],
  clients: [{ address: ip, client: "string", lastAgoMs: "number" }],
  ingress: [portProbe],
  nextHop: [portProbe],
  routers: [{ ...portProbe, peer: "string", router: "string" }],
  returnPath: {
    arriving: [
      {
        interface: "string",
        rpFilter: "number",
        "isUnnumbered?": "boolean",
        sources: [{ prefix: "string", accepted: "boolean", "returnInterface?": "string", "gateway?": "string" }],
        omittedSources: "number",
      },
    ],
    reversePathDrops: "number",
    reversePathDropsNow: "number",
  },
  endpoints: {
    endpoints: [{ ...attempt, address: "string", port: "number", "node?": "string", ready: "boolean" }],
    omitted: "number",
  },
  sessions: {
    sessions: [
      {
        ...sessionState,
        peer: "string",
        authentication,
        "vrf?": "string",
        "attempts?": {
          unsigned: resultOf(attempt),
          fromOtherAddress: resultOf({ ...attempt, from: "string" }),
          toClosedPort: resultOf({ ...attempt, port: "number" }),
        },
      },
    ],
  },
  watch: "string",
  handshakes: {
    handshakes: [
      {
        address: ip,
        protocol: "string",
        port: "number",
        source: ip,
        sourcePort: "number",
        fromProbePort: "boolean",
        interface: "string",
        syns: "number",
        "reply?": { interface: "string", accepted: "boolean" },
        "closed?": "boolean",
        "waiting?": "boolean",
      },
    ],
    omitted: "number",
  },
} as const satisfies { [Name in ProbeName]: Shape<ObservationByProbe[Name]> }

const answers = Object.fromEntries(Object.entries(byProbe).map(([name, shape]) => [`${name}?`, whole(resultOf(shape))]))

export const observations = {
  service: "string",
  node: "string",
  atMs: "number",
  durationMs: "number",
  answers: union(() => answers),
} as const satisfies Shape<Observations>
