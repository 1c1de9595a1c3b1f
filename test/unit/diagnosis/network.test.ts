import test from "ava"
import * as fc from "fast-check"
import { combineAttempts, isDiagnosisConclusive } from "../../../diagnosis/attempts.ts"
import { countConnections, planWatchers } from "../../../diagnosis/connections.ts"
import { planProbes } from "../../../diagnosis/plan.ts"
import { buildDiagnosisIndex } from "../../../command/admin/diagnose/diagnosis-index.ts"
import { describeDiagnosis } from "../../../command/admin/diagnose/text.ts"
import type { DiagnosisCause } from "../../../diagnosis/diagnosis.ts"
import { diagnose } from "../../../diagnosis/diagnose.ts"
import type { ClientConnection, DiagnosisInput, NetworkEvidence, NodeSession } from "../../../diagnosis/input.ts"
import type {
  ObservationByProbe,
  ResolutionObservation,
  ConnectionAttempt,
  ObservedEndpoint,
  ObservedInterface,
  Observations,
  ObservedReply,
  BgpPortProbeResults,
} from "../../../diagnosis/observations.ts"
import { type JsonObject, getObjectAt } from "../../../common/json.ts"
import type { Ip } from "../../../protocols/ip.ts"
import {
  endpoints,
  installNamespace,
  machines,
  nodes,
  peer,
  pool,
  resource,
  service,
  set,
} from "../../support/cli/small-cluster.ts"
import { countRows } from "../../support/cli/rows.ts"
import { isNightly } from "../../support/requires.ts"

/** Diagnoses the speakers' observations, one fault at a time. For layer 2, n2 leads 192.0.2.200. */

const address = "192.0.2.200"
const macs: Readonly<Record<string, string>> = {
  n1: "02:00:00:00:00:01",
  n2: "02:00:00:00:00:02",
  n3: "02:00:00:00:00:03",
}
const macOf = (node: string): string => macs[node] ?? ""

const reply = (node: string, afterMs = 0.2): ObservedReply => ({ mac: macOf(node), node, afterMs })
const foreignReply: ObservedReply = { mac: "5a:0c:1e:77:90:b2", afterMs: 0.3 }
const probeResult = (replies: readonly ObservedReply[]) => ({ requestsSent: 3, replies })
const three = (one: ObservedReply) => [one, one, one]

const answerers = (node: string, leader: string, more: Partial<ResolutionObservation> = {}): ResolutionObservation => ({
  address,
  interface: "eth0",
  ownMac: macOf(node),
  isInSubnet: true,
  byBroadcast: probeResult(three(reply(leader))),
  byUnicast: probeResult(three(reply(leader))),
  forNodeAddress: { ...probeResult(three(reply(leader))), address: "192.0.2.12" },
  ...more,
})

const accepted: ConnectionAttempt = { outcome: "accepted", afterMs: 0.4 }
const refused: ConnectionAttempt = { outcome: "refused", afterMs: 0.4 }
const silent: ConnectionAttempt = { outcome: "silent", afterMs: 500 }

const pods = (outcomes: readonly ConnectionAttempt[]): ObservationByProbe["endpoints"] => ({
  endpoints: nodes.map(
    (node, i): ObservedEndpoint => ({
      address: `10.1.0.${i + 1}`,
      port: 80,
      node,
      ready: true,
      ...(outcomes[i] ?? accepted),
    }),
  ),
  omitted: 0,
})

const eth0 = (more: Partial<ObservedInterface> = {}): ObservedInterface => ({
  name: "eth0",
  mac: "",
  up: true,
  canAnnounce: true,
  addresses: ["192.0.2.11/24"],
  serviceAddresses: [],
  arpIgnore: 1,
  arpAnnounce: 0,
  rpFilter: 0,
  proxyArp: false,
  ...more,
})

const interfaces = (...seen: ObservedInterface[]): ObservationByProbe["interfaces"] => ({
  interfaces: seen.length === 0 ? [eth0()] : seen,
  neighbors: [],
})

const returnPath = (accepts: boolean, drops = 0, dropsNow = drops): ObservationByProbe["returnPath"] => ({
  arriving: [
    {
      interface: "eth0",
      rpFilter: 1,
      sources: [
        {
          prefix: "203.0.113.0/30",
          accepted: accepts,
          returnInterface: accepts ? "eth0" : "eth1",
          gateway: "10.0.0.1",
        },
        { prefix: "192.0.2.0/24", accepted: true, returnInterface: "eth0" },
      ],
      omittedSources: 0,
    },
  ],
  reversePathDrops: drops,
  reversePathDropsNow: dropsNow,
})

type Seen = { readonly [Name in keyof ObservationByProbe]?: ObservationByProbe[Name] }
const by = (node: string, seen: Seen): Observations => ({
  service: "default/web",
  node,
  atMs: 0,
  durationMs: 1,
  answers: Object.fromEntries(Object.entries(seen).map(([name, one]) => [name, { observation: one }])),
})

function verdictOf(objects: readonly JsonObject[], network: NetworkEvidence, client?: string) {
  return diagnose({ ...knownOf(objects, client), network })
}

const http = { address, protocol: "TCP", port: 80, source: "192.0.2.11", interface: "eth0" }

function indexOf(objects: readonly JsonObject[], client?: string): DiagnosisInput {
  const index = buildDiagnosisIndex({
    objects: set(...objects),
    installNamespace,
    loadBalancerClass: "",
    hasController: true,
    statuses: [],
    silent: new Map(),
    nowMs: 1_724_000,
    ...(client !== undefined && { client: client as Ip }),
  })
  const known = index.listInputs("default/web")[0]
  if (known === undefined) throw new Error("no such Service")
  return { ...known, speakers: nodes }
}

function knownOf(objects: readonly JsonObject[], client?: string): DiagnosisInput {
  const known = indexOf(objects, client)
  return { ...known, backedPorts: known.service.ports.map((port) => ({ ...port, isIpv6: false, targetPorts: [80] })) }
}

const web = service("web", { ip: address, pool: "segment" })
const layer2 = [
  ...machines,
  pool("segment", ["192.0.2.200/30"]),
  resource("L2Advertisement", "l2"),
  endpoints("web", ...nodes),
  web,
]
const {
  leader = "",
  resolvers: [one = "", two = ""],
} = planProbes(knownOf(layer2))

/** Returns the observations of a healthy segment, with overrides. */
function segment(
  changes: {
    readonly found?: Partial<ResolutionObservation>
    readonly ingress?: ConnectionAttempt & { readonly protocol?: string }
    readonly foreignIngress?: ConnectionAttempt
    readonly pods?: readonly ConnectionAttempt[]
    readonly localPods?: readonly ConnectionAttempt[]
    readonly received?: { readonly requests: number; readonly replies: number }
    readonly interfaces?: ObservationByProbe["interfaces"]
    readonly own?: ObservationByProbe["interfaces"]
    readonly returnPath?: ObservationByProbe["returnPath"]
    readonly clients?: readonly string[]
  } = {},
): NetworkEvidence {
  const others = [one, two].map((node) =>
    by(node, {
      answerers: [answerers(node, leader, changes.found)],
      ingress: [
        { ...http, ...(changes.ingress ?? accepted), mac: macOf(leader) },
        ...(changes.foreignIngress ? [{ ...http, ...changes.foreignIngress, mac: foreignReply.mac }] : []),
      ],
      interfaces: changes.interfaces ?? interfaces(),
      endpoints: pods(changes.localPods ?? changes.pods ?? []),
    }),
  )

  const { requests, replies } = changes.received ?? { requests: 3, replies: 3 }
  const probes = [one, two].map((node) => ({
    mac: macOf(node),
    interface: "eth0",
    byBroadcast: requests,
    unicastToThisNode: requests,
    repliesSent: replies * 2,
    lastAgoMs: 10,
  }))
  const own = by(leader, {
    interfaces: changes.own ?? interfaces(),
    endpoints: pods(changes.pods ?? []),
    returnPath: changes.returnPath ?? returnPath(true),
    receivedRequests: [{ address, requestsReceived: 9, repliesSent: 9, probes }],
    clients: (changes.clients ?? []).map((client, i) => ({ address, client, lastAgoMs: 12_000 * (i + 1) })),
  })

  return { kind: "probed", observations: [...others, own] }
}

