// What the commands show of the claims on addresses.
import test from "ava"
import { listTenures } from "../../../../command/admin/claims.ts"
import { createObjectSet } from "../../../../command/admin/manifests/objects.ts"
import { explainService } from "../../../../command/admin/planning/explain.ts"
import { planChanges } from "../../../../command/admin/planning/plan.ts"
import { resourceListings } from "../../../../command/cli/commands/get-tables.ts"
import { buildViewModel } from "../../../../command/ui/model/build-view-model.ts"
import type { JsonObject } from "../../../../common/json.ts"
import { ip } from "../../../support/arp/frames.ts"
import { manifest } from "../../../support/cli/small-cluster.ts"

const installNamespace = "metallb-system"
const options = { installNamespace, loadBalancerClass: "" }
const dayMs = 86_400_000
const ago = (ms: number) => new Date(Date.now() - ms).toISOString()

const pool = (annotations: Readonly<Record<string, string>>, spec = {}) => ({
  apiVersion: "metallb.io/v1beta1",
  kind: "IPAddressPool",
  metadata: { name: "lan", namespace: installNamespace, annotations },
  spec: { addresses: ["10.0.0.0-10.0.0.7"], ...spec },
})
const service = (name: string, address = "", annotations = {}, port = 80) => ({
  apiVersion: "v1",
  kind: "Service",
  metadata: { name, namespace: "ns", annotations },
  spec: { type: "LoadBalancer", clusterIP: "10.96.0.9", clusterIPs: ["10.96.0.9"], ports: [{ port, protocol: "TCP" }] },
  status: { loadBalancer: { ingress: address === "" ? [] : [{ ip: address }] } },
})
const records = {
  apiVersion: "v1",
  kind: "ConfigMap",
  metadata: { name: "troupe-address-retention", namespace: installNamespace },
  data: { assignments: `ns/web 10.0.0.1\nns/back 10.0.0.2 awaited:${ago(1_000)}\nns/gone 10.0.0.3 ${ago(dayMs)}\n` },
}
const lan = pool({ "troupe.dev/reservations": "ns/dns=10.0.0.4", "troupe.dev/exclude": "10.0.0.0-10.0.0.1" })
const present = createObjectSet([lan, records, service("web", "10.0.0.1")], installNamespace)
const claimed = [
  /10.0.0.2 in pool lan is kept for Service ns.back/,
  /0.3 .* retained for Service ns.gone/,
  /0.4 .* reserved for Service ns.dns/,
]

const explain = (objects: readonly JsonObject[], name: string) =>
  explainService(createObjectSet(objects, installNamespace), `ns/${name}`, options)

test("`get pools` counts the claims, and neither them nor excluded addresses as free", (t) => {
  const context = {
    cluster: "",
    ...options,
    atMs: Date.now(),
    isListing: true,
    answering: new Map(),
    subnets: new Map(),
  }
  const model = buildViewModel(present, context)
  const [row] = resourceListings.pool(model, () => true, [])
  t.like(row?.columns, { ASSIGNED: "1", FREE: "4", RESERVED: "1", AWAITED: "1", RETAINED: "1" })
  t.is(row?.wide["CLAIMS"], "ns/back=10.0.0.2,ns/gone=10.0.0.3,ns/dns=10.0.0.4")
  const [blind] = resourceListings.pool(model, (kind) => kind !== "ConfigMap", [])
  t.like(blind?.columns, { AWAITED: undefined, RETAINED: undefined })
})

test("`explain` names all claims, and `plan` those that concern the changed objects", (t) => {
  const lines = explainService(present, "ns/web", options)?.allocation.claims ?? []
  for (const pattern of claimed) t.regex(lines.join("\n"), pattern)
  const plan = (object: JsonObject) => planChanges(present, [manifest(object)], options)
  t.deepEqual(plan(service("new")).services[0]?.addresses.after, ["10.0.0.5"])
  t.notRegex(plan(service("new")).notes.join(), / in pool lan is /)
  const { notes } = plan(pool({ "troupe.dev/reservations": "ns/dns=10.0.0.4, ns/mail=10.0.0.6" }))
  t.deepEqual(
    notes.filter((note) => note.includes(" in pool lan is ")),
    ["10.0.0.6 in pool lan is reserved for Service ns/mail"],
  )
})

