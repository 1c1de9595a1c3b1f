// Diagnoses recorded runs against MetalLB, and variations of them that the real cluster cannot show.
import fs from "node:fs"
import test from "ava"
import { selectDaemonPods } from "../../../command/admin/connect/pods.ts"
import { buildDiagnosisIndex } from "../../../command/admin/diagnose/diagnosis-index.ts"
import type { TestClient } from "../../../command/admin/diagnose/client.ts"
import { SpeakerProber } from "../../../command/admin/diagnose/prober.ts"
import { SparedPorts } from "../../../command/admin/diagnose/spared-ports.ts"
import { describeDiagnosis } from "../../../command/admin/diagnose/text.ts"
import { checkWebhook } from "../../../command/admin/health/read.ts"
import { parseSessionLog, readMetallbReports, refuseLegacyPools } from "../../../command/admin/metallb/read.ts"
import { explainService } from "../../../command/admin/planning/explain.ts"
import { buildViewModel } from "../../../command/ui/model/build-view-model.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { ok } from "../../../common/result.ts"
import { planWatchers } from "../../../diagnosis/connections.ts"
import { diagnose } from "../../../diagnosis/diagnose.ts"
import { planProbes } from "../../../diagnosis/plan.ts"
import { summarizeChecks } from "../../../diagnosis/summary.ts"
import type { ApiClient } from "../../../kubernetes/client/connection/api-client.ts"
import {
  answers,
  assertAnswer,
  type Backend,
  backends,
  listTroubles,
  type Trouble,
} from "../../support/metallb/answers.ts"
import { type Recording, readRecordings, toClusterState } from "../../support/metallb/recording.ts"
import { Readable } from "node:stream"
import { findServiceFaults } from "../../../command/admin/health/services.ts"
import { getServiceStatus } from "../../../command/ui/terminal/service-text.ts"
import { judgeFindings } from "../../../diagnosis/findings.ts"

const recordings = {
  "frr-k8s": readRecordings("frr-k8s"),
  native: readRecordings("native"),
  frr: readRecordings("frr"),
}

function load(backend: Backend, trouble: Trouble): Recording {
  const recording = recordings[backend].get(trouble)
  if (recording === undefined) throw new Error(`${trouble} is not recorded with ${backend}`)
  return recording
}

function replay(backend: Backend, trouble: Trouble, change = (recording: Recording) => recording) {
  const recording = change(load(backend, trouble))
  const { listInputs, findings } = buildDiagnosisIndex(toClusterState(recording))
  const known = listInputs(`default/${answers[trouble].service}`)[0]
  if (known === undefined) throw new Error(`${trouble} has no Service`)
  const input = { ...known, machine: recording.machine, network: recording.network }
  const found = diagnose(input)
  return {
    ...found,
    input,
    findings,
    exitCode: summarizeChecks(found.checks).exitCode,
    text: describeDiagnosis(found, 80, false),
  }
}

const without =
  (...kinds: readonly string[]) =>
  (recording: Recording): Recording => ({
    ...recording,
    objects: recording.objects.filter(({ kind }) => !kinds.includes(String(kind))),
  })

const replacing = (from: string, to: string) => (recording: Recording) =>
  JSON.parse(JSON.stringify(recording).replaceAll(from, to)) as Recording

/** Advertises the layer 2 pool by BGP too. */
const toBoth = replacing('"ipAddressPools":["routed"]', '"ipAddressPools":["routed","segment"]')

const blind = (recording: Recording) => ({ ...recording, network: { ...recording.network, neighbors: [] } })

const isHealthy = (trouble: Trouble) => answers[trouble].exitCode === 0