const deaf = { byBroadcast: probeResult([]), byUnicast: probeResult([]) }
const failures: Readonly<Record<string, readonly [DiagnosisCause, NetworkEvidence, string]>> = {
  "ARP replies are lost": [
    "arp-replies-lost",
    segment({ found: deaf }),
    `does not answer at ${address}: the ARP replies from ${leader} are lost in transit`,
  ],
  "ARP requests are lost": [
    "arp-requests-lost",
    segment({ found: deaf, received: { requests: 0, replies: 0 } }),
    `does not answer at ${address}: the ARP requests to ${leader} are lost in transit`,
  ],
  "the leader does not reply": [
    "leader-does-not-reply",
    segment({ found: deaf, received: { requests: 3, replies: 0 } }),
    `does not answer at ${address}: ${leader} receives the ARP requests but does not answer them`,
  ],
  "broadcasts are lost": [
    "arp-broadcasts-lost",
    segment({ found: { byBroadcast: probeResult([]) } }),
    `does not answer at ${address}: ${leader} answers unicast ARP requests, but broadcast requests are lost`,
  ],
  "the nodes are on two segments": [
    "segment-split",
    segment({ found: { ...deaf, forNodeAddress: { ...probeResult([]), address: "192.0.2.12" } } }),
    `does not answer at ${address}: ${one} and ${two} cannot reach ${leader} by ARP on eth0`,
  ],
  "another host has the address": [
    "address-used-by-another-host",
    segment({ found: { byBroadcast: probeResult([reply(leader), foreignReply]) } }),
    `is unreliable at ${address}: another host answers for the address (MAC 5a:0c:1e:77:90:b2)`,
  ],
  "two nodes announce": [
    "two-nodes-announce",
    segment({ found: { byBroadcast: probeResult([reply(leader), reply(one)]) } }),
    `is unreliable at ${address}: ${one} answers for the address, although ${leader} is elected to announce it`,
  ],
  "the kernel of a node answers, as with kube-proxy in IPVS mode": [
    "node-kernel-answers",
    segment({
      found: { byBroadcast: probeResult([reply(leader), reply(one)]) },
      interfaces: interfaces(
        eth0({ arpIgnore: 0 }),
        eth0({ name: "kube-ipvs0", canAnnounce: false, serviceAddresses: [address] }),
      ),
    }),
    `is unreliable at ${address}: the kernel of ${one} also answers for the address, which is assigned to its interface kube-ipvs0`,
  ],
  "a node answers for others": [
    "node-proxies-arp",
    segment({
      found: { byBroadcast: probeResult([reply(leader), reply(one)]) },
      interfaces: interfaces(eth0({ proxyArp: true })),
    }),
    `is unreliable at ${address}: ${one} also answers for the address, probably because proxy_arp is on`,
  ],
  "a firewall on the node drops the traffic": [
    "node-drops-traffic",
    segment({ ingress: silent }),
    `does not answer at ${address}: TCP port 80 times out on ${leader}`,
  ],
  "the node refuses the traffic": [
    "node-refuses-traffic",
    segment({ ingress: refused }),
    `does not answer at ${address}: TCP port 80 is rejected on ${leader}`,
  ],
  "nothing listens in the Pods": [
    "endpoints-refuse",
    segment({ ingress: refused, pods: [refused, refused, refused] }),
    `does not answer at ${address}: the endpoints refuse connections on port 80`,
  ],
  "one Pod refuses": [
    "some-endpoints-refuse",
    segment({ pods: [accepted, accepted, refused] }),
    `is unreliable at ${address}: 10.1.0.3 (n3) refuses connections on port 80`,
  ],
  "the Pods do not answer": [
    "endpoints-silent",
    segment({ ingress: silent, pods: [silent, silent, silent] }),
    `does not answer at ${address}: 10.1.0.1 (n1), 10.1.0.2 (n2) and 10.1.0.3 (n3) do not answer on port 80`,
  ],
  "one Pod does not answer": [
    "some-endpoints-silent",
    segment({ pods: [accepted, accepted, silent] }),
    `is unreliable at ${address}: 10.1.0.3 (n3) does not answer on port 80`,
  ],
  "the Pod network is broken between nodes": [
    "endpoints-unreachable-from-node",
    segment({ pods: nodes.map((node) => (node === leader ? accepted : silent)), localPods: [] }),
    `is unreliable at ${address}: ${leader} cannot reach the endpoints on ${[one, two].sort().join(" and ")}, although they accept connections from their own node`,
  ],
}

for (const [name, [cause, network, line]] of Object.entries(failures))
  test(name, (t) => {
    const found = verdictOf(layer2, network)
    t.is(found.line, `default/web ${line}`)
    t.is(found.cause, cause)
    t.true(found.fix.length + found.candidates.length > 0)
  })

test("a node is not judged by the ports of another host that has the address", (t) => {
  const judge = (ingress: ConnectionAttempt, foreignIngress: ConnectionAttempt) => {
    const found = { byBroadcast: probeResult([reply(leader), foreignReply]) }
    return verdictOf(layer2, segment({ found, ingress, foreignIngress })).steps.find(({ step }) => step === "ingress")
  }
  t.like(judge(accepted, refused), { result: "passed" })
  t.regex(judge(silent, refused)?.text ?? "", new RegExp(`^TCP port 80 times out on ${leader}`))
})

test("without access to BGP sessions, the Service's condition gives the speakers' reports", (t) => {
  const message = `default/web does not answer at ${address}: the BGP session to tor (192.0.2.1)`
  const condition = { type: "troupe.dev/Reachable", status: "False", reason: "NoSession", message }
  const reported = { ...web, status: { ...getObjectAt(web, "status"), conditions: [condition] } }
  const network = { kind: "skipped", reason: "you may not forward ports" } as const
  const byBgp = verdictOf([...routed.filter((object) => object !== web), reported], network)
  t.like(byBgp, { state: "broken", cause: "bgp-session-down", evidence: [message] })
  // This condition is about BGP, not about ARP.
  t.is(verdictOf([...layer2.filter((object) => object !== web), reported], network).state, "unknown")
})

const routed = [
  ...machines,
  pool("segment", ["192.0.2.200/30"]),
  resource("BGPAdvertisement", "bgp"),
  peer("tor"),
  endpoints("web", ...nodes),
  web,
]
const unreachable: ConnectionAttempt = {
  outcome: "unreachable",
  afterMs: 1,
  unreachable: { by: "192.0.2.1", reason: "no route to the network" },
}
const byRouter = (outcome: ConnectionAttempt, back = returnPath(true)): NetworkEvidence => ({
  kind: "probed",
  observations: nodes.map((node) =>
    by(node, {
      routers: [
        {
          ...outcome,
          ...http,
          interface: back.arriving[0]?.interface ?? "",
          peer: "tor",
          router: "192.0.2.1",
          mac: "02:00:00:00:00:09",
        },
      ],
      endpoints: pods([]),
      returnPath: back,
      interfaces: interfaces(eth0({ addresses: ["10.0.0.2/24"] })),
      answerers: [],
      nextHop: [{ ...http, ...accepted, mac: "" }],
    }),
  ),
})

test("a router with a session but without the route is detected", (t) => {
  const found = verdictOf(routed, byRouter(unreachable))
  t.is(found.cause, "router-has-no-route")
  t.is(
    found.line,
    `default/web does not answer at ${address}: tor has no route to the address, although the BGP session is up`,
  )
})

test("silence through the router alone is unknown, and a reset is a failure", (t) => {
  const found = verdictOf(routed, byRouter(silent))
  t.like(found, { state: "unknown", commands: [{ run: "troupe diagnose default/web" }] })
  t.regex(found.line, /not fully tested .* times out through tor/)
  t.is(verdictOf(routed, byRouter(refused)).cause, "router-does-not-forward")
})

