import test from "ava"
import type { SpeakerMessage } from "../../../../actors/speaker.ts"
import { checkStatuses } from "../../../../command/admin/health/speakers.ts"
import { endpoints, node, service } from "../../../support/announcer/objects.ts"
import { bgpNamed, l2Named, peerNamed, poolNamed } from "../../../support/configuration.ts"
import { member, plain, pods, put, type Speaker, speaker } from "../../../support/speaker/harness.ts"
import { createActorRef } from "../../../../supervision/system.ts"
import { troupeMember } from "../../../support/speaker/large-cluster.ts"
import { peersAfter, tablesAfter } from "../../../support/speaker/tables.ts"
import { listVictims } from "../../../support/supervision/victims.ts"
import { expectCrashes } from "../../../support/crashes.ts"

expectCrashes(/by the test$/)

// 192.0.2.10 and .11 are led by charlie, which is this node; .12 by bravo, then alpha; .13 by alpha, then charlie.

async function announcing(): Promise<Speaker> {
  const harness = await speaker()
  await harness.change((cluster) => {
    put(cluster, "web", "192.0.2.10")
    put(cluster, "api", "192.0.2.11")
    put(cluster, "mail", "192.0.2.12")
    put(cluster, "dns", "192.0.2.13")
  })
  await harness.members("alpha", "bravo", "charlie")
  return harness
}

const victims = await listVictims((await announcing()).system)

const prefixes = (speaker: Speaker) =>
  speaker.peers()?.map(({ name, routes }) => [name, ...routes.flatMap((group) => group.prefixes)])
const all = ["router", "192.0.2.10/32", "192.0.2.11/32", "192.0.2.12/32", "192.0.2.13/32"]
const eventMessages = (speaker: Speaker, name: string) =>
  speaker.cluster.events
    .filter(({ key }) => key === `default/${name}`)
    .map(({ reason, message }) => `${reason}: ${message}`)
const assigned = (protocol: string) => `nodeAssigned: announcing from node "charlie" with protocol "${protocol}"`

test("a speaker answers for the addresses that it leads, and advertises all by BGP", async (t) => {
  const speaker = await announcing()
  t.deepEqual(speaker.table(), [
    { ip: "192.0.2.10", interfaces: "all" },
    { ip: "192.0.2.11", interfaces: "all" },
  ])
  t.deepEqual(prefixes(speaker), [all])
  t.like(speaker.peers()?.[0]?.session, {
    myASN: 64500,
    peerASN: 64501,
    address: "10.0.0.254",
    port: 179,
    holdSeconds: 90,
  })

  t.deepEqual(eventMessages(speaker, "web"), [assigned("bgp"), assigned("layer2")])
  t.deepEqual(eventMessages(speaker, "mail"), [assigned("bgp")])
  t.true(speaker.cluster.events.every(({ component, type }) => component === "metallb-speaker" && type === "Normal"))
  t.deepEqual(
    speaker.logged("service has IP, announcing").filter(({ service }) => service === "default/web"),
    ["bgp", "layer2"]
      .map((protocol) => ({
        actor: "/speaker/announcer/default~web",
        event: "serviceAnnounced",
        service: "default/web",
        ips: ["192.0.2.10"],
        pool: "first",
        protocol,
      }))
      .map((fields) => ({ ...fields })),
  )
})

test("elections wait for the member list, and BGP does not", async (t) => {
  const harness = await speaker()
  await harness.change((cluster) => put(cluster, "web", "192.0.2.10"))
  t.is(harness.table(), undefined)
  t.deepEqual(prefixes(harness), [["router", "192.0.2.10/32"]])
  await harness.members("alpha", "bravo", "charlie")
  t.deepEqual(harness.addresses(), ["192.0.2.10"])
})

test("a member list with only this node is accepted after the start-up wait", async (t) => {
  const harness = await speaker()
  await harness.change((cluster) => put(cluster, "mail", "192.0.2.12"))
  await harness.members("charlie")
  t.is(harness.table(), undefined)
  await harness.pass(1999)
  t.is(harness.table(), undefined)
  await harness.pass(1)
  t.deepEqual(harness.addresses(), ["192.0.2.12"], "after the while, alone is alone")
})

test("gossip gets the addresses of the speaker Pods", async (t) => {
  const harness = await speaker()
  await harness.change((cluster) => cluster.putSpeakerPods(pods("10.0.0.2", "", "10.0.0.1", "10.0.0.1")))
  t.deepEqual(
    harness.gossip.flat().filter(({ kind }) => kind === "peers"),
    [
      { kind: "peers", addresses: ["10.0.0.1", "10.0.0.2", "10.0.0.3"] },
      { kind: "peers", addresses: ["10.0.0.1", "10.0.0.2"] },
    ],
  )
})

test("without gossip every node is a candidate, at once", async (t) => {
  const harness = await speaker({ gossip: "off" })
  await harness.change((cluster) => {
    put(cluster, "web", "192.0.2.10")
    put(cluster, "mail", "192.0.2.12")
  })
  t.deepEqual(harness.addresses(), ["192.0.2.10"])
  t.is(harness.gossip.length, 0)
})

