// `status`, `diagnose`, `top` and the page give one account of the same cluster.
import test from "ava"
import * as fc from "fast-check"
import type { SpeakerStatus } from "../../../actors/announcer/messages.ts"
import type { ClusterState } from "../../../command/admin/health/cluster-state.ts"
import { selectServices } from "../../../command/admin/connect/select-services.ts"
import { buildDiagnosisIndex } from "../../../command/admin/diagnose/diagnosis-index.ts"
import { checkWebhook, readRefusedWrites } from "../../../command/admin/health/read.ts"
import { findServiceFaults, groupServiceFaults } from "../../../command/admin/health/services.ts"
import { checkSessions, checkSpeakers } from "../../../command/admin/health/speakers.ts"
import { listSessions } from "../../../command/admin/status/node-sessions.ts"
import { describeFindings } from "../../../command/admin/health/text.ts"
import { explainService } from "../../../command/admin/planning/explain.ts"
import { describeExplanation } from "../../../command/cli/commands/explain.ts"
import { describeHistoryStart } from "../../../command/cli/history/text.ts"
import { err } from "../../../common/result.ts"
import { excludeLabel } from "../../../decisions/announcement/fitness.ts"
import type { ServiceVerdict } from "../../../decisions/announcement/service.ts"
import { findAddressWarnings } from "../../../diagnosis/address-warnings.ts"
import { diagnose } from "../../../diagnosis/diagnose.ts"
import { judgeFindings } from "../../../diagnosis/findings.ts"
import type { ApiClient } from "../../../kubernetes/client/connection/api-client.ts"
import { isObject, type JsonObject } from "../../../common/json.ts"
import { markServiceFaults } from "../../../command/ui/model/health.ts"
import { buildViewModel } from "../../../command/ui/model/build-view-model.ts"
import {
  endpoints,
  installNamespace,
  node,
  nodes,
  options,
  peer,
  pool,
  resource,
  service,
  set,
  speaker,
} from "../../support/cli/small-cluster.ts"
import { poolNamed } from "../../support/configuration.ts"
import { isNightly } from "../../support/requires.ts"
import { speaker as startSpeaker } from "../../support/speaker/harness.ts"

const nowMs = Date.parse("2026-01-01T12:00:00Z")
const ago = (seconds: number) => new Date(nowMs - 1000 * seconds).toISOString()
const own = (apiVersion: string, kind: string, name: string, rest: JsonObject): JsonObject => ({
  apiVersion,
  kind,
  metadata: { name, namespace: installNamespace },
  ...rest,
})
const pod = (component: string, nodeName: string, isReady: boolean, container: JsonObject = {}): JsonObject => ({
  ...speaker(nodeName),
  metadata: { name: `${component}-${nodeName}`, namespace: installNamespace, labels: { component } },
  status: {
    podIP: "192.0.2.9",
    conditions: [{ type: "Ready", status: isReady ? "True" : "False" }],
    containerStatuses: [{ name: component, image: "registry.example/troupe:1", ...container }],
  },
})
const session = (name: string, status: JsonObject = {}) =>
  own("troupe.dev/v1beta1", "BGPSessionState", name, {
    status: { node: name, peerName: "tor", peer: "192.0.2.1", bgpStatus: "Established", bfdStatus: "N/A", ...status },
  })
const crashed = {
  restartCount: 4,
  lastState: { terminated: { exitCode: 1, startedAt: ago(9), finishedAt: ago(5) } },
}

const withoutPods = [
  ...nodes.map((name) => node(name)),
  pool("routed", ["198.51.100.0/24"]),
  resource("BGPAdvertisement", "bgp"),
  peer("tor"),
  service("web", { ip: "198.51.100.1", pool: "routed" }),
  endpoints("web", ...nodes),
]
const healthy = [
  ...withoutPods,
  pod("controller", "n1", true),
  ...nodes.flatMap((name) => [
    pod("speaker", name, true),
    session(name),
    own("metallb.io/v1beta1", "ServiceBGPStatus", name, {
      status: { node: name, serviceName: "web", serviceNamespace: "default", peers: ["tor"] },
    }),
  ]),
]

const clocks = { histories: nodes.map((name) => ({ name, nowMs, entries: [] })) }
const around = { cluster: "", atMs: nowMs, answering: new Map(), subnets: new Map(), health: clocks }
const buildModel = (objects: readonly JsonObject[]) => buildViewModel(set(...objects), { ...options, ...around })

