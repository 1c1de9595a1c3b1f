import test from "ava"
import { listInstallNamespaces } from "../../../../command/admin/connect/troupe-namespace.ts"
import type { JsonObject } from "../../../../common/json.ts"
import { err, ok } from "../../../../common/result.ts"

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

test("the controller of another project that is named Troupe is no installation", async (t) => {
  const findWith = (args: readonly string[]) => {
    const spec = { serviceAccountName: "lb", containers: [{ name: "controller", image: "example/troupe:1", args }] }
    const deployments = [{ ...workload("troupe-system"), spec: { template: { spec } } }]
    return find({ deployments, clusterrolebindings: [binding("troupe-system", "troupe-controller")] })
  }
  t.deepEqual(await findWith([]), [])
  t.deepEqual(await findWith(["--history-dir=/dev/shm/troupe"]), ["troupe-system"])
})

test("for a viewer, an installation in metallb-system wins over a tenant's speaker", async (t) => {
  const findAs = (forbidden: readonly string[], installed: readonly string[]) => {
    const workloads = [workload("acme"), ...installed.map((name) => workload("metallb-system", name))]
    const lists: Record<string, readonly { metadata: { namespace: string } }[]> = {
      daemonsets: workloads.filter(({ metadata }) => metadata.name === "speaker"),
      deployments: workloads.filter(({ metadata }) => metadata.name === "controller"),
      pods: workloads.map(({ metadata, spec }) => ({ metadata, ...spec.template })),
    }
    return listInstallNamespaces({
      namespace: "acme",
      async request({ resource, path }) {
        if (forbidden.includes(resource)) return err({ kind: "refused", status: 403, reason: "", message: "" })
        const items = lists[resource]?.filter(
          ({ metadata }) => resource !== "pods" || path.includes(metadata.namespace),
        )
        return ok({ metadata: {}, items })
      },
    })
  }

  for (const forbidden of [["clusterrolebindings"], ["clusterrolebindings", "daemonsets", "deployments"]]) {
    t.deepEqual(await findAs(forbidden, ["speaker"]), ["metallb-system"])
    t.deepEqual(await findAs(forbidden, ["controller"]), ["metallb-system"])
    t.deepEqual(await findAs(forbidden, []), ["acme"])
  }
})
