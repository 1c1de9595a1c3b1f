// Ages the bundled daemons by count: `node test/e2e/aging/nightly.ts [--rounds 6] [--batches 20]`. Needs root and BIRD.
// A batch creates and deletes 100 Services, a namespace, a pool and a Node, all with new names. Each round also breaks the
// watches and the BGP sessions, and kills the threads of one speaker. The last round must add nothing that stays.
// A shorter run fails, because the stores are not full yet.
import assert from "node:assert/strict"
import { execFileSync, spawnSync } from "node:child_process"
import fs from "node:fs"
import path from "node:path"
import { setTimeout } from "node:timers/promises"
import { parseArgs } from "node:util"
import { formatTable } from "../../../command/admin/table.ts"
import { startEmbeddedApi } from "../../../lab/api-server/server.ts"
import { buildPeering, startRouter } from "../../support/bundled/router.ts"
import { apiAddress, ip, nodeAddress } from "../../support/bundled/network.ts"
import { bundledTroupe } from "../../support/bundled/program.ts"
import { retentionConfigMap } from "../../../config/address-records.ts"
import { rememberedEvents } from "../../../kubernetes/client/writers/events.ts"
import { crds } from "../../../kubernetes/resources/definitions.ts"
import type { LabObject } from "../../../lab/kube.ts"
import { buildNamespace, systemNamespace } from "../../../lab/objects.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { kubeconfig, startDaemon, wrapAfterMs } from "./daemon.ts"

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "6" },
    batches: { type: "string", default: "20" },
    isolated: { type: "boolean" },
  },
})
if (!values.isolated) {
  const isolate = ["--net", "--mount", "sh", "-c", 'mount -t tmpfs none /run && exec "$@"', "sh"]
  process.exit(spawnSync("unshare", [...isolate, ...process.argv, "--isolated"], { stdio: "inherit" }).status ?? 1)
}
const batchSize = 100
/** V8's own data varies. This is 80 bytes for each Service of a round. */
const noiseKib = 160

ip(["link set lo up", "link add lan up type bridge", `address add ${apiAddress}/16 dev lan`])
const api = await startEmbeddedApi({ listen: [{ host: apiAddress }], definitions: crds, maxEvents: 100 })
const put = (object: LabObject) => api.objects.put(object)
const buildCustom = (kind: string, name: string, spec: object): LabObject => ({
  apiVersion: "metallb.io/v1beta1",
  kind,
  metadata: { name, namespace: systemNamespace },
  spec,
})
const config = {
  "current-context": "a",
  contexts: [{ name: "a", context: { cluster: "a", user: "a" } }],
  clusters: [{ name: "a", cluster: { server: api.url, "insecure-skip-tls-verify": true } }],
  users: [{ name: "a", user: {} }],
}
fs.writeFileSync(kubeconfig, JSON.stringify(config))
fs.writeFileSync("/run/secretkey", crypto.randomUUID())
put(buildNamespace(systemNamespace))
put(buildCustom("IPAddressPool", "lasting", { addresses: ["10.96.128.0/24"] }))
put(buildCustom("L2Advertisement", "all", {}))
buildPeering(300).forEach(put)

const logs = fs.mkdtempSync("/var/tmp/troupe-aging-")
console.log(`The logs are in ${logs} until the test has passed.`)
const troupe = await bundledTroupe("Troupe", path.resolve(import.meta.dirname, "../../.."), "/run/troupe")
const readRouter = startRouter([0, 1], 300)

function startSpeaker(name: string, host: number) {
  const address = nodeAddress(host)
  put({ apiVersion: "v1", kind: "Node", metadata: { name }, status: { addresses: [{ type: "InternalIP", address }] } })
  put({
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name, namespace: systemNamespace, labels: { component: "speaker" } },
    spec: { nodeName: name, containers: [{ name, image: "troupe" }] },
    status: { podIP: address },
  })
  const gossip = [`--ml-bindaddr=${address}`, "--ml-labels=component=speaker", "--ml-secret-key-path=/run"]
  const flags = [`--node-name=${name}`, `--pod-name=${name}`, "--boot-window-seconds=0", ...gossip]
  return startDaemon(name, host, [...troupe.command("speaker"), ...flags], logs)
}

// A kill empties a thread's heap, so one speaker keeps its threads.
const [steady, killed] = [startSpeaker("steady", 0), startSpeaker("killed", 1)]
const controller = startDaemon("controller", 2, [...troupe.command("controller"), "--webhook-mode=disabled"], logs)
const wrapped = setTimeout(wrapAfterMs)

function waitForAnnouncements(services: number): Promise<unknown> {
  const isDone = async () => {
    if (api.objects.list("metallb.io/v1beta1", "ServiceL2Status").length !== services) return false
    const { routes, bfd } = readRouter()
    return routes === 2 * services && bfd === 2
  }
  return pollUntil(`waiting for ${services} announced Services`, 180_000, isDone, 200)
}