function assess(objects: readonly JsonObject[], more: Partial<ClusterState> = {}) {
  const state = { ...options, objects: set(...objects), hasAllPods: true, statuses: [], silent: new Map(), nowMs }
  const index = buildDiagnosisIndex({ ...state, ...clocks, ...more })
  const findings = [...index.findings, ...groupServiceFaults(findServiceFaults(index, index.services))]
  const input = index.listInputs("default/web")[0]
  if (input === undefined) throw new Error("no such Service")
  return { findings, messages: findings.map(({ message }) => message), input, diagnosis: diagnose(input) }
}

/** Each fault, as the objects that replace the healthy ones. */
const faults: Readonly<Record<string, (at: string) => JsonObject>> = {
  "the Node is NotReady": (at) => ({ ...node(at), status: { conditions: [{ type: "Ready", status: "Unknown" }] } }),
  "the speaker is in a crash loop": (at) => pod("speaker", at, true, crashed),
  "the speaker is not ready": (at) => pod("speaker", at, false),
  "the BGP session to tor (192.0.2.1) is down": (at) => session(at, { bgpStatus: "Active", failure: "refused" }),
  "the BFD session to tor is down": (at) => session(at, { bfdStatus: "down" }),
  "no controller is ready": () => pod("controller", "n1", false),
  "the configuration is invalid": () =>
    own("metallb.io/v1beta1", "ConfigurationState", "controller", { status: { errorSummary: "a bad value" } }),
}

test("a healthy cluster has no finding, and each fault gives one", (t) => {
  t.deepEqual(assess(healthy).findings, [])
  for (const [text, build] of Object.entries(faults)) {
    const { messages, findings } = assess([...healthy, build("n2")])
    t.true(messages.length === 1 && messages[0]?.includes(text), `${text}: ${messages.join("; ")}`)
    t.is(judgeFindings(findings).exitCode, 2)
  }
})

test("every finding on a Service's path is in its diagnosis, and the page lists the same findings", async (t) => {
  const anyFault = fc.tuple(fc.constantFrom(...Object.values(faults)), fc.constantFrom(...nodes))
  const property = fc.property(fc.array(anyFault, { minLength: 1, maxLength: 5 }), (chosen) => {
    const objects = [...healthy, ...chosen.map(([build, at]) => build(at))]
    const { findings, diagnosis } = assess(objects)
    const said = [...diagnosis.warnings, ...diagnosis.checks.map(({ message }) => message)]
    for (const { message, services } of findings) t.true(services !== undefined || said.includes(message), message)
    const { health } = buildModel(objects)
    t.is(health.headline, judgeFindings(findings).headline)
    t.deepEqual(
      health.problems.map(({ text }) => text.toLowerCase()),
      findings.map(({ message }) => message.toLowerCase()),
    )
  })
  await fc.assert(property, { numRuns: isNightly ? 60 : 3 })
})

test("a fault of another node or peer is no warning, and a fault of the announcing node is more than one", (t) => {
  const elsewhere = [
    resource("BGPAdvertisement", "bgp", { peers: ["tor"], nodeSelectors: [{ matchLabels: { rack: "a" } }] }),
    node("n1", { rack: "a" }),
    endpoints("web", "n1"),
    pod("speaker", "n2", false),
    {
      ...session("n1", { peerName: "other", bgpStatus: "Active" }),
      metadata: { name: "x", namespace: installNamespace },
    },
  ]
  t.deepEqual(assess([...healthy, ...elsewhere]).diagnosis.warnings, [])
  t.is(assess([...healthy, pod("speaker", "n2", true, crashed)]).diagnosis.cause, "speaker-crashes")
  const longAgo = { ...crashed, lastState: { terminated: { exitCode: 1, startedAt: ago(99), finishedAt: ago(95) } } }
  t.deepEqual(assess([...healthy, pod("speaker", "n2", true, longAgo)]).findings, [])
})

