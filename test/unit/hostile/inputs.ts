// The inputs whose size a stranger, a tenant or a node chooses. Each row builds one with `n` parts, and returns the work on it.
import { isDeepStrictEqual } from "node:util"
import type { SpeakerStatus } from "../../../actors/announcer/messages.ts"
import { buildProbeSubject } from "../../../actors/probe/subject.ts"
import { speakerStatus } from "../../../command/admin/connect/replies/status.ts"
import { buildDiagnosisIndex } from "../../../command/admin/diagnose/diagnosis-index.ts"
import { checkStatuses } from "../../../command/admin/health/speakers.ts"
import { createObjectSet } from "../../../command/admin/manifests/objects.ts"
import { createExplainer } from "../../../command/admin/planning/explain.ts"
import { describeSpeaker } from "../../../command/admin/status/layer2.ts"
import { redactObject } from "../../../command/cli/collect/redact.ts"
import { SecretScrubber } from "../../../command/cli/collect/scrub.ts"
import { decodeNodeMeta } from "../../../cluster/node-meta.ts"
import type { JsonObject } from "../../../common/json.ts"
import { ok, type Result } from "../../../common/result.ts"
import { findMismatch } from "../../../common/shape.ts"
import { compileConfiguration } from "../../../config/compile.ts"
import { findAnnotationWarnings } from "../../../diagnosis/annotations.ts"
import { parseNode } from "../../../kubernetes/client/watch/parse/cluster.ts"
import { parseEndpointSlice } from "../../../kubernetes/client/watch/parse/endpoints.ts"
import { parseServiceReport, parseSilentNodeReport } from "../../../kubernetes/client/watch/parse/reports.ts"
import { parseService } from "../../../kubernetes/client/watch/parse/service.ts"
import { answerReview } from "../../../kubernetes/webhooks/answer.ts"
import { webhookRules } from "../../../kubernetes/webhooks/rules.ts"
import { decodeAsPath } from "../../../protocols/bgp/as-path.ts"
import { decodeUpdateBody } from "../../../protocols/bgp/update.ts"
import { decodeDhcpFrame, encodeDhcpFrame } from "../../../protocols/dhcp/packet.ts"
import { encodeFrame, etherTypes } from "../../../protocols/ethernet/frame.ts"
import { decodeHeartbeats, deriveKeys, encodeHeartbeats } from "../../../protocols/heartbeat/frame.ts"
import { type Ip, ipToBytes } from "../../../protocols/ip.ts"
import { computeInternetChecksum } from "../../../protocols/checksum.ts"
import { computeIcmpv6Checksum } from "../../../protocols/ndp/checksum.ts"
import { decodeNdpClaim } from "../../../protocols/ndp/claim.ts"
import { ndpMessageTypes } from "../../../protocols/ndp/iana.ts"
import { decodeRouterFrame } from "../../../protocols/ndp/router-discovery.ts"
import { decodeSolicitation } from "../../../protocols/ndp/solicitation.ts"
import { encodeMessage } from "../../../protocols/memberlist/message.ts"
import { decodePacket } from "../../../protocols/memberlist/packet.ts"
import { encodeCompound, encodeCompressed } from "../../../protocols/memberlist/wrapping.ts"
import { node, nothing, poolNamed } from "../../support/configuration.ts"

type Row = (n: number) => () => unknown

const times = <T>(n: number, build: (i: number) => T): T[] => Array.from({ length: n }, (_, i) => build(i))
const names = (n: number) => times(n, (i) => `name-${i}`)
const labels = (n: number) => Object.fromEntries(names(n).map((name) => [name, "v"]))
const ip = (i: number) => `10.1.${i >> 8}.${i & 255}`
const ports = (n: number) => times(n, (i) => ({ name: `p${i}`, port: 1 + i }))
const selectors = (n: number) => names(n).map((name) => ({ matchLabels: { name } }))
/** Each is over 200 CIDRs. */
const ranges = (n: number) => times(n, (i) => `${2000 + i}::1-${2000 + i}:ffff:ffff:ffff:ffff:ffff:ffff:fffe`)
const namespace = "metallb-system"