/** Returns the observations of a healthy BGP Service, with overrides for each node. */
function routedWith(getChanges: (node: string) => Seen, router = accepted): NetworkEvidence {
  const healthy = byRouter(router)
  const observations = (healthy.kind === "probed" ? healthy.observations : []).map((seen) => ({
    ...seen,
    answers: { ...seen.answers, ...by(seen.node, getChanges(seen.node)).answers },
  }))
  return { kind: "probed", observations }
}

test("the first line counts the next hops that fail", (t) => {
  const dropped = { nextHop: [{ ...http, ...silent, mac: "" }] }
  t.is(
    verdictOf(
      routed,
      routedWith((prober) => (prober === "n2" ? dropped : {})),
    ).line,
    `default/web is unreliable at ${address} (1 of 3 nodes fails): TCP port 80 times out on n3`,
  )
  t.regex(
    verdictOf(
      routed,
      routedWith(() => dropped),
    ).line,
    /^default\/web does not answer/,
  )
})

test("a closed port is the cause only while no other port fails otherwise", (t) => {
  const ports = [443, 80].map((port) => ({ name: `p${port}`, protocol: "TCP", port }))
  const slice = { ...endpoints("web", ...nodes), ports: ports.map((one) => ({ ...one, port: 8_000 + one.port })) }
  const judge = (on80: ConnectionAttempt, on443 = refused) => {
    const seen = segment({ ingress: on80 })
    const [open = [], closed = []] = [accepted, refused].map((outcome, i) =>
      pods([outcome, outcome, outcome]).endpoints.map((pod) => ({ ...pod, port: i === 0 ? 8_080 : 8_443 })),
    )
    const observations = (seen.kind === "probed" ? seen.observations : []).map((told) => {
      const probes = [on80, on443].map((outcome, i) => ({
        ...http,
        ...outcome,
        port: i ? 443 : 80,
        mac: macOf(leader),
      }))
      const more = { endpoints: { endpoints: [...open, ...closed], omitted: 0 }, ingress: probes }
      return { ...told, answers: { ...told.answers, ...by(told.node, more).answers } }
    })
    const input = indexOf([...layer2, slice, service("web", { ip: address, pool: "segment", spec: { ports } })])
    return diagnose({ ...input, network: { kind: "probed", observations } })
  }

  for (const [on80, symptom] of [
    [silent, "times out"],
    [refused, "is rejected"],
  ] as const) {
    const { line, steps, warnings } = judge(on80)
    t.regex(line, new RegExp(`: TCP port 80 ${symptom} on ${leader}`))
    t.notRegex(steps.flatMap(({ result, text }) => (result === "failed" ? text : [])).join(), /443/)
    t.deepEqual(warnings, [`0 of 3 endpoints accept connections from ${leader} on port 8443`])
  }
  for (const on443 of [refused, silent]) t.is(judge(accepted, on443).cause, "endpoints-refuse")
})

test("a TCP port that no probe reached is never reported as working", (t) => {
  const guarded = service("web", { ip: address, spec: { loadBalancerSourceRanges: ["203.0.113.0/24"] } })
  t.is(verdictOf([...layer2, guarded], segment({ ingress: silent })).state, "unknown")
  const { source: _, ...unsent } = { ...http, outcome: "no-source", afterMs: 0, mac: "" } as const
  t.is(
    verdictOf(
      routed,
      routedWith(() => ({ nextHop: [unsent], routers: [] })),
    ).state,
    "unknown",
  )
  // Another path may stand in for one that cannot be probed.
  t.regex(
    verdictOf(
      routed,
      routedWith(() => ({ nextHop: [unsent] })),
    ).untested.join(),
    /The path to some of the nodes cannot be tested/,
  )
})

test("replies that bypass the router are named, and leave a client in that subnet untested", (t) => {
  const [arriving] = returnPath(true).arriving
  const sources = [{ prefix: "10.0.0.0/24", accepted: true, returnInterface: "eth0" }]
  const network = routedWith(() => ({
    routers: [{ ...http, ...accepted, source: "10.0.0.2", peer: "tor", router: "10.0.0.1", mac: "" }],
    returnPath: { ...returnPath(true), arriving: arriving ? [{ ...arriving, sources }] : [] },
  }))
  t.regex(verdictOf(routed, network).untested.join(), /Replies to clients in 10\.0\.0\.0\/24 bypass the router/)
  t.regex(verdictOf(routed, network, "10.0.0.7").line, /not fully tested .* a stateful firewall/)
})

test("a reverse path filter is certain for a named client, and probable if packets were dropped", (t) => {
  const filtered = byRouter(silent, returnPath(false, 9))
  const named = verdictOf(routed, filtered, "203.0.113.2")
  t.like(named, { cause: "reverse-path-filter", certainty: "certain" })
  t.is(
    named.line,
    `default/web does not answer at ${address} from client 203.0.113.2: the reverse path filter on interface eth0 of n1 drops client traffic`,
  )
  t.like(verdictOf(routed, filtered), { cause: "reverse-path-filter", certainty: "probable" })
  // A filtered route without traffic is no failure.
  t.is(verdictOf(routed, byRouter(accepted, returnPath(false, 0))).state, "works")
  t.is(verdictOf(routed, byRouter(accepted), "203.0.113.2").state, "works")
})

test("the suggested commands work for a VLAN interface with a dot in its name", (t) => {
  const [arriving] = returnPath(false, 9).arriving
  const vlan = { ...returnPath(false, 9), arriving: arriving ? [{ ...arriving, interface: "eth0.100" }] : [] }
  const filtered = verdictOf(routed, byRouter(silent, vlan), "203.0.113.2")
  t.is(filtered.fix[0]?.run, "sysctl -w net.ipv4.conf.eth0/100.rp_filter=2")
  const found = { byBroadcast: probeResult([reply(leader), reply(one)]) }
  const proxy = verdictOf(
    layer2,
    segment({ found, interfaces: interfaces(eth0({ name: "eth0.100", proxyArp: true })) }),
  )
  t.is(proxy.fix.at(-1)?.run, "sysctl -w net.ipv4.conf.all.proxy_arp=0 net.ipv4.conf.eth0/100.proxy_arp=0")
})

test("the advice changes no route, because the node may need it", (t) => {
  const [arriving] = returnPath(false, 9).arriving
  const sources = [{ prefix: "0.0.0.0/0", accepted: false, returnInterface: "eth1", gateway: "10.0.0.1" }]
  const back = { ...returnPath(false, 9), arriving: arriving ? [{ ...arriving, sources }] : [] }
  const found = verdictOf(routed, byRouter(silent, back), "203.0.113.2")
  t.is(found.cause, "reverse-path-filter")
  t.deepEqual(
    found.fix.flatMap(({ run }) => run ?? []),
    ["sysctl -w net.ipv4.conf.eth0.rp_filter=2"],
  )
})

test("an address outside the nodes' subnets works only if a client has resolved it", (t) => {
  const outside = { own: interfaces(eth0({ addresses: ["10.0.0.2/24"] })), found: { isInSubnet: false } }
  t.regex(
    verdictOf(layer2, segment(outside)).line,
    /not fully tested because pool segment is outside all subnets of the nodes/,
  )
  t.is(verdictOf(layer2, segment({ ...outside, clients: ["10.0.0.1"] })).state, "works")
})

test("a range outside the subnets is named also if there is no other node to test ARP", (t) => {
  const known = { ...knownOf(layer2), speakers: [leader] }
  const own = interfaces(eth0({ addresses: ["10.0.0.2/24"] }))
  const seen = by(leader, { interfaces: own, endpoints: pods([]), returnPath: returnPath(true), clients: [] })
  const network = { kind: "probed", observations: [seen] } as const
  const remote = { ...withClient(known, network, silent, []), machine: { kind: "host", addresses: [] } } as const
  for (const input of [{ ...known, network }, remote])
    t.regex(diagnose(input).line, /pool segment is outside all subnets of the nodes/)
})

test("a missing return route to the client is detected", (t) => {
  const found = verdictOf(routed, byRouter(accepted), "198.18.0.1")
  t.is(found.cause, "no-return-route")
})