test("the successor's table has the address when the members message has been handled", async (t) => {
  const speaker = await announcing()
  await speaker.members("alpha", "bravo", member("charlie"))
  const before = speaker.layer2.flat().length
  await speaker.members(member("alpha", "dead"), "bravo", "charlie")
  t.deepEqual(speaker.addresses(), ["192.0.2.10", "192.0.2.11", "192.0.2.13"])
  t.is(speaker.layer2.flat().length, before + 1, "one table, and nothing else")
  t.is(eventMessages(speaker, "dns").at(-1), assigned("layer2"))
})

test("a suspect member stays the leader", async (t) => {
  const speaker = await announcing()
  const before = speaker.layer2.flat().length
  await speaker.members(member("alpha", "suspect"), "bravo", "charlie")
  t.is(speaker.layer2.flat().length, before)
})

test("an update without a change sends nothing", async (t) => {
  const speaker = await announcing()
  const [layer2, bgp, events] = [speaker.layer2.flat().length, speaker.bgp.flat().length, speaker.cluster.events.length]
  await speaker.members("alpha", "bravo", "charlie")
  await speaker.change((cluster) => {
    put(cluster, "web", "192.0.2.10")
    put(cluster, "mail", "192.0.2.12")
    cluster.configure(plain)
    cluster.putNode(node("alpha"))
    cluster.putService(service({ key: "kube-system/dns", type: "ClusterIP", ingress: [] }))
  })
  await speaker.pass(60_000)
  t.deepEqual(
    [speaker.layer2.flat().length, speaker.bgp.flat().length, speaker.cluster.events.length],
    [layer2, bgp, events],
  )
})

test("an announcement is withdrawn while its endpoints are not ready", async (t) => {
  const speaker = await announcing()
  await speaker.change((cluster) =>
    cluster.putEndpoints({
      key: "default/web",
      endpoints: [{ addresses: ["10.244.0.1"], nodeName: "alpha", ready: false, serving: false }],
    }),
  )
  t.deepEqual(speaker.addresses(), ["192.0.2.11"])
  t.deepEqual(prefixes(speaker), [all.toSpliced(1, 1)])
  t.deepEqual(
    speaker
      .logged("withdrawing service announcement")
      .map(({ event, service, reason, ip, protocol }) => [event, service, reason, ip, protocol]),
    [["serviceWithdrawn", "default/web", "notOwner", ["192.0.2.10"], "layer2"]],
  )
  await speaker.change((cluster) => cluster.putEndpoints(endpoints("alpha")))
  t.deepEqual(speaker.addresses(), ["192.0.2.10", "192.0.2.11"])
  t.deepEqual(prefixes(speaker), [all])
})

test("missing endpoints count as not ready", async (t) => {
  const speaker = await announcing()
  await speaker.change((cluster) => cluster.putEndpoints({ key: "default/web", endpoints: [] }))
  t.deepEqual(speaker.addresses(), ["192.0.2.11"])
})

test("externalTrafficPolicy Local follows the endpoints", async (t) => {
  const speaker = await announcing()
  const local = { externalTrafficPolicy: "Local" }
  await speaker.change((cluster) => put(cluster, "web", "192.0.2.10", local))
  t.deepEqual(speaker.addresses(), ["192.0.2.11"], "the endpoint is on alpha")
  t.deepEqual(prefixes(speaker), [all.toSpliced(1, 1)])
  t.is(speaker.logged("withdrawing service announcement").at(-1)?.["reason"], "notOwner")
  await speaker.change((cluster) => cluster.putEndpoints(endpoints("bravo", "charlie")))
  t.deepEqual(speaker.addresses(), ["192.0.2.10", "192.0.2.11"])
  t.deepEqual(prefixes(speaker), [all])
})

test("no withdrawal is logged while one protocol still announces", async (t) => {
  const speaker = await announcing()
  await speaker.change((cluster) => cluster.configure({ ...plain, l2Advertisements: [] }))
  t.deepEqual(speaker.table(), [])
  t.deepEqual(prefixes(speaker), [all])
  t.deepEqual(speaker.logged("withdrawing service announcement"), [])
  await speaker.change((cluster) => cluster.configure({ ...plain, l2Advertisements: [], bgpAdvertisements: [] }))
  t.deepEqual(prefixes(speaker), [["router"]])
  t.deepEqual(
    speaker
      .logged("withdrawing service announcement")
      .map(({ service, reason }) => `${String(service)} ${String(reason)}`)
      .toSorted(),
    ["api", "dns", "mail", "web"].map((name) => `default/${name} notOwner`),
  )
})

test("an address change is withdrawn and announced in one table", async (t) => {
  const speaker = await announcing()
  const before = speaker.layer2.flat().length
  await speaker.change((cluster) => put(cluster, "web", "192.0.2.20"))
  t.deepEqual(speaker.logged("withdrawing service announcement").at(-1)?.["reason"], "loadBalancerIPChanged")
  t.deepEqual(prefixes(speaker)?.[0]?.includes("192.0.2.20/32"), true)
  t.true(speaker.layer2.flat().length <= before + 1)
  t.false(speaker.addresses()?.includes("192.0.2.10"))
})