/** Throws if an input is refused before the work that its row is about. */
function accepted(result: Result<unknown, unknown> | object | undefined): void {
  if (result === undefined || ("ok" in result && !result.ok)) throw new Error(`refused: ${JSON.stringify(result)}`)
}

function ask(path: string, review: object) {
  const existing = ok({ pools: [poolNamed("a", { addresses: ["192.0.2.0/24"] })], nodes: [node("a")] })
  const body = JSON.stringify(review)
  return () => {
    const answer = answerReview({ path, body, namespace, mode: "native", existing })
    if (!["allowed", "denied", "converted"].includes(answer.kind)) throw new Error(JSON.stringify(answer))
  }
}

function review(kind: string, spec: object, annotations = {}) {
  const { path = "", version } = webhookRules.find((rule) => rule.kind === kind) ?? {}
  const object = { apiVersion: `metallb.io/${version}`, kind, metadata: { name: "x", namespace, annotations }, spec }
  const request = { uid: "u", operation: "CREATE", object }
  return ask(path, { apiVersion: "admission.k8s.io/v1", kind: "AdmissionReview", request })
}

const peer = { myASN: 1, peerASN: 2, peerAddress: "192.0.2.1" }
const gossip = (bytes: Uint8Array) => () => accepted(decodePacket(bytes, { label: new Uint8Array(), keys: [] }))

const ofStrangers: Record<string, Row> = {
  "a review of a pool's ranges": (n) => review("IPAddressPool", { addresses: ranges(n) }),
  "a review of a pool's overlapping ranges": (n) =>
    review("IPAddressPool", { addresses: [...times(n, (i) => `${ip(i)}/32`), ...times(n, () => "10.0.0.0/8")] }),
  "a review of a pool's annotations": (n) =>
    review(
      "IPAddressPool",
      { addresses: times(n, (i) => `${ip(i)}/32`) },
      {
        "troupe.dev/exclude": ranges(n).join(),
        "troupe.dev/keep-host-bits": "ipv4=16",
        "troupe.dev/replaced-addresses": times(n, (i) => `${ip(i)}=${ip(i + 1)}`).join(),
      },
    ),
  "a review of a pool's tenants": (n) =>
    review("IPAddressPool", {
      addresses: ["10.0.0.0/8"],
      serviceAllocation: { namespaces: names(n), namespaceSelectors: selectors(n), serviceSelectors: selectors(n) },
    }),
  "a review of an L2Advertisement": (n) =>
    review("L2Advertisement", {
      ipAddressPools: ["a", ...names(n)],
      interfaces: names(n),
      nodeSelectors: [...selectors(n), { matchExpressions: [{ key: "k", operator: "In", values: names(n) }] }],
      serviceSelectors: selectors(n),
    }),
  "a review of a BGPAdvertisement": (n) =>
    review("BGPAdvertisement", {
      communities: times(n, (i) => `1:${i}`),
      peers: names(n),
      ipAddressPoolSelectors: [{}, ...selectors(n)],
    }),
  "a review of a BGPPeer": (n) =>
    review(
      "BGPPeer",
      { ...peer, nodeSelectors: selectors(n) },
      { ...labels(n), "troupe.dev/import-prefixes": times(n, (i) => `${ip(i)}/32`).join() },
    ),
  "a review of a Community": (n) =>
    review("Community", { communities: times(n, (i) => ({ name: `c${i}`, value: `1:${i}` })) }),
  "a conversion": (n) => {
    const objects = times(n, () => ({ apiVersion: "metallb.io/v1beta2", kind: "BGPPeer", spec: peer }))
    const request = { uid: "u", desiredAPIVersion: "metallb.io/v1beta1", objects }
    return ask("/convert", { apiVersion: "apiextensions.k8s.io/v1", kind: "ConversionReview", request })
  },
  "a compressed gossip packet": (n) =>
    gossip(
      encodeCompressed(
        encodeCompound(names(n / 5).map((node) => encodeMessage({ kind: "dead", node, from: "a", incarnation: 1 }))),
      ),
    ),
  "a BGP UPDATE": (n) => {
    const body = Uint8Array.from([
      (n * 4) >> 8,
      (n * 4) & 255,
      ...times(n, (i) => [24, 10, i >> 8, i & 255]).flat(),
      0,
      0,
    ])
    return () => accepted(decodeUpdateBody(body, { fourOctet: true }))
  },
  "an AS path": (n) => {
    const bytes = Uint8Array.from(times(n, () => [2, 1, 0, 0, 0, 1]).flat())
    return () => accepted(decodeAsPath(bytes, true))
  },
}

