import test from "ava"
import { planChanges } from "../../../../command/admin/planning/plan.ts"
import { getObjectAt, type JsonObject } from "../../../../common/json.ts"
import {
  applied,
  endpoints,
  installNamespace,
  machines,
  manifest,
  options,
  peer,
  pool,
  resource,
  service,
  set,
} from "../../../support/cli/small-cluster.ts"

const web = service("web", { ip: "10.0.0.1", pool: "lan" })
const lan = pool("lan", ["10.0.0.0/24"])
const cluster = [...machines, lan, web, endpoints("web", "n1")]
const plan = (present: readonly JsonObject[], manifests: readonly JsonObject[], hasSecrets = false) =>
  planChanges(set(...cluster, ...present.map(applied)), manifests.map(manifest), { ...options, hasSecrets })
const risks = (...args: Parameters<typeof plan>) => plan(...args).services.flatMap((change) => change.risks ?? "other")

const layer2 = (spec: JsonObject, name = "l2") => resource("L2Advertisement", name, spec)
const bgp = (spec: JsonObject = {}, name = "bgp") => resource("BGPAdvertisement", name, spec)

test("a Service is at risk if a node stops answering on an interface, and not if it adds one", (t) => {
  const on = (...interfaces: string[]) => [layer2({ interfaces })]
  t.deepEqual(risks(on(), on("ens18")), ["only ens18 will answer, and `troupe plan` cannot see the nodes' interfaces"])
  t.is(risks(on("eth0", "eth1"), on("eth1")).length, 1)
  for (const wider of [on("eth1", "eth0"), on(), [layer2({ interfaces: ["eth1"] }, "second")]])
    t.deepEqual(risks(on("eth0"), wider), ["other"])
  t.deepEqual(risks(on("eth0", "eth1"), on("eth1", "eth0")), [])
})

test("a changed BGPPeer puts only the Services at risk whose routes it carries, and its password is not shown", (t) => {
  const present = [bgp({ peers: ["tor", "six"] }), peer("tor"), peer("idle"), peer("six", { peerAddress: "fd00::1" })]
  const planned = plan(present, [peer("tor", { password: "hunter2" })])
  t.regex(planned.services[0]?.risks?.join() ?? "", /^BGPPeer tor changes its password, /)
  t.notRegex(JSON.stringify(planned), /hunter2/)
  const others = [peer("idle", { password: "new" }), peer("six", { peerAddress: "fd00::1", password: "new" })]
  t.deepEqual(risks(present, others), [])
})

test("a new label, a default that is spelled out, and another spelling are no risk", (t) => {
  const tor = (more: JsonObject) => peer("tor", { bfdProfile: "fast", ...more })
  const present = [lan, layer2({}), bgp(), tor({ holdTime: "90s" }), resource("BFDProfile", "fast")]
  const labeled = [...present, web].map((object) => ({
    ...object,
    metadata: { ...getObjectAt(object, "metadata"), labels: { team: "network" } },
  }))
  const spelled = [
    tor({ holdTime: "1m30s", peerPort: 179, disableMP: false }),
    resource("BFDProfile", "fast", { receiveInterval: 300, echoMode: false }),
    bgp({ aggregationLength: 32 }),
    bgp({}, "second"),
  ]
  for (const manifests of [labeled, spelled]) t.like(plan(present, manifests), { valid: true, unchanged: 1 })
})

test("a Service with another selector is at risk", (t) => {
  const selecting = service("web", { spec: { selector: { app: "typo" } } })
  t.deepEqual(risks([layer2({})], [selecting]), ["the Service's selector changes, and may match no ready Pod"])
})

const secret = (password: string, more: JsonObject = {}) => ({
  apiVersion: "v1",
  kind: "Secret",
  metadata: { name: "md5", namespace: installNamespace },
  type: "kubernetes.io/basic-auth",
  stringData: { password },
  ...more,
})
const tor = peer("tor", { passwordSecret: { name: "md5" } })

test("a passwordSecret must exist, and its new password is a risk", (t) => {
  t.like(plan([], [tor], true).errors, [{ object: "BGPPeer metallb-system/tor", field: "passwordSecret" }])
  t.true(plan([], [tor, secret("old")], true).valid)
  t.true(plan([], [tor]).valid, "the Secrets are unknown")

  const present = [bgp(), tor, secret("", { stringData: undefined, data: { password: btoa("old") } })]
  t.deepEqual(risks(present, [secret("old")], true), [])
  t.deepEqual(risks(present, [secret("ENC[AES256_GCM,data:…]", { sops: {} })], true), [])
  t.regex(risks(present, [secret("new")], true).join(), /changes its password/)
  t.regex(risks([bgp(), tor], [secret("new")]).join(), /cannot read the present one/)
})