const ends: readonly (readonly [string, string, (speaker: Speaker) => Promise<void>])[] = [
  ["deleted", "serviceDeleted", (speaker) => speaker.change((cluster) => cluster.deleteService("default/web"))],
  [
    "type changed",
    "notLoadBalancer",
    (speaker) => speaker.change((cluster) => put(cluster, "web", "192.0.2.10", { type: "ClusterIP" })),
  ],
  [
    "address taken away",
    "noIPAllocated",
    (speaker) => speaker.change((cluster) => put(cluster, "web", "192.0.2.10", { ingress: [] })),
  ],
  [
    "not an address",
    "invalidIP",
    (speaker) => speaker.change((cluster) => put(cluster, "web", "192.0.2.10", { ingress: [{ ip: "" }] })),
  ],
  ["address of no pool", "ipNotAllowed", (speaker) => speaker.change((cluster) => put(cluster, "web", "198.51.100.1"))],
]

for (const [name, reason, end] of ends) {
  test(`${name}: withdrawn because of ${reason}`, async (t) => {
    const speaker = await announcing()
    await end(speaker)
    t.deepEqual(
      speaker.logged("withdrawing service announcement").map(({ reason }) => reason),
      [reason],
    )
    t.deepEqual(speaker.addresses(), ["192.0.2.11"])
    t.deepEqual(prefixes(speaker), [all.toSpliced(1, 1)])
  })
}

test("a deleted Service leaves no actor behind, and may come back", async (t) => {
  const speaker = await announcing()
  await speaker.change((cluster) => cluster.deleteService("default/web"))
  t.false(await speaker.system.kill("/speaker/announcer/default~web"))
  await speaker.change((cluster) => {
    put(cluster, "web", "192.0.2.10")
    cluster.deleteService("default/web")
    put(cluster, "web", "192.0.2.10")
  })
  t.deepEqual(speaker.addresses(), ["192.0.2.10", "192.0.2.11"])
})

test("Services of another class are ignored", async (t) => {
  const harness = await speaker({ loadBalancerClass: "ours" })
  await harness.change((cluster) => {
    put(cluster, "web", "192.0.2.10")
    put(cluster, "api", "192.0.2.11", { loadBalancerClass: "ours" })
  })
  await harness.members("alpha", "bravo", "charlie")
  t.deepEqual(harness.addresses(), ["192.0.2.11"])
})

test("a shared address is answered on the interfaces of both Services until the last one is deleted", async (t) => {
  const speaker = await announcing()
  const share = { annotations: { "metallb.io/allow-shared-ip": "key" } }
  await speaker.change((cluster) => {
    put(cluster, "web", "192.0.2.10", share)
    put(cluster, "web-udp", "192.0.2.10", share)
    cluster.configure({ ...plain, l2Advertisements: [l2Named("l2", { interfaces: ["eth1", "eth0"] })] })
  })
  t.deepEqual(speaker.table()?.[0], { ip: "192.0.2.10", interfaces: ["eth0", "eth1"] })
  await speaker.change((cluster) => cluster.deleteService("default/web"))
  t.true(speaker.addresses()?.includes("192.0.2.10"))
  await speaker.change((cluster) => cluster.deleteService("default/web-udp"))
  t.false(speaker.addresses()?.includes("192.0.2.10"))
})

test("missing selected interfaces give an Event and a nominal announcement without a table entry", async (t) => {
  const speaker = await announcing()
  await speaker.layer2Report({ interfaces: ["eth0"] })
  await speaker.change((cluster) =>
    cluster.configure({ ...plain, l2Advertisements: [l2Named("l2", { interfaces: ["eth7"] })] }),
  )
  t.deepEqual(speaker.addresses(), [])
  t.deepEqual(eventMessages(speaker, "web").slice(-2), [
    assigned("layer2"),
    `announceFailed: the interfaces specified by LB IP "192.0.2.10" doesn't exist in assigned node "charlie" with protocol "layer2"`,
  ])
  const { services } = await speaker.status()
  t.is(services.find(({ key }) => key === "default/web")?.layer2.announced, true)
  await speaker.layer2Report({ interfaces: ["eth0", "eth7"] })
  t.deepEqual(speaker.addresses(), ["192.0.2.10", "192.0.2.11"], "it came")
})

test("a peer gets a session only once the node's labels match its selector", async (t) => {
  const speaker = await announcing()
  const rack = peerNamed("rack", {
    myASN: 64500,
    peerASN: 64502,
    peerAddress: "10.0.0.253",
    password: "hush",
    nodeSelectors: [{ matchLabels: { rack: "b" } }],
  })
  await speaker.change((cluster) => cluster.configure({ ...plain, peers: [...plain.peers, rack] }))
  t.deepEqual(prefixes(speaker), [all])
  await speaker.change((cluster) => cluster.putNode(node("charlie", { labels: { rack: "b" } })))
  t.deepEqual(prefixes(speaker), [["rack", ...all.slice(1)], all], "a new session has the routes at once")
  t.false(JSON.stringify([speaker.lines, await speaker.status(), await speaker.metrics()]).includes("hush"))
})