for (const backend of backends) {
  for (const trouble of listTroubles(backend))
    test(`${backend}: ${trouble}`, (t) => {
      const { exitCode, text } = replay(backend, trouble)
      t.notThrows(() => assertAnswer(trouble, exitCode, text), text)
    })

  test(`${backend}: a version without status objects gives no alarm, and passes no Service that is down`, (t) => {
    const toOld = (recording: Recording): Recording => ({
      ...without("ServiceL2Status", "ServiceBGPStatus", "ConfigurationState")(recording),
      metallbReports: { events: [], findings: [], ...recording.metallbReports, sessions: [], contested: [] },
    })
    for (const trouble of listTroubles(backend).filter((name) => name !== "gossip-blocked")) {
      const { exitCode, warnings } = replay(backend, trouble, toOld)
      if (trouble === "old-interface") t.regex(warnings.join(), /announceFailed/)
      else t.is(exitCode === 0, isHealthy(trouble), trouble)
    }
  })
}

test("the README shows a real answer", (t) => {
  const readme = fs.readFileSync(new URL("../../../README.md", import.meta.url), "utf8")
  t.true(readme.includes(` diagnose web\n${replay("frr-k8s", "no-advertisement").text}\n`))
})

test("top and the page find no problem in a healthy cluster", (t) => {
  for (const backend of backends) {
    const { objects, metallbReports, installNamespace } = toClusterState(load(backend, "healthy-tainted"))
    const options = {
      cluster: "",
      installNamespace,
      loadBalancerClass: "",
      atMs: 0,
      isLab: false,
      answering: new Map(),
      subnets: new Map(),
    }
    const { health, nodes, services, sessionsUnknown } = buildViewModel(objects, {
      ...options,
      health: omitUndefined({ metallbReports }),
    })
    t.deepEqual(health.problems, [])
    t.true(sessionsUnknown)
    t.deepEqual(services.map(getServiceStatus), ["Announced", backend === "frr" ? "Unknown" : "Announced", "Announced"])
    t.notRegex(JSON.stringify(nodes), /taint/)
  }
})

test("without a neighbor cache, as on macOS, the answer claims less", (t) => {
  t.regex(replay("native", "healthy", blind).untested.join(), /Nothing confirms that it is a node/)
  const { exitCode, cause, candidates } = replay("native", "arp-blocked", blind)
  t.deepEqual([exitCode, cause], [2, "client-cannot-connect"])
  t.regex(candidates[0]?.text ?? "", /Nobody answers ARP/)
})

test("a timeout from another subnet gives exit code 1, and the commands", (t) => {
  const away = (recording: Recording): Recording => ({
    ...blind(recording),
    machine: { kind: "host", addresses: ["192.0.2.100/32"] },
  })
  const { exitCode, text } = replay("native", "arp-blocked", away)
  t.is(exitCode, 1)
  t.regex(text, /arping -c 3 192.0.2.200\n.*On node-2:\n.*tcpdump/)
})

test("a connection refutes a session state that is out of date", (t) => {
  const { network } = load("frr-k8s", "healthy-bgp")
  const { exitCode, warnings } = replay("frr-k8s", "bgp-down", (recording) => ({ ...recording, network }))
  t.is(exitCode, 0)
  t.regex(warnings.join(), /BGP session to router .* 2 minutes ago/)
  const refused = load("frr-k8s", "wrong-port-bgp").network
  t.is(
    replay("frr-k8s", "bgp-down", (recording) => ({ ...recording, network: refused })).reason,
    "TCP port 80 is refused",
  )
})

test("a session is down if no Pod of frr-k8s runs", (t) => {
  const { line, fix } = replay("frr-k8s", "router-drops", (recording) => ({
    ...recording,
    metallbReports: { events: [], sessions: [], contested: [], findings: [], frrPods: [] },
  }))
  t.regex(line, /no FRR runs on node-1 and node-2/)
  t.regex(fix[0]?.text ?? "", /frr-k8s/)
})

test("without ConfigurationStates, the rules of the BGP backend decide", (t) => {
  const change = (recording: Recording) =>
    replacing('"peerASN":64513', '"peerASN":64513,"vrf":"red"')(without("ConfigurationState")(recording))
  t.regex(replay("native", "healthy", change).warnings.join(), /has vrf set on native bgp mode/)
  t.deepEqual(replay("frr-k8s", "healthy", change).warnings, [])
})

