import test from "ava"
import { knowledgeOf } from "../../../admin/diagnose/knowledge.ts"
import type { Cause } from "../../../diagnosis/diagnosis.ts"
import { diagnose } from "../../../diagnosis/judge.ts"
import type { Network } from "../../../diagnosis/known.ts"
import type {
  Answers,
  AnswerersSeen,
  Attempt,
  EndpointSeen,
  InterfaceSeen,
  Observations,
  ReplySeen,
  SessionAttempts,
} from "../../../diagnosis/observations.ts"
import { type JsonObject, objectAt } from "../../../kubernetes/client/json.ts"
import type { Ip } from "../../../protocols/ip.ts"
import {
  endpoints,
  home,
  machines,
  nodes,
  peer,
  pool,
  resource,
  service,
  set,
} from "../../support/cli/small-cluster.ts"

/** What speakers see of the network, one fault at a time. Layer 2: n2 leads for 192.0.2.200. */

const address = "192.0.2.200"
const macs: Readonly<Record<string, string>> = {
  n1: "02:00:00:00:00:01",
  n2: "02:00:00:00:00:02",
  n3: "02:00:00:00:00:03",
}
const macOf = (node: string): string => macs[node] ?? ""

const reply = (node: string, afterMs = 0.2): ReplySeen => ({ mac: macOf(node), node, afterMs })
const stranger: ReplySeen = { mac: "5a:0c:1e:77:90:b2", afterMs: 0.3 }
const asked = (replies: readonly ReplySeen[]) => ({ requestsSent: 3, replies })
const three = (one: ReplySeen) => [one, one, one]

const answerers = (node: string, leader: string, more: Partial<AnswerersSeen> = {}): AnswerersSeen => ({
  address,
  interface: "eth0",
  ownMac: macOf(node),
  leader: { node: leader, macs: [macOf(leader)] },
  byBroadcast: asked(three(reply(leader))),
  toLeaderAlone: asked(three(reply(leader))),
  forLeadersOwnAddress: { ...asked(three(reply(leader))), address: "192.0.2.12" },
  ...more,
})

const accepted: Attempt = { outcome: "accepted", afterMs: 0.4 }
const refused: Attempt = { outcome: "refused", afterMs: 0.4 }
const silent: Attempt = { outcome: "silent", afterMs: 500 }

const pods = (outcomes: readonly Attempt[]): Answers["endpoints"] => ({
  endpoints: nodes.map(
    (node, i): EndpointSeen => ({
      address: `10.1.0.${i + 1}`,
      port: 80,
      node,
      ready: true,
      ...(outcomes[i] ?? accepted),
    }),
  ),
  leftOut: 0,
})