test("without a speaker nothing counts as announced, and the reason for the missing Pods is named", (t) => {
  const template = { metadata: { labels: { component: "speaker" } }, spec: { nodeSelector: { role: "edge" } } }
  const daemonSet = (desiredNumberScheduled: number) =>
    own("apps/v1", "DaemonSet", "speaker", { spec: { template }, status: { desiredNumberScheduled } })
  const refusal = own("v1", "Event", "refused", {
    involvedObject: { kind: "DaemonSet", name: "speaker" },
    message: 'Error creating: pods "speaker-x" is forbidden: violates PodSecurity "baseline:latest"',
  })
  const unpulled = nodes.map((at) => pod("speaker", at, false, { state: { waiting: { reason: "ErrImagePull" } } }))
  const cases = [
    [[daemonSet(3), refusal], [], /DaemonSet speaker cannot create Pods: forbidden: violates PodSecurity/],
    [[daemonSet(0)], [], /no node matches the nodeSelector \(role=edge\)/],
    [[daemonSet(3)], unpulled, /the image registry\.example\/troupe:1 cannot be pulled$/],
  ] as const
  for (const [workloads, pods, reason] of cases) {
    const { diagnosis } = assess([...withoutPods, ...pods], { workloads })
    t.like(diagnosis, { cause: "no-speaker", steps: [{ step: "troupe", result: "failed" }] })
    t.regex(diagnosis.line, reason)
  }
  const diagnoseWith = (event: JsonObject) => assess(withoutPods, { workloads: [daemonSet(3), event] }).diagnosis
  t.regex(diagnoseWith(refusal).fix[1]?.run ?? "", /label .*namespace metallb-system .*enforce=privileged$/)
  t.notRegex(diagnoseWith({ ...refusal, metadata: { name: "forged", namespace: "tenant" } }).line, /PodSecurity/)
  const explained = explainService(set(...withoutPods), "default/web", { ...options, hasAllPods: true })
  t.false(explained?.announcements.nodes.some(({ bgp }) => bgp.announces))
})

test("a Pod's warning Event is quoted as its last Event, and not as the cause", (t) => {
  function describeUnready(component: string, ...names: readonly string[]) {
    const involvedObject = { kind: "Pod", name: `${component}-${names.at(-1)}` }
    const workloads = [own("v1", "Event", "dns", { involvedObject, message: "no ClusterDNS" })]
    return assess([...healthy, ...names.map((at) => pod(component, at, false))], { workloads }).messages[0]
  }

  const event = '(last Event: "no ClusterDNS")'
  t.is(describeUnready("speaker", "n2"), `n2: the speaker is not ready ${event}`)
  t.is(describeUnready("speaker", ...nodes), `no speaker is ready ${event}`)
  t.is(describeUnready("controller", "n1"), `no controller is ready ${event}`)
  t.is(describeUnready("controller", "n2"), `the controller controller-n2 is not healthy ${event}`)
})

test("a Service whose address has left its pool is named while it keeps the address", (t) => {
  const { input } = assess([...healthy, pool("routed", ["203.0.113.0/24"])])
  t.regex(findAddressWarnings(input)[0]?.message ?? "", /about to move the Service, because no pool has 198.51.100.1/)
})

test("a viewer learns what a restart will cost, and after the restart sees one cause", (t) => {
  const states = nodes.map((at) => ({
    ...own("metallb.io/v1beta1", "ConfigurationState", at, { status: { errorSummary: "no such profile" } }),
    metadata: { name: `speaker-${at}`, namespace: installNamespace, labels: { "metallb.io/node-name": at } },
  }))
  const before = [...healthy, ...states, peer("second", { peerAddress: "192.0.2.2", bfdProfile: "missing" })]
  const after = [
    ...before,
    ...nodes.map((at) => pod("speaker", at, false, { state: { running: { startedAt: ago(9) } } })),
  ]
  t.regex(assess(before).messages.join("\n"), /^.*until it restarts.* the session to BGPPeer second.*$/)
  t.regex(assess(after).messages.join("\n"), /^.*has started with this error.* the session to BGPPeer second.*$/)
  const ofController = faults["the configuration is invalid"]?.("") ?? {}
  t.deepEqual(assess([...healthy, ofController]).messages, ["the configuration is invalid (a bad value)"])
  t.is(buildModel(after).health.problems.length, 1)
  t.is(buildModel(after).services[0]?.problem, undefined)
  const explained = explainService(set(...after), "default/web", { ...options, hasAllPods: true })
  t.true(explained?.announcements.nodes.every(({ bgp }) => bgp.announces))

  // The running speakers still send the route, although new ones would not.
  const untagged = resource("BGPAdvertisement", "tag", { communities: ["missing"] })
  t.regex(assess([...before, untagged]).messages.join("\n"), /^.* every route that needs BGPAdvertisement tag.*$/)
  const withdrawn = [...after, untagged].filter(({ kind }: JsonObject) => kind !== "ServiceBGPStatus")
  t.is(assess(withdrawn).diagnosis.cause, "configuration-not-in-force")
})

test("speakers that have started with an invalid pool blame the pool, and not gossip", async (t) => {
  const pools = [poolNamed("p", { addresses: ["nonsense"] })]
  const statuses: SpeakerStatus[] = []
  for (const nodeName of nodes) {
    const started = await startSpeaker({ nodeName, before: (cluster) => cluster.configure({ pools }) })
    await started.members(nodeName)
    statuses.push(await started.status())
  }
  const state = own("metallb.io/v1beta1", "ConfigurationState", "controller", { status: { errorSummary: "nonsense" } })
  const objects = [...healthy, state, pool("p", ["nonsense"]), ...nodes.map((at) => pod("speaker", at, false))]
  const { findings, messages } = assess(objects, { statuses })
  t.deepEqual(
    findings.map(({ kind }) => kind),
    ["configuration-invalid", "service-broken"],
  )
  t.regex(messages[0] ?? "", /IPAddressPool p.* so it announces nothing$/)
})

