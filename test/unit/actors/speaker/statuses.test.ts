import test from "ava"
import type { DesiredServiceStatuses } from "../../../../config/cluster-api.ts"
import { SecretText } from "../../../../config/secret-text.ts"
import { bgpNamed, l2Named, peerNamed, poolNamed } from "../../../support/configuration.ts"
import { member, plain, put, type Speaker, speaker } from "../../../support/speaker/harness.ts"

// 192.0.2.10 is led by charlie, which is this node; .13 by alpha, then charlie.

/** Returns every desired set of this kind that was sent to the API, in order. Each may be slightly delayed. */
async function desiredStatuses(
  speaker: Speaker,
  kind: DesiredServiceStatuses["kind"],
): Promise<Record<string, readonly string[]>[]> {
  await speaker.pass(1000)
  return speaker.cluster.serviceStatusSets
    .filter((set) => set.kind === kind && set.nodeName === "charlie")
    .map(({ services }) => Object.fromEntries(services))
}

async function announcing(): Promise<Speaker> {
  const harness = await speaker()
  await harness.change((cluster) => {
    put(cluster, "web", "192.0.2.10")
    put(cluster, "dns", "192.0.2.13")
  })
  await harness.members("alpha", "bravo", "charlie")
  return harness
}

test("ServiceL2Status has the leader and interfaces, and is written only on changes", async (t) => {
  const speaker = await announcing()
  t.deepEqual(
    await desiredStatuses(speaker, "layer2"),
    [{ "default/web": [] }],
    "all interfaces, and nothing written before gossip was ready",
  )
  await speaker.members(member("alpha", "dead"), "bravo", "charlie")
  t.deepEqual((await desiredStatuses(speaker, "layer2")).at(-1), { "default/web": [], "default/dns": [] }, "moved here")
  await speaker.members("alpha", "bravo", "charlie")
  t.deepEqual((await desiredStatuses(speaker, "layer2")).at(-1), { "default/web": [] }, "and back")

  const some = l2Named("l2", { interfaces: ["eth1", "eth0"] })
  await speaker.layer2Report({ interfaces: ["eth0"] })
  await speaker.change((cluster) => cluster.configure({ ...plain, l2Advertisements: [some] }))
  t.deepEqual((await desiredStatuses(speaker, "layer2")).at(-1), { "default/web": ["eth0", "eth1"] })
  const before = (await desiredStatuses(speaker, "layer2")).length
  await speaker.change((cluster) => {
    put(cluster, "web", "192.0.2.10", { annotations: { other: "thing" } })
    cluster.configure({ ...plain, l2Advertisements: [some], namespaces: [{ name: "new", labels: {} }] })
  })
  await speaker.pass(60_000)
  t.is((await desiredStatuses(speaker, "layer2")).length, before)
  await speaker.layer2Report({ interfaces: ["eth7"] })
  t.deepEqual(
    (await desiredStatuses(speaker, "layer2")).at(-1),
    {},
    "none of the interfaces is here: nothing is answered",
  )
})

test("ServiceBGPStatus lists the peers that get a prefix of the Service", async (t) => {
  const speaker = await announcing()
  t.deepEqual((await desiredStatuses(speaker, "bgp")).at(-1), { "default/web": ["router"], "default/dns": ["router"] })
  const peers = ["tor-b", "tor-a", "away"].map((name, i) =>
    peerNamed(name, {
      myASN: 64500,
      peerASN: 64501,
      peerAddress: `10.0.0.${i + 10}`,
      ...(name === "away" && { nodeSelectors: [{ matchLabels: { rack: "elsewhere" } }] }),
    }),
  )
  const bgpAdvertisements = [
    bgpNamed("all", { peers: ["tor-b", "away"] }),
    bgpNamed("web", { peers: ["tor-a"], serviceSelectors: [{ matchLabels: { app: "web" } }] }),
  ]
  await speaker.change((cluster) => {
    cluster.changeService("default/web", { labels: { app: "web" } })
    cluster.configure({ ...plain, peers, bgpAdvertisements })
  })
  t.deepEqual((await desiredStatuses(speaker, "bgp")).at(-1), {
    "default/web": ["tor-a", "tor-b"],
    "default/dns": ["tor-b"],
  })

  await speaker.change((cluster) => put(cluster, "dns", "192.0.2.10"))
  const both = ["tor-a", "tor-b"]
  t.deepEqual(
    (await desiredStatuses(speaker, "bgp")).at(-1),
    { "default/web": both, "default/dns": both },
    "they share a prefix",
  )
  await speaker.change((cluster) => cluster.configure({ ...plain, peers: [], bgpAdvertisements }))
  t.deepEqual((await desiredStatuses(speaker, "bgp")).at(-1), {}, "there is no peer to advertise to")
})

