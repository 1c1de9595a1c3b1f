// Follows "With Flux" in the migration guide, there and back, with MetalLB 0.16 and its native BGP. One client keeps asking over
// layer 2, and another over BGP. test/README.md explains the variables.

import assert from "node:assert/strict"
import fs from "node:fs"
import path from "node:path"
import { setTimeout } from "node:timers/promises"
import { buildLabConfiguration, buildService } from "../../../lab/objects.ts"
import { buildTroupeCommand } from "../../../lab/processes.ts"
import { runProgram } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { asStringArray, getObjectAt } from "../../../common/json.ts"
import { buildChartArchive } from "../../../deploy/release/files.ts"
import { succeeds } from "../../dev-cluster/administrator.ts"
import { startCluster } from "../../dev-cluster/cluster.ts"
import { waitForAllBackends } from "../../dev-cluster/demo.ts"
import { startPollingClient } from "../../dev-cluster/polling-client.ts"
import { buildDemoDeployment } from "../../dev-cluster/troupe.ts"
import { startFlux } from "./flux.ts"
import { importMetallbImages } from "./metallb-images.ts"
import { metallb, namespace, readManifest } from "./metallb-source.ts"
import { listRouteLosses, watchControllers } from "./migration-watch.ts"

const timeoutMs = 400_000
const addresses = { segment: "192.0.2.200", routed: "198.51.100.1" }
/** Flux derives the name of the release from the target namespace. */
const releaseName = `${namespace}-metallb`
const values = { frrk8s: { enabled: false } }
const original = {
  interval: "1m",
  targetNamespace: namespace,
  install: { createNamespace: true },
  upgrade: { remediation: { retries: 3, strategy: "uninstall" } },
  driftDetection: { mode: "enabled" },
  values,
}
const prepared = { ...original, timeout: "30m", upgrade: {} }

const say = (line: string) => console.log(`${process.uptime().toFixed(0).padStart(4)} s  ${line}`)
const cluster = await startCluster({ name: "flux", nodes: 2, onProgress: say })
const kubectl = (...args: string[]) => cluster.kubectl(["--namespace", namespace, ...args], { timeoutMs })
const read = (what: string, fields: string) => kubectl("get", what, `--output=jsonpath=${fields}`)
const waitFor = (what: string, isDone: () => Promise<boolean>) =>
  pollUntil(`waiting for ${what}`, timeoutMs, isDone, 2_000)
const readIdentities = () => read("ipaddresspools,l2advertisements,bgppeers,daemonsets", "{.items[*].metadata.uid}")
const paceSpeakers = (minReadySeconds: number) =>
  kubectl("patch", `daemonset/${releaseName}-speaker`, `--patch=${JSON.stringify({ spec: { minReadySeconds } })}`)

/** A run is long, so it goes on after these. */
const failures: string[] = []

async function troupe(exitCode: number, ...words: string[]): Promise<string> {
  const { command, args } = buildTroupeCommand(...words, `--kubeconfig=${cluster.kubeconfig}`)
  const { code, out, error } = await runProgram(command, args, { timeoutMs })
  if (code !== exitCode) failures.push(`troupe ${words[0]} exited with ${code}`)
  say(out + error)
  return out.replaceAll(/\s+/g, " ")
}

/** Waits until Flux has finished a revision of the release. */
async function waitForRevision(revision: number, status = "deployed"): Promise<void> {
  const fields = "--output=jsonpath={.status.history[0].version} {.status.history[0].status}"
  const readLatest = () => cluster.kubectl(["--namespace=flux-system", "get", "helmrelease/metallb", fields])
  await waitFor(`revision ${revision} to be ${status}`, async () => (await readLatest()) === `${revision} ${status}`)
  if (status === "deployed") await kubectl("rollout", "status", "daemonsets,deployments")
}

/** Applies the lab's configuration without IPv6, which MetalLB's native BGP lacks. */
async function configure(): Promise<void> {
  const objects = buildLabConfiguration(cluster.layout, true, false).map((object) => {
    const { dualStackAddressFamily: _, ...spec } = getObjectAt(object, "spec")
    const isPool = object.kind === "IPAddressPool"
    return { ...object, spec: isPool ? { ...spec, addresses: asStringArray(spec["addresses"]).slice(0, 1) } : spec }
  })
  await waitFor("the webhook", () => succeeds(cluster.apply(objects)))
  await cluster.apply(Object.keys(addresses).map((pool) => buildService(pool, pool)))
  for (const address of Object.values(addresses)) await waitForAllBackends(cluster, address)
}