const eth0 = (more: Partial<InterfaceSeen> = {}): InterfaceSeen => ({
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

const interfaces = (...seen: InterfaceSeen[]): Answers["interfaces"] => ({
  interfaces: seen.length === 0 ? [eth0()] : seen,
  neighbours: [],
  neighboursLeftOut: 0,
})

const wayBack = (accepts: boolean, drops = 0): Answers["wayBack"] => ({
  arriving: [
    {
      interface: "eth0",
      rpFilter: 1,
      sources: [
        { prefix: "203.0.113.0/30", accepted: accepts, backBy: accepts ? "eth0" : "eth1", gateway: "10.0.0.1" },
        { prefix: "192.0.2.0/24", accepted: true, backBy: "eth0" },
      ],
      sourcesLeftOut: 0,
    },
  ],
  reversePathDrops: drops,
  reversePathDropsNow: 0,
})

type Seen = { readonly [Name in keyof Answers]?: Answers[Name] }
const by = (node: string, seen: Seen): Observations => ({
  service: "default/web",
  node,
  atMs: 0,
  tookMs: 1,
  answers: Object.fromEntries(Object.entries(seen).map(([name, one]) => [name, { seen: one }])),
})

const leaderOf = (objects: readonly JsonObject[]): string => judge(objects, { kind: "not-asked", because: "" }).leader

function judge(objects: readonly JsonObject[], network: Network, client?: string) {
  const knowledge = knowledgeOf({
    objects: set(...objects),
    home,
    loadBalancerClass: "",
    controller: "runs",
    statuses: [],
    silent: new Map(),
    nowMs: 1_724_000,
    ...(client !== undefined && { client: client as Ip }),
  })
  const known = knowledge.about("default/web")
  if (known === undefined) throw new Error("no such Service")
  return { ...diagnose({ ...known, network }), leader: known.announced.layer2?.node ?? "" }
}

const web = service("web", { ip: address, pool: "segment" })
const layer2 = [
  ...machines,
  pool("segment", ["192.0.2.200/30"]),
  resource("L2Advertisement", "l2"),
  endpoints("web", ...nodes),
  web,
]
const leader = leaderOf(layer2)
const [one = "", two = ""] = nodes.filter((node) => node !== leader)

/** What a healthy segment looks like, with this instead. */
function segment(
  changes: {
    readonly found?: Partial<AnswerersSeen>
    readonly wayIn?: Attempt
    readonly pods?: readonly Attempt[]
    readonly podsAtHome?: readonly Attempt[]
    readonly heard?: { readonly requests: number; readonly replies: number }
    readonly interfaces?: Answers["interfaces"]
    readonly own?: Answers["interfaces"]
    readonly wayBack?: Answers["wayBack"]
    readonly clients?: readonly string[]
  } = {},
): Network {
  const others = [one, two].map((node) =>
    by(node, {
      answerers: [answerers(node, leader, changes.found)],
      wayIn: [
        { ...(changes.wayIn ?? accepted), address, port: 80, interface: "eth0", node: leader, mac: macOf(leader) },
      ],
      interfaces: changes.interfaces ?? interfaces(),
      endpoints: pods(changes.podsAtHome ?? changes.pods ?? []),
    }),
  )
  const { requests, replies } = changes.heard ?? { requests: 3, replies: 3 }
  const probes = [one, two].map((node) => ({
    mac: macOf(node),
    interface: "eth0",
    byBroadcast: requests,
    toThisNodeAlone: requests,
    repliesSent: replies * 2,
    lastAgoMs: 10,
  }))
  const own = by(leader, {
    interfaces: changes.own ?? interfaces(),
    endpoints: pods(changes.pods ?? []),
    wayBack: changes.wayBack ?? wayBack(true),
    requestsHeard: [{ address, requestsReceived: 9, repliesSent: 9, probes }],
    clients: (changes.clients ?? []).map((client, i) => ({ address, client, lastAgoMs: 12_000 * (i + 1) })),
  })
  return { kind: "asked", observations: [...others, own] }
}

const deaf = { byBroadcast: asked([]), toLeaderAlone: asked([]) }
const faults: Readonly<Record<string, readonly [Cause, Network, string]>> = {
  "ARP replies are lost": [
    "arp-replies-lost",
    segment({ found: deaf }),
    `does not answer at ${address}: the ARP replies of ${leader} are lost on the way`,
  ],
  "ARP requests are lost": [
    "arp-requests-lost",
    segment({ found: deaf, heard: { requests: 0, replies: 0 } }),
    `does not answer at ${address}: the ARP requests to ${leader} are lost on the way`,
  ],
  "the leader does not reply": [
    "leader-does-not-reply",
    segment({ found: deaf, heard: { requests: 3, replies: 0 } }),
    `does not answer at ${address}: ${leader} gets the ARP requests and does not answer them`,
  ],
  "broadcasts are lost": [
    "arp-broadcasts-lost",
    segment({ found: { byBroadcast: asked([]) } }),
    `does not answer at ${address}: ${leader} does not get ARP requests that are sent to all`,
  ],
  "the nodes are on two segments": [
    "segment-split",
    segment({ found: { ...deaf, forLeadersOwnAddress: { ...asked([]), address: "192.0.2.12" } } }),
    `does not answer at ${address}: ${one} and ${two} do not reach ${leader} on the segment`,
  ],
  "another host has the address": [
    "address-used-by-another-host",
    segment({ found: { byBroadcast: asked([reply(leader), stranger]) } }),
    `answers now and then at ${address}: another host has that address too, MAC 5a:0c:1e:77:90:b2`,
  ],
  "two nodes announce": [
    "two-nodes-announce",
    segment({ found: { byBroadcast: asked([reply(leader), reply(one)]) } }),
    `answers now and then at ${address}: ${one} announces it as well as ${leader}`,
  ],
  "the kernel of a node answers, as with kube-proxy in IPVS mode": [
    "node-kernel-answers",
    segment({
      found: { byBroadcast: asked([reply(leader), reply(one)]) },
      interfaces: interfaces(
        eth0({ arpIgnore: 0 }),
        eth0({ name: "kube-ipvs0", canAnnounce: false, serviceAddresses: [address] }),
      ),
    }),
    `answers now and then at ${address}: the kernel of ${one} answers for it too`,
  ],
  "a node answers for others": [
    "node-proxies-arp",
    segment({
      found: { byBroadcast: asked([reply(leader), reply(one)]) },
      interfaces: interfaces(eth0({ proxyArp: true })),
    }),
    `answers now and then at ${address}: ${one} answers ARP for others (proxy_arp)`,
  ],
  "a firewall on the node drops the traffic": [
    "node-drops-traffic",
    segment({ wayIn: silent }),
    `does not answer at ${address}: ${leader} drops what comes in for port 80`,
  ],
  "the node refuses the traffic": [
    "node-refuses-traffic",
    segment({ wayIn: refused }),
    `is refused at ${address}: ${leader} refuses connections to port 80, though the Pods accept them`,
  ],
  "nothing listens in the Pods": [
    "endpoints-refuse",
    segment({ wayIn: refused, pods: [refused, refused, refused] }),
    `is reached at ${address} and refused by the application: nothing listens on port 80 of its Pods`,
  ],
  "one Pod refuses": [
    "some-endpoints-refuse",
    segment({ pods: [accepted, accepted, refused] }),
    `answers 2 times of 3 at ${address}: 10.1.0.3 (n3) refuses port 80`,
  ],
  "the Pods do not answer": [
    "endpoints-silent",
    segment({ wayIn: silent, pods: [silent, silent, silent] }),
    `does not answer at ${address}: 10.1.0.1 (n1), 10.1.0.2 (n2) and 10.1.0.3 (n3) give no answer`,
  ],
  "one Pod does not answer": [
    "some-endpoints-silent",
    segment({ pods: [accepted, accepted, silent] }),
    `answers 2 times of 3 at ${address}: 10.1.0.3 (n3) gives no answer`,
  ],
  "the Pod network is broken between nodes": [
    "pod-network-broken",
    segment({ pods: nodes.map((node) => (node === leader ? accepted : silent)), podsAtHome: [] }),
    `answers 1 time of 3 at ${address}: the Pod network does not carry traffic from ${leader} to ${one} and ${two}`,
  ],
}

for (const [name, [cause, network, line]] of Object.entries(faults))
  test(name, (t) => {
    const found = judge(layer2, network)
    t.is(found.line, `default/web ${line}`)
    t.is(found.cause, cause)
    t.true(found.fix.length > 0)
  })

test("the user may not read BGP sessions: the condition of the Service says what speakers reported", (t) => {
  const message = `default/web does not answer at ${address}: no BGP session with tor (192.0.2.1)`
  const condition = { type: "troupe.dev/Reachable", status: "False", reason: "NoSession", message }
  const said = { ...web, status: { ...objectAt(web, "status"), conditions: [condition] } }
  const network = { kind: "not-asked", because: "you may not forward ports" } as const
  const byBgp = judge([...routed.filter((object) => object !== web), said], network)
  t.like(byBgp, { state: "broken", cause: "bgp-session-down", line: message })
  // This condition is about BGP, not about ARP.
  t.is(judge([...layer2.filter((object) => object !== web), said], network).state, "unseen")
})

const routed = [
  ...machines,
  pool("segment", ["192.0.2.200/30"]),
  resource("BGPAdvertisement", "bgp"),
  peer("tor"),
  endpoints("web", ...nodes),
  web,
]
const unreachable: Attempt = { outcome: "unreachable", afterMs: 1, unreachable: { by: "192.0.2.1", why: "no route" } }
const byRouter = (outcome: Attempt, back = wayBack(true)): Network => ({
  kind: "asked",
  observations: nodes.map((node) =>
    by(node, {
      routers: [
        {
          ...outcome,
          address,
          port: 80,
          interface: "eth0",
          peer: "tor",
          router: "192.0.2.1",
          mac: "02:00:00:00:00:09",
        },
      ],
      endpoints: pods([]),
      wayBack: back,
    }),
  ),
})

test("the router has a session and no route", (t) => {
  const found = judge(routed, byRouter(unreachable))
  t.is(found.cause, "router-has-no-route")
  t.is(found.line, `default/web does not answer at ${address}: tor has no route to it, though the BGP session is up`)
})

test("packets are lost behind the router", (t) =>
  t.is(judge(routed, byRouter(silent)).cause, "router-does-not-forward"))

test("reverse path filter: certain for a client that is named, probable where packets were dropped", (t) => {
  const filtered = byRouter(silent, wayBack(false, 9))
  const named = judge(routed, filtered, "203.0.113.2")
  t.like(named, { cause: "reverse-path-filter", certainty: "certain" })
  t.is(
    named.line,
    `default/web does not answer at ${address}: n1, n2 and n3 drop what clients send, by reverse path filter on eth0`,
  )
  t.like(judge(routed, filtered), { cause: "reverse-path-filter", certainty: "probable" })
  // Ways that nobody takes are no fault.
  t.is(judge(routed, byRouter(accepted, wayBack(false, 0))).state, "works")
  t.is(judge(routed, byRouter(accepted), "203.0.113.2").state, "works")
})

test("the commands for an interface work for a VLAN, too: its name has a dot", (t) => {
  const [arriving] = wayBack(false, 9).arriving
  const vlan = { ...wayBack(false, 9), arriving: arriving ? [{ ...arriving, interface: "eth0.100" }] : [] }
  const filtered = judge(routed, byRouter(silent, vlan), "203.0.113.2")
  t.is(filtered.fix.at(-1)?.run, "sysctl -w net.ipv4.conf.eth0/100.rp_filter=2")
  const found = { byBroadcast: asked([reply(leader), reply(one)]) }
  const proxy = judge(layer2, segment({ found, interfaces: interfaces(eth0({ name: "eth0.100", proxyArp: true })) }))
  t.is(proxy.fix.at(-1)?.run, "sysctl -w net.ipv4.conf.eth0/100.proxy_arp=0")
})

test("nobody is told to replace a default route: the route to the clients comes beside it", (t) => {
  const [arriving] = wayBack(false, 9).arriving
  const sources = [{ prefix: "0.0.0.0/0", accepted: false, backBy: "eth1", gateway: "10.0.0.1" }]
  const back = { ...wayBack(false, 9), arriving: arriving ? [{ ...arriving, sources }] : [] }
  const found = judge(routed, byRouter(silent, back), "203.0.113.2")
  t.is(found.cause, "reverse-path-filter")
  t.is(found.fix[0]?.run, "ip route replace NETWORK-OF-THE-CLIENTS via ROUTER dev eth0")
})

test("an address of another subnet is a note: some networks are meant to be so", (t) => {
  const found = judge(layer2, segment())
  t.deepEqual(found.notes, [])
  const other = judge(layer2, segment({ own: interfaces(eth0({ addresses: ["10.0.0.2/24"] })) }))
  t.is(other.state, "works")
  t.regex(other.notes.join(), /^pool segment has addresses in no subnet of the nodes: clients find them only where/)
})

test("no way back to the client", (t) => {
  const found = judge(routed, byRouter(accepted), "198.18.0.1")
  t.is(found.cause, "no-way-back")
})

test("the way back is looked at for the client that asked last, if nobody names one", (t) => {
  const wayTo = (network: Network, client?: string) =>
    judge(layer2, network, client).steps.find(({ step }) => step === "way back")
  t.like(wayTo(segment({ clients: ["203.0.113.2", "203.0.113.1"] })), {
    result: "ok",
    text: `by eth0 from ${leader} to 203.0.113.2, which asked for the address 12s ago`,
  })
  const none = /^not looked at: no client has asked for the address by ARP lately; name one with --from$/
  t.regex(wayTo(segment())?.text ?? "", none)
  t.regex(wayTo(segment({ clients: ["2001:db8::7"] }))?.text ?? "", none)
  // A router asks in place of the clients behind it.
  const behind = segment({ clients: ["10.0.0.1"] })
  t.regex(wayTo(behind)?.text ?? "", /^not looked at: only the router 10\.0\.0\.1 has asked for the address lately; /)
  const dropped = judge(layer2, segment({ clients: ["203.0.113.2"], wayBack: wayBack(false) }))
  t.like(dropped, { cause: "reverse-path-filter", certainty: "certain" })
  t.regex(dropped.line, /^default\/web does not answer 203\.0\.113\.2 at 192\.0\.2\.200: /)
  t.is(judge(layer2, segment({ clients: ["198.18.0.1"] })).cause, "no-way-back")
})

test("healthy", (t) => {
  const layer = judge(layer2, segment())
  t.is(layer.state, "works")
  t.is(
    layer.line,
    `default/web works: ${leader} announces ${address}, and port 80 accepts connections from the segment`,
  )
  t.is(judge(routed, byRouter({ outcome: "accepted", afterMs: 1 })).state, "works")
  // A node with an interface on another segment hears nothing there.
  const elsewhere = answerers(one, leader, {
    interface: "eth1",
    ...deaf,
    forLeadersOwnAddress: { ...asked([]), address: "192.0.2.12" },
  })
  const both = segment()
  if (both.kind === "not-asked") throw new Error("it was asked")
  const more = both.observations.map((seen) =>
    seen.node === one ? by(one, { answerers: [elsewhere, answerers(one, leader)] }) : seen,
  )
  t.is(judge(layer2, { kind: "asked", observations: more }).state, "works")
})

test("a Service that no speaker could look at is not said to work", (t) => {
  const late = { couldNotLook: { reason: "failed", because: "the thread that looks did not answer in time" } } as const
  const whole = segment()
  if (whole.kind === "not-asked") throw new Error("it was asked")
  const observations = whole.observations.map((seen) => ({
    ...seen,
    answers: { ...seen.answers, ...(seen.node !== leader && { answerers: late, wayIn: late }) },
  }))
  const found = judge(layer2, { kind: "asked", observations })
  t.is(found.state, "unseen")
  t.regex(
    found.line,
    /^default\/web should work: .*; not looked at the network: n\d: the thread that looks did not answer in time$/,
  )
})

type Tries = readonly [unsigned: Attempt, other: Attempt, closed: Attempt]
const sessionFaults: Readonly<Record<string, readonly [Cause, "none" | "md5", Tries]>> = {
  "a wrong password": ["bgp-wrong-password", "md5", [silent, accepted, refused]],
  "a password that the BGPPeer lacks": ["bgp-password-missing", "none", [silent, accepted, refused]],
  "a password that the router does not expect": ["bgp-password-unexpected", "md5", [accepted, accepted, refused]],
  "a firewall before port 179": ["bgp-filtered", "none", [silent, silent, refused]],
  "a router that is gone": ["bgp-router-silent", "none", [silent, silent, silent]],
  "no BGP on the router": ["bgp-port-closed", "none", [refused, refused, refused]],
  "no way to the router": ["bgp-no-way-to-router", "none", [unreachable, unreachable, unreachable]],
}

for (const [name, [cause, authentication, [unsigned, other, closed]]] of Object.entries(sessionFaults))
  test(`no BGP session: ${name}`, (t) => {
    const attempts: SessionAttempts = {
      unsigned: { seen: unsigned },
      fromOtherAddress: { seen: { ...other, from: "192.0.2.111" } },
      toClosedPort: { seen: { ...closed, port: 1790 } },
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
    const observations = nodes.map((node) => by(node, { sessions: { sessions: [session], dropped: {} } }))
    const states = nodes.map((node) => ({
      apiVersion: "troupe.dev/v1beta1",
      kind: "BGPSessionState",
      metadata: { name: node, namespace: home },
      status: { node, peerName: "tor", peer: "192.0.2.1", bgpStatus: "Connect" },
    }))
    const found = judge([...routed, ...states], { kind: "asked", observations })
    t.is(found.cause, cause)
    t.regex(found.steps.find(({ result }) => result === "fail")?.text ?? "", /; the last one was lost 12m ago$/)
    t.true(
      found.why.some((text) => text.endsWith("got another password for tor 12m4s ago, and then the session was lost.")),
    )
    t.regex(found.line, /^default\/web does not answer at 192\.0\.2\.200: no BGP session with tor \(192\.0\.2\.1\), /)
  })

/** By the reason of the condition: what the next node in line guesses, or the node that leads knows. */
const saidBySpeakers: readonly (readonly [string, Cause, "probable" | "certain", string])[] = [
  ["NoReply", "arp-replies-lost", "probable", `the ARP replies of ${leader} are probably lost on the way`],
  ["RepliesLost", "arp-replies-lost", "certain", `the ARP replies of ${leader} are lost on the way`],
  ["RequestsLost", "arp-requests-lost", "certain", `the ARP requests to ${leader} are lost on the way`],
  ["NotAnswering", "leader-does-not-reply", "certain", `${leader} gets the ARP requests and does not answer them`],
]
for (const [reason, cause, certainty, because] of saidBySpeakers)
  test(`nobody has looked at the network, and the Service has the word of speakers: ${reason}`, (t) => {
    const message = `default/web does not answer at ${address}: ${because}`
    const status = {
      ...objectAt(web, "status"),
      conditions: [{ type: "troupe.dev/Reachable", status: "False", reason, message }],
    }
    const found = judge([...layer2.filter((object) => object !== web), { ...web, status }], {
      kind: "not-asked",
      because: "you may not forward ports",
    })
    t.like(found, { state: "broken", cause, certainty, line: message })
    t.true(found.fix.length > 0)
  })