test("without --from, the return path is checked for the last client", (t) => {
  const wayTo = (network: NetworkEvidence, client?: string) =>
    verdictOf(layer2, network, client).steps.find(({ step }) => step === "return-path")
  t.like(wayTo(segment({ clients: ["203.0.113.2", "203.0.113.1"] })), {
    result: "passed",
    text: `${leader} reaches 203.0.113.2 (this client sent an ARP request 12s ago) through eth0; the routes to other clients are not checked`,
  })
  const none = /^cannot check the route back to the client without its address\. Pass it with --from$/
  t.regex(wayTo(segment())?.text ?? "", none)
  t.regex(wayTo(segment({ clients: ["2001:db8::7"] }))?.text ?? "", none)
  // A router sends the ARP requests for the clients behind it.
  const behind = segment({ clients: ["10.0.0.1"] })
  t.regex(wayTo(behind)?.text ?? "", none)
  const dropped = verdictOf(layer2, segment({ clients: ["203.0.113.2"], returnPath: returnPath(false) }))
  t.like(dropped, { cause: "reverse-path-filter", certainty: "certain" })
  t.regex(dropped.line, /^default\/web does not answer at 192\.0\.2\.200 from client 203\.0\.113\.2: /)
  t.is(verdictOf(layer2, segment({ clients: ["198.18.0.1"] })).cause, "no-return-route")
})

test("healthy", (t) => {
  const layer = verdictOf(layer2, segment())
  t.is(layer.state, "works")
  t.is(layer.line, `default/web works at ${address} from the nodes`)
  t.is(verdictOf(routed, byRouter({ outcome: "accepted", afterMs: 1 })).state, "works")
  // A node with an interface on another segment receives nothing there.
  const elsewhere = answerers(one, leader, {
    interface: "eth1",
    ...deaf,
    forNodeAddress: { ...probeResult([]), address: "192.0.2.12" },
  })
  const both = segment()
  if (both.kind === "skipped") throw new Error("it was probed")
  const more = both.observations.map((seen) =>
    seen.node === one
      ? { ...seen, answers: { ...seen.answers, answerers: { observation: [elsewhere, answerers(one, leader)] } } }
      : seen,
  )
  t.is(verdictOf(layer2, { kind: "probed", observations: more }).state, "works")
})

test("a Service that could not be probed is unknown", (t) => {
  const late = { error: { reason: "failed", message: "the probe timed out" } } as const
  const whole = segment()
  if (whole.kind === "skipped") throw new Error("it was probed")
  const observations = whole.observations.map((seen) => ({
    ...seen,
    answers: { ...seen.answers, ...(seen.node !== leader && { answerers: late, ingress: late }) },
  }))
  const found = verdictOf(layer2, { kind: "probed", observations })
  t.is(found.state, "unknown")
  t.regex(
    found.line,
    /^default\/web was not fully tested because the answerers probe on n\d did not complete \(the probe timed out\)/,
  )
})

type Tries = readonly [unsigned: ConnectionAttempt, other: ConnectionAttempt, closed: ConnectionAttempt]
const sessionFaults: Readonly<Record<string, readonly [DiagnosisCause, "none" | "md5", Tries]>> = {
  "a wrong password": ["bgp-wrong-password", "md5", [silent, accepted, refused]],
  "a password that the BGPPeer lacks": ["bgp-password-missing", "none", [silent, accepted, refused]],
  "a password that the router does not expect": ["bgp-password-unexpected", "md5", [accepted, accepted, refused]],
  "a firewall before port 179": ["bgp-filtered", "none", [silent, silent, refused]],
  "a router that is gone": ["bgp-router-silent", "none", [silent, silent, silent]],
  "no BGP on the router": ["bgp-port-closed", "none", [refused, refused, refused]],
  "no way to the router": ["bgp-no-route-to-router", "none", [unreachable, unreachable, unreachable]],
}

for (const [name, [cause, authentication, [unsigned, other, closed]]] of Object.entries(sessionFaults))
  test(`no BGP session: ${name}`, (t) => {
    const attempts: BgpPortProbeResults = {
      unsigned: { observation: unsigned },
      fromOtherAddress: { observation: { ...other, from: "192.0.2.111" } },
      toClosedPort: { observation: { ...closed, port: 1790 } },
    }
    const session = {
      peer: "tor",
      address: "192.0.2.1",
      port: 179,
      state: "connect",
      sinceMs: 0,
      lostMs: 1_004_000,
      passwordChangedMs: 1_000_000,
      authentication,
      path: { interface: "eth0" },
      attempts,
    } as const

    const observations = nodes.map((node) => by(node, { sessions: { sessions: [session] } }))
    const states = nodes.map((node) => ({
      apiVersion: "troupe.dev/v1beta1",
      kind: "BGPSessionState",
      metadata: { name: node, namespace: installNamespace },
      status: { node, peerName: "tor", peer: "192.0.2.1", bgpStatus: "Connect" },
    }))

    const found = verdictOf([...routed, ...states], { kind: "probed", observations })
    t.is(found.cause, cause)
    t.notRegex(JSON.stringify(found.candidates), /line break/, "Troupe removes it from a password")
    t.regex(found.steps.find(({ result }) => result === "failed")?.text ?? "", /\(lost 12m ago\)$/)
    t.true(
      found.evidence.some((text) =>
        text.includes("password for tor changed on n1 12m4s ago. The BGP session was lost soon after the password"),
      ),
    )
    t.regex(
      found.line,
      /^default\/web does not answer at 192\.0\.2\.200: the BGP session to tor \(192\.0\.2\.1\) is down, /,
    )
  })

/** The expected finding for each reason of the Reachable condition. */
const speakerReports: readonly (readonly [string, DiagnosisCause, string])[] = [
  ["NoReply", "arp-unanswered", `ARP requests get no reply from ${leader}`],
  ["RepliesLost", "arp-replies-lost", `the ARP replies from ${leader} are lost in transit`],
  ["RequestsLost", "arp-requests-lost", `the ARP requests to ${leader} are lost in transit`],
  ["NotAnswering", "leader-does-not-reply", `${leader} receives the ARP requests but does not answer them`],
]
for (const [reason, cause, detail] of speakerReports)
  test(`without probes, the Reachable condition counts: ${reason}`, (t) => {
    const message = `default/web does not answer at ${address}: ${detail}`
    const status = {
      ...getObjectAt(web, "status"),
      conditions: [{ type: "troupe.dev/Reachable", status: "False", reason, message }],
    }
    const found = verdictOf([...layer2.filter((object) => object !== web), { ...web, status }], {
      kind: "skipped",
      reason: "you may not forward ports",
    })
    t.like(found, { state: "broken", cause, certainty: "probable", line: message })
    t.true(found.fix.length + found.candidates.length > 0)
  })

test("a stand-in's replies with another node's MAC are no conflict, and the port is tested on that node", (t) => {
  const known = knownOf(layer2)
  const standingIn = (ingress: ConnectionAttempt) =>
    diagnose({
      ...known,
      announced: { ...known.announced, isStandIn: true },
      network: segment({ found: { byBroadcast: probeResult([foreignReply]) }, ingress }),
    }).line
  t.regex(standingIn(accepted), /not fully tested .* answers with the MAC of a node whose speaker is gone/)
  t.regex(standingIn(silent), /times out on the node without a speaker$/)
})

test("port 7946 is suspected only if gossip is cut", (t) => {
  const network = segment({ found: { byBroadcast: probeResult([reply(leader), reply(one)]) } })
  const cut: DiagnosisInput = { ...knownOf(layer2), gossipPartitions: [[one, leader]] }
  t.is(verdictOf(layer2, network).certainty, "probable")
  t.notRegex(JSON.stringify(verdictOf(layer2, network)), /7946/)
  t.regex(JSON.stringify(diagnose({ ...cut, network }).candidates), /7946/)
})

test("a node that is cut off is not taken for a broken Pod network", (t) => {
  const network = segment({ pods: nodes.map((node) => (node === one ? silent : accepted)), localPods: [] })
  t.is(
    diagnose({ ...knownOf(layer2), network, lostMembers: new Map([[leader, [one]]]) }).cause,
    "endpoint-node-unreachable",
  )
})