test("an invalid configuration changes nothing and is reported as stale", async (t) => {
  const speaker = await announcing()
  const [layer2, bgp] = [speaker.layer2.flat().length, speaker.bgp.flat().length]
  await speaker.change((cluster) =>
    cluster.configure({ ...plain, pools: [poolNamed("first", { addresses: ["192.0.2.0/33"] })] }),
  )
  t.deepEqual([speaker.layer2.flat().length, speaker.bgp.flat().length], [layer2, bgp])
  t.is(speaker.logged("failed to parse the configuration").length, 1)
  const { configuration } = await speaker.status()
  t.like(configuration, { loaded: true, stale: true })
  t.regex(configuration.errors[0] ?? "", /IPAddressPool first/)
  t.like(await speaker.metrics(), { isConfigurationStale: true, isConfigurationLoaded: true })

  await speaker.change((cluster) => put(cluster, "new", "192.0.2.20"))
  t.true(prefixes(speaker)?.[0]?.includes("192.0.2.20/32"), "the last valid one goes on deciding")
  await speaker.change((cluster) => cluster.configure(plain))
  t.false((await speaker.status()).configuration.stale)
})

test("an address that leaves all pools stays announced until its Service has moved, and holds nothing back", async (t) => {
  const speaker = await announcing()
  await speaker.members("charlie")
  await speaker.change((cluster) => {
    for (const name of ["api", "mail", "dns"]) cluster.deleteService(`default/${name}`)
  })
  const moved = { ...plain, pools: [poolNamed("second", { addresses: ["198.51.100.0/24"] })] }
  await speaker.change((cluster) => cluster.configure(moved))
  await speaker.change((cluster) => put(cluster, "new", "198.51.100.2"))
  t.deepEqual(speaker.addresses(), ["192.0.2.10", "198.51.100.2"])
  t.true(prefixes(speaker)?.[0]?.includes("192.0.2.10/32"))
  t.false((await speaker.metrics()).isConfigurationStale)

  await speaker.change((cluster) => put(cluster, "web", "198.51.100.1"))
  await speaker.change((cluster) => put(cluster, "late", "192.0.2.10"))
  t.deepEqual(speaker.addresses(), ["198.51.100.1", "198.51.100.2"])
})

test("a broken peer blocks no new layer 2 pool, and lets no announced Service lose its pool", async (t) => {
  const speaker = await announcing()
  await speaker.members("charlie")
  const before = prefixes(speaker)
  const peers = plain.peers.map((peer) => ({ ...peer, spec: { ...peer.spec, bfdProfile: "missing" } }))
  const extra = poolNamed("extra", { addresses: ["198.51.100.0/24"] })
  await speaker.change((cluster) => cluster.configure({ peers, bfdProfiles: [] }))
  await speaker.change((cluster) => cluster.configure({ pools: [...plain.pools, extra] }))
  await speaker.change((cluster) => put(cluster, "new", "198.51.100.1"))
  t.true(speaker.addresses()?.includes("198.51.100.1"))
  t.deepEqual(prefixes(speaker), before)

  await speaker.kill("/speaker/announcer")
  await speaker.change((cluster) => cluster.configure({ pools: [extra] }))
  t.true(speaker.addresses()?.includes("192.0.2.10"))
  t.deepEqual(prefixes(speaker), before)
  t.like((await speaker.status()).configuration, { loaded: true, stale: true, omissions: { peers: ["router"] } })
})

test("a route that an invalid advertisement holds back counts as unannounced", async (t) => {
  const tag = { name: "tag", labels: {}, spec: { communities: ["missing"] } }
  const harness = await speaker({
    before(cluster) {
      cluster.configure({ bgpAdvertisements: [...plain.bgpAdvertisements, tag] })
      put(cluster, "web", "192.0.2.10")
    },
  })
  await harness.members("alpha", "bravo", "charlie")
  t.like(await harness.metrics(), { isConfigurationLoaded: false, unannounced: [{ reason: "no-bgp" }] })
})

test("while IPv6 is renumbered, the IPv4 address of a dual-stack Service is never withdrawn", async (t) => {
  const speaker = await announcing()
  const annotations = { "troupe.dev/keep-host-bits": "ipv6=64" }
  const renumber = (prefix: string) =>
    speaker.change((cluster) => {
      const pool = poolNamed("first", { addresses: ["192.0.2.0/24", `${prefix}::/120`] })
      cluster.configure({ ...plain, pools: [{ ...pool, annotations }] })
    })
  const move = (name: string, ip: string, ipv6: string) =>
    speaker.change((cluster) =>
      put(cluster, name, ip, {
        ingress: [{ ip }, { ip: ipv6 }],
        annotations: { "metallb.io/ip-allocated-from-pool": "first" },
      }),
    )

  await renumber("fc00:a")
  await move("web", "192.0.2.10", "fc00:a::10")
  await move("api", "192.0.2.11", "fc00:a::11")

  for (const step of [
    () => renumber("fc00:b"),
    () => move("web", "192.0.2.10", "fc00:b::10"),
    () => move("api", "192.0.2.11", "fc00:b::11"),
  ]) {
    await step()
    t.deepEqual(
      speaker.addresses()?.filter((ip) => !ip.includes(":")),
      ["192.0.2.10", "192.0.2.11"],
    )
    t.false((await speaker.metrics()).isConfigurationStale)
  }

  t.deepEqual(
    speaker.addresses()?.filter((ip) => ip.includes(":")),
    ["fc00:b::10", "fc00:b::11"],
  )
})

