import test, { type ExecutionContext } from "ava"
import { type ActivityUpdate, prefixesTopic } from "../../../../actors/history/activity.ts"
import { historyActor, historyRef } from "../../../../actors/history/history.ts"
import type { SpeakerConfig } from "../../../../actors/speaker.ts"
import type { PasswordReader } from "../../../../actors/peers/sessions.ts"
import type { BGPPeerSpec } from "../../../../config/objects.ts"
import { SecretText } from "../../../../config/secret-text.ts"
import { toFrrConfigurationSpec } from "../../../../protocols/frr/object.ts"
import type { Actor } from "../../../../supervision/actor.ts"
import { peerNamed } from "../../../support/configuration.ts"
import { disk } from "../../../support/history/disk.ts"
import { put } from "../../../support/speaker/harness.ts"
import { speakerWithFrr } from "./speaker.ts"

async function started(
  t: ExecutionContext,
  frr: SpeakerConfig["frr"] = { mode: "frr-k8s", secrets: "speaker-and-frr-k8s" },
) {
  const it = await speakerWithFrr(frr)
  t.teardown(() => it.system.stop())
  const { frrHost } = it
  const neighbors = () =>
    toFrrConfigurationSpec(frrHost.desired.at(-1) ?? { routers: [], bfdProfiles: [] }, "charlie").bgp.routers?.flatMap(
      (router) => router.neighbors,
    ) ?? []
  return { ...it, neighbors }
}

const router: BGPPeerSpec = { myASN: 64500, peerASN: 64501, peerAddress: "10.0.0.254" }

test("peer and routes are configured together; the last neighbor is removed before its router", async (t) => {
  const it = await started(t)
  await it.change((cluster) => cluster.configure({ peers: [peerNamed("router", router)] }))
  await it.change((cluster) => put(cluster, "web", "192.0.2.1"))
  t.deepEqual(it.neighbors(), [
    { address: "10.0.0.254", asn: 64501, port: 179, toAdvertise: { allowed: { prefixes: ["192.0.2.1/32"] } } },
  ])
  await it.change((cluster) => cluster.configure({ peers: [] }))
  t.deepEqual(it.frrHost.desired.at(-1), { routers: [{ asn: 64500, neighbors: [] }], bfdProfiles: [] })
  await it.pass(60_000)
  t.deepEqual(it.frrHost.desired.at(-1), { routers: [], bfdProfiles: [] })
})

test("FRR's session loss and recovery appear in status, objects and metrics", async (t) => {
  const it = await started(t)
  await it.change((cluster) => put(cluster, "web", "192.0.2.1"))
  await it.pass(200)
  const sessions = async () => (await it.status()).sessions
  t.like((await sessions())[0], { name: "router", state: "idle", prefixesDesired: 1, prefixesSent: 0 })
  it.frrHost.report({
    sessions: new Map([["10.0.0.254", { state: "established", bfd: "up" }]]),
    announced: new Set(["192.0.2.1/32"]),
  })
  await it.pass(2_000)
  t.like((await sessions())[0], { state: "established", prefixesSent: 1, ups: 1, downs: 0, bfd: "up" })
  t.is(it.cluster.sessionStateSets.at(-1)?.sessions.get("router")?.bgpStatus, "Established")
  t.deepEqual([...(it.cluster.serviceStatuses.get("bgp charlie")?.services ?? [])], [["default/web", ["router"]]])
  it.frrHost.report({ sessions: new Map([["10.0.0.254", { state: "active" }]]) })
  await it.pass(2_000)
  t.like((await sessions())[0], { state: "active", prefixesSent: 0, ups: 1, downs: 1 })
  t.deepEqual([it.logged("BGP session established").length, it.logged("BGP session down").length], [1, 1])
})

test("a rejected configuration is reported once in log, Event and condition, without the password", async (t) => {
  const it = await started(t, { mode: "frr-k8s", secrets: "speaker" })
  await it.change((cluster) => cluster.configure({ peers: [peerNamed("router", { ...router, password: "hunter2" })] }))
  it.frrHost.report({ problem: "multiple passwords: hunter2" })
  await it.pass(1_000)
  it.frrHost.report({ problem: "multiple passwords: hunter2", announced: new Set(["192.0.2.9/32"]) })
  await it.pass(1_000)
  const problem = "multiple passwords: <redacted>"
  t.deepEqual(it.logged("FRR did not apply the configuration"), [
    { actor: "/speaker/peers", op: "reload", error: problem },
  ])
  t.deepEqual(
    it.cluster.nodeEvents.map(({ node, reason, message }) => [node, reason, message]),
    [["charlie", "frrConfigurationRefused", problem]],
  )
  const condition = () => it.cluster.configurationReports.get("frr-charlie")?.condition
  t.deepEqual(condition(), {
    status: "False",
    reason: "ConfigurationError",
    message: `configuration error: ${problem}`,
  })
  it.frrHost.report({})
  await it.pass(1_000)
  t.is(condition()?.status, "True")
})

test("the ConfigurationState names settings that frr-k8s does not support", async (t) => {
  const it = await started(t)
  const spec = { ...router, sourceAddress: "10.0.0.1", localASN: 64999 }
  const annotations = { "troupe.dev/ttl-security-hops": "1" }
  await it.change((cluster) => cluster.configure({ peers: [{ ...peerNamed("router", spec), annotations }] }))
  t.deepEqual(it.cluster.configurationReports.get("speaker-charlie")?.condition, {
    status: "True",
    reason: "Reconciled",
    message: [
      "BGPPeer router: sourceAddress has no effect with the BGP backend frr-k8s",
      "BGPPeer router: localASN has no effect with the BGP backend frr-k8s",
      "BGPPeer router: troupe.dev/ttl-security-hops has no effect with the BGP backend frr-k8s",
    ].join("\n"),
  })
})