test("a failure is cleared by a probe that passes, and not by silence", (t) => {
  const again = combineAttempts(verdictOf(layer2, segment({ ingress: silent })), verdictOf(layer2, segment()))
  t.like(again, {
    state: "works",
    warnings: [
      `the last diagnosis attempt found no failure, but an earlier attempt did: TCP port 80 times out on ${leader}`,
    ],
  })
  const udp = [...layer2, service("web", { ip: address, spec: { ports: [{ protocol: "UDP", port: 80 }] } })]
  const closed = verdictOf(
    udp,
    segment({
      ingress: {
        ...unreachable,
        protocol: "UDP",
        unreachable: { by: address, reason: "the destination port is closed" },
      },
    }),
  )
  const quiet = verdictOf(udp, segment({ ingress: { ...silent, protocol: "UDP" } }))
  t.is(quiet.line, "default/web was not fully tested because no answer was expected")
  t.is(combineAttempts(closed, quiet).cause, "udp-port-closed")
})

/** Picks the healthy value in most cases, so that single faults are as common as combined ones. */
const mostly = <T>(healthy: T, ...others: readonly T[]) =>
  fc.oneof({ weight: 4, arbitrary: fc.constant(healthy) }, { weight: 1, arbitrary: fc.constantFrom(...others) })
const anyAttempt = mostly(accepted, refused, silent, unreachable)
const anyReturnPath = mostly(returnPath(true), returnPath(false), returnPath(false, 9), returnPath(false, 1, 0))
const anySegment = fc
  .record({
    found: mostly<Partial<ResolutionObservation>>(
      {},
      deaf,
      { isInSubnet: false },
      { byBroadcast: probeResult([]) },
      { byBroadcast: probeResult([reply(leader), foreignReply]) },
      { byBroadcast: probeResult([reply(leader), reply(one)]) },
    ),
    ingress: anyAttempt,
    pods: fc.array(anyAttempt, { maxLength: 3 }),
    received: fc.record({ requests: fc.nat(1), replies: fc.nat(1) }),
    interfaces: mostly(
      interfaces(),
      interfaces(eth0({ proxyArp: true })),
      interfaces(eth0({ serviceAddresses: [address] })),
    ),
    own: mostly(
      interfaces(),
      interfaces(eth0({ canAnnounce: false, restriction: "down" })),
      interfaces(eth0({ addresses: [] })),
    ),
    returnPath: anyReturnPath,
    clients: mostly<readonly string[]>([], ["203.0.113.2"], ["198.18.0.1"]),
  })
  .map(segment)
const anyRouted = fc.tuple(anyAttempt, anyReturnPath).map(([attempt, back]) => byRouter(attempt, back))

for (const [name, objects, anyNetwork] of [
  ["layer 2", layer2, anySegment],
  ["BGP", routed, anyRouted],
] as const)
  test(`${name}: removing observations never gives "works" or another certain cause`, async (t) => {
    const states = new Set<string>()
    const anyKnown = fc.constantFrom(knownOf(objects), knownOf(objects, "203.0.113.2"))
    const property = fc.property(
      anyKnown,
      fc.tuple(anyNetwork, anyNetwork, anyNetwork),
      fc.array(fc.nat(20), { minLength: 1 }),
      (known, networks, removals) => {
        // Each node has a view of its own.
        let answers = networks
          .flatMap((network, i) => (network.kind === "probed" ? (network.observations[i] ?? []) : []))
          .flatMap((observed) =>
            Object.entries(observed.answers).map(([probeName, answer]) => ({
              ...observed,
              answers: { [probeName]: answer },
            })),
          )

        let before = diagnose({ ...known, network: { kind: "probed", observations: answers } })
        states.add(before.certainty ?? before.state)
        for (const index of removals) {
          answers = answers.toSpliced(index % answers.length, 1)
          const after = diagnose({ ...known, network: { kind: "probed", observations: answers } })
          if (after.state === "works" && before.state !== "works") return false
          if (after.certainty === "certain" && (before.certainty !== "certain" || before.cause !== after.cause))
            return false
          before = after
        }
        return true
      },
    )

    await fc.assert(property, { numRuns: isNightly ? 400 : 25 })
    t.true(["works", "certain", "probable"].every((state) => states.has(state)))
  })

const clientSource = { address: "192.0.2.100", port: 40_000 }
const clientSyn = {
  ...http,
  source: clientSource.address,
  sourcePort: clientSource.port,
  syns: 1,
  fromProbePort: false,
}
const answered = { ...clientSyn, reply: { interface: "eth0", accepted: true }, closed: true }

/** Adds the command's own connection, and the handshakes that the leader saw meanwhile. */
function withClient(
  input: DiagnosisInput,
  network: NetworkEvidence,
  { outcome }: ConnectionAttempt,
  handshakes: ObservationByProbe["handshakes"]["handshakes"],
  entry: Pick<ClientConnection, "mac" | "wasCached" | "ending"> = {},
): DiagnosisInput {
  const watched = nodes.map((node) =>
    by(node, { handshakes: { handshakes: node === leader ? handshakes : [], omitted: 0 } }),
  )
  const observations = [...(network.kind === "probed" ? network.observations : []), ...watched]
  const connections = [{ address, protocol: "TCP", port: 80, outcome, source: clientSource, ...entry }]
  const machine = { kind: "host", addresses: [`${clientSource.address}/24`] } as const
  return { ...input, machine, network: { kind: "probed", observations, connections } }
}

const withdrawals = [5_000, 15_000, 25_000].map(
  (agoMs) => ({ kind: "withdrawn", by: leader, reason: "", agoMs }) as const,
)

for (const [name, objects, anyNetwork] of [
  ["layer 2", layer2, anySegment],
  ["BGP", routed, anyRouted],
] as const)
  test(`${name}: weaker evidence never contradicts stronger evidence`, async (t) => {
    const known = knownOf(objects)
    const isDead = (input: DiagnosisInput) =>
      /web does not answer at [\d.]+(:| from (this|client 192))/.test(diagnose(input).line)
    const anyWatch = fc.constantFrom([], [clientSyn], [answered])
    const property = fc.property(anyNetwork, mostly([], withdrawals), anyWatch, (network, disruptions, seen) => {
      const input = { ...known, network, disruptions }
      const probes = diagnose(input).checks.filter(({ step }) => step === "ingress" || step === "found")
      if (probes.every(({ result }) => result === "passed") && isDead(input)) return false
      const served = withClient(input, network, accepted, [answered])
      if (isDead(served)) return false
      // Any other state than "works" is a contradiction too, if only inferences stand against the connection.
      const { state, checks } = diagnose(served)
      const tests = checks.filter(({ step }) => ["found", "ingress", "endpoints", "client"].includes(step))
      if (tests.every(({ result }) => result === "passed") && state !== "works") return false
      return diagnose(withClient(input, network, silent, seen)).state === "broken"
    })
    await t.notThrowsAsync(fc.assert(property, { numRuns: isNightly ? 200 : 30 }))
  })

test("a client's connection leaves another next hop or endpoint that fails as a partial fault", (t) => {
  const judge = (objects: readonly JsonObject[], network: NetworkEvidence) =>
    diagnose(withClient(knownOf(objects), network, accepted, [answered])).line
  const dropped = { nextHop: [{ ...http, ...silent, mac: "" }] }
  t.regex(judge(layer2, segment({ pods: [refused] })), /is unreliable .* refuses connections/)
  t.regex(
    judge(
      routed,
      routedWith((prober) => (prober === leader ? dropped : {})),
    ),
    /1 of 3 nodes fails/,
  )
  // The probe fails even on the node that served the client.
  t.regex(
    judge(
      routed,
      routedWith(() => dropped),
    ),
    /works at \S+ from this machine/,
  )
})