test("in a mixed fleet, only Troupe's speakers watch", (t) => {
  const { input } = replay("native", "healthy-bgp")
  const speakers = new Map([...(input.metallb?.speakers ?? [])].filter(([node]) => node === "node-2"))
  const mixed = {
    ...input,
    speakers: ["node-1"],
    ...(input.metallb && { metallb: { ...input.metallb, speakers, isMixed: true } }),
  }
  t.deepEqual(planWatchers(mixed, planProbes(mixed)), ["node-1"])
  t.like(diagnose(mixed), { state: "works", metallb: "some" })
})

test("a renamed image is Troupe's if it has the flag --history-dir", (t) => {
  const isMetallb = (args: readonly string[]) =>
    selectDaemonPods([{ spec: { containers: [{ name: "speaker", image: "mirror.example/lb:1", args }] } }])[0]
      ?.isMetallb
  t.deepEqual([isMetallb([]), isMetallb(["--history-dir=/x"])], [true, false])
})

test("the webhook gets no dry run", async (t) => {
  const items = load("native", "healthy").objects.filter(({ kind }) => kind === "Pod")
  const verbs = new Set<string>()
  const request: ApiClient["request"] = async ({ verb, resource }) => {
    verbs.add(verb)
    return ok({ metadata: {}, items: resource === "pods" ? items : [] })
  }
  t.deepEqual(await checkWebhook({ request }, "metallb-system"), [])
  t.deepEqual([...verbs], ["list"])
})

test("the last line about a peer gives its state, whatever else the log has", (t) => {
  const log = [
    '2026-01-01T00:00:00Z {"op":"connect","peer":"192.0.2.1:179","error":"refused"}',
    '2026-01-01T00:00:01Z {"op":"connect","peer":"192.0.2.2","error":"refused"}',
    '2026-01-01T00:00:02Z {"event":"sessionUp","peer":"192.0.2.1:179"}',
    '2026-01-01T00:00:03Z {"peer":',
  ]
  t.deepEqual(
    parseSessionLog("n", log.join("\n")).map(({ neighbor, state }) => `${neighbor} ${state}`),
    ["192.0.2.1 Established", "192.0.2.2 cannot connect"],
  )
})

const both =
  (...changes: readonly ((recording: Recording) => Recording)[]) =>
  (recording: Recording) =>
    changes.reduce((changed, change) => change(changed), recording)

const connectingAs = (backend: Backend, trouble: Trouble) => (recording: Recording) => ({
  ...recording,
  network: load(backend, trouble).network,
})

test("before 0.14, MetalLB ignores the exclude label", (t) => {
  const change = both(replacing("v0.16.2", "v0.13.12"), connectingAs("native", "healthy"))
  t.like(replay("native", "exclude-label", change), { exitCode: 0, warnings: [] })
})

test("before 0.15, a session carries both families", (t) => {
  t.not(replay("frr-k8s", "bgp-lacks-ipv6", replacing("v0.16.2", "v0.14.8")).cause, "bgp-family-missing")
})

test("a ServiceL2Status of an earlier node is no alarm if the elected node answers", (t) => {
  const toStale = (recording: Recording): Recording => ({
    ...recording,
    objects: recording.objects.map((object) =>
      object["kind"] === "ServiceL2Status" ? JSON.parse(JSON.stringify(object).replaceAll("node-2", "node-1")) : object,
    ),
  })
  const neighbors = ["192.0.2.11", "192.0.2.12", "192.0.2.200"].map((address, i) => ({
    address,
    mac: `02:00:00:00:00:0${Math.min(i, 1)}`,
    device: "eth0",
  }))
  const resolving = (recording: Recording) => ({ ...recording, network: { ...recording.network, neighbors } })
  t.is(replay("native", "healthy", both(toStale, resolving)).exitCode, 0)
})

