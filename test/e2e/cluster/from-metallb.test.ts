import { cpSync, mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import path from "node:path"
import ava, { type ExecutionContext } from "ava"
import { imageName } from "../../../deploy/image/image.ts"
import { systemNamespace } from "../../../lab/objects.ts"
import { until } from "../../../lab/wait.ts"
import { type Cluster, startCluster } from "../../../dev-cluster/cluster.ts"
import { answeredByAll } from "../../../dev-cluster/demo.ts"
import { clusterMissing } from "../../../dev-cluster/needs.ts"
import { steadyClient } from "../../../dev-cluster/steady-client.ts"
import { addService, application, configure } from "../../../dev-cluster/troupe.ts"
import { kubernetesBuild, namespaces } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"

// The Helm chart over an installed MetalLB, and back. One cluster for all tests, in this order.

const deploy = new URL("../../../deploy/", import.meta.url).pathname
const chart = `${deploy}chart`
const release = ["metallb", "--namespace", systemNamespace]
const waiting = ["--wait", "--timeout=150s"]
/** Of a user: Troupe, its upgrade or its end must leave them as they are. */
const kept = "ipaddresspools,l2advertisements,bgppeers,bgpadvertisements,frrconfigurations"

const missing = await clusterMissing()
const withCluster = requires(namespaces, kubernetesBuild, () => missing)
let cluster: Cluster
let web: { readonly ipv4: string; readonly ipv6: string }
let objects: string

function test(name: string, story: (t: ExecutionContext) => Promise<void>): void {
  withCluster.serial(name, async (t) => {
    t.timeout(5 * 60_000)
    await story(t)
  })
}

ava.after.always("the cluster is taken down", () => cluster?.stop())

const helm = (command: string, ...args: readonly string[]) =>
  cluster.helm([command, ...release, ...args], { timeoutMs: 180_000 })

/** Names and contents, without what the API server counts. */
async function objectsOfTheUser(): Promise<string> {
  const columns = "KIND:.kind,NAME:.metadata.name,UID:.metadata.uid,SPEC:.spec"
  return cluster.kubectl(["get", kept, "--all-namespaces", `--output=custom-columns=${columns}`])
}

/** Ten requests a second to each address, while the work is done and until all have been answered some seconds more. */
async function nothingIsLost(t: ExecutionContext, work: () => Promise<unknown>): Promise<void> {
  const clients = [web.ipv4, web.ipv6].map((ip) => steadyClient(cluster.layout.client.namespace, ip))
  try {
    for (const { asked } of clients) await until("the first answer", 10_000, async () => asked.length > 0)
    await work()
    const until50more = clients.map(({ asked }) => asked.length + 50)
    await until("fifty requests more", 20_000, async () =>
      clients.every(({ asked }, i) => asked.length >= (until50more[i] ?? 0)),
    )
  } finally {
    for (const client of clients) await client.stop()
  }
  for (const client of clients) t.log(client.summary())
  for (const client of clients) t.deepEqual(client.failed(), [])
  t.is(await objectsOfTheUser(), objects, "no object is lost or changed")
}

test("a release with MetalLB's names, labels, selectors and definitions is installed", async (t) => {
  cluster = await startCluster({ name: `from${process.pid}`, nodes: 2, said: (line) => t.log(line) })
  const metallb = mkdtempSync(path.join(tmpdir(), "troupe-installed-metallb-"))
  t.teardown(() => rmSync(metallb, { recursive: true }))
  cpSync(new URL("installed-metallb", import.meta.url), metallb, { recursive: true })
  cpSync(`${deploy}crds`, `${metallb}/templates/crds`, { recursive: true })
  await helm("install", metallb, "--create-namespace", "--set", `x-image=${imageName()}`, ...waiting)
  await cluster.apply([
    application(2),
    {
      apiVersion: "frrk8s.metallb.io/v1beta1",
      kind: "FRRConfiguration",
      metadata: { name: "own", namespace: systemNamespace },
      spec: { bgp: { routers: [{ asn: 64_512 }] } },
    },
  ])
  await configure(cluster)
  web = await addService(cluster, "web")
  for (const ip of [web.ipv4, web.ipv6]) await answeredByAll(cluster, ip)
  objects = await objectsOfTheUser()
  t.regex(objects, /FRRConfiguration +own/)
})

test("--reuse-values would leave out our defaults: the chart says what to use instead", async (t) => {
  const refused = await t.throwsAsync(helm("upgrade", chart, "--reuse-values"))
  t.regex(refused?.message ?? "", /Use --reset-then-reuse-values: it keeps the values that you set/)
})

test("helm upgrade puts Troupe in its place: no request and no object is lost", async (t) => {
  await nothingIsLost(t, () => helm("upgrade", chart, "--reset-then-reuse-values", ...waiting))
  const output = "--output=jsonpath={..metadata.labels.helm\\.sh/chart}"
  const charts = await cluster.kubectl(["--namespace", systemNamespace, "get", "daemonsets,deployments", output])
  t.regex(charts, /^troupe-\S+ troupe-\S+$/)
})

test("helm rollback puts it back: no request and no object is lost", async (t) => {
  await nothingIsLost(t, () => helm("rollback", ...waiting))
})

test("helm uninstall leaves definitions and objects; helm install takes them over", async (t) => {
  await helm("upgrade", chart, "--reset-then-reuse-values", ...waiting)
  await helm("uninstall", "--wait")
  t.is(await objectsOfTheUser(), objects)
  await helm("install", chart, ...waiting)
  for (const ip of [web.ipv4, web.ipv6]) await answeredByAll(cluster, ip)
  t.is(await objectsOfTheUser(), objects)
})