async function runBatch(name: string): Promise<void> {
  const objects: LabObject[] = [
    buildNamespace(name),
    { apiVersion: "v1", kind: "Node", metadata: { name } },
    buildCustom("IPAddressPool", name, { addresses: ["10.96.129.1/32"], autoAssign: false }),
  ]
  for (let i = 0; i < batchSize; i++) {
    const metadata = { name: `${name}-${i}`, namespace: name }
    const spec = { type: "LoadBalancer", allocateLoadBalancerNodePorts: false, ports: [{ port: 80 }] }
    objects.push(
      { apiVersion: "v1", kind: "Service", metadata, spec },
      {
        apiVersion: "discovery.k8s.io/v1",
        kind: "EndpointSlice",
        metadata: { ...metadata, labels: { "kubernetes.io/service-name": metadata.name } },
        addressType: "IPv4",
        endpoints: [{ addresses: ["10.244.0.1"], nodeName: steady.name, conditions: { ready: true } }],
      },
    )
  }
  objects.forEach(put)
  await waitForAnnouncements(batchSize)
  for (const { apiVersion, kind, metadata } of objects.toReversed())
    api.objects.delete(apiVersion, kind, metadata.name, metadata.namespace)
  await waitForAnnouncements(0)
}

async function disturb(): Promise<void> {
  api.compact()
  api.closeWatches()
  execFileSync("birdc", ["-s", "/run/bird.ctl", "restart", '"bgp*"'])
  for (const thread of ["cluster", "layer2", "bgp", "bfd"])
    assert.match(await killed.request(`/debug/actors/kill?path=/speaker/${thread}`, "POST"), /^killed/)
}

const readMetric = (metrics: string, series: string) =>
  Number(
    metrics
      .split("\n")
      .find((line) => line.startsWith(`${series} `))
      ?.split(" ")[1],
  )

/** A speaker records about ten Events a second, so a fast machine needs more batches to fill its store. */
async function areEventStoresFull(): Promise<boolean> {
  const all = await Promise.all([steady, killed].map(({ request }) => request("/metrics")))
  const written = Math.min(...all.map((metrics) => readMetric(metrics, 'troupe_events_total{outcome="written"}')))
  assert(written > 0, "a speaker counts no Events")
  return written >= rememberedEvents
}

/** Returns the figures that must not grow, by name. */
async function measure(): Promise<Map<string, number>> {
  const figures = new Map([["API objects", api.counts().objects - api.objects.list("v1", "Event").length]])
  for (const { name, request, readHeaps } of [controller, steady, killed]) {
    const metrics = await request("/metrics")
    const read = (metric: string) => readMetric(metrics, metric)
    figures.set(`${name}: descriptors`, read("process_open_fds")).set(`${name}: actors`, read("troupe_actors"))
    if (name !== killed.name) assert.equal(read("troupe_actor_restarts_total"), 0, `an actor of ${name} crashed`)
    for (const [thread, bytes] of Object.entries(await readHeaps()))
      figures.set(`${name}: ${thread}, KiB`, Math.round(bytes / 1024))
  }
  return figures
}

/** The controller saves retained addresses up to 31 s after a change, and an idle connection stays open for another 30 s. */
async function waitForRest(): Promise<void> {
  const readVersion = () =>
    api.objects.get("v1", "ConfigMap", retentionConfigMap, systemNamespace)?.metadata?.resourceVersion
  let [version, writtenMs] = [readVersion(), performance.now()]
  const isAtRest = async () => {
    if (readVersion() !== version) [version, writtenMs] = [readVersion(), performance.now()]
    return performance.now() - writtenMs > 32_000
  }
  await pollUntil("waiting for the controller's last write", 180_000, isAtRest, 1_000)
}

/** Takes the least of several samples, because connections and timers come and go. */
async function measureAtRest(): Promise<Map<string, number>> {
  await waitForRest()
  const least = new Map<string, number>()
  for (let sample = 0; sample < 4; sample++) {
    await setTimeout(3_000)
    for (const [name, value] of await measure()) least.set(name, Math.min(value, least.get(name) ?? value))
  }
  return least
}

await pollUntil("waiting for BIRD", 60_000, async () => fs.existsSync("/run/bird.ctl"))
await waitForAnnouncements(0)
const rounds: Map<string, number>[] = []
for (let round = 1; round <= Number(values.rounds); round++) {
  // The earlier rounds fill the stores. A measurement would free their garbage, and so flatter the memory that is printed.
  const isMeasured = round > Number(values.rounds) - 3
  const needsMore = async (done: number) =>
    done < Number(values.batches) || (isMeasured && !(await areEventStoresFull()))
  await disturb()
  // Long names fill the store of retained addresses in three rounds.
  for (let batch = 0; await needsMore(batch); batch++) await runBatch(`preview-${round}-${batch}-`.padEnd(60, "x"))
  await wrapped
  const memory = [controller, steady].map(
    ({ name, readAnonymousMib }) => `${name} ${readAnonymousMib().toFixed(0)} MiB`,
  )
  console.log(`round ${round}: ${memory.join(", ")}`)
  if (isMeasured) rounds.push(await measureAtRest())
}

const [last, ...earlier] = rounds.toReversed()
assert(last && earlier.length > 0, "--rounds must be at least 2")
const names = [...last.keys()].sort()
console.log(formatTable(names.map((name) => [name, ...rounds.map((round) => String(round.get(name)))])))
const isLevel = (name: string) =>
  Number(last.get(name)) <=
  Math.max(...earlier.map((round) => Number(round.get(name)))) + (name.endsWith("KiB") ? noiseKib : 0)
assert.deepEqual(
  names.filter((name) => !isLevel(name)),
  [],
  "these grew in the last round",
)
fs.rmSync(logs, { recursive: true })
process.exit()