test("the history of an address has its logged and its recorded Services, for 30 days", (t) => {
  const history = `10.0.0.1 ns/ancient - ${ago(31 * dayMs)}\n10.0.0.1 ns/old ${ago(9 * dayMs)} ${ago(8 * dayMs)}\n`
  const list = (address: string) => listTenures({ ...records.data, history }, ip(address), Date.now())
  t.deepEqual(
    list("10.0.0.1").map(({ service: key, untilMs }) => [key, untilMs === undefined]),
    [
      ["ns/old", false],
      ["ns/web", true],
    ],
  )
  t.deepEqual([list("10.0.0.2").length, list("10.0.0.3").length], [0, 1])
})

test("a sharing key that shares nothing is named, with the Service that has it too", (t) => {
  const key = { "metallb.io/allow-shared-ip": "k" }
  const warn = (...others: readonly JsonObject[]) =>
    explain([pool({}), service("git", "10.0.0.2", key, 22), ...others], "git")?.request.join("\n") ?? ""
  t.regex(warn(), /shares nothing/)
  t.regex(warn(service("door", "10.0.0.3", key)), /ns.door has the sharing key "k" too.*request the same address/)
  t.regex(warn(service("door", "10.0.0.3", key, 22)), /cannot share it: port TCP.22/)
  t.notRegex(warn(service("door", "10.0.0.2", key)), /warning/)
})

test("another load balancer's request is named, unless the Service has that address", (t) => {
  const warn = (annotations: Readonly<Record<string, string>>) =>
    explain([pool({}), service("web", "10.0.0.2", annotations)], "web")?.request.join("\n") ?? ""
  for (const key of [
    "kube-vip.io/loadbalancerIPs",
    "lbipam.cilium.io/ips",
    "purelb.io/addresses",
    "purelb.io/service-group",
  ])
    t.true(warn({ [key]: "10.0.0.5" }).includes(`"${key}" has no effect`), key)
  t.regex(warn({ "projectcalico.org/loadBalancerIPs": '["10.0.0.5"]' }), /has no effect.*metallb.io.loadBalancerIPs/)
  t.notRegex(
    warn({ "kube-vip.io/loadbalancerIPs": "10.0.0.2", "external-dns.alpha.kubernetes.io/target": "10.0.0.5" }),
    /warning/,
  )
})

test("reasons name neither a manual pool that is for others, nor hide avoidBuggyIPs", (t) => {
  const others = pool({}, { autoAssign: false, serviceAllocation: { namespaces: ["ingress"] } })
  t.regex(
    explain([others, service("web")], "web")?.allocation.reasons[0] ?? "",
    /restricted to Services in namespace ingress/,
  )
  const first = service("web", "", { "metallb.io/loadBalancerIPs": "10.0.0.0" })
  t.regex(explain([pool({}, { avoidBuggyIPs: true }), first], "web")?.allocation.reasons.join() ?? "", /avoidBuggyIPs/)
})

const planOn = (objects: readonly JsonObject[], ...changes: readonly JsonObject[]) =>
  planChanges(createObjectSet(objects, installNamespace), changes.map(manifest), options)
const reserving = (text: string) => pool({ "troupe.dev/reservations": text })
const listRisks = ({ services }: ReturnType<typeof planOn>) =>
  services.flatMap(({ service: key, risks = [] }) => risks.map((risk) => `${key}: ${risk}`))

