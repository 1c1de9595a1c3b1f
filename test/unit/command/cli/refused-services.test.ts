import test from "ava"
import { createObjectSet } from "../../../../command/admin/manifests/objects.ts"
import { parseClusterObjects } from "../../../../command/admin/manifests/parse-objects.ts"
import { listRefusedServices } from "../../../../command/cli/cleanup/refused-services.ts"
import { installNamespace, pool, service } from "../../../support/cli/small-cluster.ts"

test("a host part is replaced under the old prefix too, because an old MetalLB reads no other", (t) => {
  const annotations = { "metallb.universe.tf/loadBalancerIPs": "::53" }
  const metadata = { name: "a", namespace: installNamespace, annotations: { "troupe.dev/keep-host-bits": "ipv6=64" } }
  const objects = [{ ...pool("a", ["fc00::/64"]), metadata }, service("dns", { ip: "fc00::53", annotations })]
  const cluster = parseClusterObjects(createObjectSet(objects, installNamespace), installNamespace)
  t.regex(listRefusedServices(cluster).join("\n"), /service dns metallb.universe.tf\/loadBalancerIPs=fc00::53$/m)
})

test("a Service that requests a pool by its former name is listed", (t) => {
  const annotations = { "metallb.io/address-pool": "old" }
  const list = (name: string) => {
    const objects = [pool(name, ["10.0.0.0/24"]), service("db", { ip: "10.0.0.1", pool: "old", annotations })]
    return listRefusedServices(parseClusterObjects(createObjectSet(objects, installNamespace), installNamespace))
  }
  t.true(list("new").includes("  default/db (new)"))
  t.deepEqual(list("old"), [])
})

test("a Service that keeps its address after a slip in its request is listed", (t) => {
  const db = service("db", { ip: "10.0.0.1", annotations: { "metallb.io/loadBalancerIPs": "10.0.1.1" } })
  const conditions = [{ type: "troupe.dev/AddressAssigned", status: "False", reason: "AddressNotInPool", message: "" }]
  const objects = [pool("a", ["10.0.0.0/24"]), { ...db, status: { ...db.status, conditions } }]
  const cluster = parseClusterObjects(createObjectSet(objects, installNamespace), installNamespace)
  t.regex(listRefusedServices(cluster).join("\n"), /Correct the request of:\n {2}default\/db$/m)
})
