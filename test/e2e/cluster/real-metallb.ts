// Replaces MetalLB while BGP runs, and goes back. It installs MetalLB's own chart and manifest, with this machine's FRR.
// The peer has a password, and with 0.16 also BFD and IPv6 routes. The router has no graceful restart.
// test/README.md explains the variables.
//
//     node test/e2e/cluster/real-metallb.ts [manifest] [chart]    # 0.16, with frr-k8s
//     node test/e2e/cluster/real-metallb.ts sidecar               # 0.16, with the FRR sidecar, which stays
//     node test/e2e/cluster/real-metallb.ts [printed]             # an older version

import assert from "node:assert/strict"
import { readFileSync, writeFileSync } from "node:fs"
import path from "node:path"
import { setTimeout } from "node:timers/promises"
import { renderManifests } from "../../../deploy/release/files.ts"
import { succeeds } from "../../dev-cluster/administrator.ts"
import { type DevCluster, startCluster } from "../../dev-cluster/cluster.ts"
import { waitForAllBackends } from "../../dev-cluster/demo.ts"
import { startPollingClient } from "../../dev-cluster/polling-client.ts"
import { runShellOnHost } from "../../dev-cluster/stacked.ts"
import { buildDemoDeployment } from "../../dev-cluster/troupe.ts"
import { buildLabConfiguration, buildService } from "../../../lab/objects.ts"
import { getRouterLogPath, readKernelNextHops } from "../../../lab/router.ts"
import { runProgram } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { countTables } from "./client.ts"
import { importMetallbImages, setOwnFrr } from "./metallb-images.ts"
import { countSessions, editRouter, listRouteLosses, watchControllers, watchWrites } from "./migration-watch.ts"
import { adapt, metallb, namespace, readManifest, releaseName } from "./metallb-source.ts"
import { hasTrait } from "../../../command/admin/metallb/versions.ts"
import { describeCheck } from "../../../command/cli/check/text.ts"
import type { MigrationCheck } from "../../../command/cli/check/metallb/check.ts"
import { asStringArray, getObjectAt } from "../../../common/json.ts"
import { release } from "../../../common/release.ts"
import { getProgramPath } from "../../dev-cluster/programs/build.ts"
import { readChanging } from "../../support/changing-commands.ts"

const project = path.resolve(import.meta.dirname, "../../..")
const timeoutMs = 480_000
/** The older charts are also run with MetalLB's native BGP, which has no BFD. */
const usesBfd = !metallb.isOld
/** At intervals of 300 ms, this outlasts the pauses of a machine that runs a whole cluster. */
const bfdMultiplier = 20

let cluster: DevCluster
let manifest: string
let address: string
/** With the IPv6 address, whose route goes over the IPv4 session. */
let addresses: readonly string[]

const say = (line: string) => console.log(`${process.uptime().toFixed(0).padStart(4)} s  ${line}`)
const kubectl = (...args: string[]) => cluster.kubectl(["--namespace", namespace, ...args], { timeoutMs })
const apply = (input: string, ...args: string[]) => cluster.kubectl(["apply", "--filename=-", ...args], { input })
const helm = (command: string, ...args: string[]) =>
  cluster.helm([command, releaseName, ...args, "--namespace", namespace], { timeoutMs })
const upgrade = (...args: string[]) => helm("upgrade", `${project}/deploy/chart`, "--reset-then-reuse-values", ...args)
const waitForRollouts = () => kubectl("rollout", "status", "daemonsets,deployments")
const listFrrPods = () => kubectl("get", "pods", "--selector=app=frr-k8s", "--output=name")
const listSpeakerPods = async () => (await kubectl("get", "pods", "--output=name")).match(/.*speaker.*/g)?.join()

const labelPeers = () => kubectl("label", "bgppeers", "--all", "--overwrite", `at=${Date.now()}`)

/** Repeats a write until it is admitted. A timeout names the last refusal, which need not come from the webhook. */
async function waitForWebhook(write: () => Promise<unknown> = labelPeers, everyMs = 1_000): Promise<void> {
  let refusal = ""
  const keepRefusal = (error: Error) => {
    refusal = error.message
    throw error
  }
  try {
    await pollUntil("waiting for the webhook", 90_000, () => succeeds(write().catch(keepRefusal)), everyMs)
  } catch (error) {
    throw new Error(`No write was admitted. The last refusal: ${refusal}`, { cause: error })
  }
}