test("a plan names both Services of a reservation that cannot be met, once", (t) => {
  const running = [service("web", "10.0.0.1"), service("mail", "10.0.0.2")]
  const unmet = reserving("ns/web=10.0.0.2")
  t.deepEqual(listRisks(planOn([pool({}), ...running], unmet)), [
    "ns/mail: 10.0.0.2 is reserved for Service ns/web, which gets it when this Service gives it up",
    "ns/web: it does not get its reserved address 10.0.0.2: cannot move to 10.0.0.2 yet: the address is already in use by Service ns/mail",
  ])
  t.deepEqual(planOn([unmet, ...running], unmet).services, [])

  const swap = planOn([pool({}), ...running], reserving("ns/web=10.0.0.2, ns/mail=10.0.0.1"))
  t.deepEqual(listRisks(swap), [])
  t.deepEqual(
    swap.services.map(({ addresses }) => addresses.after),
    [["10.0.0.1"], ["10.0.0.2"]],
  )
})

test("a plan names a reservation that the Service's own request overrules", (t) => {
  const web = service("web", "10.0.0.1", { "metallb.io/loadBalancerIPs": "10.0.0.1" })
  t.deepEqual(listRisks(planOn([pool({}), web], reserving("ns/web=10.0.0.2"))), [
    "ns/web: it does not get its reserved address 10.0.0.2: the Service requests 10.0.0.1",
  ])
})

test("a plan names the Service that a reservation leaves behind", (t) => {
  const key = { "metallb.io/allow-shared-ip": "k" }
  const running = [pool({}), service("git", "10.0.0.1", key, 22), service("web", "10.0.0.1", key)]
  t.regex(listRisks(planOn(running, reserving("ns/web=10.0.0.5"))).join(), /^ns.git: it has the sharing key of ns.web/)
  t.deepEqual(listRisks(planOn(running, reserving("ns/web=10.0.0.5, ns/git=10.0.0.5"))), [])
})

test("a plan names each reservation and exclusion that ends, but none that moves to another pool", (t) => {
  const ended = (...changes: readonly JsonObject[]) =>
    planOn([lan], ...changes).notes.filter((note) => note.endsWith("ends"))
  const emptied = pool({ "troupe.dev/reservations": "", "troupe.dev/exclude": "10.0.0.0" })
  t.deepEqual(ended(emptied), [
    "the reservation of 10.0.0.4 for Service ns/dns in pool lan ends",
    "the exclusion of 10.0.0.0/31 in pool lan ends",
  ])
  const lower = pool({ ...lan.metadata.annotations, "troupe.dev/reservations": "" }, { addresses: ["10.0.0.0/30"] })
  const upper = pool({ "troupe.dev/reservations": "ns/dns=10.0.0.4" }, { addresses: ["10.0.0.4/30"] })
  t.deepEqual(ended(lower, { ...upper, metadata: { ...upper.metadata, name: "upper" } }), [])
})

test("a plan fails for a slip in a running Service's request, and shows that the address stays", (t) => {
  const plan = planOn(
    [pool({}), service("web", "10.0.0.1")],
    service("web", "", { "metallb.io/loadBalancerIPs": "10.0.0.70" }),
  )
  t.false(plan.valid)
  t.regex(plan.errors[0]?.text ?? "", /refuses its request.*10.0.0.70/)
  t.deepEqual(plan.services, [])
})

test("an annotation with the older prefix is named if the newer one overrides it", (t) => {
  const warn = (name: string, old: string) => {
    const annotations = { [`metallb.io/${name}`]: "", [`metallb.universe.tf/${name}`]: old }
    return explain([pool({}), service("web", "10.0.0.2", annotations)], "web")?.request.join("\n") ?? ""
  }
  for (const name of ["loadBalancerIPs", "address-pool", "allow-shared-ip"]) {
    t.true(warn(name, "x").includes(`"metallb.universe.tf/${name}" has no effect`), name)
    t.notRegex(warn(name, ""), /has no effect/)
  }
})
