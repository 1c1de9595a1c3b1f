// Measures memory, CPU and responsiveness of a speaker and the controller under attack, in its own lab. Needs Linux,
// root and arping. The attacker is the lab's client, or this host for the controller.
// `node test/bench/hostile.ts [--seconds 10] [--attacks frames,dead,…] [--keys with,without]`
import { spawn, spawnSync } from "node:child_process"
import { once } from "node:events"
import fs from "node:fs"
import https from "node:https"
import net from "node:net"
import { loadavg, tmpdir } from "node:os"
import path from "node:path"
import { setTimeout as sleep } from "node:timers/promises"
import tls from "node:tls"
import { fileURLToPath } from "node:url"
import * as actions from "../../lab/actions.ts"
import { checkPrerequisites } from "../../lab/lock.ts"
import { type TestLab, getTestLabNode, startTestLab } from "../../lab/lab.ts"
import { getKubeconfigPath, createLabLayout } from "../../lab/layout.ts"
import { buildService, systemNamespace } from "../../lab/objects.ts"
import { buildTroupeCommand } from "../../lab/processes.ts"
import { runProgram } from "../../lab/run.ts"
import { pollUntil } from "../../lab/wait.ts"
import { buildPoolReview } from "../support/kubernetes/hostile-reviews.ts"
import { parseBenchOptions } from "./support/arguments.ts"

const onSpeaker = ["none", "frames", "dead", "array", "names", "claims"] as const
const onController = ["none", "idle", "stalled", "bodies", "pools", "numbers", "objects"] as const
const what: Readonly<Record<string, string>> = {
  none: "none",
  frames: "128 connections with unfinished frames of 20 MiB and 128 KiB",
  dead: "20 datagrams a second: every speaker is dead forever",
  array: "16 connections with an endless array in small pieces",
  names: "5,000 fake members a second",
  claims: "2,000 forged neighbor advertisements a second for a service address",
  idle: "600 idle connections to the health port",
  bodies: "200 unfinished bodies of 16 MiB to the webhook port",
  stalled: "4,400 stalled TLS handshakes from 44 addresses on the metrics port",
  pools: "8 clients with reviews of a pool of 1,000 IPv6 ranges (49 KiB)",
  numbers: "8 clients with 2 MiB of numbers for /convert",
  objects: "2 clients with 16 MiB of empty objects for /convert",
}
const { seconds, attacks, keys } = parseBenchOptions({
  seconds: 10,
  attacks: [...new Set([...onSpeaker, ...onController])],
  keys: ["with", "without"],
})

interface Row {
  readonly beforeMiB: number
  readonly growthMiB: number
  /** The share of one core. */
  readonly cpu: number
  readonly answered: string
}

const attacker = fileURLToPath(new URL("hostile/attacker.ts", import.meta.url))
function readProc(pid: number, file: string): string {
  try {
    return fs.readFileSync(`/proc/${pid}/${file}`, "utf8")
  } catch {
    return ""
  }
}
/** Includes the anonymous memory of child processes, which share the rest with their parent. */
function memoryMiB(pid: number, field = "VmRSS"): number {
  const children = spawnSync("pgrep", ["-P", `${pid}`], { encoding: "utf8" })
    .stdout.split("\n")
    .filter(Boolean)
  const ownMiB = Number(new RegExp(`^${field}:\\s+(\\d+)`, "m").exec(readProc(pid, "status"))?.[1] ?? 0) / 1024
  return children.reduce((sum, child) => sum + memoryMiB(Number(child), "RssAnon"), ownMiB)
}
/** Leaves out child processes. */
function cpuSeconds(pid: number): number {
  const afterName = readProc(pid, "stat").split(") ").at(-1) ?? ""
  const [user = 0, system = 0] = afterName.split(" ").slice(11, 13).map(Number)
  return (user + system) / 100
}

async function attacked(
  pid: number,
  command: readonly string[] | undefined,
  probe: () => Promise<boolean>,
): Promise<Row> {
  const [beforeMiB, beforeSeconds] = [memoryMiB(pid), cpuSeconds(pid)]
  const began = performance.now()
  const [program = "", ...args] = command ?? []
  const attacker = command === undefined ? undefined : spawn(program, args, { stdio: ["ignore", "ignore", "inherit"] })
  const ended = attacker && once(attacker, "exit")
  let [max, probes, answered] = [beforeMiB, 0, 0]
  while (performance.now() - began < seconds * 1000) {
    probes++
    if (await probe()) answered++
    max = Math.max(max, memoryMiB(pid))
    await sleep(100)
  }
  const cpu = (cpuSeconds(pid) - beforeSeconds) / ((performance.now() - began) / 1000)
  await ended
  return { beforeMiB, growthMiB: max - beforeMiB, cpu, answered: `${answered} of ${probes}` }
}

/** Creates and deletes Services for as long as an attack lasts, and tells how long the slowest waited for its address. */
async function timeAssignments(lab: TestLab): Promise<string> {
  const waitsMs: number[] = []
  for (const endMs = performance.now() + seconds * 1000; performance.now() < endMs; await sleep(100)) {
    const began = performance.now()
    await actions.addService(lab, "late")
    waitsMs.push(performance.now() - began)
    await lab.kube.remove(buildService("late"))
  }
  return `${Math.max(...waitsMs).toFixed(0)} ms of ${waitsMs.length}`
}