const waitForRoutes = (ip: string, count = 2) =>
  pollUntil(
    `waiting for ${count} routes to ${ip}`,
    90_000,
    async () => (await readKernelNextHops(cluster.layout, `${ip}/32`)).length === count,
    500,
  )

async function expectCheck(exitCode: number): Promise<MigrationCheck> {
  const args = [`${project}/command/cli/main.ts`, "check", "--output=json", `--kubeconfig=${cluster.kubeconfig}`]
  const { code, out, error } = await runProgram(process.execPath, args, { timeoutMs })
  assert.equal(code, exitCode, out + error)
  const check = JSON.parse(out) as MigrationCheck
  say(describeCheck(check))
  return check
}

/** Runs commands that the check or the guide has printed. Only the chart's location is replaced. */
async function paste(commands: string | undefined): Promise<void> {
  assert(commands)
  const program = process.env["TROUPE_TEST_HELM"] ?? (await getProgramPath("helm"))
  const script = `export KUBECONFIG=${cluster.kubeconfig}\nhelm() { command ${program} "$@"; }\n${commands.replace(release.chart, `${project}/deploy/chart`)}`
  const { code, out, error } = await runProgram("bash", ["-ec", script], { timeoutMs })
  assert.equal(code, 0, out + error)
}

/** Runs the guide's command that contains `words`. */
const pasteFromGuide = (words: string) =>
  paste(readChanging("docs/guides/from-metallb.md").find((one) => one.includes(words)))

/** MetalLB's native BGP has no IPv6. */
const usesFrr = () => /image: \S+\/frr:/.test(manifest)

/** Creates a Service in the routed pool, and returns its addresses. */
async function addService(name: string, spec = {}): Promise<readonly [string, ...string[]]> {
  const service = buildService(name, "routed", usesFrr())
  await cluster.apply(adapt([{ ...service, spec: { ...(service["spec"] as object), ...spec } }]))
  const read = () => cluster.kubectl(["get", "service", name, "--output=jsonpath={..ingress[*].ip}"])
  const text = await pollUntil(`waiting for the address of ${name}`, 60_000, async () => (await read()) || false, 500)
  const [first = "", ...others] = text.split(" ")
  return [first, ...others]
}

/** The lab's configuration, as far as this version accepts it. With FRR, the password ends as `echo` leaves it. */
function buildConfiguration(): readonly object[] {
  const secret = {
    apiVersion: "v1",
    kind: "Secret",
    type: "kubernetes.io/basic-auth",
    metadata: { name: "bgp", namespace },
    stringData: { password: usesFrr() ? "word\n" : "word" },
  }
  const profile = {
    apiVersion: "metallb.io/v1beta1",
    kind: "BFDProfile",
    metadata: { name: "bfd", namespace },
    spec: { detectMultiplier: bfdMultiplier },
  }
  const objects = buildLabConfiguration(cluster.layout).map((object) => {
    const spec = { ...getObjectAt(object, "spec") }
    delete spec["enableGracefulRestart"]
    if (!usesFrr() || hasTrait(metallb, "sendsBothFamilies")) delete spec["dualStackAddressFamily"]
    if (object.kind === "BGPPeer") spec["passwordSecret"] = secret.metadata
    if (object.kind === "BGPPeer" && usesBfd)
      // FRR restarts BFD when BGP comes up, so BIRD can refuse its first attempts. By default it would then wait for 120 s.
      Object.assign(spec, { bfdProfile: profile.metadata.name, connectTime: "5s" })
    if (object.kind === "IPAddressPool" && !usesFrr()) spec["addresses"] = asStringArray(spec["addresses"]).slice(0, 1)
    return { ...object, spec }
  })
  return adapt([secret, ...(usesBfd ? [profile] : []), ...objects])
}