/** Reads the reports of a cluster whose lists of ServiceL2Statuses come from `list`. Also counts those lists. */
async function readContested(list: (round: number) => readonly (readonly [uid: string, node: string])[]) {
  let lists = 0
  const next = () => list(lists++).map(([uid, node]) => ({ metadata: { uid, labels: { "metallb.io/node": node } } }))
  const request: ApiClient["request"] = async ({ resource }) =>
    ok({ metadata: {}, items: resource === "servicel2statuses" ? next() : [] })
  const layer2 = load("native", "healthy").objects.filter(({ kind }) => kind !== "BGPPeer")
  const reports = await readMetallbReports({ request } as ApiClient, layer2, "metallb-system")
  return { count: reports?.contested.length, lists }
}

test("a ServiceL2Status that is left over is no rival", async (t) => {
  const beside = (other: string) => readContested(() => ["node-2", other].map((node, i) => [`${i}`, node]))
  const replaced = readContested((round) => [[`${round}`, "node-2"]])
  const results = await Promise.all([...["gone", "node-2", "node-1"].map(beside), replaced])
  t.deepEqual(
    results.map(({ count }) => count),
    [0, 0, 1, 1],
  )
})

test("rivals are found although most lists show no ServiceL2Status", async (t) => {
  const { count } = await readContested((round) => (round % 7 === 6 ? [[`${round}`, "node-1"]] : []))
  t.is(count, 1)
})

test("a long list of ServiceL2Statuses is read only four times", async (t) => {
  const { lists } = await readContested(() => Array.from({ length: 200 }, (_, i) => [`${i}`, "node-1"]))
  t.is(lists, 4)
})

test("an answer by layer 2 does not vouch for BGP sessions that nothing reports", (t) => {
  const toSidecar = (recording: Recording): Recording => ({
    ...replacing('"value":"frr-k8s"', '"value":"frr"')(recording),
    metallbReports: { events: [], findings: [], contested: [], ...recording.metallbReports, sessions: [] },
  })
  const { exitCode, cause, text } = replay("frr-k8s", "healthy", (recording) => toSidecar(toBoth(recording)))
  t.deepEqual([exitCode, cause], [1, undefined])
  t.regex(text.replace(/\s+/g, " "), /BGP sessions is unknown, although it answers .* vtysh/)
  for (const trouble of ["healthy", "healthy-bgp"] as const) t.is(replay("frr-k8s", trouble, toSidecar).exitCode, 0)
  for (const backend of backends) t.is(replay(backend, "healthy", toBoth).exitCode, 0)
})

test("a speaker still answers ARP while its FRR sidecar crashes", (t) => {
  const status = {
    phase: "Running",
    conditions: [{ type: "Ready", status: "False" }],
    containerStatuses: [
      { name: "speaker", ready: true },
      { name: "frr", ready: false, restartCount: 9, state: { waiting: { reason: "CrashLoopBackOff" } } },
    ],
  }
  const { exitCode, warnings } = replay("native", "healthy", (recording) => ({
    ...recording,
    objects: recording.objects.map((object) =>
      selectDaemonPods([object])[0]?.component === "speaker" ? { ...object, status } : object,
    ),
  }))
  t.is(exitCode, 0)
  t.regex(warnings.join(), /container frr has ended 9 times/)
})

test("another program's controller in the same namespace is neither MetalLB's nor Troupe's", (t) => {
  const metadata = { labels: { "app.kubernetes.io/component": "controller" } }
  const count = (name: string, image: string) =>
    selectDaemonPods([{ metadata, spec: { containers: [{ name, image }] } }]).length
  t.deepEqual(
    [count("controller", "ingress-nginx/controller:1"), count("manager", "csi:1"), count("metallb-controller", "lb:1")],
    [0, 0, 1],
  )
})

test("explain does not apply Troupe's rules for taints to MetalLB's nodes", (t) => {
  const { objects } = toClusterState(load("native", "healthy-tainted"))
  const options = { installNamespace: "metallb-system", loadBalancerClass: "", hasAllPods: true }
  const explanation = explainService(objects, "default/web", options)
  t.is(explanation?.announcements.layer2, "node-2")
  t.notRegex(JSON.stringify(explanation), /taint/)
})

