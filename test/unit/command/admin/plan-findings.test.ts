// A plan compares what is configured, and says what `troupe diagnose` would say afterwards.
import test from "ava"
import { buildDiagnosisIndex } from "../../../../command/admin/diagnose/diagnosis-index.ts"
import { parseManifests } from "../../../../command/admin/manifests/parse.ts"
import { planChanges } from "../../../../command/admin/planning/plan.ts"
import { describePlan } from "../../../../command/admin/planning/text.ts"
import type { JsonObject } from "../../../../common/json.ts"
import { diagnose } from "../../../../diagnosis/diagnose.ts"
import {
  applied,
  endpoints,
  machines,
  manifest,
  options,
  peer,
  pool,
  resource,
  service,
  set,
} from "../../../support/cli/small-cluster.ts"

const lan = pool("lan", ["10.0.0.0/24"])
const layer2 = (spec: JsonObject = {}) => resource("L2Advertisement", "l2", spec)
const selecting = { selector: { app: "web" } }
const web = (annotations = {}) => service("web", { ip: "10.0.0.1", pool: "lan", annotations, spec: selecting })
const plan = (present: readonly JsonObject[], ...manifests: readonly JsonObject[]) =>
  planChanges(set(...machines, ...present.map(applied)), manifests.map(manifest), options)
const describe = (...args: Parameters<typeof plan>) =>
  describePlan(plan(...args))
    .services.flatMap(({ rows }) => rows.map(({ title, text }) => `${title}|${text}`))
    .join("\n")

const unready = {
  ...endpoints("web"),
  endpoints: [{ addresses: ["10.1.0.1"], nodeName: "n1", conditions: { ready: false } }],
}
for (const [what, slices] of Object.entries({
  "no EndpointSlice": [],
  "no Pod": [endpoints("web")],
  "no ready Pod": [unready],
}))
  test(`a Service with ${what} is listed if it loses its advertisement, and only then`, (t) => {
    const present = [lan, layer2(), web(), ...slices]
    t.regex(
      describe(present, layer2({ ipAddressPools: ["other"] })),
      /layer 2\|n\d -> none[^]*no advertisement selects pool lan[^]*assumes one/,
    )
    t.deepEqual(plan(present, layer2({ ipAddressPools: ["lan"] })).services, [])
  })

test("a misspelled annotation is named when it is added, and not again", (t) => {
  const typo = { "metallb.io/loadBalancerIP": "10.0.0.5" }
  const named = /warning\|the annotation "metallb.io\/loadBalancerIP" is unknown/
  t.regex(describe([lan, layer2()], service("web", { annotations: typo, spec: selecting })), named)
  t.regex(describe([lan, layer2(), web()], web(typo)), named)
  t.deepEqual(plan([lan, layer2(), web(typo)], web({ ...typo, other: "x" })).services, [])
})

test("a new Service that nothing will announce gets no node, and the cause", (t) => {
  t.regex(describe([lan], service("web", { spec: selecting })), /warning\|.*no advertisement selects pool lan/)
  const manual = describe([lan, layer2()], service("web"))
  t.regex(manual, /warning\|.*has no selector and no endpoints/)
  t.notRegex(manual, /layer 2/)
  t.regex(describe([lan, layer2()], service("web"), endpoints("web", "n1")), /layer 2\|none -> n\d/)
})

test("an advertisement without effect is named, although no announcement changes", (t) => {
  t.regex(
    describe([lan, layer2(), web()], resource("BGPAdvertisement", "bgp")),
    /warning\|BGPAdvertisement bgp has no effect/,
  )
})

test("corrected interfaces are a change", (t) => {
  const present = [lan, layer2({ interfaces: ["eht0"] }), web(), endpoints("web", "n1")]
  t.regex(describe(present, layer2()), /layer 2\|interfaces eht0 -> all/)
  t.regex(describe(present, layer2({ interfaces: ["eth0"] })), /layer 2\|interfaces eht0 -> eth0/)
})

test("a request for three addresses gets the advice of diagnose", (t) => {
  const three = { "metallb.io/loadBalancerIPs": "10.0.0.1,10.0.0.2,10.0.0.3" }
  t.regex(describe([lan], service("web", { annotations: three })), /troupe\.dev\/additional-ips/)
  t.regex(plan([lan, web()], web(three)).errors[0]?.text ?? "", /troupe\.dev\/additional-ips/)
})

const used = { ...lan, status: { assignedIPv4: 1, availableIPv4: 255 } }
const overlapping = pool("extra", ["10.0.0.128/25", "10.0.1.0/24"])