async function configure(): Promise<void> {
  const objects = buildConfiguration()
  // kubelet would take a minute to mount the certificates, unless the Pods change after MetalLB has written them.
  const syncPods = () => kubectl("annotate", "pods", "--all", "--overwrite", `sync=${Date.now()}`)
  await kubectl("rollout", "status", "daemonsets")
  await syncPods()
  await waitForRollouts()
  await waitForWebhook(() => syncPods().then(() => cluster.apply(objects)), 3_000)
  const all = await addService("web")
  address = all[0]
  addresses = all
  await waitForRoutes(address)
  await expectHealthy()
}

/** Waits until the router has BGP and BFD with both nodes, and each address of the first Service answers. */
async function expectHealthy(): Promise<void> {
  const hasSessions = async () => {
    const { bgp, bfd } = await countSessions(cluster)
    return bgp === 2 && bfd === (usesBfd ? 2 : 0)
  }
  await pollUntil("waiting for BGP and BFD with both nodes", 60_000, hasSessions, 500)
  for (const ip of addresses) await waitForAllBackends(cluster, ip)
}

/** MetalLB's speakers are ready before FRR has a session, so the guide slows their rollout. */
async function paceSpeakers(name: string, minReadySeconds: number): Promise<void> {
  await kubectl("patch", `daemonset/${name}`, `--patch=${JSON.stringify({ spec: { minReadySeconds } })}`)
  await setTimeout(minReadySeconds * 1000)
}

/** FRR offers graceful restart even if the BGPPeer does not ask for it, and stale routes would hide a gap. */
const configureRouter = (cluster: DevCluster) =>
  editRouter(cluster, (text) =>
    `${text}protocol bfd { interface "*" { interval 300 ms; multiplier ${bfdMultiplier}; }; }\n`
      .replaceAll("graceful restart aware;", 'graceful restart off; long lived graceful restart off; password "word";')
      .replaceAll("bfd off;", `bfd ${usesBfd ? "on" : "off"};`),
  )

let stepCount = 0

/** Runs `work` under a polling client. Afterwards a new Service must get a route from `speakers` nodes. */
async function step(name: string, work: () => Promise<unknown>, speakers = 2): Promise<void> {
  const client = startPollingClient(cluster.layout.client.namespace, address)
  const controllers = watchControllers(cluster, namespace)
  let mostControllers: number
  try {
    await work()
    if (speakers === 2) await waitForRollouts()
    await waitForRoutes((await addService(`new-${++stepCount}`))[0], speakers)
    await expectHealthy()
  } finally {
    await client.stop()
    mostControllers = await controllers.stop()
  }
  say(`${name}: ${client.summary()}; controllers of MetalLB: ${mostControllers}`)
  assert.deepEqual(
    addresses.flatMap((ip) => listRouteLosses(cluster, ip)),
    [],
  )
  assert.deepEqual(client.failed(), [])
  assert(mostControllers <= 1)
}

/** A step that starts or ends frr-k8s, and with it the sharing of BFD's ports. A restart would take a route that one node has. */
async function toggleStep(name: string, isShared: boolean, work: () => Promise<unknown>): Promise<void> {
  const speakers = await listSpeakerPods()
  const readLog = () => readFileSync(getRouterLogPath(cluster.layout), "utf8")
  const start = readLog().length
  await step(name, async () => {
    await work()
    for (const node of cluster.layout.nodes) {
      const listConnected = () => runProgram("ss", ["-N", node.namespace, "-Hun", "sport = :3784"])
      const isDone = async () => ((await listConnected()).out !== "") === isShared
      await pollUntil(`waiting for the BFD sockets of ${node.name}`, timeoutMs, isDone, 1_000)
    }
    if (!isShared) await pollUntil("waiting for frr-k8s to end", timeoutMs, async () => !(await listFrrPods()), 1_000)
  })
  assert.equal(await listSpeakerPods(), speakers)
  assert.doesNotMatch(readLog().slice(start), /changed state from Up|State changed to (stop|down)/)
}