let stepCount = 0

/** Runs `work` under the clients. Afterwards the webhook must answer, and a new Service must get an address. */
async function step(name: string, work: () => Promise<unknown>): Promise<void> {
  const identities = await readIdentities()
  const clients = Object.values(addresses).map((ip) => startPollingClient(cluster.layout.client.namespace, ip))
  const controllers = watchControllers(cluster)
  let mostControllers: number
  try {
    await work()
    const service = `new-${++stepCount}`
    await waitFor("the webhook", () => succeeds(kubectl("label", "ipaddresspool/segment", `${service}=true`)))
    await cluster.apply([buildService(service)])
    await waitFor("an address", async () => (await cluster.kubectl(["get", "service", service])).includes("192.0.2."))
  } finally {
    await Promise.all(clients.map((client) => client.stop()))
    mostControllers = await controllers.stop()
  }

  say(`${name}: ${clients.map((client) => client.summary()).join("; ")}`)
  if (clients.some((client) => client.failed().length > 0)) failures.push(name)
  assert.equal(await readIdentities(), identities)
  say(`the router has lost the route ${listRouteLosses(cluster, addresses.routed).length} times so far`)
  assert(mostControllers <= 1)
}

try {
  const project = path.resolve(import.meta.dirname, "../../..")
  const folder = `${cluster.layout.directory}/charts`
  await cluster.helm(["package", metallb.chart, "--destination", folder])
  const charts = {
    metallb: fs.readFileSync(`${folder}/${fs.readdirSync(folder)[0]}`),
    troupe: await buildChartArchive(project, undefined, "metallb"),
    renamed: await buildChartArchive(project),
  }
  const commit = await startFlux(cluster, charts)
  await importMetallbImages(cluster, readManifest("native"), metallb)
  await cluster.apply([buildDemoDeployment(2)])
  await commit("metallb", original)
  await waitForRevision(1)
  await configure()

  assert.match(await troupe(2, "check"), /Remove spec\.upgrade\.remediation/)
  await commit("metallb", prepared)
  assert.doesNotMatch(await troupe(0, "check"), /helm (upgrade|rollback)|NOT COMPARED/)

  await step("to Troupe", () => commit("troupe", prepared).then(() => waitForRevision(2)))
  await step("the standby is added", async () => {
    await commit("troupe", { ...prepared, values: { ...values, controller: { replicas: 2 } } })
    await waitForRevision(3)
  })
  assert.equal(await read("deployments", "{..readyReplicas}"), "2")
  await troupe(0, "status")

  await step("back to MetalLB", async () => {
    await paceSpeakers(30)
    await setTimeout(30_000)
    await commit("metallb", prepared)
    await waitForRevision(4)
    assert.equal(await read("daemonsets", "{..minReadySeconds}"), "30")
    await paceSpeakers(0)
    await troupe(0, "cleanup", "--yes")
  })
  assert.doesNotMatch(await kubectl("get", "crds,daemonsets,deployments", "--output=wide"), /troupe/)

  await step("an upgrade that fails for want of the image", async () => {
    const missing = { image: { tag: "none" } }
    await commit("troupe", {
      ...prepared,
      timeout: "20s",
      values: { ...values, speaker: missing, controller: missing },
    })
    await waitForRevision(5, "failed")
  })
  await step("back from there", () => commit("metallb", prepared).then(() => waitForRevision(6)))

  const routeLosses = listRouteLosses(cluster, addresses.routed)

  // The steps above mean something only if Flux does the damage when the chart has another name.
  await commit("renamed", original)
  await waitFor(
    "Flux to delete the pools",
    async () => (await read("ipaddresspools", "{.items}").catch(String)) === "[]",
  )
  say("with the chart under the name troupe, Flux has deleted the pools")
  assert.deepEqual([...failures, ...routeLosses], [])
} catch (error) {
  say((await runProgram("tail", [`${cluster.layout.directory}/helm-controller.log`])).out)
  throw error
} finally {
  await cluster.stop()
}
