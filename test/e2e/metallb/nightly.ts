// Runs `troupe diagnose` against MetalLB's own programs and manifests, with frr-k8s and with its native BGP. A version before
// 0.16 comes from its chart, with the FRR sidecar. test/README.md explains the variables.
// Names select backends and steps. `--record` renews the recordings of the quick tests.
// With TROUPE_WRITE_DOCS=1, the step `dashboard` renews the picture of the README.
//
//     node test/e2e/metallb/nightly.ts [--record] [frr-k8s] [native] [TROUBLE…] [dashboard] [commands] [mixed]

import assert from "node:assert/strict"
import fs from "node:fs"
import os from "node:os"
import path from "node:path"
import { parseAllDocuments } from "yaml"
import { withCluster } from "../../../command/admin/connect/cluster.ts"
import { openTestClient } from "../../../command/admin/diagnose/client.ts"
import { buildDiagnosisIndex } from "../../../command/admin/diagnose/diagnosis-index.ts"
import { gatherClusterState } from "../../../command/admin/diagnose/gather.ts"
import { SpeakerProber } from "../../../command/admin/diagnose/prober.ts"
import { SparedPorts } from "../../../command/admin/diagnose/spared-ports.ts"
import type { Host } from "../../../lab/layout.ts"
import { buildService } from "../../../lab/objects.ts"
import { buildTroupeCommand } from "../../../lab/processes.ts"
import { runProgram } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { getObjectAt } from "../../../common/json.ts"
import { renderManifests } from "../../../deploy/release/files.ts"
import { diagnose } from "../../../diagnosis/diagnose.ts"
import { succeeds } from "../../dev-cluster/administrator.ts"
import { type DevCluster, startCluster } from "../../dev-cluster/cluster.ts"
import { runShellOnHost } from "../../dev-cluster/stacked.ts"
import { buildDemoDeployment } from "../../dev-cluster/troupe.ts"
import {
  answers,
  assertAnswer,
  type Backend,
  backends,
  listTroubles,
  type Trouble,
} from "../../support/metallb/answers.ts"
import { writeRecording } from "../../support/metallb/recording.ts"
import { importMetallbImages, setOwnFrr } from "../cluster/metallb-images.ts"
import { checkDashboard } from "./dashboard.ts"
import { configuration, defineTroubles } from "./troubles.ts"
import { adapt, metallb, namespace, readManifest, releaseName } from "../cluster/metallb-source.ts"
import { hasTrait } from "../../../command/admin/metallb/versions.ts"

const words = process.argv.slice(2)
const isSelected = (name: string, all: readonly string[]) =>
  words.includes(name) || !words.some((word) => all.includes(word))
/** The steps that the audit log records. */
const readerSteps = [...Object.keys(answers), "commands"]
const steps = [...readerSteps, "dashboard", "mixed"]
const directory = fs.mkdtempSync(`${os.tmpdir()}/troupe-metallb-`)
const failures: string[] = []

let cluster: DevCluster

const say = (line: string) => console.log(`${process.uptime().toFixed(0).padStart(4)} s  ${line}`)
const kubectl = (...args: string[]) => cluster.kubectl(["--namespace", namespace, ...args], { timeoutMs: 240_000 })

/** A failure does not end the run. */
async function check(name: string, work: () => Promise<unknown>): Promise<void> {
  await work().catch((error: unknown) => {
    say(`FAILED ${name}: ${String(error).split("\n")[0]}`)
    failures.push(name)
  })
}

async function install(backend: Backend): Promise<void> {
  // The webhook of frr-k8s listens in the host network, and so do the metrics.
  for (const node of cluster.layout.nodes)
    await runShellOnHost(node, "nft insert rule inet firewall input tcp dport '{ 7472, 7473, 19443 }' accept")
  const helm = (command: string) =>
    cluster.helm(
      [command, releaseName, metallb.chart, "--namespace", namespace, "--create-namespace", setOwnFrr("frr")],
      {
        timeoutMs: 240_000,
      },
    )
  const manifest = backend === "frr" ? await helm("template") : readManifest(backend)
  await importMetallbImages(cluster, manifest, metallb)
  await (backend === "frr" ? helm("install") : cluster.kubectl(["apply", "--filename=-"], { input: manifest }))
  await cluster.apply([buildDemoDeployment(2)])
  // kubelet would take a minute to mount the new certificates, unless the Pods change.
  await kubectl("rollout", "status", "daemonsets")
  await kubectl("annotate", "pods", "--all", "sync=now")
  await kubectl("rollout", "status", "daemonsets,deployments")
  await pollUntil("waiting for the webhook", 90_000, () => succeeds(cluster.apply(configuration)), 1_000)
  await cluster.apply([buildService("web")])
  await cluster.kubectl(["wait", "service/web", "--for=jsonpath={.status.loadBalancer.ingress}"])
  await cluster.apply(adapt([buildService("dual", undefined, true), buildService("routed", "routed")]))
}

