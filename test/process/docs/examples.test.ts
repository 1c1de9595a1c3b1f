import fs from "node:fs"
import test from "ava"
import { parseAllDocuments } from "yaml"
import { planChanges } from "../../../command/admin/planning/plan.ts"
import type { JsonObject } from "../../../common/json.ts"
import { installNamespace, plannedCluster } from "../../support/cli/planned-cluster.ts"

const expectedAddresses = {
  "bfd.yaml": { "default/web-bfd": "203.0.113.20" },
  "bgp-racks.yaml": { "default/web-racks": "203.0.113.40" },
  "bgp.yaml": { "default/web-bgp": "203.0.113.10" },
  // Its addresses come from the network: see test/e2e/address-source/.
  "dhcp.yaml": { "default/wiki": "" },
  "dual-stack.yaml": { "default/web-dual-stack": "192.0.2.245 2001:db8::f0" },
  "layer2.yaml": { "default/web-layer2": "192.0.2.240" },
  "renumbering.yaml": { "default/web-renumbering": "198.51.100.53 2001:db8:a::53" },
  "shared-address.yaml": { "default/web-shared-80": "192.0.2.250", "default/web-shared-8080": "192.0.2.250" },
}

test("every example is tested", (t) => {
  t.deepEqual(fs.globSync("*.yaml", { cwd: "examples" }).sort(), Object.keys(expectedAddresses))
})

for (const [file, addresses] of Object.entries(expectedAddresses)) {
  test.serial(`${file} is valid, and the controller assigns its addresses`, async (t) => {
    const cluster = await plannedCluster()
    t.teardown(cluster.close)
    const objects = parseAllDocuments(fs.readFileSync(`examples/${file}`, "utf8")).map(
      (document) => document.toJS() as JsonObject,
    )
    const manifests = objects.map((object) => ({ file, object, findLine: () => 1 }))
    t.deepEqual(planChanges(cluster.objects(), manifests, { installNamespace, loadBalancerClass: "" }).errors, [])
    for (const object of objects) t.is(await cluster.apply(object), undefined)
    cluster.startController()
    await cluster.settled()
    t.like(cluster.addresses(), addresses)
  })
}