test("a problem is logged once, with MetalLB's message", async (t) => {
  const speaker = await announcing()
  const web = { labels: { app: "web" }, annotations: { "metallb.io/allow-shared-ip": "key" } }
  const selective = l2Named("l2", { serviceSelectors: [{ matchLabels: { app: "web" } }] })
  await speaker.change((cluster) => {
    cluster.configure({ ...plain, l2Advertisements: [selective] })
    put(cluster, "web", "192.0.2.10", web)
    put(cluster, "api", "192.0.2.11", { ingress: [{ ip: "" }] })
  })
  await speaker.change((cluster) => cluster.putNode(node("charlie", { networkUnavailable: true })))
  await speaker.members("alpha", "bravo", member("charlie"), "delta")
  const warnings = speaker.lines.filter(({ level }) => level === "warn" || level === "error")
  const of = (service: string) =>
    warnings
      .filter(({ fields }) => fields["service"] === service)
      .map(({ level, message, fields }) => [level, message, fields["reason"]])
  t.deepEqual(of("default/api"), [["error", "invalid IP allocated by controller", undefined]])
  t.deepEqual(
    of("default/web").map(([, , reason]) => reason),
    [
      "allow-shared-ip is incompatible with serviceSelectors on L2 advertisements",
      "speaker's node has NodeNetworkUnavailable condition",
    ],
  )
})

test("during an API server outage nothing moves, and elections continue", async (t) => {
  const speaker = await announcing()
  const layer2 = speaker.layer2.flat().length
  await speaker.change((cluster) => cluster.disconnect("connection refused"))
  await speaker.pass(3_600_000)
  t.is(speaker.layer2.flat().length, layer2)
  t.deepEqual((await speaker.status()).connection, { connected: false, reason: "connection refused" })
  await speaker.members(member("alpha", "left"), "bravo", "charlie")
  t.deepEqual(speaker.addresses(), ["192.0.2.10", "192.0.2.11", "192.0.2.13"])
})

/** All tables and route sets that any incarnation of a thread received after the first full one. */
const tables = (speaker: Speaker) =>
  speaker.layer2.flatMap(tablesAfter).map(({ entries }) => entries.map(({ ip }) => ip))
const routes = (speaker: Speaker) =>
  speaker.bgp
    .flatMap(peersAfter)
    .map((peers) => peers.map(({ name, routes }) => [name, ...routes.flatMap((group) => group.prefixes)]))

for (const path of victims) {
  test(`after a crash of ${path}, no update to the threads omits an announced address`, async (t) => {
    const speaker = await announcing()
    const [before, routesBefore] = [tables(speaker).length, routes(speaker).length]
    await speaker.kill(path)
    await speaker.members("alpha", "bravo", "charlie")
    const [newTables, routesAfter] = [tables(speaker).slice(before), routes(speaker).slice(routesBefore)]
    for (const table of newTables) t.deepEqual(table, ["192.0.2.10", "192.0.2.11"])
    for (const peers of routesAfter) t.deepEqual(peers, [all])
    t.deepEqual(speaker.addresses(), ["192.0.2.10", "192.0.2.11"], "the thread that lives now knows the table")
    t.deepEqual(prefixes(speaker), [all])

    const hasRestarted = (child: string) => path === "/speaker" || path === `/speaker/${child}`
    const expected = {
      layer2: hasRestarted("layer2") || hasRestarted("announcer") ? 1 : 0,
      bgp: hasRestarted("bgp") || hasRestarted("peers") ? 1 : 0,
    }
    t.deepEqual({ layer2: newTables.length, bgp: routesAfter.length }, expected)
    t.deepEqual(
      [speaker.gossip.length, speaker.layer2.length, speaker.bgp.length],
      ["cluster", "layer2", "bgp"].map((thread) => (hasRestarted(thread) ? 2 : 1)),
      "no thread takes another with it",
    )

    const { updates } = await speaker.metrics()
    await speaker.change((cluster) => cluster.deleteService("default/api"))
    t.deepEqual(speaker.addresses(), ["192.0.2.10"], "and it goes on working")
    t.is(
      (await speaker.metrics()).updates,
      updates + 1,
      "each fact is delivered once, so no second watch was left behind",
    )
  })
}