test("pools of an old kind are refused, and not taken for missing", async (t) => {
  const refuse = (version: string, items: readonly Recording["objects"][number][]) =>
    refuseLegacyPools(
      { request: async () => ok({ metadata: {}, items }) },
      replacing("v0.16.2", version)(load("native", "healthy")).objects,
      "metallb-system",
    )
  await t.throwsAsync(refuse("v0.13.3", [{}]), { message: /uses AddressPools/ })
  await t.throwsAsync(refuse("v0.12.1", []), { message: /uses a ConfigMap/ })
  await t.notThrowsAsync(refuse("v0.13.3", []))
})

test("if no status confirms the announcement, the speaker is the first suspect", (t) => {
  const { exitCode, text, candidates } = replay("native", "arp-blocked", without("ServiceL2Status"))
  t.regex(candidates[0]?.text ?? "", /speaker does not report this announcement/)
  t.notThrows(() => assertAnswer("arp-blocked", exitCode, text.replace("should announce", "announces")), text)
})

test("the container names and images of another chart change no answer", (t) => {
  const change = both(
    replacing('"name":"speaker","image"', '"name":"metallb-speaker","image"'),
    replacing('"name":"controller","image"', '"name":"metallb-controller","image"'),
    replacing("quay.io/metallb/", "mirror.example:5000/"),
    replacing('"component":', '"app.kubernetes.io/component":'),
  )
  t.regex(JSON.stringify(change(load("native", "healthy"))), /"metallb-speaker"/)
  for (const trouble of listTroubles("native"))
    t.is(replay("native", trouble, change).text, replay("native", trouble).text, trouble)
})

test("the answer says so if the user may not read the sessions", async (t) => {
  const { objects } = load("native", "healthy-bgp")
  const request: ApiClient["request"] = async () => ok({ metadata: {}, items: [] })
  const open = async () => ({ ok: false, error: { message: "pods/log is forbidden" } })
  const metallbReports = await readMetallbReports({ request, open } as unknown as ApiClient, objects, "metallb-system")
  const change = (recording: Recording) => ({ ...recording, ...(metallbReports && { metallbReports }) })
  t.like(replay("native", "healthy-bgp", change), {
    exitCode: 0,
    warnings: ["MetalLB's logs of BGP sessions could not be read: pods/log is forbidden"],
  })
})

test("a native speaker's log that cannot be read does not count as free of failures", async (t) => {
  const { objects } = load("native", "healthy")
  const request: ApiClient["request"] = async () => ok({ metadata: {}, items: [] })
  const open = async () => ({ ok: false, error: { message: "the kubelet is unreachable" } })
  const metallbReports = await readMetallbReports({ request, open } as unknown as ApiClient, objects, "metallb-system")
  const change = (recording: Recording) => toBoth({ ...recording, ...(metallbReports && { metallbReports }) })
  t.like(replay("native", "healthy", change), {
    exitCode: 1,
    warnings: ["MetalLB's logs of BGP sessions could not be read: the kubelet is unreachable"],
  })
})

test("the first attempt names a rival node, because the cache may have changed by the second", async (t) => {
  async function probeOnce(trouble: Trouble) {
    const { machine, network } = load("native", trouble)
    if (network.kind !== "probed") throw new Error(`${trouble} was not probed`)
    const solicited = new Set<string>()
    const client: TestClient = {
      machine,
      connect: async () => network.connections,
      async readNeighbors(addresses, nodes) {
        for (const address of nodes) solicited.add(address)
        return network.neighbors?.filter(({ address }) => [...addresses, ...nodes].includes(address))
      },
      close() {},
    }
    const { input } = replay("native", trouble)
    const prober = new SpeakerProber([], client, new SparedPorts(), new AbortController().signal)
    return [diagnose({ ...input, network: await prober.probe(input, undefined) }).cause, solicited.size]
  }
  // Each node has two addresses.
  t.deepEqual(await probeOnce("other-node"), ["two-nodes-announce", 4])
  t.deepEqual(await probeOnce("other-host"), ["address-used-by-another-host", 4])
  t.deepEqual(await probeOnce("healthy"), [undefined, 2])
})