const mac = Uint8Array.of(2, 0, 0, 0, 0, 1)
const toFrame = (etherType: number, payload: Uint8Array) =>
  encodeFrame({ destination: mac, source: mac, etherType, payload })
const uint16 = (value: number) => [value >> 8, value & 255]
const toBytes = (address: string) => [...ipToBytes(address as Ip)]

/** An IPv6 packet with an NDP message, behind a number of Destination Options headers. */
function ndp(type: number, body: readonly number[], headers = 0): Uint8Array {
  const [from, to] = [ipToBytes("fe80::1" as Ip), ipToBytes("fe80::2" as Ip)]
  const message = Uint8Array.from([type, 0, 0, 0, 0, 0, 0, 0, ...body])
  message.set(uint16(computeIcmpv6Checksum(from, to, message)), 2)
  const [first, ...next] = [...times(headers, () => 60), 58]
  const payload = [...next.flatMap((kind) => [kind, 0, 0, 0, 0, 0, 0, 0]), ...message]
  return Uint8Array.from([6 << 4, 0, 0, 0, ...uint16(payload.length), first, 255, ...from, ...to, ...payload])
}

const neighbor = (type: number, n: number) =>
  ndp(type, [...toBytes("2001:db8::1"), ...times(n, (i) => [1 + (i % 2), 1, ...mac]).flat()], n)

const ofSegment: Record<string, Row> = {
  "the options of a DHCP message": (n) => {
    const offer = encodeDhcpFrame({ type: "offer", xid: 1, mac: "02:00:00:00:00:01" }, mac)
    const options = [53, 1, 2, ...times(n, (i) => [1 + (i % 254), 4, 1, 1, 1, 1, 0]).flat()]
    // The headers of Ethernet, IP and UDP, and the fixed fields.
    const frame = Uint8Array.from([...offer.subarray(0, 14 + 20 + 8 + 240), ...options])
    const packet = frame.subarray(14)
    packet.set(uint16(packet.length), 2)
    packet.set(uint16(packet.length - 20), 24)
    packet.set(uint16(computeInternetChecksum(0, packet.fill(0, 10, 12).subarray(0, 20))), 10)
    return () => accepted(decodeDhcpFrame(frame))
  },
  "the headers and options of a Neighbor Solicitation": (n) => {
    const packet = neighbor(ndpMessageTypes.neighborSolicitation, n)
    return () => accepted(decodeSolicitation(packet))
  },
  "the headers and options of a Neighbor Advertisement": (n) => {
    const frame = toFrame(etherTypes.ipv6, neighbor(ndpMessageTypes.neighborAdvertisement, n))
    return () => accepted(decodeNdpClaim(frame))
  },
  "the prefixes of a Router Advertisement": (n) => {
    const prefixes = times(n, (i) => [3, 4, 64, 0x80, ...times(12, () => 1), ...toBytes(`2001:db8:${i}::`)])
    const body = [...times(8, () => 0), ...prefixes.flat()]
    const frame = toFrame(etherTypes.ipv6, ndp(ndpMessageTypes.routerAdvertisement, body))
    return () => accepted(decodeRouterFrame(frame))
  },
  // Without a gossip key, anybody can sign. The larger frame is nearly full.
  "the addresses and suspects of a heartbeat": (n) => {
    const keys = deriveKeys([])
    const sender = { from: "a", mac: "02:00:00:00:00:01", address: undefined, detectionMs: 1, session: 1, sentMs: 1 }
    const addresses = times(n / 10, (i) => ({ ip: ip(i) as Ip, kind: "none" as const }))
    const suspects = times(n / 10, (i) => ({ name: String.fromCharCode(i + 1) }))
    const ping = {
      ...sender,
      kind: "ping",
      to: "b",
      isReplaced: false,
      sample: undefined,
      addresses,
      suspects,
    } as const
    const frame = encodeHeartbeats([ping], undefined, keys)
    return () => accepted(decodeHeartbeats(frame, keys))
  },
}

