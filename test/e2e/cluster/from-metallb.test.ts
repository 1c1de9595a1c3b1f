import { cpSync, mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import path from "node:path"
import ava, { type ExecutionContext } from "ava"
import { excludeLabel } from "../../../decisions/announcement/fitness.ts"
import { getImageName } from "../../../deploy/image/image.ts"
import { systemNamespace } from "../../../lab/objects.ts"
import { runProgram } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { succeeds } from "../../dev-cluster/administrator.ts"
import { type DevCluster, startCluster } from "../../dev-cluster/cluster.ts"
import { waitForAllBackends } from "../../dev-cluster/demo.ts"
import { findMissingRequirements } from "../../dev-cluster/requirements.ts"
import { startPollingClient } from "../../dev-cluster/polling-client.ts"
import {
  addClusterService,
  buildDemoDeployment,
  configureCluster,
  speakerDaemonSet,
  waitForSpeakers,
} from "../../dev-cluster/troupe.ts"
import { frrK8sDefinitions } from "../../support/frr/kinds.ts"
import { kubernetesBuild, namespaces } from "../../support/prerequisites.ts"
import { isNightly, requires } from "../../support/requires.ts"
import { eventually } from "../../support/until.ts"
import { kubernetesVersion } from "../../dev-cluster/programs/build.ts"
import { pool } from "../../support/cli/small-cluster.ts"
import { troupe } from "../../support/lab/support.ts"
import { runNotes } from "./operator.ts"

// The Helm chart over an installed MetalLB, and back. One cluster for all tests, in this order.

const deploy = `${import.meta.dirname}/../../../deploy/`
const chart = `${deploy}chart`
const release = ["metallb", "--namespace", systemNamespace]
const waiting = ["--wait", "--timeout=150s"]
/** The user's resources, which an install, an upgrade or an uninstall must not change. */
const kept = "ipaddresspools,l2advertisements,bgppeers,bgpadvertisements,frrconfigurations"

const missing = await findMissingRequirements()
const withCluster = requires(namespaces, kubernetesBuild, () => missing)
const metallbImage = "metallb.invalid/speaker:v0.16.2"
const scratch = mkdtempSync(path.join(tmpdir(), "troupe-installed-metallb-"))
const metallb = `${scratch}/metallb`
process.once("exit", () => rmSync(scratch, { recursive: true }))

let cluster: DevCluster
let web: { readonly ipv4: string; readonly ipv6: string }
let objects: string

function test(name: string, body: (t: ExecutionContext) => Promise<void>): void {
  withCluster.serial(name, async (t) => {
    t.timeout(5 * 60_000)
    await body(t)
  })
}

ava.after.always("the cluster is taken down", () => cluster?.stop())

const helm = (command: string, ...args: readonly string[]) =>
  cluster.helm([command, ...release, ...args], { timeoutMs: 180_000 })

const inSystem = (...args: readonly string[]) => cluster.kubectl(["--namespace", systemNamespace, ...args])
const runTroupe = (...args: readonly string[]) => troupe([...args, `--kubeconfig=${cluster.kubeconfig}`]).ended

/** Returns the names and contents of the user's objects, without server-managed counters. */
async function objectsOfTheUser(): Promise<string> {
  const columns = "KIND:.kind,NAME:.metadata.name,UID:.metadata.uid,SPEC:.spec"
  const notOfSpeakers = "--field-selector=metadata.name!=metallb-node-1,metadata.name!=metallb-node-2"
  return cluster.kubectl(["get", kept, "--all-namespaces", notOfSpeakers, `--output=custom-columns=${columns}`])
}

const identifyFrrK8s = () =>
  inSystem("get", "pods,services", "--selector=app=frr-k8s", "--output=jsonpath={..metadata.uid}")

/** Returns the accounts that may write FRRConfigurations outside the release's namespace. */
async function listFrrWriters(): Promise<readonly string[]> {
  const accounts: string[] = []
  for (const name of ["controller", "speaker"]) {
    const as = `--as=system:serviceaccount:${systemNamespace}:metallb-${name}`
    if (await succeeds(cluster.kubectl(["auth", "can-i", "create", "frrconfigurations.frrk8s.metallb.io", as])))
      accounts.push(name)
  }
  return accounts
}

/** Sends ten requests a second to each address during `work` and for some seconds afterwards. Asserts that none fails. */
async function nothingIsLost(t: ExecutionContext, work: () => Promise<unknown>): Promise<void> {
  const clients = [web.ipv4, web.ipv6].map((ip) => startPollingClient(cluster.layout.client.namespace, ip))
  try {
    for (const { results } of clients)
      await pollUntil("waiting for the first answer", 10_000, async () => results.length > 0)
    await work()
    const until50more = clients.map(({ results }) => results.length + 50)
    await pollUntil("waiting for fifty requests more", 20_000, async () =>
      clients.every(({ results }, i) => results.length >= (until50more[i] ?? 0)),
    )
  } finally {
    for (const client of clients) await client.stop()
  }
  for (const client of clients) t.log(client.summary())
  for (const client of clients) t.deepEqual(client.failed(), [])
  t.is(await objectsOfTheUser(), objects, "no object is lost or changed")
}

/** No FRR runs here. The release's speakers are really Troupe's, which become ready only if FRR reports a router. */
async function addFrrNodeStates(): Promise<void> {
  await cluster.apply(frrK8sDefinitions.filter(({ spec }) => spec.names.kind === "FRRNodeState"))
  const states = cluster.layout.nodes.map(({ name }) => ({
    apiVersion: "frrk8s.metallb.io/v1beta1",
    kind: "FRRNodeState",
    metadata: { name },
    status: { runningConfig: "router bgp 64512\n" },
  }))
  await pollUntil("waiting for the API server to serve frrnodestates", 30_000, () => succeeds(cluster.apply(states)))
}

test("a release with MetalLB's names, labels, selectors and definitions is installed", async (t) => {
  cluster = await startCluster({ name: `from${process.pid}`, nodes: 2, onProgress: (line) => t.log(line) })
  // troupe check distinguishes MetalLB from Troupe by the image name.
  for (const { name } of cluster.layout.nodes)
    await cluster.inNode(name, "ctr", ["--namespace=k8s.io", "images", "tag", getImageName(), metallbImage])
  cpSync(new URL("installed-metallb", import.meta.url), metallb, { recursive: true })
  cpSync(`${deploy}crds`, `${metallb}/templates/crds`, { recursive: true })
  await helm("install", metallb, "--create-namespace", "--set", `x-image=${metallbImage}`, ...waiting)
  await cluster.apply([
    buildDemoDeployment(2),
    {
      apiVersion: "frrk8s.metallb.io/v1beta1",
      kind: "FRRConfiguration",
      metadata: { name: "own", namespace: systemNamespace },
      spec: { bgp: { routers: [{ asn: 64_512 }] } },
    },
  ])
  await addFrrNodeStates()
  await configureCluster(cluster)
  await inSystem("patch", "bgpadvertisement/routed", "--type=merge", `--patch={"spec": {"asPathPrepend": 2}}`)
  web = await addClusterService(cluster, "web")
  for (const ip of [web.ipv4, web.ipv6]) await waitForAllBackends(cluster, ip)
  objects = await objectsOfTheUser()
  t.regex(objects, /FRRConfiguration +own/)
  t.regex(objects, /asPathPrepend:2/)
})

/** Creates a PrometheusRule with one alert for each expression, and its CRD. */
async function addPrometheusRule(name: string, ...expressions: readonly string[]): Promise<void> {
  const [group, kind, plural] = ["monitoring.coreos.com", "PrometheusRule", "prometheusrules"]
  const schema = { openAPIV3Schema: { type: "object", "x-kubernetes-preserve-unknown-fields": true } }
  const versions = [{ name: "v1", served: true, storage: true, schema }]
  await cluster.apply([
    {
      apiVersion: "apiextensions.k8s.io/v1",
      kind: "CustomResourceDefinition",
      metadata: { name: `${plural}.${group}` },
      spec: { group, scope: "Namespaced", names: { kind, plural }, versions },
    },
  ])
  // `kubectl wait` fails while the CRD has no conditions, and discovery follows them.
  await pollUntil(`waiting for the API server to serve ${plural}`, 30_000, () =>
    succeeds(cluster.kubectl(["get", `${plural}.${group}`])),
  )
  const groups = [{ name, rules: expressions.map((expr) => ({ alert: "Down", expr })) }]
  await cluster.apply([{ apiVersion: `${group}/v1`, kind, metadata: { name, namespace: "default" }, spec: { groups } }])
}

test("troupe check names what a customized MetalLB 0.13 would lose, and Helm accepts its remedies", async (t) => {
  // With OnDelete the running speakers stay. The check reads the DaemonSet.
  const speaker = {
    updateStrategy: { type: "OnDelete" },
    image: { tag: "v0.13.12" },
    resources: { limits: { memory: "64Mi" } },
  }
  const prometheus = { scrapeAnnotations: true, rbacProxy: { pullPolicy: "Never" } }
  await cluster.helm(["upgrade", ...release, metallb, "--reuse-values", "--values=-"], {
    input: JSON.stringify({ speaker, prometheus }),
  })
  const addFlag = [{ op: "add", path: "/spec/template/spec/containers/0/args/-", value: "--ml-wan-config" }]
  await inSystem("patch", "daemonset/metallb-speaker", "--type=json", `--patch=${JSON.stringify(addFlag)}`)
  await addPrometheusRule("sessions", "metallb_bgp_session_up == 0", "frrk8s_bfd_session_up == 0")
  await cluster.kubectl(["label", "nodes", "--all", `${excludeLabel}=`])

  const { code, out } = await runTroupe("check")
  await cluster.kubectl(["label", "nodes", "--all", `${excludeLabel}-`])
  t.is(code, 2, out)
  const sections = out.split("\n\n").map((section) => section.replaceAll(/\s+/g, " "))
  const section = (title: string) => sections.find((text) => text.startsWith(title)) ?? ""
  t.regex(section("MetalLB"), /v0\.13\.12 .* Helm release metallb/)
  t.regex(section("DO THIS FIRST"), /speaker flag --ml-wan-config: The migration removes this flag/)
  t.regex(section("DO THIS FIRST"), /speaker memory limit: The memory limit is 64Mi/)
  t.regex(section("DO THIS FIRST"), /Node node-1, node-2: Your MetalLB ignores the label/)
  t.regex(section("LOST"), /Service default\/web: No node would announce this Service/)
  t.regex(section("LOST"), /PrometheusRule default\/sessions: Troupe does not export frrk8s_bfd_session_up\./)
  t.regex(section("IGNORED"), /value prometheus\.rbacProxy/)
  t.regex(section("DIFFERENT"), /speaker metrics: HTTP port \d+ becomes HTTPS port 9120/)
  t.regex(section("DIFFERENT"), /scrape annotations: .* scrape https port 9120 instead of http port 7472/)

  const remedies = (out.match(/--set \S+/g) ?? []).flatMap((option) => option.split(" "))
  const rendered = await helm("upgrade", chart, "--reset-then-reuse-values", "--dry-run=server", ...remedies)
  for (const expected of [/--ml-wan-config/, /memory: 128Mi/, /prometheus\.io\/port: "9120"/])
    t.regex(rendered, expected)
  t.notRegex(rendered, /image: .*v0\.13\.12/)

  await helm("rollback", "1")
  await waitForSpeakers(cluster)
  for (const ip of [web.ipv4, web.ipv6]) await waitForAllBackends(cluster, ip)
})

test("config check and plan find the installation, and report a file that names another namespace", async (t) => {
  const file = `${scratch}/pool.json`
  const elsewhere = { ...pool("more", ["10.6.0.0/24"]), metadata: { name: "more", namespace: "networking" } }
  writeFileSync(file, JSON.stringify(elsewhere))
  for (const command of [["config", "check"], ["plan"]]) {
    const { code, out } = await runTroupe(...command, "-f", file)
    t.is(code, 2, out)
    t.regex(out, /must be created in metallb-system namespace\s+Use --troupe-namespace/)
  }
})

test("--reuse-values would leave out our defaults: the chart says what to use instead", async (t) => {
  const refused = await t.throwsAsync(helm("upgrade", chart, "--reuse-values"))
  t.regex(refused?.message ?? "", /Use --reset-then-reuse-values: it keeps the values that you set/)
})

test("the chart refuses an upgrade that would leave the router without a route", async (t) => {
  const selectNodes = (nodeSelectors: object | null) =>
    inSystem(
      "patch",
      "bgpadvertisement/routed",
      "--type=merge",
      `--patch=${JSON.stringify({ spec: { nodeSelectors } })}`,
    )
  const waitForAnnouncers = (count: number) =>
    pollUntil(`waiting for ${count} nodes to announce`, 60_000, async () => {
      const prefixes = await inSystem("get", "frrconfigurations", "--output=jsonpath={..routers[*].prefixes}")
      return prefixes.split("/32").length - 1 === count
    })
  await selectNodes([{ matchLabels: { "kubernetes.io/hostname": "node-1" } }])
  await addClusterService(cluster, "routed", "routed")
  await waitForAnnouncers(1)
  const upgrade = (...args: string[]) => helm("upgrade", chart, "--reset-then-reuse-values", ...args)
  await t.throwsAsync(upgrade(), { message: /only node-1 announces .* --set frrk8s.external=true/ })
  await selectNodes(null)
  await t.throwsAsync(upgrade("--set=frrk8s.enabled=false"), { message: /would stop frr-k8s while it announces/ })
  await t.throwsAsync(upgrade("--set=speaker.updateStrategy.rollingUpdate.maxUnavailable=2"), { message: /at once/ })
  await waitForAnnouncers(2)
})

test("helm upgrade puts Troupe in its place: no request and no object is lost", async (t) => {
  const frrK8s = await identifyFrrK8s()
  await nothingIsLost(t, async () => {
    await helm("upgrade", chart, "--reset-then-reuse-values", ...waiting)
    await waitForSpeakers(cluster)
  })
  t.is(await identifyFrrK8s(), frrK8s, "frr-k8s keeps running")
  t.regex(await inSystem("get", "configmaps", "--output=name"), /troupe-share-bfd-ports/)
  await eventually(t, async (t) =>
    t.is(await inSystem("get", "frrconfigurations", "--output=jsonpath={..metadata.name}"), "own"),
  )
  const scalings = await inSystem("get", "events", "--field-selector=reason=ScalingReplicaSet")
  t.notRegex(scalings, / to 2/, "MetalLB's controller has no leader election")
  const output = "--output=jsonpath={..metadata.labels.helm\\.sh/chart}"
  const charts = await cluster.kubectl(["--namespace", systemNamespace, "get", "daemonsets,deployments", output])
  t.regex(charts, /^frr-k8s-\S+ troupe-\S+ troupe-\S+$/)
  t.deepEqual(await listFrrWriters(), ["speaker"], "MetalLB's speakers need it until they are replaced")

  const { ipv4 } = await addClusterService(cluster, "backup", "routed")
  const showRoute = ["-s", `${cluster.layout.directory}/bird.ctl`, "show", "route", `${ipv4}/32`, "all"]
  const asPath = await pollUntil(
    "waiting for the route",
    60_000,
    async () => /_path: (.*)/.exec((await runProgram("birdc", showRoute)).out)?.[1],
  )
  t.regex(asPath, /^(\d+) \1 \1$/)
  await cluster.kubectl(["delete", "service", "backup", "routed"])
})

test("helm rollback puts it back: no request and no object is lost", async (t) => {
  const frrK8s = await identifyFrrK8s()
  await nothingIsLost(t, () => helm("rollback", ...waiting))
  t.is(await identifyFrrK8s(), frrK8s)
})

/** Writes a chart that has a pool of its own, and `subchart` as a dependency with the alias metallb. */
function parentChart(name: string, subchart: string): string {
  const directory = `${scratch}/parent-of-${name}`
  cpSync(new URL("parent-chart", import.meta.url), directory, { recursive: true })
  cpSync(subchart, `${directory}/charts/${name}`, { recursive: true })
  const dependencies = [{ name, alias: "metallb", version: "*", condition: "metallb.enabled" }]
  writeFileSync(
    `${directory}/Chart.yaml`,
    JSON.stringify({ apiVersion: "v2", name: "network", version: "1.0.0", dependencies }),
  )
  return directory
}

const addressesOfServices = () => cluster.kubectl(["get", "services", "--output=jsonpath={..ingress[*].ip}"])

if (isNightly)
  test("as a subchart: troupe check says to change the dependency, and nothing is lost there and back", async (t) => {
    const before = { web, objects }
    t.teardown(async () => {
      web = before.web
      objects = before.objects
      await cluster.kubectl(["delete", "service", "of-parent", "--ignore-not-found"])
      await inSystem("delete", "ipaddresspool,l2advertisement", "parent", "--ignore-not-found")
    })
    await helm("upgrade", parentChart("metallb", metallb), "--set", `metallb.x-image=${metallbImage}`, ...waiting)
    web = await addClusterService(cluster, "of-parent", "parent")
    for (const ip of [web.ipv4, web.ipv6]) await waitForAllBackends(cluster, ip)
    objects = await objectsOfTheUser()
    const addresses = await addressesOfServices()

    const { code, out } = await runTroupe("check")
    t.is(code, 2, out)
    t.regex(
      out.replaceAll(/\s+/g, " "),
      /delete IPAddressPool parent, L2Advertisement parent\..*name: troupe, alias: metallb/,
    )
    t.regex(out, /value controller\.tlsMinVersion/)
    t.notRegex(out, /helm upgrade/)

    await nothingIsLost(t, async () => {
      await helm("upgrade", parentChart("troupe", chart), ...waiting)
      await waitForSpeakers(cluster)
      t.regex(
        await cluster.kubectl(["--namespace", systemNamespace, "get", "daemonsets", "--output=yaml"]),
        /--ignore-exclude-lb/,
      )
      await t.throwsAsync(helm("upgrade", chart), { message: /Helm would delete IPAddressPool parent/ })
      await helm("rollback", ...waiting)
    })
    t.is(await addressesOfServices(), addresses)
  })

if (isNightly)
  test("helm uninstall leaves definitions and objects; helm install takes them over", async (t) => {
    await helm("upgrade", chart, "--reset-values")
    await helm("uninstall", "--wait", "--cascade=foreground")
    t.is(await objectsOfTheUser(), objects)
    await helm("install", chart, ...waiting)
    t.deepEqual(await listFrrWriters(), [])
    for (const ip of [web.ipv4, web.ipv6]) await waitForAllBackends(cluster, ip)
    t.is(await objectsOfTheUser(), objects)
    // Helm may return before the last speaker is ready, and the command of the notes fails until all have joined.
    await waitForSpeakers(cluster)
    await pollUntil("waiting for a healthy speaker", 60_000, () =>
      succeeds(inSystem("exec", speakerDaemonSet, "--", "/troupe", "status")),
    )
    t.regex(await runNotes(t, cluster), /node-\d/)
  })

const addressesOption = ["--set", "initialAddresses={192.0.2.240-192.0.2.250,2001:db8:1::240/124}"]

async function removeReleaseAndCrds(): Promise<void> {
  await helm("uninstall", "--wait")
  await cluster.kubectl(["delete", "crd", "--selector=app.kubernetes.io/part-of=metallb"])
  // With the address records, the next `web` would count as restored, and wait for the pool of its old address.
  await inSystem("delete", "configmap", "troupe-initial-pool", "troupe-address-retention", "--ignore-not-found")
  await cluster.kubectl(["delete", "service", "web"])
}

async function expectWorkingService(t: ExecutionContext): Promise<void> {
  await pollUntil("waiting for the pool", 60_000, () => succeeds(inSystem("get", "ipaddresspool", "initial")))
  const { ipv4 } = await addClusterService(cluster, "web")
  t.is(ipv4, "192.0.2.240")
  await waitForAllBackends(cluster, ipv4)
}

if (isNightly)
  test("helm install with initialAddresses gives a working load balancer on a cluster without the CRDs", async (t) => {
    await removeReleaseAndCrds()
    await helm("install", chart, ...addressesOption)
    await expectWorkingService(t)
  })

if (isNightly)
  test("helm template with initialAddresses works with one kubectl apply on a cluster without the CRDs", async (t) => {
    await removeReleaseAndCrds()
    const input = await helm("template", chart, ...addressesOption, `--kube-version=${kubernetesVersion}`)
    await cluster.kubectl(["apply", "--filename=-"], { input })
    await expectWorkingService(t)
  })