test("a password that only moves into a Secret is no risk", (t) => {
  const present = [bgp(), peer("tor", { password: "old" })]
  t.deepEqual(risks(present, [secret("old"), tor], true), [])
  t.regex(risks(present, [secret("new"), tor], true).join(), /changes its password/)
})

test("a Secret that is encrypted with SOPS is no risk for a user who may not read Secrets", (t) => {
  const { services, notes } = plan([bgp(), tor], [secret("ENC[AES256_GCM,data:…]", { sops: {} })])
  t.deepEqual(services, [])
  t.regex(notes.join(), /SOPS/)
})

test("a Service that leaves Troupe's class with its type is listed", (t) => {
  const loadBalancerClass = "example.com/troupe"
  const classed = applied(service("web", { ip: "10.0.0.1", pool: "lan", spec: { loadBalancerClass } }))
  const internal = manifest(service("web", { spec: { type: "ClusterIP" } }))
  const { services } = planChanges(set(...cluster, classed), [internal], { ...options, loadBalancerClass })
  t.like(services, [{ addresses: { before: ["10.0.0.1"], after: [] } }])
  t.deepEqual(planChanges(set(...cluster, classed), [internal], options).services, [], "the class is another's")
})

test("the ports that the API server completes do not make a Service a changed one", (t) => {
  const listening = (port: JsonObject) => service("web", { ip: "10.0.0.1", pool: "lan", spec: { ports: [port] } })
  const stored = listening({ port: 80, protocol: "TCP", targetPort: 80, nodePort: 30_080 })
  const change = (port: JsonObject) => plan([stored], [listening(port)]).objects[0]?.change
  t.deepEqual([{ port: 80 }, { port: 80, targetPort: 81 }].map(change), ["none", "change"])
})

test("an unchanged manifest with an empty key is valid, because kubectl has dropped the key", (t) => {
  t.like(plan([layer2({})], [layer2({ interfaces: null })]), { valid: true, objects: [{ change: "none" }] })
})

test("Helm may drop a field of an object that it took over from kubectl, whichever wrote last", (t) => {
  const selecting = { namespaceSelectors: [{ matchLabels: { team: "shop" } }] }
  const shop = { apiVersion: "v1", kind: "Namespace", metadata: { name: "shop", labels: { team: "shop" } } }
  const wanted = pool("lan", ["10.0.0.0/24"], { serviceAllocation: selecting })
  const planAfter = (helmTime: string) => {
    const annotation = { "f:kubectl.kubernetes.io/last-applied-configuration": {} }
    const managedFields = [
      ["kubectl-client-side-apply", "2026-02-01T00:00:00Z", { "f:metadata": { "f:annotations": annotation } }],
      ["helm", helmTime, { "f:spec": { "f:serviceAllocation": { "f:namespaces": {} } } }],
    ].map(([manager, time, fieldsV1]) => ({ manager, operation: "Update", time, fieldsV1 }))
    const stored = {
      ...pool("lan", ["10.0.0.0/24"], { serviceAllocation: { ...selecting, namespaces: ["default"] } }),
      metadata: { ...getObjectAt(applied(wanted), "metadata"), managedFields },
    }
    return planChanges(set(...cluster, shop, stored), [manifest(wanted)], options).services
  }
  for (const helmTime of ["2026-01-01T00:00:00Z", "2026-03-01T00:00:00Z"])
    t.regex(planAfter(helmTime)[0]?.risks?.join() ?? "", /depends on whether/)
})

const [fixed, smaller] = [pool("fixed", ["10.0.0.0/25"]), pool("lan", ["10.0.0.128/25"])]

test("the webhook refuses a pool that overlaps until a later manifest, and the plan names the order that it admits", (t) => {
  const planned = plan([], [fixed, smaller])
  t.like(planned, { valid: false, objects: [{ change: "refused" }, { change: "change" }] })
  t.like(planned.services, [{ addresses: { after: ["10.0.0.128"] } }])
  t.regex(planned.notes.join(), /order: IPAddressPool metallb-system\/lan, then IPAddressPool metallb-system\/fixed\./)
  t.true(plan([], [smaller, fixed]).valid)
  t.deepEqual(plan([], [fixed]).notes, [], "no order helps")
})