test("other clients' handshakes are not taken for a connection through a NAT", (t) => {
  const others = ["203.0.113.1", "203.0.113.2"].map((source) => ({ ...answered, source, sourcePort: 2_000 }))
  t.is(diagnose(withClient(knownOf(layer2), segment(), silent, others)).cause, "client-requests-lost")
  const connected = (count: number) => withClient(knownOf(layer2), segment(), accepted, others.slice(0, count))
  const remote = { machine: { kind: "host", addresses: [] } } as const
  t.is(diagnose({ ...connected(1), ...remote }).state, "works")
  t.is(diagnose({ ...connected(2), ...remote }).state, "unknown")
  t.is(diagnose(connected(1)).state, "unknown")

  const judge = (attempt: ConnectionAttempt, ports: number[], syns = 1, sourceRanges: string[] = []) => {
    const seen = ports.map((sourcePort) => ({ ...answered, source: "203.0.113.1", sourcePort, syns }))
    return diagnose({ ...withClient(knownOf(layer2), segment(), attempt, seen), ...remote, sourceRanges })
  }
  t.is(judge(accepted, [2_000, 2_001]).state, "unknown", "one busy client")
  const unreached = { state: "unknown", line: "default/web does not answer from this machine; it works from the nodes" }
  t.like(judge(silent, [clientSource.port]), unreached, "a served client with the same port")
  t.deepEqual(judge(silent, []).fix, [], "skipping the test is no fix")
  const excluded = judge(silent, [2_000], 2, ["192.0.2.0/24"])
  t.like(excluded, unreached)
  t.regex(describeDiagnosis(excluded, 80, false), /loadBalancerSourceRanges excludes 203\.0\.113\.1[^]*--from nodes/)
})

test("a connection is stalled only if the server is known to wait, and works only if it is known to have opened", (t) => {
  const open = { ...answered, closed: false }
  for (const [ending, seen, verdict] of [
    ["answered", open, "works"],
    ["silent", answered, "works"],
    ["reset", answered, "works"],
    // With direct server return, the reply leaves another node.
    ["reset", clientSyn, "works"],
    // A proxy on the way may hold the connection open.
    ["silent", open, "unknown"],
    ["silent", { ...open, waiting: true }, "client-handshake-stalls"],
    ["reset", open, "client-handshake-stalls"],
    ["silent", { ...answered, waiting: true }, "node-drops-traffic"],
  ] as const) {
    const { cause, state } = diagnose(withClient(knownOf(layer2), segment(), accepted, [seen], { ending }))
    t.is(cause ?? state, verdict, `${ending} ${JSON.stringify(seen)}`)
  }
})

test("once some connections have failed, one attempt that passes does not end the test", (t) => {
  const ingress = { ...accepted, sample: { sent: 9, failed: 2 } }
  const judge = (network: NetworkEvidence) => diagnose(withClient(knownOf(layer2), network, accepted, [answered]))
  const [lucky, healthy] = [judge(segment({ ingress })), judge(segment())]
  t.is(lucky.state, "works")
  const series = [[healthy], [lucky], [lucky, healthy], [lucky, healthy, healthy]]
  t.deepEqual(series.map(isDiagnosisConclusive), [true, false, false, true])
  const failed = verdictOf(layer2, segment({ ingress }))
  t.regex([failed, healthy, healthy].reduce(combineAttempts).warnings.join(), /an earlier attempt did/)
})

test("a watch that has missed packets proves no stall", (t) => {
  const lossy = by(leader, { handshakes: { handshakes: [{ ...answered, closed: false, waiting: true }], omitted: 1 } })
  const healthy = segment()
  const observations = [lossy, ...(healthy.kind === "probed" ? healthy.observations : [])]
  const input = withClient(knownOf(layer2), { kind: "probed", observations }, accepted, [], { ending: "silent" })
  t.is(diagnose(input).state, "unknown")
})

test("the number of connections follows the paths up to a limit, and other nodes watch only after a failure", (t) => {
  const count = (objects: readonly JsonObject[]) =>
    countConnections(knownOf(objects), planProbes(knownOf(objects)), http)
  t.deepEqual([count([...layer2, endpoints("web", "n1")]), count(layer2), count(routed)], [2, 24, 32])

  const [served, lost] = [accepted, silent].map((made) => withClient(knownOf(layer2), segment(), made, [answered]))
  for (const [input, watchers] of [
    [served, 1],
    [lost, 3],
  ] as const)
    t.is(input && planWatchers(input, planProbes(input), diagnose(input)).length, watchers)
})

test("port 53 for TCP only is a warning, unless a Service at the same address has it for UDP", (t) => {
  const annotations = { "metallb.io/allow-shared-ip": "dns" }
  const dns = (name: string, protocol: string, ip: string) =>
    service(name, { ip, annotations, spec: { ports: [{ protocol, port: 53 }] } })
  const warn = (ip: string) =>
    verdictOf([...layer2, dns("web", "TCP", address), dns("udp", "UDP", ip)], segment()).warnings.join()
  t.regex(warn("192.0.2.201"), /TCP only.*"protocol: UDP"/)
  t.is(warn(address), "")
})

test("a connection from the ARP cache does not prove that ARP works", (t) => {
  const judge = (wasCached: boolean) =>
    diagnose(
      withClient(knownOf(layer2), segment({ found: deaf }), accepted, [answered], { mac: macOf(leader), wasCached }),
    ).line
  t.regex(judge(true), /is unreliable .* ARP replies/)
  t.regex(judge(false), /works .* with 1 warning$/)
})

test("the past neither hides a present fault nor condemns a repaired Service", (t) => {
  const crash = { kind: "speaker-crashes", result: "failed", nodes: [leader], message: "a crash loop" } as const
  const overwrites = withdrawals.map((one) => ({ ...one, kind: "overwritten", by: "k3s" }) as const)
  const contested = { ...knownOf(layer2), disruptions: overwrites }
  t.is(diagnose({ ...contested, network: segment() }).cause, "other-load-balancer")
  t.is(diagnose({ ...contested, network: segment({ found: deaf }) }).cause, "arp-replies-lost")
  for (const past of [{ disruptions: withdrawals }, { findings: [crash] }]) {
    const input = { ...knownOf(layer2), ...past }
    t.is(diagnose({ ...input, network: segment({ ingress: silent }) }).cause, "node-drops-traffic")
    t.regex(diagnose({ ...input, network: segment() }).line, /works .* with 1 warning$/)
  }
})

test("a stray packet that the reverse path filter dropped is a warning for a Service that answers the client", (t) => {
  for (const dropsNow of [0, 1]) {
    const network = segment({ returnPath: returnPath(false, 1, dropsNow) })
    const { state, warnings } = diagnose(withClient(knownOf(layer2), network, accepted, [answered]))
    t.is(state, "works")
    t.regex(warnings.join(), /would drop clients in 203\.0\.113\.0\/30$/)
  }
})

test("a fault that a speaker reports replaces the guesses, if it is on that node and can cause the failure", (t) => {
  const twice = segment({ found: { byBroadcast: probeResult([reply(leader), reply(one)]) } })
  const dropped = segment({ ingress: silent })
  for (const [kind, node, network, cause, hasGuesses] of [
    ["api-unreachable", one, twice, "speaker-without-api", false],
    ["api-unreachable", leader, twice, "speaker-without-api", false],
    ["api-unreachable", leader, dropped, "speaker-without-api", false],
    ["kube-proxy-down", leader, dropped, "kube-proxy-down", false],
    ["forwarding-off", leader, dropped, "forwarding-off", false],
    ["forwarding-off", one, dropped, "node-drops-traffic", true],
    ["forwarding-off", leader, segment({ ingress: refused }), "node-refuses-traffic", true],
  ] as const) {
    const findings = [{ kind, result: "failed", nodes: [node], message: "reported" }] as const
    const found = diagnose({ ...knownOf(layer2), network, findings })
    t.deepEqual([found.cause, found.candidates.length > 0], [cause, hasGuesses], `${kind} on ${node}`)
  }
})

test("a node that reports that it does not forward explains why others do not reach its Pods", (t) => {
  const network = segment({ pods: nodes.map((node) => (node === one ? silent : accepted)), localPods: [] })
  function judge(node: string) {
    const findings = [{ kind: "node-not-forwarding", result: "warning", nodes: [node], message: "reported" }] as const
    return diagnose({ ...knownOf(layer2), network, findings })
  }
  t.like(judge(one), {
    cause: "forwarding-off",
    reason: `IP forwarding is off on ${one}, so no other node reaches its Pods`,
  })
  t.is(judge(two).cause, "endpoints-unreachable-from-node")
})