const withoutMetrics = (recording: Recording): Recording => ({
  ...recording,
  metallbReports: { events: [], findings: [], contested: [], sessions: [] },
})

/** Returns the exit code of `troupe status`. */
function judge(recording: Recording): number {
  const index = buildDiagnosisIndex(toClusterState(recording))
  const faults = findServiceFaults(index, index.services).map((fault) => ({ ...fault, message: fault.line }))
  return judgeFindings([...index.findings, ...faults]).exitCode
}

test("with the sidecar, status follows the metrics, and calls the sessions unknown without them", (t) => {
  const recorded = [load("frr", "healthy"), load("frr", "bgp-down")]
  t.deepEqual(recorded.map(judge), [0, 2])
  t.deepEqual(recorded.map(without("ServiceL2Status")).map(judge), [0, 2])
  t.deepEqual(recorded.map(withoutMetrics).map(judge), [1, 1])
  // A ServiceBGPStatus says nothing about the session.
  t.is(judge(withoutMetrics(load("frr-k8s", "bgp-down"))), 1)
})

const listNothing: ApiClient["request"] = async () => ok({ metadata: {}, items: [] })

test("the metrics give the sessions, the announcements and the rivals", async (t) => {
  const pages = {
    speaker: `metallb_k8s_client_config_stale_bool 1
metallb_speaker_announced{ip="192.0.2.201",node="n",protocol="layer2",service="default/dual"} 1
metallb_speaker_announced{ip="2001:db8:1::200",node="n",protocol="layer2",service="default/dual"} 1`,
    sidecar: `metallb_bgp_session_up{peer="192.0.2.1:179",vrf="default"} 1
metallb_bgp_session_up{peer="2001:db8::1:179"} 0`,
  }
  const open: ApiClient["open"] = async ({ path }) =>
    ok(Readable.from([Buffer.from(path.includes(":7473/") ? pages.sidecar : pages.speaker)]))
  t.like(await readMetallbReports({ request: listNothing, open }, load("frr", "healthy").objects, "networking"), {
    metrics: [{ isStale: true, layer2: ["default/dual"] }],
    contested: [{ service: "default/dual", nodes: ["node-1", "node-2"] }],
    sessions: [
      { neighbor: "192.0.2.1", vrf: "", state: "Established" },
      { neighbor: "2001:db8::1", vrf: "", state: "not established" },
    ],
  })
})

test("a refused metrics port is asked once, however many speakers and attempts there are", async (t) => {
  const ports: unknown[] = []
  async function open({ path }: { readonly path: string }) {
    ports.push(/:(\d+)/.exec(path)?.[1])
    return { ok: false, error: { message: "pods/proxy is forbidden" } }
  }
  const cluster = { request: listNothing, open } as unknown as ApiClient
  const read = () => readMetallbReports(cluster, load("frr", "healthy").objects, "networking")
  for (const reports of [await read(), await read()])
    t.deepEqual([reports?.metrics, reports?.sessions, reports?.findings], [undefined, [], []])
  t.deepEqual(ports, ["7473", "7472"])
})

test("without metrics, a stale configuration is the first suspect, and a cordon only if there is one", (t) => {
  const { text, candidates } = replay("frr", "invalid-configuration", (recording) => {
    const { network } = replacing("192.0.2.200", "192.0.2.212")(load("frr", "arp-blocked"))
    return { ...withoutMetrics(recording), network }
  })
  t.regex(JSON.stringify(candidates[0]), /stale .* logs lb-metallb-speaker/)
  t.notRegex(text, /cordon/)
  t.notRegex(replay("frr", "cordoned", replacing("v0.14.9", "v0.14.8")).text, /cordon/)
})

const toOldPrefix = replacing("v0.14.9", "v0.14.8")