test("a source that looks ready gets a warning if the controller no longer renews its leases", (t) => {
  const status = {
    conditions: [{ type: "Ready", status: "True", reason: "UpToDate", message: "", lastTransitionTime: ago(9) }],
  }
  const source = own("troupe.dev/v1beta1", "AddressSource", "initial", { spec: { dhcp: {} }, status })
  const say = (...args: readonly string[]) => {
    const controller = { ...pod("controller", "n1", true), spec: { containers: [{ name: "controller", args }] } }
    return assess([...healthy, source, controller]).messages.join()
  }
  t.is(say("--address-sources"), "")
  t.regex(say(), /AddressSource initial: .*no lease is obtained or renewed/)
})

test("an announcement that no speaker confirms is not reported as seen", (t) => {
  const { diagnosis, findings } = assess(healthy.filter(({ kind }) => kind !== "ServiceBGPStatus"))
  t.is(diagnosis.steps.find(({ step }) => step === "announced")?.result, "unknown")
  t.is(judgeFindings(findings).exitCode, 1)
})

test("a workload that is scaled to zero is a warning, Pods that are not ready are a problem, and neither passes", (t) => {
  const notReady = { ...endpoints("web"), endpoints: [{ addresses: ["10.1.0.1"], conditions: { ready: false } }] }
  const verdicts = [endpoints("web"), notReady].map((slice) => {
    const { findings, diagnosis } = assess([...healthy, slice])
    return [judgeFindings(findings).exitCode, diagnosis.state]
  })
  t.deepEqual(verdicts, [
    [1, "broken"],
    [2, "broken"],
  ])
})

test("the warning about a Service without endpoints also has advice for one without a selector", (t) => {
  const { findings } = assess([...healthy, endpoints("web")])
  t.regex(findings[0]?.fix?.at(-1)?.text ?? "", /no selector.*EndpointSlices/)
})

test("the page gives the same warning for more idle Services than it can diagnose", (t) => {
  const many = Array.from({ length: 100 }, (_, i) => [
    node(`more-${i}`),
    service(`idle-${i}`, { ip: `198.51.100.${i + 2}`, pool: "routed" }),
  ])
  const { problems } = buildModel([...healthy, ...many.flat()]).health
  t.deepEqual(
    problems.flatMap(({ view, severity }) => (view === "services" ? severity : [])),
    ["warn"],
  )
})

test("without a client, an advertisement that has no node or no peer is a warning while the other protocol works", (t) => {
  const nowhere = { nodeSelectors: [{ matchLabels: { rack: "none" } }] }
  const others = { serviceSelectors: [{ matchLabels: { tier: "other" } }] }
  const judge = (layer2: JsonObject, bgp: JsonObject) => {
    const advertisements = [resource("L2Advertisement", "l2", layer2), resource("BGPAdvertisement", "bgp", bgp)]
    const { findings, diagnosis } = assess([...healthy, ...advertisements])
    return [judgeFindings(findings).exitCode, diagnosis.cause, /^.* has no effect/.exec(diagnosis.warnings.join())?.[0]]
  }
  t.deepEqual(judge({}, { peers: ["missing"] }), [1, undefined, "BGPAdvertisement bgp has no effect"])
  t.deepEqual(judge({}, nowhere), [1, undefined, "BGPAdvertisement bgp has no effect"])
  t.deepEqual(judge(nowhere, {}), [1, undefined, "L2Advertisement l2 has no effect"])
  for (const [layer2, bgp] of [
    [{}, {}],
    [others, {}],
    [{}, others],
    [{}, { ...others, ...nowhere }],
  ] as const)
    t.deepEqual(judge(layer2, bgp), [0, undefined, undefined])
})