for (const [what, error] of [
  ["BGP peers", "setDesiredSessionStates"],
  ["status objects", "setServiceStatuses"],
] as const) {
  test(`repeated crashes of the actor for ${what} do not delay a take-over`, async (t) => {
    const late: number[] = []
    for (let offsetMs = 0; offsetMs < 6_000; offsetMs += 1_200) {
      const harness = await speaker()
      harness.cluster[error] = () => {
        throw new TypeError("by the test")
      }
      await harness.change((cluster) => {
        put(cluster, "web", "192.0.2.10")
        put(cluster, "dns", "192.0.2.13")
      })
      await harness.members("alpha", "bravo", "charlie")
      await harness.pass(30_000 + offsetMs)
      t.false(harness.addresses()?.includes("192.0.2.13"), "alpha leads it")
      // The BGP thread reports continuously, as it does when sessions flap.
      await harness.bgpReport({ kind: "bgp-report", sessions: [] })
      await harness.members(member("alpha", "dead"), "bravo", "charlie")
      let ms = 0
      for (; !harness.addresses()?.includes("192.0.2.13"); ms += 20) await harness.pass(20)
      late.push(ms)
      t.true(harness.system.counters().restarts > 3, "it did crash")
      await harness.system.stop()
    }
    t.deepEqual(late, [0, 0, 0, 0, 0])
  })
}

test("repeated kills of the BGP thread do not delay a take-over", async (t) => {
  const harness = await speaker()
  await harness.change((cluster) => put(cluster, "dns", "192.0.2.13"))
  await harness.members("alpha", "bravo", "charlie")
  await harness.pass(30_000)
  for (let incarnation = 0; incarnation < 5; incarnation++) {
    await harness.kill("/speaker/bgp")
    await harness.pass(700)
  }
  t.true(harness.bgp.length > 5, "it restarted each time")
  t.false(harness.addresses()?.includes("192.0.2.13"), "alpha leads it")
  await harness.kill("/speaker/bgp")
  await harness.members(member("alpha", "dead"), "bravo", "charlie")
  t.true(harness.addresses()?.includes("192.0.2.13"))
})

test("a speaker joins the ring only when it is ready to announce", async (t) => {
  const broken = { ...plain, pools: [poolNamed("first", { addresses: ["192.0.2.0/33"] })] }
  const harness = await speaker({
    before(cluster) {
      cluster.configure(broken)
      put(cluster, "web", "192.0.2.10")
    },
  })
  const joined = () => harness.gossip.at(-1)?.some(({ kind }) => kind === "peers")
  const reason = "this speaker has not fully joined the gossip cluster because"
  await harness.pass(20_000)
  t.is(harness.logged(`${reason} no valid configuration has been loaded`).length, 0)
  await harness.pass(10_000)
  t.false(joined(), "MetalLB's speakers would leave their addresses to this one, which announces nothing")
  t.is(harness.logged(`${reason} no valid configuration has been loaded`).length, 1)
  t.regex(
    checkStatuses([await harness.status()])
      .map(({ message }) => message)
      .join("\n"),
    /On charlie, the speaker has started with this error, so it announces nothing$/,
  )
  await harness.change((cluster) => cluster.configure(plain))
  t.true(joined())
  t.is(harness.addresses(), undefined, "alone, it does not take everything for its own")
  await harness.members("alpha", "bravo", "charlie")
  t.deepEqual(harness.addresses(), ["192.0.2.10"])
})

test("a speaker logs unreachable speakers once, until it reaches them", async (t) => {
  const harness = await speaker({
    before(cluster) {
      cluster.configure(plain)
      cluster.putSpeakerPods(pods("10.0.0.1", "10.0.0.2", "10.0.0.3"))
    },
  })
  await harness.members("alpha", "charlie")
  await harness.pass(60_000)
  t.is(
    harness.logged(
      "this speaker has not fully joined the gossip cluster because no gossip reply has arrived from the speakers at 10.0.0.2",
    ).length,
    1,
  )
  const shown = async () =>
    checkStatuses([await harness.status()])
      .map(({ message }) => message)
      .join("\n")
  t.regex(await shown(), /charlie: no gossip reply has arrived from the speakers at 10\.0\.0\.2$/m)
  await harness.members("alpha", "bravo", "charlie")
  t.is(await shown(), "")
})

test("the BGP thread runs only while there is a BGPPeer for this node", async (t) => {
  const harness = await speaker()
  await harness.members("alpha", "bravo", "charlie")
  const threads = async () =>
    (await harness.system.snapshot()).children.flatMap(({ children }) => children).map(({ path }) => path)
  t.true((await threads()).includes("/speaker/bgp"))
  t.false((await threads()).includes("/speaker/bfd"), "no peer has a BFD profile")
  await harness.change((cluster) => cluster.configure({ ...plain, peers: [] }))
  t.deepEqual(harness.peers(), [], "the session is closed first")
  await harness.pass(61_000)
  t.false((await threads()).includes("/speaker/bgp"))
  await harness.change((cluster) => cluster.configure(plain))
  t.is(harness.peers()?.length, 1, "a new thread gets the full state")
})

test("a restarted Service actor repeats no Event", async (t) => {
  const speaker = await announcing()
  const events = speaker.cluster.events.length
  await speaker.kill("/speaker/announcer/default~web")
  t.is(speaker.cluster.events.length, events)
})