test("a request that MetalLB has not followed is the cause, although the Service answers", (t) => {
  const requesting = (ip: string) =>
    replacing('"metallb.io/ip-allocated-from-pool":"segment"', `"metallb.io/loadBalancerIPs":"${ip}"`)
  const old = replay("frr", "healthy", both(requesting("192.0.2.209"), toOldPrefix))
  t.like(old, { exitCode: 2, cause: "request-ignored" })
  t.regex(old.line, /does not have 192.0.2.209: MetalLB v0.14.8 ignores/)
  t.regex(old.fix[0]?.text ?? "", /metallb.universe.tf/)
  t.regex(replay("frr", "healthy", requesting("192.0.2.209")).line, /192.0.2.209: the controller has not followed/)
  const lucky = replay("frr", "healthy", both(requesting("192.0.2.200"), toOldPrefix))
  t.is(lucky.exitCode, 0)
  t.regex(lucky.warnings.join(), /ignores the annotation metallb.io\/loadBalancerIPs/)
})

test("a fix names the annotation that the installed version reads", (t) => {
  const manual = replacing('"autoAssign":true', '"autoAssign":false')
  t.regex(JSON.stringify(replay("frr", "pool-full", manual).fix), /metallb.io\/address-pool/)
  t.regex(
    JSON.stringify(replay("frr", "pool-full", both(manual, toOldPrefix)).fix),
    /metallb.universe.tf\/address-pool/,
  )
})

test("ServiceLB is the cause, whatever the client sees", (t) => {
  for (const trouble of ["healthy", "node-drops"] as const)
    t.is(replay("frr", "servicelb", connectingAs("frr", trouble)).cause, "other-load-balancer")
})

test("without speakers, the commands say what is installed, and nothing about the Service", (t) => {
  const withoutSpeakers = (recording: Recording): Recording => ({
    ...recording,
    objects: without("DaemonSet")(recording).objects.filter(
      (one) => selectDaemonPods([one])[0]?.component !== "speaker",
    ),
  })
  for (const [change, pattern] of [
    [withoutSpeakers, /not fully tested because a controller was found .* but no speaker$/],
    [without("Pod", "DaemonSet", "Deployment"), /not fully tested because .* neither Troupe nor MetalLB/],
  ] as const) {
    const { exitCode, line } = replay("native", "healthy", change)
    t.regex(line, pattern)
    t.deepEqual([exitCode, judge(change(load("native", "healthy")))], [1, 1])
  }
  t.is(replay("native", "pool-full", withoutSpeakers).cause, "pool-full")
})

test("serviceSelectors are blamed for a shared address only since MetalLB 0.16.2", (t) => {
  const select = replacing('"ipAddressPools":["segment"]', '"ipAddressPools":["segment"],"serviceSelectors":[{}]')
  const share = replacing(
    '"metallb.io/ip-allocated-from-pool":',
    '"metallb.io/allow-shared-ip":"a","metallb.io/ip-allocated-from-pool":',
  )
  const diagnoseWith = (version: string) =>
    replay("native", "healthy", (recording) => replacing(":v0.16.2", version)(share(select(recording)))).text
  t.regex(diagnoseWith(":v0.16.2"), /serviceSelectors/)
  t.notRegex(diagnoseWith(":v0.16.1"), /serviceSelectors/)
})

test("a BGPAdvertisement without a peer is the cause only if the address is known to be outside the nodes' subnet", (t) => {
  const copied = {
    apiVersion: "metallb.io/v1beta1",
    kind: "BGPAdvertisement",
    metadata: { name: "copied", namespace: "metallb-system" },
    spec: { peers: ["gone"] },
  }
  const withLeftover = (recording: Recording): Recording => ({ ...recording, objects: [...recording.objects, copied] })
  const fromAfar = (recording: Recording): Recording =>
    blind({ ...recording, machine: { kind: "host", addresses: ["203.0.113.2/30"] } })

  for (const trouble of ["node-drops", "replies-lost", "wrong-interface"] as const) {
    const { cause, line } = replay("native", trouble, fromAfar)
    const found = replay("native", trouble, (recording) => withLeftover(fromAfar(recording)))
    t.deepEqual([found.cause, found.line], [cause, line], trouble)
    t.regex(found.warnings.join(), /BGPAdvertisement copied has no effect/)
  }
  t.is(replay("native", "pool-outside-subnet", withLeftover).cause, "no-bgp-peer")
})