test("a restarted announcer deletes no status object", async (t) => {
  const speaker = await announcing()
  await speaker.pass(1000)
  const before = speaker.cluster.serviceStatusSets.length
  await speaker.kill("/speaker/announcer")
  await speaker.members("alpha", "bravo", "charlie")
  await speaker.pass(1000)
  t.is(speaker.cluster.serviceStatusSets.length, before)
})

test("a restarted reports actor first writes the full set", async (t) => {
  const speaker = await announcing()
  await speaker.pass(1000)
  const before = speaker.cluster.serviceStatusSets.length
  await speaker.kill("/speaker/reports")
  await speaker.pass(1000)
  const after = speaker.cluster.serviceStatusSets.slice(before)
  t.deepEqual(
    after.map(({ kind, services }) => [kind, [...services.keys()]]),
    [
      ["layer2", ["default/web"]],
      ["bgp", ["default/dns", "default/web"]],
    ],
  )
})

test("the ConfigurationState lists all configuration errors", async (t) => {
  const speaker = await announcing()
  const report = () => speaker.cluster.configurationReports.get("speaker-charlie")
  const fine = { status: "True", reason: "Reconciled", message: "" } as const
  t.deepEqual(report(), { component: "speaker", nodeName: "charlie", condition: fine })
  const broken = {
    ...plain,
    pools: [poolNamed("first", { addresses: ["192.0.2.0/33"] })],
    peers: [peerNamed("router", { myASN: 0, peerASN: 64501, peerAddress: "10.0.0.254" })],
  }
  await speaker.change((cluster) => cluster.configure(broken))
  t.deepEqual(report()?.condition, {
    status: "False",
    reason: "ConfigurationError",
    message: [
      "configuration error: parsing peer router missing local ASN",
      'parsing address pool first: invalid CIDR "192.0.2.0/33" in pool "first": invalid CIDR "192.0.2.0/33"',
    ].join("\n"),
  })
  await speaker.change((cluster) => cluster.configure(plain))
  t.deepEqual(report()?.condition, fine)
})

test("a password from a Secret reaches only its own session", async (t) => {
  const speaker = await announcing()
  const secret = (text: string) => [{ name: "tor", type: "kubernetes.io/basic-auth", password: new SecretText(text) }]
  const tor = peerNamed("tor", {
    myASN: 64500,
    peerASN: 64501,
    peerAddress: "10.0.0.1",
    passwordSecret: { name: "tor" },
  })
  const peers = [...plain.peers, tor]
  const sessions = () => new Map(speaker.peers()?.map(({ name, session }) => [name, session]))
  await speaker.change((cluster) => cluster.configure({ ...plain, peers, passwordSecrets: secret("hush") }))
  t.is(sessions().get("tor")?.password, "hush")
  const [other, replaced] = [sessions().get("router"), speaker.logged("peer deconfigured, closing BGP session").length]

  await speaker.change((cluster) => cluster.configure({ ...plain, peers, passwordSecrets: secret("correct horse") }))
  t.is(sessions().get("tor")?.password, "correct horse")
  t.deepEqual(sessions().get("router"), other)
  t.deepEqual(
    speaker
      .logged("peer deconfigured, closing BGP session")
      .slice(replaced)
      .map(({ name }) => name),
    ["tor"],
  )

  await speaker.change((cluster) => cluster.configure({ ...plain, peers, passwordSecrets: [] }))
  t.is(sessions().get("tor")?.password, "correct horse", "the last valid password stays")
  t.regex(speaker.cluster.configurationReports.get("speaker-charlie")?.condition.message ?? "", /secret ref not found/)
  const output = JSON.stringify([speaker.lines, speaker.events(), await speaker.status(), await speaker.metrics()])
  t.false(output.includes("hush") || output.includes("correct horse"))
})

test("statuses are written in time during a stream of new Services", async (t) => {
  const speaker = await announcing()
  await desiredStatuses(speaker, "layer2")
  for (let i = 0; i < 60; i++) {
    await speaker.change((cluster) => put(cluster, `new-${i}`, `192.0.2.${100 + i}`))
    await speaker.pass(100)
  }
  for (const kind of ["layer2", "bgp"] as const) {
    const services = speaker.cluster.serviceStatuses.get(`${kind} charlie`)?.services ?? new Map()
    t.true(
      [...services.keys()].some((key) => key.startsWith("default/new-")),
      kind,
    )
  }
})
