import test, { type ExecutionContext } from "ava"
import { startEmbeddedApi } from "../../../../lab/api-server/index.ts"
import { startDashboardContent } from "../../../../command/ui/web/content.ts"
import { getObjectAt, type JsonObject } from "../../../../common/json.ts"
import { crds } from "../../../../kubernetes/resources/definitions.ts"
import {
  applied,
  endpoints,
  installNamespace,
  node,
  peer,
  pool,
  resource,
  service,
} from "../../../support/cli/small-cluster.ts"
import { connectTo } from "../../../support/kubernetes/client/fake-api.ts"

// An API server records the field managers, and the web page's plan reads them. `troupe plan` runs the same code.

/** Starts a cluster in which the Service `web` has an address of the pool `lan`, which each test writes. */
async function startCluster(t: ExecutionContext) {
  const server = await startEmbeddedApi({ listen: [{}], definitions: crds })
  const namespace = (name: string) => ({ apiVersion: "v1", kind: "Namespace", metadata: { name, labels: { name } } })
  const { status, ...web } = service("web", { pool: "lan", ip: "10.0.0.1", spec: { clusterIPs: [] } })
  for (const object of [namespace(installNamespace), namespace("shop"), node("n1"), web, endpoints("web", "n1")])
    server.objects.put(object)

  const cluster = await connectTo(server)
  const send = async (
    verb: "create" | "patch",
    path: string,
    body: JsonObject,
    fieldManager: string,
    type?: string,
  ) => {
    const query = { fieldManager, ...(type === "apply-patch+yaml" && { force: true }) }
    const contentType = `application/${type ?? "json"}`
    const answer = await cluster.request({ verb, path, resource: "test", query, body, contentType })
    if (!answer.ok) throw new Error(answer.error.message)
  }
  await send("patch", "/api/v1/namespaces/default/services/web/status", { status }, "troupe", "merge-patch+json")
  const content = await startDashboardContent(cluster, { troupeNamespace: installNamespace, context: "test" })
  t.teardown(async () => {
    await content.stop()
    await cluster.close()
    await server.close()
  })

  const getPath = ({ kind }: JsonObject) =>
    `/apis/metallb.io/v1beta1/namespaces/${installNamespace}/${String(kind).toLowerCase()}s`
  return {
    create: (manager: string, object: JsonObject) => send("create", getPath(object), object, manager),
    patch: (manager: string, object: JsonObject) =>
      send("patch", `${getPath(object)}/lan`, object, manager, "merge-patch+json"),
    apply: (manager: string, object: JsonObject) =>
      send("patch", `${getPath(object)}/lan`, object, manager, "apply-patch+yaml"),
    plan: async (object: JsonObject) => {
      const plan = await content.plan([{ name: "pool.json", text: JSON.stringify(object) }], false)
      if (!("valid" in plan)) throw new Error(JSON.stringify(plan))
      return plan
    },
  }
}

type Cluster = Awaited<ReturnType<typeof startCluster>>

const lan = (serviceAllocation: JsonObject) => pool("lan", ["10.0.0.0/24"], { serviceAllocation })
const byName = lan({ namespaces: ["default", "shop"] })
const byLabel = lan({ namespaceSelectors: [{ matchLabels: { name: "shop" } }] })
const marked = (object: JsonObject, marks: JsonObject) => ({
  ...object,
  metadata: { ...getObjectAt(object, "metadata"), ...marks },
})
const fluxMarks = { labels: { "kustomize.toolkit.fluxcd.io/name": "pools" } }
const helmMarks = {
  labels: { "app.kubernetes.io/managed-by": "Helm" },
  annotations: { "meta.helm.sh/release-name": "pools" },
}

const tools: Readonly<Record<string, (cluster: Cluster, object: JsonObject) => Promise<void>>> = {
  kubectl: ({ create }, object) => create("kubectl-client-side-apply", applied(object)),
  Flux: ({ apply }, object) => apply("kustomize-controller", marked(object, fluxMarks)),
  "Argo CD": ({ apply }, object) =>
    apply("argocd-controller", marked(object, { labels: { "app.kubernetes.io/instance": "pools" } })),
  "an unknown tool on the server": ({ apply }, object) => apply("pipeline", object),
  "Helm 3": ({ create }, object) => create("helm", marked(object, helmMarks)),
  "Helm in another program": ({ create }, object) => create("terraform-provider", marked(object, helmMarks)),
  "Helm 4": ({ apply }, object) => apply("helm", marked(object, helmMarks)),
}

for (const [name, deploy] of Object.entries(tools))
  test(`with ${name}, a dropped field goes, and those of other writers stay`, async (t) => {
    const cluster = await startCluster(t)
    await deploy(cluster, byName)
    await cluster.apply("operator", resource("IPAddressPool", "lan", { serviceAllocation: { priority: 3 } }))
    await cluster.patch("kubectl-label", marked(resource("IPAddressPool", "lan"), { labels: { tier: "a" } }))
    await cluster.create(
      "test",
      resource("L2Advertisement", "lan", { ipAddressPoolSelectors: [{ matchLabels: { tier: "a" } }] }),
    )

    const unchanged = await cluster.plan(byName)
    t.deepEqual([unchanged.objects[0]?.change, unchanged.services, unchanged.unchanged], ["none", [], 1])
    t.notRegex(unchanged.notes.join(), /omits/)
    t.like((await cluster.plan(byLabel)).services, [{ addresses: { after: [] }, risks: undefined }])
  })

test("a dropped field stays if another manager has applied it too", async (t) => {
  const { apply, plan } = await startCluster(t)
  await apply("kustomize-controller", byName)
  await apply("operator", resource("IPAddressPool", "lan", { serviceAllocation: { namespaces: ["default", "shop"] } }))
  t.deepEqual((await plan(byLabel)).services, [])
})

test("a manifest can drop its only field", async (t) => {
  const { apply, plan } = await startCluster(t)
  await apply("kustomize-controller", byName)
  await apply("kustomize-controller", resource("L2Advertisement", "lan", { ipAddressPools: ["other"] }))
  t.like(await plan(resource("L2Advertisement", "lan")), {
    objects: [{ change: "change" }],
    services: [{ announcements: { layer2: { after: "n1" } } }],
  })
})

for (const [name, deploy] of Object.entries({
  "a writer that may patch or replace": ({ create }: Cluster) => create("kubectl-create", byName),
  "an editor that took the manifest's other fields from Flux": async ({ apply, patch }: Cluster) => {
    await apply("kustomize-controller", {
      ...byName,
      spec: { ...getObjectAt(byName, "spec"), addresses: ["10.0.0.0/25"] },
    })
    await patch("editor", resource("IPAddressPool", "lan", { addresses: ["10.0.0.0/24"] }))
  },
  "two tools": async ({ create, apply }: Cluster) => {
    await create("kubectl-client-side-apply", applied(lan({})))
    await apply("pipeline", byName)
  },
}))
  test(`after ${name}, the plan says that it cannot tell, and lists the Service`, async (t) => {
    const cluster = await startCluster(t)
    await deploy(cluster)
    t.deepEqual((await cluster.plan(byName)).services, [])
    const { services, notes } = await cluster.plan(byLabel)
    t.regex(services[0]?.risks?.join() ?? "", /depends on whether/)
    t.regex(notes.join(), /omits spec\.serviceAllocation\.namespaces\./)
  })

test("the Secrets are read to check a passwordSecret", async (t) => {
  const { plan } = await startCluster(t)
  t.regex((await plan(peer("tor", { passwordSecret: { name: "typo" } }))).errors[0]?.text ?? "", /secret ref not found/)
})