test("a speaker that has just started and not yet held its election is no fault of the configuration", (t) => {
  const onlyN2 = { nodeSelectors: [{ matchLabels: { rack: "a" } }] }
  const labelled = { ...node("n2"), metadata: { name: "n2", labels: { rack: "a" } } }
  const excluded = { name: "n3", labels: { [excludeLabel]: "" } }
  for (const objects of [
    [labelled, resource("L2Advertisement", "l2", onlyN2)],
    [{ ...node("n3"), metadata: excluded }, resource("L2Advertisement", "l2")],
  ]) {
    const { input } = assess([...healthy, ...objects])
    const { layer2: { node: leader = "" } = {}, bgp, verdicts } = input.announced
    const elected = verdicts.get(leader)
    if (elected?.decision.kind !== "considered") throw new Error("no leader")
    const layer2 = { decision: { kind: "undecided" }, reasons: [{ rule: "members-unknown" }] } as const
    const starting: ServiceVerdict = { ...elected, decision: { ...elected.decision, layer2 } }
    // The leader is the only one to hold the election, or the others have already elected it.
    const others = new Map(objects[0] === labelled ? verdicts : nodes.map((name) => [name, elected]))
    const { state, cause } = diagnose({ ...input, announced: { bgp, verdicts: others.set(leader, starting) } })
    t.deepEqual([state, cause], ["unknown", undefined])
  }
})

test("the controllers say whether one leads, and the user's clock changes no finding", (t) => {
  t.regex(assess(healthy, { leader: "none" }).messages.join(), /^no controller leads/)
  t.is(judgeFindings(assess(healthy, { leader: "unconfirmed" }).findings).exitCode, 1)
  const spec = { node: "n1", renewTime: ago(2), silent: [{ node: "n3", forMilliseconds: 2_000 }], answered: ["n2"] }
  const faulty = [
    ...healthy,
    pod("speaker", "n2", true, crashed),
    own("troupe.dev/v1beta1", "SilentNodeReport", "n1", { spec }),
  ]
  for (const aheadMs of [-600_000, 0, 600_000])
    t.deepEqual(
      assess(faulty, { nowMs: nowMs + aheadMs }).findings.map(({ kind }) => kind),
      ["speaker-crashes", "speaker-down"],
    )
})

test("a CIDR with host bits gets a warning with its real range", (t) => {
  const withPool = (cidr: string) => [...healthy, pool("routed", [cidr])]
  const range = /198\.51\.100\.10\/28 means 198\.51\.100\.0-198\.51\.100\.15/
  t.regex(assess(withPool("198.51.100.10/28")).diagnosis.warnings.join(), range)
  t.deepEqual(assess(withPool("198.51.100.1/28")).diagnosis.warnings, [])
  const listNotes = (cidr: string) =>
    buildModel(withPool(cidr))
      .pools.flatMap(({ notes }) => notes)
      .join()
  t.regex(listNotes("198.51.100.10/28"), range)
  t.regex(listNotes("2001:db8::10/120"), /means 2001:db8::-2001:db8::ff/)
  t.is(listNotes("2001:DB8:0::/120"), "")
})

test("the sessions of a speaker that is down count, even without their objects", (t) => {
  const objects = [
    ...healthy.filter(({ kind }) => kind !== "BGPSessionState"),
    session("n1"),
    session("n3"),
    pod("speaker", "n2", false),
  ]
  t.like(buildModel(objects).health.counts.at(-1), { text: "2/3 BGP sessions up", severity: "bad" })
})

test("the sessions of a node without a speaker Pod count only if it should have one", (t) => {
  const objects = set(...healthy, node("n4", { edge: "yes" }), node("n5"))
  const count = (desiredNumberScheduled: number, nodeSelector = {}) => {
    const spec = { template: { ...speaker(""), spec: { nodeSelector } } }
    const workloads = [own("apps/v1", "DaemonSet", "speaker", { spec, status: { desiredNumberScheduled } })]
    return buildViewModel(objects, { ...options, ...around, health: { ...clocks, workloads } }).health.counts.at(-1)
  }
  t.like(count(5), { text: "3/5 BGP sessions up", severity: "bad" })
  t.like(count(1, { edge: "yes" }), { text: "3/4 BGP sessions up", severity: "bad" })
  t.like(count(3), { text: "3/3 BGP sessions up", severity: "plain" })
})

test("no annotation adds a line to an explanation", (t) => {
  for (const name of ["address-pool", "allow-shared-ip", "loadBalancerIPs", "ip-allocated-from-pool"])
    for (const request of [{}, { "metallb.io/loadBalancerIPs": "198.51.100.7" }])
      for (const status of [{}, { ip: "198.51.100.1" }]) {
        const annotations = { ...request, [`metallb.io/${name}`]: "x\nforged" }
        const explained = explainService(
          set(...healthy, service("web", { ...status, annotations })),
          "default/web",
          options,
        )
        t.notRegex(explained ? describeExplanation(explained) : "forged", /^\s*forged/m)
      }
})