test("a NetworkPolicy that rejects is a candidate, and a Service that serves no client is not merely unreliable", (t) => {
  const pods = nodes.map((node) => (node === leader ? accepted : silent))
  for (const network of [segment({ ingress: refused }), segment({ ingress: refused, pods, localPods: [] })]) {
    const text = describeDiagnosis(diagnose(withClient(knownOf(layer2), network, silent, [clientSyn])), 100, false)
    t.regex(text, /^\S+ does not answer at [^]*A NetworkPolicy blocks the traffic/)
  }
})

test("a fault that is reported for the Service stands above guesses about a routed client's network", (t) => {
  const input = {
    ...withClient(knownOf(layer2), segment(), silent, []),
    machine: { kind: "host", addresses: [] },
  } as const
  for (const kind of ["address-conflict", "forwarding-off"] as const) {
    const judge = (node: string, key: string) =>
      diagnose({
        ...input,
        findings: [
          { kind, result: "warning", nodes: [node], services: [key], message: "reported", fix: [{ text: "Repair" }] },
        ],
      })
    const found = judge(leader, "default/web")
    t.like(found, { state: "unknown", fix: [{ text: "Repair" }] })
    t.regex(found.line, /does not answer from this machine; .* but reported$/)
    t.deepEqual([found.candidates, found.warnings], [[], []])
    for (const other of [judge(one, "default/web"), judge(leader, "default/other")]) t.notRegex(other.line, /reported/)
  }
})

test("a DNS reply from another host's MAC does not make a Service work", (t) => {
  const dns = { protocol: "UDP", port: 53 } as const
  const known = knownOf([...layer2, service("web", { ip: address, spec: { ports: [dns] } })])
  const probed = segment({ ingress: { ...silent, ...dns }, own: interfaces(eth0({ mac: macOf(leader) })) })
  function judge(mac: string) {
    const input = withClient(known, probed, accepted, [], { ...dns, mac })
    return diagnose(input).line
  }
  t.regex(judge(macOf(leader)), /works at \S+ from this machine/)
  t.regex(judge(foreignReply.mac), /not fully tested .* but from MAC 5a:0c:1e:77:90:b2/)
})

test("each broken answer fits a terminal, with the fix above the evidence", (t) => {
  const findings = nodes.map((node) => ({ kind: "unchecked", result: "unknown", message: node.repeat(60) }) as const)
  for (const [, network] of Object.values(failures)) {
    const text = describeDiagnosis(
      diagnose({ ...knownOf(layer2), network, findings, disruptions: withdrawals }),
      80,
      false,
    )
    t.true(countRows(text) <= 23, text)
    t.notRegex(text, /^\S.{80}/m)
    t.regex(text, /^(.+\n)+\n(Possible causes|Fix):[^]*\nEvidence:\n {2}FAIL/)
  }
})

const withReady = (objects: readonly JsonObject[], name: string, message: string): readonly JsonObject[] =>
  objects.map((object) =>
    object["kind"] === "Node" && getObjectAt(object, "metadata")["name"] === name
      ? { ...object, status: { conditions: [{ type: "Ready", status: "False", reason: "KubeletNotReady", message }] } }
      : object,
  )

test("a port that fails on a NotReady node is put down to the node's condition", (t) => {
  t.like(verdictOf(withReady(layer2, leader, "cni plugin not initialized"), segment({ ingress: silent })), {
    cause: "node-not-ready",
    reason: `${leader} is NotReady (KubeletNotReady: cni plugin not initialized)`,
  })
})

test("a drain is advised for a NotReady node only if it announces the Service, and a Ready node can take over", (t) => {
  const listDrains = (down: readonly string[], network: NetworkEvidence) => {
    const objects = down.reduce((all: readonly JsonObject[], node) => withReady(all, node, "Kubelet stopped"), layer2)
    const { cause, fix } = verdictOf(objects, network)
    t.is(cause, "node-not-ready")
    return fix?.flatMap(({ run }) => (run?.startsWith("troupe drain") ? run : []))
  }
  const silentOn = (down: string) => segment({ pods: nodes.map((node) => (node === down ? silent : accepted)) })
  for (const network of [segment({ ingress: silent }), silentOn(leader)]) {
    t.deepEqual(listDrains([leader], network), [`troupe drain ${leader} --force`])
    t.deepEqual(listDrains(nodes, network), [])
  }
  t.deepEqual(listDrains([one], silentOn(one)), [])
})

test("a node whose kubelet has stopped is drained by force, and takes nothing over", (t) => {
  // Its Node is not NotReady but Unknown, which only the finding tells.
  const listDrains = (down: readonly string[]) => {
    const findings = [{ kind: "node-down", result: "failed", nodes: down, message: "reported" }] as const
    const { fix } = diagnose({ ...knownOf(layer2), network: segment({ ingress: silent }), findings })
    return fix.flatMap(({ run }) => run ?? [])
  }
  t.deepEqual(listDrains([leader]), [`troupe drain ${leader} --force`])
  t.deepEqual(listDrains(nodes), [])
})

test("a drain is advised for a leader whose kube-proxy is down, if a node with a working one can take over", (t) => {
  const listDrains = (down: readonly string[]) => {
    const findings = [{ kind: "kube-proxy-down", result: "warning", nodes: down, message: "reported" }] as const
    const { cause, fix } = diagnose({ ...knownOf(layer2), network: segment({ ingress: silent }), findings })
    t.is(cause, "kube-proxy-down")
    return fix.flatMap(({ run }) => (run?.startsWith("troupe drain") ? run : []))
  }
  t.deepEqual(listDrains([leader]), [`troupe drain ${leader}`])
  t.deepEqual(listDrains([one, leader]), [`troupe drain ${leader}`])
  t.deepEqual(listDrains(nodes), [])
})

test("a last-resort node is named, and is not probed as a next hop while the router has others", (t) => {
  const input = knownOf(withReady(routed, "n2", "node is shutting down"))
  t.deepEqual(planProbes(input).announcers, ["n1", "n3"])
  const { text } = diagnose(input).steps.find(({ step }) => step === "announced") ?? {}
  t.regex(text ?? "", /n2 is the last resort because the node is shutting down/)
})

test("a node's fault is a warning only for the Services that avoid the node", (t) => {
  const findings = [{ kind: "node-fault", result: "warning", nodes: ["n2"], message: "reported" }] as const
  const isWarned = (objects: readonly JsonObject[]) =>
    diagnose({ ...knownOf(objects), findings }).warnings.includes("reported")
  t.false(isWarned(routed))
  t.false(isWarned(layer2))
  t.true(isWarned(withReady(routed, "n2", "node is shutting down")))
})

test("a readiness probe is advised only if some Pod accepts the port", (t) => {
  const advise = (first: ConnectionAttempt) =>
    JSON.stringify(verdictOf(layer2, segment({ pods: [first, refused, refused], ingress: first })).fix)
  t.regex(advise(accepted), /readiness probe/)
  t.regex(advise(refused), /targetPort/)
  t.notRegex(advise(refused), /readiness/)
})

test("a forbidden probe is not taken for a segment without other nodes", (t) => {
  const forbidden = { error: { reason: "failed", message: "forbidden" } } as const
  const others = [one, two].map((node) => ({ ...by(node, {}), answers: { answerers: forbidden, ingress: forbidden } }))
  for (const own of [[], [by(leader, { interfaces: interfaces() })]]) {
    const found = verdictOf(layer2, { kind: "probed", observations: [...others, ...own] })
    t.regex(found.steps.find(({ step }) => step === "ingress")?.text ?? "", /forbidden/)
    t.notRegex(JSON.stringify(found), /no other node/)
  }
})

const nowhere = { nodeSelectors: [{ matchLabels: { rack: "none" } }] }
const conflict = segment({ found: { byBroadcast: probeResult([reply(leader), foreignReply]) } })
const downSessions = () =>
  nodes.map((node) => ({
    apiVersion: "troupe.dev/v1beta1",
    kind: "BGPSessionState",
    metadata: { name: node, namespace: installNamespace },
    status: { node, peerName: "tor", peer: "192.0.2.1", bgpStatus: "Connect" },
  }))