/** Writes the kubeconfigs of an administrator and of a user who may only get and list. They work on the cluster's hosts. */
async function writeKubeconfigs(): Promise<void> {
  await cluster.kubectl(["create", "serviceaccount", "reader"])
  const apiGroups = ["", "apps", "discovery.k8s.io", "metallb.io", "frrk8s.metallb.io"]
  const rules = [{ apiGroups, resources: ["*"], verbs: ["get", "list"] }]
  await cluster.apply([
    { apiVersion: "rbac.authorization.k8s.io/v1", kind: "ClusterRole", metadata: { name: "reader" }, rules },
  ])
  await cluster.kubectl([
    "create",
    "clusterrolebinding",
    "reader",
    "--clusterrole=reader",
    "--serviceaccount=default:reader",
  ])
  const token = (await cluster.kubectl(["create", "token", "reader"])).trim()
  const read = (file: string) => JSON.parse(fs.readFileSync(file, "utf8")) as { clusters: unknown; users: object[] }
  const admin = {
    ...read(cluster.kubeconfig),
    clusters: read(`${cluster.layout.directory}/node-1/kubeconfig`).clusters,
  }
  fs.writeFileSync(`${directory}/admin`, JSON.stringify(admin))
  fs.writeFileSync(`${directory}/reader`, JSON.stringify({ ...admin, users: [{ ...admin.users[0], user: { token } }] }))
}

const eightyColumns = "NODE_OPTIONS=--import=data:text/javascript,process.stdout.columns=80"

async function run(args: readonly string[], user = "reader", host: Host = cluster.layout.client) {
  const troupe = buildTroupeCommand(...args)
  const env = ["env", "-u", "TROUPE_CLIENT_NETNS", eightyColumns, `KUBECONFIG=${directory}/${user}`]
  const all = [
    "netns",
    "exec",
    host.namespace,
    ...env,
    "sh",
    "-c",
    'exec "$@" 2>&1',
    "sh",
    troupe.command,
    ...troupe.args,
  ]
  const { code, out } = await runProgram("ip", all, { timeoutMs: 120_000 })
  say(`$ troupe ${args.join(" ")}\n${out}exit code ${code}`)
  return { code, text: out }
}

async function expectRun(args: readonly string[], exitCode: number, pattern: RegExp, user?: string, host?: Host) {
  await check(args.join(" "), async () => {
    const { code, text } = await run(args, user, host)
    assert.match(text.replace(/\s+/g, " "), pattern)
    assert.doesNotMatch(text, /\b404\b/)
    assert.equal(code, exitCode)
  })
}

async function record(backend: Backend, trouble: Trouble): Promise<void> {
  process.env["TROUPE_CLIENT_NETNS"] = cluster.layout.client.namespace
  const [client, service] = [
    await openTestClient({ kubeconfig: `${directory}/reader` }),
    `default/${answers[trouble].service}`,
  ]
  const options = { installNamespace: namespace, service }
  const state = await withCluster({ kubeconfig: cluster.kubeconfig }, (api) => gatherClusterState(api, {}, options))
  const input = buildDiagnosisIndex(state).listInputs(service)[0]
  assert(client && input && state.metallbReports)
  const { machine } = client
  const prober = new SpeakerProber([], client, new SparedPorts(), new AbortController().signal)
  const network = await prober.probe({ ...input, machine }, diagnose(input))
  client.close()
  const objects = [...state.objects.values(), ...(state.workloads ?? [])].filter(
    ({ kind }) => kind !== "Event" && kind !== "ConfigMap",
  )
  writeRecording(backend, trouble, { objects, metallbReports: state.metallbReports, machine, network })
}

async function ask(backend: Backend, trouble: Trouble): Promise<void> {
  if (words.includes("--record")) await record(backend, trouble)
  if (trouble !== "healthy-cached") await runShellOnHost(cluster.layout.client, "ip neigh flush all")
  const { code, text } = await run(["diagnose", answers[trouble].service])
  assertAnswer(trouble, code, text)
  if (trouble === "bgp-down") await expectRun(["status"], 2, /BGP session to router/)
}

async function checkCommands(): Promise<void> {
  await expectRun(["diagnose", "web", "dual", "routed"], 0, /^3 Services: 3 work\..* This cluster runs MetalLB/)
  await expectRun(
    ["diagnose", "web"],
    1,
    /the node node-1 proves nothing.* on a client/,
    "reader",
    cluster.layout.nodes[0],
  )
  await expectRun(["diagnose", "--from=nodes"], 1, /3 not fully tested/)
  await expectRun(
    ["get", "services"],
    0,
    hasTrait(metallb, "writesLayer2Status") ? /^(?!.*Unannounced).* web .*node-2/ : /web Unknown/,
    "admin",
  )
  await expectRun(["explain", "web"], 0, /node-2/, "admin")
  await expectRun(["collect", `--out=${directory}/archive.tar.gz`], 0, /before compression $/, "admin")
  for (const args of [["history"], ["status", "bgp"], ["actors"], ["drain", "node-1"], ["capture", "web"], ["version"]])
    await expectRun(args, 1, /troupe: This command needs Troupe/)
  await expectRun(["status"], 0, /^No problems found in 3 Services, 2 speakers/)
  await expectRun(["diagnose"], 0, /^3 Services: 3 work\./)
}