test("a Service change during its actor's restart is applied", async (t) => {
  const speaker = await announcing()
  await speaker.system.kill("/speaker/announcer/default~web")
  await speaker.change((cluster) => put(cluster, "web", "192.0.2.10", { ingress: [] }))
  t.deepEqual(speaker.addresses(), ["192.0.2.10", "192.0.2.11"], "no decision has been made yet")
  await speaker.pass(1000)
  t.deepEqual(speaker.addresses(), ["192.0.2.11"])
})

test("the member list of restarted gossip is accepted once it has the previous speakers", async (t) => {
  const speaker = await announcing()
  const before = tables(speaker).length
  await speaker.kill("/speaker/cluster")
  await speaker.members("charlie")
  await speaker.members("alpha", "charlie")
  t.is(tables(speaker).length, before)
  await speaker.members("alpha", member("bravo", "dead"), "charlie")
  t.deepEqual(speaker.addresses(), ["192.0.2.10", "192.0.2.11"])
  await speaker.members(member("alpha", "dead"), member("bravo", "dead"), "charlie")
  t.deepEqual(speaker.addresses(), ["192.0.2.10", "192.0.2.11", "192.0.2.12", "192.0.2.13"])
})

test("a burst of changes in the ring costs no more than two, and the last one counts", async (t) => {
  const speaker = await announcing()
  let reads = 0
  const bravo = Object.defineProperty(member("bravo"), "state", { get: () => (++reads, "alive") })
  const countReads = async (changes: number, last: "alive" | "left") => {
    await speaker.members("alpha", "bravo", "charlie")
    speaker.changeMember(bravo)
    await speaker.quiet()
    reads = 0
    for (let i = 1; i < changes; i++) speaker.changeMember(member("alpha", i % 2 === 0 ? "alive" : "dead"))
    speaker.changeMember(member("alpha", last))
    await speaker.quiet()
    return reads
  }
  const single = await countReads(1, "left")
  t.true(
    (await countReads(101, "left")) <= 2 * single,
    `${reads} reads of an unchanged member, ${single} for one change`,
  )
  t.deepEqual(speaker.addresses(), ["192.0.2.10", "192.0.2.11", "192.0.2.13"])
})

test("a decision that is already queued sees the end of a burst, and takes no address for a moment", async (t) => {
  const speaker = await announcing()
  const key = "default/mail"
  const message = { kind: "endpoints", key, endpoints: speaker.cluster.endpoints.get(key) }
  speaker.system.send(createActorRef("/speaker/announcer"), message)
  for (const state of ["dead", "alive"] as const) speaker.changeMember(member("alpha", state))
  await speaker.pass(3_000)
  t.notRegex(eventMessages(speaker, "dns").join(), /layer2/)
})

test("subnets that a member reports in the middle of a burst outlast its restart", async (t) => {
  const speaker = await announcing()
  const subnets = { list: [{ interface: 1, prefix: "192.0.2.0/24" }], complete: true }
  for (const meta of [{}, { subnets }, {}]) speaker.changeMember(troupeMember("alpha", "alive", meta))
  await speaker.quiet()
  t.like(await speaker.status(), { gossip: { members: [{ name: "alpha", nodeMeta: { subnets } }] } })
})

test("a burst just before gossip crashes counts, but not as the list of the new thread", async (t) => {
  const speaker = await announcing()
  for (const state of ["suspect", "left"] as const) speaker.changeMember(member("alpha", state))
  await speaker.kill("/speaker/cluster")
  await speaker.members("charlie")
  t.deepEqual(speaker.addresses(), ["192.0.2.10", "192.0.2.11", "192.0.2.13"])
})

test("the last valid configuration survives an announcer crash while the current one is invalid", async (t) => {
  const speaker = await announcing()
  await speaker.change((cluster) =>
    cluster.configure({ ...plain, pools: [poolNamed("first", { addresses: ["nonsense"] })] }),
  )
  await speaker.kill("/speaker/announcer")
  await speaker.members("alpha", "bravo", "charlie")
  t.deepEqual(speaker.addresses(), ["192.0.2.10", "192.0.2.11"])
  t.like((await speaker.status()).configuration, { loaded: true, stale: true })
  await speaker.change((cluster) => put(cluster, "web", "192.0.2.10", { ingress: [] }))
  t.deepEqual(speaker.addresses(), ["192.0.2.11"])
})

test("the threads keep their state if the announcer crashes during an API server outage", async (t) => {
  const speaker = await announcing()
  const [layer2, bgp] = [tables(speaker).length, routes(speaker).length]
  speaker.cluster.disconnect("connection refused")
  await speaker.kill("/speaker/announcer")
  await speaker.members("alpha", "bravo", "charlie")
  await speaker.pass(60_000)
  t.deepEqual([tables(speaker).length, routes(speaker).length], [layer2, bgp])
})