const merge = (...all: readonly NetworkEvidence[]): NetworkEvidence => ({
  kind: "probed",
  observations: all.flatMap((network) => (network.kind === "probed" ? network.observations : [])),
})
/** Puts the client behind a router. */
const fromAfar = (input: DiagnosisInput): DiagnosisInput => ({
  ...input,
  machine: { kind: "host", addresses: [`${clientSource.address}/28`] },
})

for (const [name, leftovers] of Object.entries({
  "no BGPPeer": [resource("BGPAdvertisement", "copied")],
  "a peer that does not exist": [resource("BGPAdvertisement", "copied", { peers: ["gone"] }), peer("tor")],
  "a peer on no node": [resource("BGPAdvertisement", "copied"), peer("tor", nowhere)],
  "no node": [resource("BGPAdvertisement", "copied", nowhere), peer("tor")],
}))
  test(`a BGPAdvertisement with ${name} is a warning for a layer 2 client, and hides no cause`, (t) => {
    const known = knownOf([...layer2, ...leftovers])
    const served = withClient(known, segment(), accepted, [answered], { mac: macOf(leader) })
    for (const input of [served, fromAfar(served), { ...known, network: segment() }]) {
      const { state, warnings } = diagnose(input)
      t.is(state, "works")
      t.regex(warnings.join(), /BGPAdvertisement copied has no effect, because /)
    }
    t.is(diagnose(withClient(known, conflict, silent, [])).cause, "address-used-by-another-host")
    t.is(diagnose({ ...known, network: conflict }).cause, "address-used-by-another-host")
  })

test("a session that is down stays a fault, and does not explain the failure of a layer 2 client", (t) => {
  const known = knownOf([...layer2, resource("BGPAdvertisement", "bgp"), peer("tor"), ...downSessions()])
  t.is(diagnose(withClient(known, segment(), accepted, [answered])).cause, "bgp-session-down")
  t.is(diagnose(withClient(known, conflict, silent, [])).cause, "address-used-by-another-host")
  t.is(diagnose(withClient(known, segment(), silent, [])).cause, "client-requests-lost")
  t.is(diagnose({ ...known, network: conflict }).cause, "address-used-by-another-host")
})

test("a router without the route does not explain the failure of a layer 2 client", (t) => {
  const known = knownOf([...layer2, resource("BGPAdvertisement", "bgp"), peer("tor")])
  const network = merge(segment(), byRouter(unreachable))
  t.is(diagnose(withClient(known, network, silent, [])).cause, "client-requests-lost")
})

const elsewhere = interfaces(eth0({ addresses: ["10.0.0.2/24"] }))

test("the missing protocol is the cause if the other one cannot reach the client", (t) => {
  const withoutPeer = knownOf([...layer2, resource("BGPAdvertisement", "bgp")])
  const outside = segment({ found: { isInSubnet: false }, interfaces: elsewhere, own: elsewhere })
  t.is(diagnose(fromAfar(withClient(withoutPeer, outside, silent, []))).cause, "no-bgp-peer")

  const withoutNode = knownOf([...routed, resource("L2Advertisement", "l2", nowhere)])
  t.is(diagnose(withClient(withoutNode, byRouter(accepted), silent, [])).cause, "advertisement-for-no-node")
})

test("an L2Advertisement is a warning for a routed client, whether it has no node or its ARP is lost", (t) => {
  const lost = segment({ found: { ...deaf, isInSubnet: false }, interfaces: elsewhere, own: elsewhere })
  for (const [spec, network, warning] of [
    [nowhere, merge(), /L2Advertisement l2 has no effect/],
    [{}, lost, /clients come by BGP, but on layer 2 /],
  ] as const) {
    const known = knownOf([...routed, resource("L2Advertisement", "l2", spec)])
    const served = diagnose(fromAfar(withClient(known, merge(network, byRouter(accepted)), accepted, [answered])))
    t.is(served.state, "works", served.line)
    t.regex(served.warnings.join(), warning)
    const broken = fromAfar(withClient(known, merge(network, byRouter(unreachable)), silent, []))
    t.is(diagnose(broken).cause, "router-has-no-route")
  }
})

test("the candidates include a missing neighbor, an empty Secret and another host", (t) => {
  const listCandidates = (input: DiagnosisInput) => diagnose(input).candidates.map(({ text }) => text)
  const withSession = (session: Partial<NodeSession>, spec: JsonObject = {}): DiagnosisInput => {
    const known = knownOf([...routed, peer("tor", spec), ...downSessions()])
    return { ...known, sessions: (known.sessions ?? []).map((down) => ({ ...down, ...session })) }
  }

  t.regex(listCandidates(withSession({ failure: { kind: "refused" } })).join(), /no BGP neighbor/)

  const timedOut = { failure: { kind: "other" }, authentication: "none" } as const
  t.regex(listCandidates(withSession(timedOut)).join(), /only one side has a password/)
  const passwordSecrets = new Map([["tor", "bgp"]])
  t.deepEqual(withSession({}, { passwordSecret: { name: "bgp" } }).passwordSecrets, passwordSecrets)
  t.regex(listCandidates({ ...withSession(timedOut), passwordSecrets })[0] ?? "", /Secret bgp is empty/)
  t.notRegex(listCandidates({ ...withSession({ authentication: "md5" }), passwordSecrets }).join(), /is empty/)

  const resolvedTo = (mac: string) => listCandidates(withClient(knownOf(layer2), segment(), silent, [], { mac }))
  t.regex(resolvedTo(foreignReply.mac)[0] ?? "", /MAC 5a:0c:1e:77:90:b2 has the address too, such as the API server/)
  t.notRegex(resolvedTo("").join(), /has the address too/)
})

test("a session that is down does not explain why a layer 2 client behind a router gets no answer", (t) => {
  const known = knownOf([...layer2, resource("BGPAdvertisement", "bgp"), peer("tor"), ...downSessions()])
  const found = diagnose(fromAfar(withClient(known, segment(), silent, [])))
  t.like(found, { state: "broken", cause: undefined, unreachedFrom: "this machine" })
  t.regex(describeDiagnosis(found, 200, false), /does not answer from this machine; it works from the nodes[^]*VPN/)
  t.regex(describeDiagnosis(found, 200, false), /BGP session/)
  t.is(found.reason, "this machine gets no answer")
})

test("a test that could not run does not head the verdict, or hide the client's causes", (t) => {
  const known = knownOf(layer2)
  const network = segment()
  const expected = diagnose(fromAfar(withClient(known, network, silent, [])))
  const observations = network.kind === "probed" ? network.observations.filter(({ node }) => node === leader) : []
  const alone = withClient({ ...known, speakers: [leader] }, { kind: "probed", observations }, silent, [])
  const withoutHistory = withClient({ ...known, missingHistories: ["n1"] }, network, silent, [])
  for (const input of [alone, withoutHistory]) {
    const found = diagnose(fromAfar(input))
    t.notRegex(found.line, /not tested|could not be read/)
    t.deepEqual(found.candidates, expected.candidates)
  }
})

test("an unknown ingress interface does not head the verdict", (t) => {
  const network = segment({ returnPath: { ...returnPath(true), arriving: [] }, clients: ["192.0.2.50"] })
  const observations = network.kind === "probed" ? network.observations.filter(({ node }) => node === leader) : []
  const known = { ...knownOf(layer2), speakers: [leader] }
  const found = diagnose(fromAfar(withClient(known, { kind: "probed", observations }, silent, [])))
  t.regex(found.checks.map(({ message }) => message).join(), /receives the traffic is unknown/)
  t.notRegex(found.line, /is unknown/)
  t.regex(found.candidates.map(({ text }) => text).join(), /VPN/)
})

test("a refusal that no node has seen does not show that the client comes by layer 2", (t) => {
  const known = knownOf([...routed, resource("L2Advertisement", "stale"), ...downSessions()])
  const outside = segment({ found: { isInSubnet: false }, interfaces: elsewhere, own: elsewhere })
  t.is(diagnose(fromAfar(withClient(known, outside, refused, []))).cause, "bgp-session-down")
})