test("addresses that Troupe ignores get a warning if they seem meant for it", (t) => {
  const foreign = { loadBalancerClass: "gateway.example/controller" }
  const asks = { "metallb.io/loadBalancerIPs": "203.0.113.1" }
  const messagesOf = (more: Parameters<typeof service>[1]) => assess([...healthy, service("web", more)]).messages.join()
  t.regex(messagesOf({ spec: foreign, ip: "198.51.100.1" }), /is in a pool, .*--lb-class\. The class cannot be edited/)
  t.regex(messagesOf({ spec: foreign, annotations: asks }), /has a MetalLB annotation/)
  t.is(messagesOf({ spec: foreign, ip: "203.0.113.1" }), "")
  t.is(messagesOf({ spec: foreign, ip: "203.0.113.1", annotations: asks, pool: "theirs" }), "")
  const withExternal = (address: string) => ({ ip: "198.51.100.1", spec: { externalIPs: [address] } })
  t.regex(messagesOf(withExternal("198.51.100.9")), /does not announce spec\.externalIPs \(198\.51\.100\.9\)/)
  t.is(messagesOf(withExternal("198.51.100.1")) + messagesOf(withExternal("203.0.113.1")), "")
  const { fix } = assess([...healthy, service("web", withExternal("203.0.113.1"))]).diagnosis
  t.regex(fix[0]?.text ?? "", /first .* advertised pool .*metallb\.io\/loadBalancerIPs.* gives up its current address/)
})

test("the dry run tells an unreachable webhook from a denial and from a missing permission", async (t) => {
  const check = (status: number, message: string) => {
    const request: ApiClient["request"] = async () => err({ kind: "refused", status, reason: "", message })
    return checkWebhook({ request }, installNamespace)
  }
  const cut = await check(500, 'failed calling webhook "a": failed to call webhook: Post "https://b": i/o timeout')
  t.regex(describeFindings(cut, 200), /\(i\/o timeout\)[^]*9443[^]*NO_PROXY[^]*crds\.validationFailurePolicy/)
  const withoutController = assess([...healthy, pod("controller", "n1", false)], { findings: cut }).findings
  const others = ["x509: certificate signed by unknown authority", 'no endpoints available for service "b"']
  const unblocked = await Promise.all(others.map((error) => check(500, `failed calling webhook "a": ${error}`)))
  for (const findings of [withoutController, ...unblocked]) {
    t.regex(describeFindings(findings, 200), /cannot call the webhook/)
    t.notRegex(describeFindings(findings, 200), /firewall|proxy/)
  }
  const dead = { ...node("n2"), status: { conditions: [{ type: "Ready", status: "Unknown" }] } }
  const beside = assess([...healthy, pod("controller", "n1", true), pod("controller", "n2", true), dead], {
    findings: cut,
  })
  t.regex(describeFindings(beside.findings, 400), /controller-n2 is on n2, which is down[^]*Repeat a change/)
  t.notRegex(describeFindings(beside.findings, 400), /no pool|validation|firewall/)
  t.deepEqual(await check(403, 'admission webhook "a" denied the request: overlap'), [])
  const forbidden = await check(403, "communities.metallb.io is forbidden")
  t.is(judgeFindings(forbidden).exitCode, 0)
  t.regex(describeFindings(forbidden, 80), /^Not checked with your permissions:\n {2}The webhook/)
})

test("the fix for a crash loop shows the log of the run that crashed", (t) => {
  for (const component of ["speaker", "controller"]) {
    const [finding] = assess([...healthy, pod(component, "n1", true, crashed)]).findings
    t.is(finding?.fix?.[0]?.run, `kubectl -n metallb-system logs ${component}-n1 -c ${component} --previous --tail=20`)
  }
})

test("the fix for IPv6 forwarding first protects the routes that the node has learned", (t) => {
  const notForwarding = [{ family: "ipv6", interface: "eth0", services: [] }]
  const status = { node: "n1", synced: true, gossip: "off", configuration: {}, conflicts: [], notForwarding }
  const text = describeFindings(
    checkSpeakers({ statuses: [status as unknown as SpeakerStatus], silent: new Map() }),
    400,
  )
  t.regex(text, /first change \S+accept_ra from 1 to 2.*Then set .*forwarding/)
  t.notRegex(text, /sysctl -w/)
})

test("a missing resource is to be created only after the webhook's repair", (t) => {
  const cut = { kind: "webhook-unreachable", result: "failed", message: "cut", fix: [{ text: "Open 9443" }] } as const
  for (const missing of ["IPAddressPool", "BGPAdvertisement", "BGPPeer"]) {
    const objects = [
      ...healthy.filter(({ kind }) => kind !== missing),
      ...(missing === "IPAddressPool" ? [service("web")] : []),
    ]
    const { fix } = assess(objects, { findings: [cut] }).diagnosis
    t.regex(fix.map(({ text }) => text).join(), new RegExp(`^Open 9443,When .* create .*${missing}`))
  }
})