test("passwords are passed as text, from a Secret, or as a Secret reference", async (t) => {
  const passwordSecret = { name: "of-router", namespace: "elsewhere" }
  const secret = { name: "of-router", type: "kubernetes.io/basic-auth", password: new SecretText("hunter2") }
  const written = async (secrets: PasswordReader, spec: Partial<BGPPeerSpec>, known = true) => {
    const it = await started(t, { mode: "frr-k8s", secrets })
    const peers = [peerNamed("router", { ...router, ...spec })]
    await it.change((cluster) => cluster.configure({ peers, ...(known && { passwordSecrets: [secret] }) }))
    const [{ password, passwordSecret } = {}] = it.neighbors()
    return { password, passwordSecret }
  }
  const [byText, byName] = [
    { password: "hunter2", passwordSecret: undefined },
    { password: undefined, passwordSecret },
  ]
  t.deepEqual(await written("speaker-and-frr-k8s", { password: "hunter2" }), byText)
  t.deepEqual(await written("speaker-and-frr-k8s", { passwordSecret }), byName, "frr-k8s in our namespace")
  t.deepEqual(await written("speaker", { passwordSecret }), byText, "frr-k8s elsewhere")
  t.deepEqual(
    await written("frr-k8s-only", { passwordSecret }, false),
    byName,
    "elsewhere, with passthrough: no Secret here",
  )
})

test("after any actor crashes, FRR gets the same complete configuration again", async (t) => {
  const it = await started(t)
  await it.change((cluster) => put(cluster, "web", "192.0.2.1"))
  const before = it.neighbors()
  const from = it.frrHost.desired.length
  for (const path of ["/speaker/bgp", "/speaker/peers", "/speaker/announcer"]) await it.kill(path)
  await it.pass(5_000)
  t.true(it.frrHost.desired.length > from)
  for (const configured of it.frrHost.desired.slice(from)) t.deepEqual(configured, it.frrHost.desired[from - 1])
  t.deepEqual(it.neighbors(), before)
})

test("a speaker awaits FRR only while it has a peer that FRR has not loaded", async (t) => {
  const it = await started(t)
  const awaitsFrr = async () => {
    await it.pass(1_000)
    return (await it.status()).awaitsFrr
  }
  await it.change((cluster) => cluster.configure({ peers: [peerNamed("router", router)] }))
  t.true(await awaitsFrr(), "FRR has not reported yet")
  it.frrHost.report({ problem: "a later file was rejected" })
  t.is(await awaitsFrr(), undefined)
  it.frrHost.report({ isUnloaded: true })
  t.true(await awaitsFrr())
  await it.change((cluster) => cluster.configure({ peers: [] }))
  t.is(await awaitsFrr(), undefined)
})

test("the history learns which prefixes FRR announces on a session that is up", async (t) => {
  const it = await started(t)
  const changes: ActivityUpdate["changes"][number][] = []
  const reader: Actor<undefined, void, ActivityUpdate> = {
    kind: "reader",
    start: (_, context) => context.subscribe(prefixesTopic),
    receive: (_, update) => void changes.push(...update.changes),
  }
  it.system.spawn({ id: "reader", actor: reader, config: undefined })
  await it.change((cluster) => put(cluster, "web", "192.0.2.1"))
  await it.change((cluster) => put(cluster, "late", "192.0.2.2"))

  for (const state of ["active", "established", "idle"] as const) {
    it.frrHost.report({ sessions: new Map([["10.0.0.254", { state }]]), announced: new Set(["192.0.2.1/32"]) })
    await it.pass(200)
  }
  t.deepEqual(changes, [
    { group: "router", added: ["192.0.2.1/32"], removed: [] },
    { group: "router", added: [], removed: ["192.0.2.1/32"], reason: "the BGP session has ended" },
  ])
})

test("a crash of the backend leaves no trace in the history, because FRR keeps its sessions and routes", async (t) => {
  const it = await speakerWithFrr({ mode: "frr", secrets: "speaker" }, historyRef)
  t.teardown(() => it.system.stop())
  const { files, recorded } = disk()
  it.system.spawn({ id: "history", actor: historyActor, config: { maxEntries: 100, files } })
  const list = () => recorded().flatMap(({ type }) => (/^(?:session|prefixes)-/.test(type) ? type : []))
  const sessions = new Map([["10.0.0.254", { state: "established" }]] as const)
  await it.change((cluster) => put(cluster, "web", "192.0.2.1"))
  it.frrHost.report({ sessions, announced: new Set(["192.0.2.1/32"]) })
  await it.pass(1_000)
  const before = list()
  t.true(before.includes("prefixes-sent") && before.includes("session-up"))

  await it.kill("/speaker/bgp")
  await it.pass(5_000)
  t.deepEqual(list(), before)

  await it.kill("/speaker/bgp")
  it.frrHost.report({ sessions })
  await it.pass(5_000)
  t.deepEqual(list(), [...before, "prefixes-withdrawn"], "a change during the crash is recorded")
})