test("while an overlapping pool is stored, the plan starts from the pools in effect, and blames the other", (t) => {
  const present = [used, overlapping, layer2(), web()]
  const { services, errors } = plan(present, service("new", { spec: selecting }))
  t.like(services, [{ service: "default/new", addresses: { after: ["10.0.0.0"] }, pending: undefined }])
  t.deepEqual(
    errors.map(({ object }) => object),
    ["IPAddressPool metallb-system/extra"],
  )
  t.like(plan(present, pool("extra", ["10.0.1.0/24"])), { valid: true, services: { length: 0 } })
})

test("the overlapping pool is blamed only for the Services that wait for it", (t) => {
  const findCause = (name: string, value: string) => {
    const objects = set(
      ...machines,
      used,
      overlapping,
      web(),
      service("new", { annotations: { [`metallb.io/${name}`]: value } }),
    )
    const state = { ...options, objects, hasController: true, statuses: [], silent: new Map(), nowMs: 0 }
    return buildDiagnosisIndex(state).listInputs("default/new").map(diagnose)[0]?.cause
  }
  t.is(findCause("loadBalancerIPs", "10.0.0.1"), "address-taken")
  t.is(findCause("loadBalancerIPs", "10.9.9.9"), "address-in-no-pool")
  t.is(findCause("address-pool", "other"), "pool-unknown")
  t.is(findCause("loadBalancerIPs", "10.0.1.1"), "pools-invalid")
  t.is(findCause("address-pool", "extra"), "pools-invalid")
})

test("an object before its new Namespace is refused, unless the saved objects have no Namespace at all", (t) => {
  const namespace = (name: string) => ({ apiVersion: "v1", kind: "Namespace", metadata: { name } })
  const shop = { ...service("web"), metadata: { name: "web", namespace: "shop" } }
  t.regex(plan([lan, namespace("default")], shop, namespace("shop")).errors[0]?.text ?? "", /Put the Namespace first/)
  t.true(plan([lan, namespace("default")], namespace("shop"), shop).valid)
  t.true(plan([lan, namespace("shop")], shop, namespace("shop")).valid)
  t.true(plan([lan], shop, namespace("shop")).valid)
})

test("a note on a BGPPeer is printed only if the change concerns that peer", (t) => {
  const { metadata, ...rest } = peer("tor")
  const annotations = { "troupe.dev/peer-address-from": "label:example.com/tor" }
  const tor = { ...rest, metadata: { ...(metadata as JsonObject), annotations } }
  t.regex(plan([lan], tor).notes.join(), /BGPPeer tor has no session/)
  t.notRegex(plan([lan, tor], layer2()).notes.join(), /BGPPeer tor/)
})

test("a file of comments is skipped beside other manifests, and an empty one never is", (t) => {
  const [comments, empty] = [
    { name: "later.yaml", text: "# nothing yet\n" },
    { name: "built.yaml", text: "\n" },
  ]
  const pools = { name: "pools.yaml", text: JSON.stringify(lan) }
  t.like(parseManifests([comments, pools]), { skipped: ["later.yaml"], unchecked: { length: 0 } })
  t.like(parseManifests([comments]).unchecked, [{ file: "later.yaml" }])
  t.like(parseManifests([empty, pools]).unchecked, [{ file: "built.yaml" }])
})

test("a peer is promised only the routes of the families that its session carries", (t) => {
  const spec = { ...selecting, ipFamilies: ["IPv4", "IPv6"], clusterIPs: ["10.96.0.7", "fd00::7"] }
  const dual = {
    ...service("web", { pool: "lan", spec: { ...spec, ipFamilyPolicy: "RequireDualStack" } }),
    status: { loadBalancer: { ingress: [{ ip: "10.0.0.1" }, { ip: "2001:db8::1" }] } },
  }
  const present = [pool("lan", ["10.0.0.0/24", "2001:db8::/120"]), resource("BGPAdvertisement", "bgp", {}), dual]
  const listStarts = (...args: Parameters<typeof plan>) =>
    plan(...args).services.flatMap(({ announcements }) => announcements.bgp.starts.map(({ prefix }) => prefix))
  t.deepEqual(listStarts(present, peer("tor")), ["10.0.0.1/32"])
  t.deepEqual(listStarts([...present, peer("tor")], peer("tor", { dualStackAddressFamily: true })), ["2001:db8::1/128"])
})

test("a second BGPPeer for a router is named when it is added, and not again", (t) => {
  const named = /BGPPeers tor and twin both connect to 192\.0\.2\.1/
  t.regex(plan([lan, peer("tor")], peer("twin")).notes.join(), named)
  t.notRegex(plan([lan, peer("tor"), peer("twin")], layer2()).notes.join(), named)
})