test("an Event counts only in its Service's namespace, and is quoted, not recommended", (t) => {
  const pending = { ...service("web"), metadata: { name: "web", namespace: "default", uid: "u" } }
  const diagnoseWith = (namespace: string) => {
    const fields = { reason: "StatusWriteRefused", message: 'x". Run this', involvedObject: { uid: "u" } }
    const event = own("v1", "Event", "x", { ...fields, metadata: { name: "x", namespace } })
    return assess([...healthy, pending], { workloads: [event] }).diagnosis
  }
  t.notRegex(JSON.stringify(diagnoseWith("tenant")), /Run this/)
  t.is(diagnoseWith("default").reason, 'an Event says "x\\". Run this"')
  t.notRegex(JSON.stringify(diagnoseWith("default").fix), /message|Run this/)
})

test("the Event in which MetalLB's controller reports its failure is the headline", (t) => {
  const containers = [{ name: "controller", image: "quay.io/metallb/controller:v0.15.2" }]
  const controller = { ...pod("controller", "n1", true), spec: { nodeName: "n1", containers } }
  const pending = { ...service("web"), metadata: { name: "web", namespace: "default", uid: "u" } }
  const diagnoseWith = (namespace: string) => {
    const events = [
      { metadata: { namespace }, reason: "AllocationFailed", message: "no IPs", involvedObject: { uid: "u" } },
    ]
    const metallbReports = { events, sessions: [], contested: [], findings: [] }
    return assess([...healthy, controller, pending], { metallbReports }).diagnosis
  }
  t.is(diagnoseWith("default").reason, 'the Event AllocationFailed says "no IPs"')
  t.notRegex(JSON.stringify(diagnoseWith("tenant")), /no IPs/)
})

test("a user who may not list Events is told that a refused status write could not be checked", async (t) => {
  const request: ApiClient["request"] = async () => err({ kind: "refused", status: 403, reason: "", message: "" })
  const pending = { kind: "Service", metadata: { namespace: "shop" }, spec: { type: "LoadBalancer" } }
  const { findings } = await readRefusedWrites({ request }, [pending])
  t.regex(describeFindings(findings, 200), /^Not checked with your permissions:\n.*list events in namespace shop/)
  t.deepEqual((await readRefusedWrites({ request }, [])).findings, [])
})

test("diagnose names the port if a node does not return the router's BFD Echo packets", (t) => {
  const bgp = { name: "tor", address: "192.0.2.1", state: "established", transport: {} }
  const status = { node: "n2", sessions: [bgp], bfd: [{ peer: bgp.address, state: "up", refusesEcho: true }] }
  const sessions = listSessions([status as unknown as SpeakerStatus], [])
  const { warnings } = diagnose({ ...assess(healthy).input, sessions })
  t.regex(warnings.join(), /n2 did not return the Echo packets of tor.*UDP port 3785/)
})

test("status names frr-k8s and the remedy if BFD's port is taken, also if the router refuses BGP", (t) => {
  for (const state of ["established", "active"]) {
    const bgp = { name: "tor", address: "192.0.2.1", state, transport: {} }
    const status = { node: "n2", sessions: [bgp], bfd: [{ peer: bgp.address, state: "down", portTaken: true }] }
    const findings = checkSessions(listSessions([status as unknown as SpeakerStatus], []))
    const [first, ...others] = findings.filter(({ kind }) => kind === "bfd-down")
    t.is(first?.message, "the BFD session to tor is down on n2, because another program has the BFD port")
    t.regex(first?.fix?.[0]?.text ?? "", /frr-k8s .* ConfigMap troupe-share-bfd-ports/)
    t.deepEqual(others, [])
  }
})

test("what has ended takes one line, and only what recurs is a warning, below the present faults", (t) => {
  const diagnoseAfter = (...timesMs: readonly number[]) => {
    const entries = timesMs.map((atMs) => ({ type: "session-down", peer: "tor", address: "192.0.2.1", atMs }) as const)
    const histories = nodes.map((name) => ({ name, nowMs: 0, entries }))
    return assess([...healthy, pod("controller", "n1", false)], { histories }).diagnosis
  }
  const { warnings, past } = diagnoseAfter(-9_000)
  t.deepEqual(
    [warnings, past],
    [["no controller is ready"], "Last disruption: 9s ago. See: troupe history default/web"],
  )
  t.deepEqual(diagnoseAfter(-29_000, -19_000, -9_000).warnings, [
    "no controller is ready",
    "n1, n2 and n3 lost a BGP session 3 times, last 9s ago",
  ])
})