/** Makes the controller issue a server certificate from the CA that MetalLB has made, during `work`. */
async function expectOneRenewal(work: () => Promise<unknown>): Promise<void> {
  const secret = "secret/metallb-webhook-cert"
  const readCa = () => kubectl("get", secret, "--output=jsonpath={.data.ca\\.crt}")
  const ca = await readCa()
  const watch = await watchWrites(cluster, secret)
  let writes: number
  try {
    await kubectl("patch", secret, "--type=merge", '--patch={"data": {"tls.crt": null}}')
    await work()
    await waitForWebhook()
  } finally {
    // The patch is one of them.
    writes = (await watch.stop()) - 1
  }
  say(`writes of the certificate: ${writes}`)
  assert.equal(writes, 1)
  assert.equal(await readCa(), ca)
}

const sidecarOptions = [setOwnFrr("frr"), "--set=speaker.frr.enabled=true,frrk8s.enabled=false"]

const scenarios: Record<string, () => Promise<void>> = {
  async printed() {
    await helm("install", metallb.chart, "--create-namespace", setOwnFrr("frr"))
    await cluster.apply([buildDemoDeployment(1, { name: "single" })])
    await configure()
    const [sole] = await addService("sole", { externalTrafficPolicy: "Local", selector: { app: "single" } })
    await waitForRoutes(sole, 1)
    if (usesFrr() && hasTrait(metallb, "sendsBothFamilies")) {
      const { findings } = await expectCheck(2)
      await step("the peer asks for both families", () => paste(findings[0]?.command))
      assert.deepEqual(listRouteLosses(cluster, sole), [])
    }
    const { findings, next, rollback } = await expectCheck(0)
    assert(findings.some(({ subject }) => subject === "Service default/sole"))
    await step("helm upgrade", () => paste(next))
    await waitForRoutes(sole, 1)
    await step("the standby is added", () => upgrade("--set=frrk8s.enabled=false", "--wait"))
    await step("back to MetalLB", () => paste(rollback))
    await waitForRoutes(sole, 1)
    assert.equal(await kubectl("get", "daemonsets", "--output=jsonpath={..minReadySeconds}"), "")
    await paste(`${process.execPath} ${project}/command/cli/main.ts cleanup --yes --kubeconfig=${cluster.kubeconfig}`)
    assert.doesNotMatch(await kubectl("get", "crds"), /troupe/)
    await waitForWebhook()
  },

  async manifest() {
    // This leaves no record for a later `kubectl apply`.
    await apply(manifest, "--server-side")
    await configure()
    await kubectl("patch", "bgppeer/router", "--type=merge", '--patch={"spec": {"connectTime": null}}')
    const file = `${cluster.layout.directory}/metallb.yaml`
    writeFileSync(file, manifest)
    await paste((await expectCheck(2)).findings[0]?.command?.replace("MANIFEST", file))
    const { next, findings } = await expectCheck(0)
    assert.match(next, / apply -f \S+-from-frr-k8s\.yaml\n/)
    await cluster.kubectl(["apply", `--filename=${project}/deploy/from-frr-k8s.yaml`])
    await step("kubectl apply, which halts until the peer is mended", async () => {
      // MetalLB ignores the annotation, and no node has the label.
      await kubectl("annotate", "bgppeers", "--all", "troupe.dev/peer-address-from=label:router")
      await apply(renderManifests(project))
      await waitForRoutes(address, 1)
      const pods = await kubectl("get", "pods", "--selector=component=speaker", "--sort-by=.status.startTime", "-oname")
      await kubectl("delete", pods.trim().split("\n").at(-1) ?? "")
      await assert.rejects(kubectl("rollout", "status", "daemonset/speaker", "--timeout=60s"))
      assert.equal(await kubectl("get", "daemonset/speaker", "--output=jsonpath={.status.updatedNumberScheduled}"), "1")
      await kubectl("annotate", "bgppeers", "--all", "troupe.dev/peer-address-from-")
    })
    assert.equal(await kubectl("get", "frrconfigurations", "--output=name"), "")
    const frrK8s = "--selector=app.kubernetes.io/part-of=frr-k8s"
    await expectOneRenewal(() => toggleStep("frr-k8s is removed", false, () => pasteFromGuide("daemonset/frr-k8s")))
    assert.equal(await kubectl("get", "daemonsets,deployments", frrK8s, "--output=name"), "")
    await pasteFromGuide("return-to-metallb-frr-k8s")
    await toggleStep("frr-k8s is restored", true, async () => {
      await paste(findings.find(({ subject }) => subject === "BFD ports")?.command)
      await apply(manifest, frrK8s)
    })
    assert((await countTables(cluster)) >= cluster.layout.nodes.length, "the plain manifests drain no connections")
    await step("back to MetalLB", () => paceSpeakers("speaker", 150).then(() => apply(manifest)))
    assert.equal(await countTables(cluster), 0)
    await paceSpeakers("speaker", 0)
    await paste(`${process.execPath} ${project}/command/cli/main.ts cleanup --yes`)
    assert.doesNotMatch(await kubectl("get", "configmaps"), /troupe/)
    await waitForWebhook()
  },

  async sidecar() {
    await helm("install", metallb.chart, "--create-namespace", ...sidecarOptions)
    await configure()
    const { next } = await expectCheck(0)
    await step("helm upgrade", () => paste(next))
    assert.match(await kubectl("get", "daemonsets", "--output=jsonpath={..containers[*].name}"), /^speaker frr /)
  },

  async chart() {
    await helm("install", metallb.chart, "--create-namespace", setOwnFrr("frr-k8s"))
    await configure()
    const { rollback } = await expectCheck(0)
    const frrPods = await listFrrPods()
    await step("an upgrade that stalls", () => upgrade("--set=speaker.image.tag=none,controller.image.tag=none"), 1)
    await assert.rejects(upgrade("--set=frrk8s.enabled=false"), /would stop frr-k8s while it announces/)
    await step("back from there", () => helm("rollback", "1", "--wait"))
    await step("helm upgrade", () => upgrade("--wait").then(say))
    assert.equal(await listFrrPods(), frrPods)
    await toggleStep("frr-k8s is removed", false, () => upgrade("--set=frrk8s.enabled=false", "--wait"))
    await toggleStep("frr-k8s is restored", true, () => helm("rollback", "4", "--wait"))
    assert((await countTables(cluster)) >= cluster.layout.nodes.length, "the chart drains no connections")
    await step("back to MetalLB", () => paste(rollback))
    assert.equal(await countTables(cluster), 0)

    const spec = { nodeSelectors: [{ matchLabels: { "kubernetes.io/hostname": "node-1" } }] }
    await kubectl("patch", "bgpadvertisement/routed", "--type=merge", `--patch=${JSON.stringify({ spec })}`)
    await waitForRoutes(address, 1)
    await expectCheck(2)
    await assert.rejects(upgrade(), /only node-1 announces/)
    await step("frr-k8s keeps the sessions", () => upgrade("--set=frrk8s.external=true").then(waitForRollouts), 1)
  },
}

