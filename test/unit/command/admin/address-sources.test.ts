import test from "ava"
import { buildDiagnosisIndex } from "../../../../command/admin/diagnose/diagnosis-index.ts"
import { applyManifest } from "../../../../command/admin/manifests/apply.ts"
import { checkManifests } from "../../../../command/admin/manifests/check.ts"
import { createObjectSet, type ObjectSet } from "../../../../command/admin/manifests/objects.ts"
import { explainService } from "../../../../command/admin/planning/explain.ts"
import { planChanges } from "../../../../command/admin/planning/plan.ts"
import { diagnose } from "../../../../diagnosis/diagnose.ts"
import type { JsonObject } from "../../../../common/json.ts"

const installNamespace = "metallb-system"
const options = { installNamespace, loadBalancerClass: "" }
const metadata = { name: "lan", namespace: installNamespace }
const source = (spec: object, status?: object) => ({
  apiVersion: "troupe.dev/v1beta1",
  kind: "AddressSource",
  metadata,
  spec,
  status,
})
const learned = { leases: [{ slot: 0, address: "192.0.2.130", server: "192.0.2.1" }] }
const pool = (labels: object = { "troupe.dev/address-source": "lan" }) => ({
  apiVersion: "metallb.io/v1beta1",
  kind: "IPAddressPool",
  metadata: { ...metadata, labels, annotations: { "troupe.dev/learned": JSON.stringify(learned) } },
  spec: { addresses: ["192.0.2.130/32"] },
})
const advertisement = {
  apiVersion: "metallb.io/v1beta1",
  kind: "L2Advertisement",
  metadata,
  spec: { ipAddressPools: ["lan"] },
}
const web = (...ips: string[]) => ({
  apiVersion: "v1",
  kind: "Service",
  metadata: { name: "web", namespace: "default" },
  spec: { type: "LoadBalancer", clusterIPs: ["10.96.0.1"], ipFamilies: ["IPv4"], ports: [{ port: 80 }] },
  status: { loadBalancer: { ingress: ips.map((ip) => ({ ip })) } },
})
const toManifests = (objects: readonly JsonObject[]) =>
  objects.map((object) => ({ file: "a.yaml", object, findLine: () => 1 }))
const check = (...objects: JsonObject[]) =>
  checkManifests(toManifests(objects), [], { mode: "native", installNamespace, isComplete: true }).findings.map(
    ({ severity, field, text }) => `${severity} ${field}: ${text}`,
  )

function diagnoseWeb(objects: ObjectSet) {
  const state = { objects, statuses: [], silent: new Map(), hasController: true, nowMs: 0 }
  const input = buildDiagnosisIndex({ ...options, ...state }).listInputs("default/web")[0]
  return input && diagnose(input)
}

test("config check accepts an advertisement for a pool that a source will create", (t) => {
  t.deepEqual(check(source({ dhcp: {}, routerPrefix: { hosts: "::100-::1ff" } }), advertisement), [])
  t.deepEqual(check(source({ dhcp: {} }), pool(), advertisement), [])
})

test("config check names the field and the rule of an invalid source", (t) => {
  const cases: readonly (readonly [object, RegExp])[] = [
    [{}, /dhcp or routerPrefix must be set/],
    [{ dhcp: { maximum: 0 } }, /spec.dhcp.maximum/],
    [{ dhcp: { spares: 1 } }, /unknown field "spec.dhcp.spares"/],
    [{ dhcp: { servers: ["::1"] } }, /spec.dhcp.servers: "::1" is not an IPv4 address/],
    [{ dhcp: {}, within: ["192.0.2.1"] }, /spec.within: "192.0.2.1" is not a CIDR/],
    [{ dhcp: {}, pool: { addresses: ["x"] } }, /spec.pool.addresses: .*invalid CIDR/],
    [{ routerPrefix: { hosts: "::1ff-::100" } }, /spec.routerPrefix.hosts: .* is not a range/],
    [{ routerPrefix: { hosts: "0:0:0:1::1-0:0:0:1::9" } }, /the first 64 bits .* must be 0/],
    [
      { routerPrefix: { hosts: "::1-::9" }, pool: { addresses: ["fd00::/120"] } },
      /spec.pool.addresses: must have no IPv6 range/,
    ],
  ]
  for (const [spec, message] of cases) t.regex(check(source(spec)).join(), new RegExp(`^error .*${message.source}`))
})

test("config check warns about a pool whose source is gone, and about a hand-made one of a source's name", (t) => {
  t.regex(check(pool(), advertisement).join(), /^warning .*there is no AddressSource lan/)
  t.regex(check(source({ dhcp: {} }), pool({}), advertisement).join(), /^warning .*has no effect/)
})

test("plan shows that a Service loses its lease when the source stops using DHCP", (t) => {
  const present = createObjectSet(
    [applyManifest(undefined, source({ dhcp: {} })), pool(), web("192.0.2.130")],
    installNamespace,
  )
  const plan = (spec: object) => planChanges(present, toManifests([source(spec)]), options)
  t.deepEqual(plan({ dhcp: { spare: 5 } }).services, [])
  const changed = plan({ routerPrefix: { hosts: "::1-::9" }, pool: { addresses: ["192.0.2.9/32"] } })
  t.like(changed.services, [{ addresses: { before: ["192.0.2.130"], after: ["192.0.2.9"] } }])
  t.regex(changed.notes.join(), /gets addresses from the network/)
})

test("explain and diagnose say why a Service waits for its source", (t) => {
  const message = "No DHCP server answers on eth0 of node-1."
  const conditions = [
    { type: "Ready", status: "False", reason: "NoOffer", message, lastTransitionTime: "2026-01-01T00:00:00Z" },
  ]
  for (const [status, cause, fix] of [
    [{ conditions }, /No DHCP server answers/, /DHCP snooping/],
    [undefined, /No controller serves it/, /addressSources.enabled/],
  ] as const) {
    const objects = createObjectSet([source({ dhcp: {} }, status), web()], installNamespace)
    t.regex(explainService(objects, "default/web", options)?.notes.join() ?? "", cause)
    const diagnosis = diagnoseWeb(objects)
    t.is(diagnosis?.cause, "source-has-no-address")
    t.regex(JSON.stringify(diagnosis?.steps), cause)
    t.regex(JSON.stringify(diagnosis?.fix), fix)
  }
})

test("diagnose advises an edit of the source, which would revert one of its pool", (t) => {
  const service = { ...web(), spec: { ...web().spec, loadBalancerIP: "192.0.2.9" } }
  const advise = (...objects: JsonObject[]) =>
    diagnoseWeb(createObjectSet([...objects, service], installNamespace))?.fix?.[0]?.run ?? ""
  t.regex(advise(source({ dhcp: {} }), pool()), /edit addresssource lan +# spec.pool$/)
  t.regex(advise(pool({})), /edit ipaddresspools$/)
})