function print(attack: string, key: string, { beforeMiB, growthMiB, cpu, answered }: Row, assigned = "–"): void {
  const cells = [what[attack], key, beforeMiB.toFixed(0), growthMiB.toFixed(0), `${(cpu * 100).toFixed(0)} %`, answered]
  console.log(`| ${cells.join(" | ")} | ${assigned} |`)
}

async function speakerUnderAttack(key: "with" | "without"): Promise<void> {
  const secret = fs.mkdtempSync(path.join(tmpdir(), "troupe-hostile-"))
  fs.writeFileSync(`${secret}/secretkey`, "MDEyMzQ1Njc4OWFiY2RlZg")
  const speakerFlags = ["--connection-draining=auto", ...(key === "with" ? [`--ml-secret-key-path=${secret}`] : [])]
  const lab = await startTestLab(
    createLabLayout(`hostile${process.pid}`, 2),
    { report: console.error },
    { speakerFlags },
  )

  try {
    await actions.applyConfiguration(lab)
    await actions.waitForConvergence(lab)
    const { ipv4, ipv6 } = await actions.addDualStackService(lab, "web")
    const leader = await actions.waitForArpReply(lab, ipv4)
    const { address } = getTestLabNode(lab.layout, leader)
    const names = lab.layout.nodes.map(({ name }) => name)

    const inClient = ["ip", "netns", "exec", lab.layout.client.namespace]
    const arping = ["-i", "eth0", "-C", "1", "-w", "1", ipv4]
    const probe = async () => (await runProgram("ip", [...inClient.slice(1), "arping", ...arping])).code === 0
    for (const attack of onSpeaker) {
      if (!attacks.includes(attack)) continue
      const args = [process.execPath, attacker, attack, address, "7946", `${seconds}`, ...names, ipv6]
      const command = attack === "none" ? undefined : [...inClient, ...args]
      print(attack, key, await attacked(lab.processes.pid(leader) ?? 0, command, probe))
      await actions.waitForConvergence(lab)
    }
    if (key === "without") await controllerUnderAttack(lab)
  } finally {
    await lab.stop()
    fs.rmSync(secret, { recursive: true })
  }
}

async function controllerUnderAttack(lab: TestLab): Promise<void> {
  if (!onController.some((attack) => attacks.includes(attack))) return

  const [health, webhook, metrics] = [await freePort(), await freePort(), await freePort()]
  const name = "attacked-controller"
  const flags = [
    `--kubeconfig=${getKubeconfigPath(lab.layout)}`,
    `--namespace=${systemNamespace}`,
    `--webhook-port=${webhook}`,
    `--health-probe-port=${health}`,
    `--port=${metrics}`,
    "--leader-elect=false",
    "--exit-with-stdin=true",
  ]
  await lab.processes.kill("controller")
  lab.processes.start({ name, ...buildTroupeCommand("controller", ...flags) })

  const healthy = () => answers(() => net.connect({ host: "127.0.0.1", port: health }), "/healthz")
  const isOpen = (port: number) =>
    answers(() => tls.connect({ host: "127.0.0.1", port, rejectUnauthorized: false }), "/")
  const isReady = async () => (await healthy()) && (await isOpen(webhook)) && (await isOpen(metrics))
  await pollUntil("waiting for the controller's ports", 60_000, isReady)
  await actions.addService(lab, "first")

  for (const attack of onController) {
    if (!attacks.includes(attack)) continue
    const port = attack === "idle" ? health : attack === "stalled" ? metrics : webhook
    const command =
      attack === "none" ? undefined : [process.execPath, attacker, attack, "127.0.0.1", `${port}`, `${seconds}`]
    const isServed = async () => (await Promise.all([healthy(), isReviewed(webhook)])).every(Boolean)
    const probe = port === health ? healthy : port === metrics ? () => isOpen(metrics) : isServed
    const pid = lab.processes.pid(name) ?? 0
    print(attack, "–", ...(await Promise.all([attacked(pid, command, probe), timeAssignments(lab)])))
  }
}

/** Returns true if a small pool is allowed within the API server's ten seconds. */
function isReviewed(port: number): Promise<boolean> {
  const { path, body } = buildPoolReview(1)
  const options = { host: "127.0.0.1", port, path, method: "POST", headers: { "content-type": "application/json" } }
  return new Promise((resolve) => {
    https
      .request({ ...options, rejectUnauthorized: false, signal: AbortSignal.timeout(10_000) })
      .on("response", (response) => resolve(response.resume().statusCode === 200))
      .on("error", () => resolve(false))
      .end(body)
  })
}

/** Returns true if there is any response within a second, like a kubelet probe. */
function answers(connect: () => net.Socket, at: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect()
    const end = (answered: boolean) => {
      clearTimeout(late)
      socket.destroy()
      resolve(answered)
    }
    const late = setTimeout(() => end(false), 1000)
    socket.on("error", () => end(false))
    socket.on("close", () => end(false))
    socket.once("data", () => end(true))
    socket.write(`GET ${at} HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n`)
  })
}

async function freePort(): Promise<number> {
  const server = net.createServer().listen(0, "127.0.0.1")
  await once(server, "listening")
  const address = server.address()
  server.close()
  await once(server, "close")
  return typeof address === "object" && address !== null ? address.port : 0
}

await checkPrerequisites()
console.log(`${seconds} s each; load average ${loadavg()[0]?.toFixed(1)}\n`)
console.log(
  "| attack | key | memory before, MiB | growth, MiB | CPU | test requests answered | slowest assignment |\n|---|---|---|---|---|---|---|",
)
for (const key of ["with", "without"] as const) if (keys.includes(key)) await speakerUnderAttack(key)
process.exit(0)