test("a Service is at risk if it loses its address between two manifests, but not while its pool is split", (t) => {
  const requesting = service("web", { ip: "10.0.0.1", pool: "lan", spec: { loadBalancerIP: "10.0.0.1" } })
  const closed = pool("lan", ["10.0.0.0/24"], { serviceAllocation: { namespaces: ["shop"] } })
  t.deepEqual(risks([requesting], [closed, lan]), [
    "one manifest takes 10.0.0.1 away, and the Service gets it back only if a later one is admitted",
  ])
  t.deepEqual(risks([requesting], [smaller, lan]), [], "the files have the pool twice")

  for (const present of [[], [requesting]]) t.deepEqual(plan([...present, layer2({})], [smaller, fixed]).services, [])
})

test("one note names the kinds that are not judged, and their objects are not called new", (t) => {
  const object = (apiVersion: string, kind: string, name = "web") => ({ apiVersion, kind, metadata: { name } })
  const unread = [
    object("apps/v1", "Deployment"),
    object("apps/v1", "Deployment", "second"),
    object("helm.toolkit.fluxcd.io/v2", "HelmRelease"),
    object("longhorn.io/v1beta2", "Node", "n1"),
    { ...secret("x", { sops: {} }), metadata: { name: "md5", namespace: "shop" } },
  ]
  for (const present of [[], unread.slice(0, 1)]) {
    const { objects, notes } = plan(present, [...unread, lan], true)
    t.deepEqual(objects, [{ object: "IPAddressPool metallb-system/lan", change: "none" }])
    t.deepEqual(notes, ["this plan does not judge these kinds: Deployment, HelmRelease, Node, Secret"])
  }
  t.deepEqual(plan([], [secret("new")]).objects, [], "the Secrets are unknown")
  t.like(plan([], [secret("new")], true).objects, [{ change: "create" }])
})

test("the webhook judges the other kinds too, with the rules of the controller's backend, unless it is off", (t) => {
  const controller = (container: JsonObject) => ({
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: "controller", namespace: installNamespace },
    spec: { containers: [{ name: "controller", ...container }] },
  })
  const community = (name: string, alias: string) =>
    resource("Community", name, { communities: [{ name: alias, value: "65000:1" }] })
  t.false(plan([community("a", "tag")], [community("b", "tag"), community("a", "other")]).valid)

  const second = [peer("spine", { peerAddress: "192.0.2.2", myASN: 64_600 })]
  t.true(plan([peer("tor")], second).valid)
  t.false(plan([peer("tor"), controller({ env: [{ name: "METALLB_BGP_TYPE", value: "frr" }] })], second).valid)
  t.true(plan([controller({ args: ["--webhook-mode=disabled"] })], [fixed, smaller]).valid)
})

test("without a record of who wrote a field, a Service is at risk only if dropping the field would matter", (t) => {
  const shop = { apiVersion: "v1", kind: "Namespace", metadata: { name: "shop", labels: { team: "shop" } } }
  const unrecorded = (spec: JsonObject, wanted: JsonObject) =>
    planChanges(
      set(...cluster, shop, pool("lan", ["10.0.0.0/24"], spec)),
      [manifest(pool("lan", ["10.0.0.0/24"], wanted))],
      options,
    )
  const selecting = { serviceAllocation: { namespaceSelectors: [{ matchLabels: { team: "shop" } }] } }
  const planned = unrecorded({ serviceAllocation: { namespaces: ["default"] } }, selecting)
  t.regex(planned.services[0]?.risks?.join() ?? "", /depends on whether the fields/)
  t.regex(planned.notes.join(), /omits spec\.serviceAllocation\.namespaces\./)

  const indifferent = unrecorded({ avoidBuggyIPs: true }, {})
  t.deepEqual([indifferent.services, indifferent.notes.length], [[], 1])
  t.deepEqual(unrecorded({ autoAssign: true }, {}).notes, [])
})

test("a request that the controller refuses makes the plan of a running Service invalid", (t) => {
  const requesting = (key: string, value: string) =>
    service("web", { ip: "10.0.0.1", pool: "lan", annotations: { [`metallb.io/${key}`]: value } })
  const typo = requesting("loadBalancerIPs", "10.0.0.1/32")
  for (const changed of [
    typo,
    requesting("loadBalancerIPs", "10.0.0.1,10.0.0.2"),
    requesting("loadBalancerIPs", "10.9.0.1"),
    requesting("address-pool", "absent"),
  ]) {
    const { valid, errors } = plan([], [changed])
    t.false(valid)
    t.like(errors, [{ object: "Service default/web" }])
    t.regex(errors[0]?.text ?? "", /^the controller refuses its request: /)
  }
  t.true(plan([], [requesting("loadBalancerIPs", "10.0.0.2")]).valid)
  t.true(plan([typo], [typo, layer2({})]).valid, "a fault that the manifests do not touch")
})