const service = (name: string, metadata: object, spec: object) => ({
  apiVersion: "v1",
  kind: "Service",
  metadata: { name, namespace: "a", ...metadata },
  spec: { type: "LoadBalancer", clusterIP: "10.96.0.1", ports: ports(1), ...spec },
})

const slice = (n: number) => ({
  apiVersion: "discovery.k8s.io/v1",
  kind: "EndpointSlice",
  addressType: "IPv4",
  metadata: { name: "web", namespace: "a", labels: { "kubernetes.io/service-name": "web" } },
  // More ports than a speaker keeps.
  ports: ports(2 * n),
  endpoints: times(n, (i) => ({ addresses: [ip(i), ip(i + 1)], nodeName: `name-${i}` })),
})

/** Runs the decisions of the controller and the speakers. */
function decide(...objects: readonly JsonObject[]) {
  const own = (kind: string, spec: object) => ({
    apiVersion: "metallb.io/v1beta1",
    kind,
    metadata: { name: "a", namespace },
    spec,
  })
  const all = [
    { apiVersion: "v1", kind: "Node", metadata: { name: "name-0" } },
    own("IPAddressPool", { addresses: ["192.0.2.0/24"] }),
    own("L2Advertisement", {}),
    own("BGPAdvertisement", {}),
    ...objects,
  ]
  return () =>
    accepted(
      createExplainer(createObjectSet(all, namespace), { installNamespace: namespace, loadBalancerClass: "" })("a/web"),
    )
}

const sharing = { annotations: { "metallb.io/allow-shared-ip": "k" } }

const ofTenants: Record<string, Row> = {
  "the ports of Services that share an address": (n) =>
    decide(
      service("other", sharing, { ports: ports(2 * n).slice(n), loadBalancerIP: "192.0.2.1" }),
      service("web", sharing, { ports: ports(n), loadBalancerIP: "192.0.2.1" }),
    ),
  "a Service's labels, selector and addresses": (n) =>
    decide({
      ...service("web", { labels: labels(n) }, { selector: labels(n), externalIPs: times(n, ip) }),
      status: { loadBalancer: { ingress: times(n, (i) => ({ ip: ip(i) })) } },
    }),
  "the ports of a Service and of its EndpointSlices in a diagnosis": (n) => {
    const named = (name: string, own: object) => ({ ...slice(1), metadata: { ...slice(1).metadata, name }, ports: own })
    const slices = [named("all", ports(n)), ...names(n / 10).map((name) => named(name, ports(1)))]
    const objects = createObjectSet([service("web", {}, { ports: ports(n) }), ...slices], namespace)
    const state = { objects, installNamespace: namespace, loadBalancerClass: "", statuses: [], silent: new Map() }
    return () => accepted(buildDiagnosisIndex({ ...state, hasAllPods: true, nowMs: 0 }).listInputs("a/web")[0])
  },
  "a Service's annotations": (n) => {
    const object = service("web", { annotations: labels(n) }, {})
    return () => [findAnnotationWarnings(parseService(object)), redactObject(object, () => undefined)]
  },
  "objects with a label named password, in an archive": (n) => {
    const objects = ["Service", "Event", "Node"].flatMap((kind) =>
      Array.from({ length: n }, (_, i) => ({ kind, metadata: { labels: { password: `aaaaaa-${kind}-${i}` } } })),
    )
    return () => {
      const scrubber = new SecretScrubber()
      for (const object of objects) redactObject(object, (secret) => scrubber.add(secret))
      return scrubber.clean("a".repeat(n))
    }
  },
  "an EndpointSlice in an election": (n) => decide(service("web", {}, { externalTrafficPolicy: "Local" }), slice(n)),
  "an EndpointSlice that is written again": (n) => {
    const object = slice(n)
    return () => isDeepStrictEqual(parseEndpointSlice(object), parseEndpointSlice(object))
  },
  "an EndpointSlice in a probe": (n) => {
    const object = slice(n)
    return () => {
      const probed = { addresses: [], ports: [], endpoints: parseEndpointSlice(object)?.endpoints ?? [] }
      buildProbeSubject(probed, { members: new Map(), nodes: new Map() }, [], "a", {})
    }
  },
}

const renewTime = "2026-01-01T00:00:00Z"