test("the threads recover their state if they crash after the announcer during an API server outage", async (t) => {
  const speaker = await announcing()
  const [before, peers] = [speaker.addresses(), prefixes(speaker)]
  speaker.cluster.disconnect("connection refused")
  await speaker.kill("/speaker/announcer")
  await speaker.members("alpha", "bravo", "charlie")
  const [layer2, bgp] = [tables(speaker).length, routes(speaker).length]
  await speaker.kill("/speaker/layer2")
  await speaker.kill("/speaker/bgp")
  await speaker.pass(1000)
  t.deepEqual([tables(speaker).length, routes(speaker).length], [layer2 + 1, bgp + 1])
  t.deepEqual([speaker.addresses(), prefixes(speaker)], [before, peers])
  await speaker.kill("/speaker/announcer")
  await speaker.kill("/speaker/layer2")
  await speaker.pass(1000)
  t.deepEqual(speaker.addresses(), before)
  t.is(tables(speaker).length, layer2 + 2)
})

test("objects deleted during a watch outage are removed at the next sync", async (t) => {
  const speaker = await announcing()
  await speaker.system.kill("/speaker/announcer/api")
  speaker.cluster.endpoints.delete("default/web")
  speaker.cluster.deleteService("default/api")
  await speaker.pass(1000)
  t.deepEqual(speaker.addresses(), [])
  t.deepEqual(prefixes(speaker), [["router", "192.0.2.12/32", "192.0.2.13/32"]])
})

test("the status has the reasons, and the metrics have the counts", async (t) => {
  const speaker = await announcing()
  await speaker.layer2Report({ requestsReceived: { "192.0.2.10": 3 }, responsesSent: { "192.0.2.10": 2 } })
  const status = await speaker.status()
  t.deepEqual(structuredClone(status), status, "plain data")
  const [mail, web] = ["default/mail", "default/web"].map((key) =>
    status.services.find((service) => service.key === key),
  )
  t.like(mail, { key: "default/mail", pool: "first", ips: ["192.0.2.12"] })
  t.like(mail?.layer2, { announced: false, withheld: "notOwner", leader: "bravo" })
  t.like(web?.layer2, { announced: true, interfaces: "all", leader: "charlie" })
  t.deepEqual(web?.bgp.reasons, ["192.0.2.10/32 through bgp"])
  const { announced, layer2, isConfigurationLoaded } = await speaker.metrics()
  t.deepEqual(
    announced.filter(({ service }) => service === "default/web"),
    [
      { service: "default/web", protocol: "bgp", ip: "192.0.2.10" },
      { service: "default/web", protocol: "layer2", ip: "192.0.2.10" },
    ],
  )
  t.deepEqual(layer2.requestsReceived, { "192.0.2.10": 3 })
  t.true(isConfigurationLoaded)
})

test("at shutdown, gossip leaves, BGP closes, and the table stays unchanged", async (t) => {
  const speaker = await announcing()
  const layer2 = speaker.layer2.flat().length
  const response = speaker.system.ask<SpeakerMessage, { kind: "shut-down" }>(
    speaker.root,
    (replyTo) => ({ kind: "shutdown", replyTo }),
    5000,
  )
  await speaker.pass(250)
  t.deepEqual(await response, { ok: true, value: { kind: "shut-down" } })
  t.is(speaker.gossip.flat().at(-1)?.kind, "leave")
  t.is(speaker.bgp.flat().at(-1)?.kind, "shutdown")
  await speaker.pass(60_000)
  t.deepEqual([speaker.layer2.flat().length, speaker.layer2.length], [layer2, 1])
  await speaker.system.stop()
})

test("a graceful shutdown does not wait for dead actors", async (t) => {
  const speaker = await announcing()
  await speaker.system.kill("/speaker/cluster")
  await speaker.system.kill("/speaker/bgp")
  const response = speaker.system.ask<SpeakerMessage, { kind: "shut-down" }>(
    speaker.root,
    (replyTo) => ({ kind: "shutdown", replyTo }),
    300,
  )
  await speaker.pass(300)
  t.true((await response).ok)
})

test("no Service is lost if the initial list exceeds a default mailbox", async (t) => {
  const harness = await speaker({ gossip: "off" })
  const count = 6_000
  await harness.change((cluster) => {
    cluster.configure({
      ...plain,
      pools: [poolNamed("first", { addresses: ["10.1.0.0/16"] })],
      bgpAdvertisements: [bgpNamed("bgp", {})],
    })
    for (let i = 0; i < count; i++) put(cluster, `web-${i}`, `10.1.${i >> 8}.${i & 255}`)
  })
  await harness.change((cluster) => cluster.putNode(node("delta")))
  t.is(harness.peers()?.[0]?.routes[0]?.prefixes.length, count)
})

test("only a stop that is known to be no restart, or a node that shuts down, rules out graceful restart", async (t) => {
  for (const isRestart of [true, false, undefined]) {
    const speaker = await announcing()
    t.is(speaker.peers()?.[0]?.isDrained, undefined)
    await speaker.change((cluster) => cluster.putNode(node("charlie", { departure: "shutting-down" })))
    t.true(speaker.peers()?.[0]?.isDrained)
    const response = speaker.system.ask<SpeakerMessage, { kind: "shut-down" }>(
      speaker.root,
      (replyTo) => ({ kind: "shutdown", isRestart, replyTo }),
      5000,
    )
    await speaker.pass(2000)
    await response
    t.like(speaker.bgp.flat().at(-1), { kind: "shutdown", isFinal: isRestart === false })
    await speaker.system.stop()
  }
})
