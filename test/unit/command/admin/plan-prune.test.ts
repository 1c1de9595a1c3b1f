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

const cluster = [...machines, service("web", { ip: "10.0.0.1", pool: "lan" }), endpoints("web", "n1")]
const plan = (present: readonly JsonObject[], manifests: readonly JsonObject[], prune = true) =>
  planChanges(set(...cluster, ...present), manifests.map(manifest), { ...options, prune })
const listDeleted = (...args: Parameters<typeof plan>) =>
  plan(...args).objects.flatMap(({ object, change }) => (change === "delete" ? object.split(" ")[0] : []))

const lan = pool("lan", ["10.0.0.0/24"])
const all = resource("L2Advertisement", "all")
const source = (name: string): JsonObject => ({
  ...resource("AddressSource", name, { dhcp: {} }),
  apiVersion: "troupe.dev/v1beta1",
})

test("an advertisement that is renamed and narrowed leaves a Service dark, but only with pruning", (t) => {
  const files = [lan, resource("L2Advertisement", "some", { ipAddressPools: ["other"] })]
  const { services } = plan([lan, all], files)
  t.like(services, [{ announcements: { changes: true, layer2: { after: undefined } } }])
  t.deepEqual(plan([lan, all], files, false).services, [])
})

test("a pool that is replaced renumbers its Service", (t) => {
  t.like(plan([lan], [pool("home", ["10.0.1.0/24"])]).services, [{ addresses: { after: ["10.0.1.0"] } }])
})

test("an advertisement that is only renamed changes no Service", (t) => {
  t.like(plan([lan, all], [lan, resource("L2Advertisement", "every")]), { valid: true, unchanged: 1 })
})

test("each kind of configuration is pruned, and no Service, status or object of another namespace", (t) => {
  const rest = ["BGPAdvertisement", "Community", "BFDProfile"].map((kind) => resource(kind, "a"))
  const configuration = [lan, all, peer("tor"), source("dhcp"), ...rest]
  const others = [resource("ConfigurationState", "controller"), { ...lan, metadata: { name: "b", namespace: "x" } }]
  const kinds = configuration.map(({ kind }) => String(kind))
  t.deepEqual(listDeleted([...configuration, ...others], []), kinds)
  t.deepEqual(listDeleted([...configuration, ...others], configuration), [])
})

test("a manifest keeps its resource if it is refused, or if it names no namespace", (t) => {
  t.deepEqual(listDeleted([lan], [pool("lan", ["nonsense"])]), [])
  t.deepEqual(listDeleted([lan], [{ ...lan, metadata: { name: "lan" } }]), [])
})

test("after a refusal nothing is pruned, and one note says what Flux and Argo CD do", (t) => {
  const renamed = pool("home", ["10.0.0.0/24"])
  for (const refused of [renamed, pool("home", ["nonsense"]), resource("IPAddressPool", "home", { addresses: 7 })]) {
    const planned = plan([lan, all], [refused, all])
    t.like(planned, { valid: false, unchanged: 1 })
    t.deepEqual(listDeleted([lan, all], [refused, all]), [])
    t.is(planned.notes.length, 1)
    t.regex(planned.notes.join(), /Flux stops.*PruneLast.*Argo CD first deletes IPAddressPool metallb-system\/lan,/)
  }
  t.deepEqual(plan([lan, all], [lan, renamed, all]).notes, [], "the files lack nothing")
  t.deepEqual(plan([lan, all], [renamed, all], false).notes, [])
})

test("an overlap is blamed on the refused pool, however the names sort", (t) => {
  const wan = pool("wan", ["10.0.1.0/24"])
  for (const name of ["home", "merged", "zone"])
    for (const prune of [true, false]) {
      const { errors } = plan([lan, wan], [pool(name, ["10.0.0.0/25", "10.0.1.0/25"])], prune)
      const expected = ["lan", "wan"].map((other, i) => ({
        object: `IPAddressPool metallb-system/${name}`,
        field: "addresses",
        text: `CIDR "10.0.${i}.0/25" in pool "${name}" overlaps with already defined CIDR "10.0.${i}.0/24" of IPAddressPool metallb-system/${other}`,
      }))
      t.deepEqual(errors, expected)
    }
})

test("a pruned BFDProfile that a BGPPeer needs makes the plan invalid", (t) => {
  const files = [lan, peer("tor", { bfdProfile: "fast" })]
  t.false(plan([...files, resource("BFDProfile", "fast")], files).valid)
})

test("the initial resources stay, until a manifest has been applied to them", (t) => {
  const initial = [pool("initial", ["10.0.0.0/24"]), resource("L2Advertisement", "initial"), source("initial")]
  const writtenBy = (manager: string, operation: string) =>
    initial.map((object) => ({
      ...object,
      metadata: { ...getObjectAt(object, "metadata"), managedFields: [{ manager, operation }] },
    }))
  for (const present of [initial, writtenBy("troupe", "Update"), writtenBy("kubectl-edit", "Update")])
    t.deepEqual(listDeleted(present, []), [])
  for (const present of [initial.map(applied), writtenBy("kustomize-controller", "Apply")])
    t.is(listDeleted(present, []).length, 3)
})

test("the pool of an AddressSource stays, and its Services are at risk if the source goes", (t) => {
  const metadata = { name: "lan", namespace: installNamespace, labels: { "troupe.dev/address-source": "lan" } }
  const present = [source("lan"), { ...lan, metadata }, all]
  t.like(plan(present, [source("lan"), all]), { unchanged: 1 })
  t.deepEqual(listDeleted(present, [all]), ["AddressSource"])
  t.regex(plan(present, [all]).services[0]?.risks?.join() ?? "", /AddressSource lan is deleted/)
})
