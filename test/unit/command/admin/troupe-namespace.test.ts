import test from "ava"
import { listInstallNamespaces } from "../../../../command/admin/connect/troupe-namespace.ts"
import type { JsonObject } from "../../../../common/json.ts"
import { ok } from "../../../../common/result.ts"

const workload = (namespace: string, name = "speaker") => ({
  metadata: { name, namespace },
  spec: { template: { spec: { serviceAccountName: "lb", containers: [{ name, image: `metallb/${name}:v0.14.9` }] } } },
})
const binding = (namespace: string, role = "lb-metallb:speaker") => ({
  roleRef: { name: role },
  subjects: [{ kind: "ServiceAccount", name: "lb", namespace }],
})

/** The kubeconfig's context selects the tenant's namespace. */
const find = (lists: Readonly<Record<string, readonly JsonObject[]>>) =>
  listInstallNamespaces({
    namespace: "acme",
    request: async ({ resource }) => ok({ metadata: {}, items: lists[resource] ?? [] }),
  })

test("a tenant's speaker is no installation, even if it is the only one", async (t) => {
  const clusterrolebindings = [binding("networking"), binding("acme", "view")]
  t.deepEqual(await find({ clusterrolebindings, daemonsets: [workload("acme"), workload("networking")] }), [
    "networking",
  ])
  t.deepEqual(await find({ clusterrolebindings, daemonsets: [workload("acme")] }), [])
})

test("a role for the users of the load balancer does not make a tenant's speaker an installation", async (t) => {
  for (const role of ["metallb:viewer", "metallb:aggregate-to-view", "metallb-metrics-reader"])
    t.deepEqual(await find({ clusterrolebindings: [binding("acme", role)], daemonsets: [workload("acme")] }), [], role)
})

test("the context does not choose between two installations", async (t) => {
  const daemonsets = [workload("acme"), workload("metallb-system")]
  t.deepEqual(await find({ daemonsets, clusterrolebindings: [binding("acme")] }), ["acme", "metallb-system"])
})

test("a controller without speakers is found", async (t) => {
  const deployments = [workload("acme", "controller"), workload("networking", "controller")]
  t.deepEqual(await find({ deployments, clusterrolebindings: [binding("networking", "lb:controller")] }), [
    "networking",
  ])
})