const fitting = metallb.isOld ? ["printed"] : ["manifest", "chart"]
for (const name of process.argv.length > 2 ? process.argv.slice(2) : fitting) {
  const scenario = scenarios[name]
  assert(scenario, `The scenarios are ${Object.keys(scenarios).join(", ")}.`)
  cluster = await startCluster({ name: "metallb", nodes: 2, onProgress: say })
  try {
    // The webhook of frr-k8s listens in the host network.
    for (const node of cluster.layout.nodes)
      await runShellOnHost(node, "nft insert rule inet firewall input tcp dport 19443 accept")
    await configureRouter(cluster)
    if (name === "sidecar") manifest = await helm("template", metallb.chart, ...sidecarOptions)
    else manifest = metallb.isOld ? await helm("template", metallb.chart) : readManifest("frr-k8s")
    await importMetallbImages(cluster, manifest, metallb)
    await cluster.apply([buildDemoDeployment(2)])
    await scenario()
    // The absence of losses means something only if this one shows.
    await cluster.kubectl(["delete", "service", "web"])
    await pollUntil("waiting for BIRD to log a loss", 60_000, async () =>
      addresses.every((ip) => listRouteLosses(cluster, ip).length > 0),
    )
    say(`${name}: passed`)
  } finally {
    await cluster.stop()
  }
}