test("a failed attempt to share a full pool's address is not answered with more addresses", (t) => {
  const key = (value: string) => ({ annotations: { "metallb.io/allow-shared-ip": value } })
  const judge = (holder: Parameters<typeof service>[1], own: Parameters<typeof service>[1]) => {
    const full = [pool("routed", ["198.51.100.1/32"]), service("holder", { ip: "198.51.100.1", ...holder })]
    const { cause, fix } = assess([...healthy, ...full, service("web", own)]).diagnosis
    return [cause, /Add addresses/.test(JSON.stringify(fix))]
  }
  const local = { spec: { externalTrafficPolicy: "Local", selector: { app: "web" }, ports: [{ port: 81 }] } }
  t.deepEqual(judge(key("a"), key("a")), ["port-in-use", false])
  t.deepEqual(judge(key("a"), { ...key("a"), ...local }), ["shared-address-other-pods", false])
  t.deepEqual(judge(key("b"), key("a")), ["pool-full", false])
  t.deepEqual(judge({}, {}), ["pool-full", true])
})

test("a Service keeps its past when it loses its address, but not when it is deleted", (t) => {
  const about = { service: "default/web", ips: ["198.51.100.1"] } as const
  const countPast = (more: { readonly deleted?: true }) => {
    const entries = [
      { ...about, type: "address-released", atMs: -9_000, ...more },
      { ...about, type: "announcement-ended", protocol: "layer2", atMs: -8_000 },
      { ...about, type: "address-assigned", atMs: -7_000 },
    ] as const
    return assess(healthy, { histories: [{ name: "n1", nowMs: 0, entries }] }).input.disruptions.length
  }
  t.deepEqual([countPast({}), countPast({ deleted: true })], [1, 0])
})

test("the history says where its records begin, and whose begin later", (t) => {
  const starts = (...times: readonly number[]) =>
    describeHistoryStart(times.map((oldestMs, i) => ({ name: `n${i}`, oldestMs })))
  t.regex(starts(0, 1_000) ?? "", /^The records begin at [\d :.-]+\.$/)
  t.regex(starts(0, 600_000) ?? "", /those of n1 begin later\.$/)
})

/** Yields copies of `value` in which one field or item, at any depth, has another type. */
function* damage(value: unknown): Iterable<unknown> {
  yield* [null, 7, "text", {}, [null]]
  if (Array.isArray(value))
    for (const [i, item] of value.entries()) for (const other of damage(item)) yield value.with(i, other)
  else if (isObject(value))
    for (const [key, field] of Object.entries(value))
      for (const other of damage(field)) yield { ...value, [key]: other }
}

test("a value of the wrong type in the files of `explain --state` throws nothing", (t) => {
  const spec = {
    nodeName: "n1",
    nodeSelector: { rack: "a" },
    initContainers: [],
    containers: [{ name: "speaker", args: ["--port", "1"] }],
  }
  const status = { conditions: [{ type: "ReplicaFailure", status: "True", message: "quota" }] }
  const warning = { involvedObject: { kind: "Pod", name: "speaker-n1" }, lastTimestamp: ago(1), message: "failed" }
  const unready = pod("speaker", "n1", false)
  const others = [...withoutPods, unready, own("v1", "Event", "older", warning)]
  for (const object of [
    { ...unready, spec },
    pod("speaker", "n1", false, crashed),
    pod("speaker", "n1", false, { state: { waiting: { reason: "Error", message: "no volume" } } }),
    { ...node("n1"), status: { conditions: [{ type: "Ready", status: "False", message: "off" }] } },
    own("apps/v1", "DaemonSet", "speaker", { spec: { template: { spec } }, status }),
    own("v1", "Event", "newer", warning),
    service("web", { ip: "198.51.100.1", pool: "routed" }),
    endpoints("web", "n1"),
  ])
    for (const damaged of [...damage(object)].filter(isObject))
      t.notThrows(() => {
        assess([...others, damaged])
        selectServices([...others, damaged], "198.51.100.1", {}, "default")
      }, JSON.stringify(damaged))
})

test("the details of a Service have its own command, although another Service has the same warning", (t) => {
  const keys = ["default/web", "shop/web"]
  const toFix = (key: string) => [{ run: `troupe diagnose ${key}` }]
  const faults = keys.map(
    (key) =>
      ({ kind: "service-idle", result: "warning", service: key, line: key, reason: "same", fix: toFix(key) }) as const,
  )
  const [model] = buildModel(healthy).services
  const services = model ? keys.map((key) => ({ ...model, key })) : []
  const findings = groupServiceFaults(faults)
  t.is(findings.length, 1)
  t.deepEqual(
    markServiceFaults(services, findings).map(({ fault }) => fault?.fix),
    keys.map(toFix),
  )
})
