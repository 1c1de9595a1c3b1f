// Floods the controller's ports on a real cluster, under the smallest memory limit that docs/reference/sizing.md advises.
// The kernel must kill nothing, and honest reviews and assignments must go on.
import assert from "node:assert/strict"
import fs from "node:fs"
import path from "node:path"
import { fileURLToPath } from "node:url"
import { startCluster } from "../../dev-cluster/cluster.ts"
import { installTroupe } from "../../dev-cluster/troupe.ts"
import { computeReviewLimits } from "../../../kubernetes/webhooks/review-queue.ts"
import { buildService, systemNamespace } from "../../../lab/objects.ts"
import { runProgram } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"

const limitMib = 192
const seconds = 15
/** Larger bodies are refused unread. */
const bodyMib = computeReviewLimits(limitMib * 2 ** 20).bodyBytes / 2 ** 20
const attacker = fileURLToPath(new URL("../../bench/hostile/attacker.ts", import.meta.url))
/** Each attack is a kind of `attacker.ts` and a port: the webhook's, that of the metrics, or that of the health checks. */
const attacks = [
  "pools 9443",
  "numbers 9443",
  "objects 9443",
  "bodies 9443",
  "stalled 9443",
  "stalled 9120",
  "headers 17472",
  "pipelined 17472",
]

const stopped = new AbortController()
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => stopped.abort())
const name = `flood${process.pid}`
const cluster = await startCluster({ name, nodes: 1, onProgress: console.log, stopped: stopped.signal })

const readContainer = (field: string) =>
  cluster.kubectl([
    `--namespace=${systemNamespace}`,
    "get",
    "pods",
    "--selector=component=controller",
    `--output=jsonpath={..containerStatuses[0].${field}}`,
  ])

/** Reads the controller's memory cgroup, of version 1 or 2. */
async function openCgroup() {
  const id = path.basename(await readContainer("containerID"))
  const pattern = `/sys/fs/cgroup/**/*${id}*/memory.{max_usage_in_bytes,peak}`
  const peakFile = fs.globSync(pattern)[0] ?? assert.fail(`nothing matches ${pattern}`)
  const read = (file: string) => fs.readFileSync(path.resolve(peakFile, "..", file), "utf8")
  const events = peakFile.endsWith(".peak") ? "memory.events" : "memory.oom_control"
  return {
    pid: read("cgroup.procs").split("\n")[0] ?? "",
    readPeakMib: () => Math.round(Number(read(peakFile)) / 2 ** 20),
    countKills: () => Number(/^oom_kill (\d+)/m.exec(read(events))?.[1]),
  }
}

async function serveHonestClient(): Promise<void> {
  const pool = {
    apiVersion: "metallb.io/v1beta1",
    kind: "IPAddressPool",
    metadata: { name: "twice", namespace: systemNamespace },
    spec: { addresses: ["192.0.2.200/32"] },
  }
  await assert.rejects(cluster.apply([pool]), /denied the request.*overlaps/)
  await cluster.apply([buildService("honest")])
  const readAddress = () => cluster.kubectl(["get", "service", "honest", "--output=jsonpath={..ingress[0].ip}"])
  await pollUntil("waiting for an address", 30_000, async () => (await readAddress()) !== "")
  await cluster.kubectl(["delete", "service", "honest"])
}

try {
  const values = `controller.replicas=1,controller.resources.limits.memory=${limitMib}Mi`
  await installTroupe(cluster, "--set", `${values},initialAddresses={192.0.2.200-192.0.2.219}`)
  const listPools = () => cluster.kubectl(["get", "ipaddresspools", "--all-namespaces", "--output=name"])
  await pollUntil("waiting for the pool", 60_000, async () => (await listPools()) !== "")
  const cgroup = await openCgroup()
  console.log(`before the floods: at most ${cgroup.readPeakMib()} MiB`)
  for (const round of [...attacks.map((attack) => [attack]), attacks]) {
    const floods = round.map((attack) => {
      const [kind = "", port = ""] = attack.split(" ")
      const args = [attacker, kind, "127.0.0.1", port, `${seconds}`, `${bodyMib}`]
      return runProgram("nsenter", ["--target", cgroup.pid, "--net", process.execPath, ...args], { timeoutMs: 120_000 })
    })
    const ended = Promise.all(floods)
    const over = new AbortController()
    void ended.finally(() => over.abort())
    let served = 0
    for (; !over.signal.aborted; served++) await serveHonestClient()
    for (const { code, error } of await ended) assert.equal(code, 0, error)
    console.log(`${round.join(", ")}: ${served} reviews and assignments, at most ${cgroup.readPeakMib()} MiB so far`)
    assert.equal(cgroup.countKills(), 0, "the kernel has killed a process at the memory limit")
    assert.equal(await readContainer("restartCount"), "0")
    stopped.signal.throwIfAborted()
  }
  console.log("passed")
} catch (error) {
  console.log(await readContainer("lastState").catch(String))
  const logs = ["logs", `--namespace=${systemNamespace}`, "--selector=component=controller", "--tail=20"]
  console.log(await cluster.kubectl(logs).catch(String))
  throw error
} finally {
  await cluster.stop()
}