function status(n: number, node: string): SpeakerStatus {
  const subnets = { complete: true, list: times(n, (i) => ({ interface: 1, prefix: `${node}${ip(i)}/32` })) }
  const members = [node, ...names(n)].map((name) => ({ name, address: "", port: 1, state: "dead" as const }))
  const counts = { yields: 0, contests: 0, conflicts: 0, splits: 0, pauses: 0, probesSent: 0, probesMissed: 0 }
  const conflicts = times(n, (i) => ({ ip: ip(i), node: "b", macs: [], epoch: 1, ownEpoch: 1 }))
  return {
    node,
    synced: true,
    notForwarding: [],
    conflicts: [],
    configuration: { loaded: true, stale: true, errors: names(n) },
    gossip: {
      members: members.map((one, i) => (i > 0 ? one : { ...one, nodeMeta: { version: 1, macs: [], subnets } })),
      speakers: names(n),
      settled: true,
    },
    liveness: {
      state: "on",
      report: { counts: { ...counts, takeovers: {} }, taken: [], yielded: [], unheardLeaders: times(n, () => "b") },
    },
    witness: { displayUrl: "", up: true, claims: 0, unclaimed: 0, conflicts, counts: { failures: 0, splits: 0 } },
    interfaces: names(n),
    sessions: [],
    bfd: [],
    counts: { services: 0, layer2: 0, bgp: 0 },
    services: [],
  }
}

const ofNodes: Record<string, Row> = {
  "a Node": (n) => {
    const addresses = times(n, (i) => ({ type: "InternalIP", address: ip(i) }))
    return () => parseNode({ metadata: { name: "a", labels: labels(n) }, status: { addresses } })
  },
  "gossip metadata": (n) => () => decodeNodeMeta(new Uint8Array(n).fill(1)),
  "a ServiceReport": (n) => {
    const finding = { namespace: "a", uid: "u", reason: "GossipSplit", message: "m" }
    const findings = names(n / 10).map((name) => ({ ...finding, name }))
    return () => accepted(parseServiceReport({ spec: { node: "a", renewTime, findings } }))
  },
  "a SilentNodeReport": (n) => {
    const silent = names(n / 50).map((node) => ({ node, forMilliseconds: 1 }))
    return () => accepted(parseSilentNodeReport({ spec: { node: "a", renewTime, silent, answered: [] } }))
  },
  "a speaker's status": (n) => {
    const statuses = [status(n, "a"), status(n, "b")]
    return () => [findMismatch([speakerStatus], statuses), checkStatuses(statuses), statuses.map(describeSpeaker)]
  },
}

export const inputs: Readonly<Record<string, Row>> = {
  ...ofStrangers,
  ...ofSegment,
  ...ofTenants,
  ...ofNodes,
  "a stored pool": (n) => () =>
    accepted(compileConfiguration({ ...nothing, pools: [poolNamed("a", { addresses: ranges(n / 50) })] })),
}

const fill = (unit: string) => unit.repeat(Math.ceil(20_000 / unit.length))
const tabs = String.raw`\\\\t`.repeat(20)

/** What a tenant can put into an annotation, or into a log, to make a pattern of `redactText` start again and again. */
export const textsToRedact: Readonly<Record<string, string>> = {
  "escaped tabs between passwords": fill(`${tabs}password`),
  "escaped tabs around a key's type": fill(`${tabs}password${tabs}8`),
  "escaped tabs": fill(tabs),
  "long names of neighbors": fill(`${" ".repeat(20)}${"a".repeat(100)}${" ".repeat(20)}password 8 x`),
  "backslashes in names of neighbors": fill(`${"\\".repeat(100)}${tabs}password${tabs}8`),
  "spaces after an assignment": `password${fill(" ")}=${fill(" ")};`,
  "backslashes in a quoted password": `password="${fill(`${"\\".repeat(201)}a`)}`,
  "wrapped passwords without an end": fill(`password ${"\\n".repeat(15)} '${"\\n".repeat(500)}`),
  "quoted lines without an end": fill(`'password ${"a".repeat(201)}`),
  "URLs without a host": fill(`${"a.".repeat(10)}a://${"a".repeat(100)}:${":".repeat(201)}`),
}