function checkAudit(): void {
  const events = fs
    .readFileSync(`${directory}/audit.log`, "utf8")
    .trim()
    .split("\n")
    .map((line) => getObjectAt(JSON.parse(line)))
  const calls = new Set(
    events.map((event) => [event["verb"], getObjectAt(event, "objectRef")["subresource"]].join(" ").trim()),
  )
  say(`the audit log has ${events.length} requests: ${[...calls].join(", ")}`)
  assert.deepEqual([...calls.difference(new Set(["get", "list", "get log", "get proxy"]))], [])
}

/** Replaces the controller and the speaker of node-1 with Troupe's. node-2 goes on announcing `web`. */
async function checkMixedFleet(): Promise<void> {
  const objects = parseAllDocuments(renderManifests(path.resolve(import.meta.dirname, "../../.."))).map((document) => {
    if (document.get("kind") === "DaemonSet")
      document.setIn(["spec", "updateStrategy"], { type: "OnDelete", rollingUpdate: null })
    return document.toJS() as object
  })
  await cluster.apply(objects.filter(Boolean))
  await kubectl("delete", "pods", "--selector=component=speaker", "--field-selector=spec.nodeName=node-1")
  await kubectl("rollout", "status", "deployment/controller")
  await expectRun(["status", "--wait", "--timeout=110s"], 0, /^No problems found in 3 Services, 2 speakers/, "admin")
  await defineTroubles(cluster, "native").waitForAll()
  await expectRun(["diagnose", "web"], 0, /answers at .* Some nodes still run MetalLB/, "admin")
  await expectRun(["diagnose", "routed"], 0, /answers at .* Some nodes still run MetalLB/, "admin")
  await expectRun(["history"], 1, /node-2: MetalLB still runs there/, "admin")
  const nodeSelectors = [{ matchLabels: { "kubernetes.io/hostname": "node-1" } }]
  await kubectl(
    "patch",
    "l2advertisement/segment",
    "--type=merge",
    `--patch=${JSON.stringify({ spec: { nodeSelectors } })}`,
  )
  await expectRun(["diagnose", "web", "--wait", "--timeout=60s"], 0, /works at .* port 80 on node-1/, "admin")
}

const policy = {
  apiVersion: "audit.k8s.io/v1",
  kind: "Policy",
  rules: [{ level: "Metadata", users: ["system:serviceaccount:default:reader"] }],
}
fs.writeFileSync(`${directory}/policy.json`, JSON.stringify(policy))
const serverArguments = [`--audit-policy-file=${directory}/policy.json`, `--audit-log-path=${directory}/audit.log`]

/** The troubles that this version does not have, or whose setup waits for a status object that it does not write. */
const foreign: readonly Trouble[] = [
  ...(hasTrait(metallb, "skipsCordonedNodes") ? [] : (["cordoned"] as const)),
  ...(hasTrait(metallb, "ignoresExcludeLabel") ? (["exclude-label"] as const) : []),
  ...(hasTrait(metallb, "writesLayer2Status") ? [] : (["old-interface", "mended-interface"] as const)),
]

for (const backend of backends.filter((name) => (name === "frr") === metallb.isOld && isSelected(name, backends))) {
  cluster = await startCluster({ name: "triage", nodes: 2, serverArguments, onProgress: say })
  try {
    await install(backend)
    await writeKubeconfigs()
    const { causes, waitForAll } = defineTroubles(cluster, backend)
    await waitForAll()
    if (backend === "native" && isSelected("dashboard", steps))
      await check("dashboard", () => causes["pool-full"](() => causes["no-endpoints"](() => checkDashboard(cluster))))
    for (const trouble of listTroubles(backend)) {
      // The troubles from here on leave traces in the whole cluster's health.
      if (trouble === "invalid-configuration" && isSelected("commands", steps)) await waitForAll().then(checkCommands)
      if (!isSelected(trouble, steps) || foreign.includes(trouble)) continue
      const name = `${backend}: ${trouble}`
      say(`== ${name}`)
      await check(name, () => causes[trouble](() => check(name, () => ask(backend, trouble))))
    }
    if (readerSteps.some((step) => isSelected(step, steps))) await check("audit", async () => checkAudit())
    if (backend === "native" && isSelected("mixed", steps)) await checkMixedFleet()
  } finally {
    await cluster.stop()
  }
}
fs.rmSync(directory, { recursive: true })
assert.deepEqual(failures, [])
