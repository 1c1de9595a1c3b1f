// Runs one speaker or controller in its own network namespace and cgroup, and reads what it uses.
import { execFileSync, spawn } from "node:child_process"
import { once } from "node:events"
import fs from "node:fs"
import net from "node:net"
import path from "node:path"
import { createInterface } from "node:readline"
import { setTimeout } from "node:timers/promises"
import type { Program, Role } from "../../support/bundled/program.ts"
import { systemNamespace } from "../../../lab/objects.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { apiAddress, ip, nodeAddress } from "../../support/bundled/network.ts"
import { type BenchCluster } from "./cluster.ts"
import { readDefaultFlags } from "../support/default-flags.ts"
import { addNamespace } from "../../support/add-namespace.ts"

export interface DaemonOptions {
  readonly role?: Role
  /** Turns gossip on, and with it connection draining. */
  readonly gossip?: boolean
  /** Speakers with the same ring join each other. By default, each program has its own. */
  readonly ring?: string
  /** The memory limit. The executable then counts against it, as in a Pod. */
  readonly limitMib?: number | undefined
  /** Further flags. They override the others. */
  readonly flags?: readonly string[]
}

export type Daemon = Awaited<ReturnType<typeof startDaemon>>

/** Starts a daemon on the node with the index `node`. Troupe has the flags of its default installation. */
export async function startDaemon(cluster: BenchCluster, program: Program, node: number, options: DaemonOptions = {}) {
  const { role = "speaker", gossip = false, ring = program.name, limitMib, flags = [] } = options
  const netns = `node-${node}`
  if (!fs.existsSync(`/run/netns/${netns}`)) {
    addNamespace(netns)
    ip([`link add ${netns} up master lan type veth peer name eth0 netns ${netns}`])
    ip(["link set lo up", `address add ${nodeAddress(node)}/16 dev eth0`, "link set eth0 up"], netns)
  }
  await cluster.addPod(node, role === "speaker" ? ring : "none")

  const proxy = await startProxy(cluster.kubeconfig)
  const socket = `/run/${netns}.sock`
  const history = fs.mkdtempSync(`/run/${netns}-history-`)
  const group = createCgroup(`troupe-scale-${process.pid}-${node}`, limitMib)
  const [executable = "", ...firstArguments] = program.command(role)
  const command = [
    limitMib === undefined ? executable : copyUncached(executable, `${proxy.kubeconfig}-executable`),
    ...firstArguments,
    ...(program.isTroupe
      ? [...readDefaultFlags(role), `--history-dir=${history}`]
      : ["--port=9120", "--health-probe-port=17472"]),
    `--namespace=${systemNamespace}`,
    ...(role === "speaker"
      ? [`--node-name=${netns}`, `--pod-name=pod-${node}`, ...(program.isTroupe ? ["--boot-window-seconds=0"] : [])]
      : ["--disable-cert-rotation", `--cert-dir=${ensureCertificate()}`]),
    ...(gossip ? [`--ml-bindaddr=${nodeAddress(node)}`, `--ml-labels=ring=${ring}`] : []),
    ...(program.isTroupe ? [`--kubeconfig=${proxy.kubeconfig}`, `--debug-socket=${socket}`] : []),
    ...flags,
  ]

  // Node sizes its heaps by the limit, which the new /sys of `ip netns exec` would hide.
  const enter = limitMib === undefined ? `ip netns exec ${netns}` : `nsenter --net=/run/netns/${netns}`
  const script = `echo $$ >${group.directory}/cgroup.procs; exec ${enter} "$@" 2>&1`
  const child = spawn("sh", ["-c", script, "sh", ...command], {
    env: { PATH: process.env["PATH"], TMPDIR: "/run", KUBECONFIG: proxy.kubeconfig, METALLB_POD_NAME: `pod-${node}` },
    stdio: ["ignore", "pipe", "inherit"],
  })
  const closed = once(child, "close")
  const kill = () => void child.kill("SIGKILL")
  process.setMaxListeners(0).once("exit", kill)

  const seen = { announcements: 0, hasJoined: false, lastLine: "", eventMs: new Map<string, number>() }
  createInterface(child.stdout).on("line", (line) => {
    seen.lastLine = line
    const [, time = "", event] = /"ts":"([^"]+)".*"event":"(\w+)"/.exec(line) ?? []
    if (event !== undefined) seen.eventMs.set(event, Date.parse(time))
    if (line.includes("serviceAnnounced")) seen.announcements++
    if (line.includes("memberlist join successfully")) seen.hasJoined = true
  })

  const proc = (file: string): string => {
    if (child.signalCode !== null) throw new Error(`The ${role} of ${program.name} got ${child.signalCode}.`)
    if (child.exitCode !== null) throw new Error(`The ${role} of ${program.name} exited: ${seen.lastLine}`)
    return `/proc/${child.pid}/${file}`
  }
  const cpuMs = (): number => readCpuMs(proc("")) + readChildrenMs(proc(""))

  return {
    program,
    node,
    netns,
    socket,
    seen,
    cpuMs,
    apiBytes: proxy.receivedBytes,
    workingSetMib: group.workingSetMib,
    peakMib: group.peakMib,
    majorFaults: group.majorFaults,
    memoryMib: (field: "VmRSS" | "VmHWM"): number => readMemoryMib(proc(""), field),
    resetPeak: () => fs.writeFileSync(proc("clear_refs"), "5"),
    announced: (count = 1) =>
      pollUntil(
        `waiting for an announcement of ${program.name}`,
        300_000,
        async () => proc("") !== "" && seen.announcements >= count,
      ),
    /** Resolves when the daemon has used less than 1.5 % of a core for two seconds. */
    idle: () =>
      pollUntil(`waiting for ${program.name} to be idle`, 300_000, async () => {
        const before = cpuMs()
        await setTimeout(2000)
        return cpuMs() - before < 30
      }),
    async stop(): Promise<void> {
      process.off("exit", kill)
      kill()
      await closed
      proxy.close()
      await pollUntil("waiting for the child processes to end", 30_000, async () => group.isEmpty())
      fs.rmdirSync(group.directory)
      fs.rmSync(history, { recursive: true })
    },
  }
}

/** Returns the directory of the webhook's self-signed certificate. */
function ensureCertificate(): string {
  // MetalLB's webhook reads it from here, whatever `--cert-dir` says.
  const cwd = "/run/k8s-webhook-server/serving-certs"
  if (fs.existsSync(cwd)) return cwd
  fs.mkdirSync(cwd, { recursive: true })
  const words = "req -x509 -newkey rsa:2048 -nodes -subj /CN=webhook -keyout tls.key -out tls.crt".split(" ")
  execFileSync("openssl", words, { cwd, stdio: "ignore" })
  return cwd
}

/** Copies a file past the page cache, so that its pages are charged to the first cgroup that reads them. */
function copyUncached(file: string, copy: string): string {
  execFileSync("dd", [`if=${file}`, `of=${copy}`, "bs=1M", "oflag=direct", "status=none"])
  fs.chmodSync(copy, 0o755)
  return copy
}

/** Returns the CPU time of the living threads of the process in `/proc/PID`. */
export const readCpuMs = (proc: string): number =>
  fs.readdirSync(`${proc}/task`).reduce((sum, task) => sum + numberIn(`${proc}/task/${task}/schedstat`, "") / 1e6, 0)

/** Returns the CPU time of a process's children, living and ended. Troupe's webhook works in one. */
function readChildrenMs(proc: string): number {
  const readTicks = (pid: string, from: number) => {
    const fields = fs.readFileSync(`${pid}/stat`, "utf8").split(") ")[1]?.split(" ") ?? []
    return Number(fields[from]) + Number(fields[from + 1])
  }
  const living = fs.readFileSync(`${proc}/task/${path.basename(proc)}/children`, "utf8").match(/\d+/g) ?? []
  return 10 * [...living].reduce((sum, pid) => sum + readTicks(`/proc/${pid}`, 11), readTicks(proc, 13))
}

export const readMemoryMib = (proc: string, field: "VmRSS" | "VmHWM"): number =>
  numberIn(`${proc}/status`, `${field}:`) / 1024

const numberIn = (file: string, label: string): number =>
  Number(new RegExp(`^${label}\\s*(\\d+)`, "m").exec(fs.readFileSync(file, "utf8"))?.[1])

/** Creates a cgroup that counts the memory of its processes. */
export function createCgroup(name: string, limitMib?: number) {
  const isV2 = fs.existsSync("/sys/fs/cgroup/cgroup.controllers")
  const own = /[:,]memory(?:,[^:]*)?:(.*)/.exec(fs.readFileSync("/proc/self/cgroup", "utf8"))?.[1] ?? ""
  const directory = path.join("/sys/fs/cgroup", isV2 ? "" : `memory${own}`, name)
  fs.mkdirSync(directory)
  if (limitMib !== undefined)
    fs.writeFileSync(path.join(directory, isV2 ? "memory.max" : "memory.limit_in_bytes"), `${limitMib}M`)
  return {
    directory,
    isEmpty: (): boolean => fs.readFileSync(path.join(directory, "cgroup.procs"), "utf8") === "",
    /** The most that counted against a memory limit. */
    peakMib: (): number =>
      numberIn(path.join(directory, isV2 ? "memory.peak" : "memory.max_usage_in_bytes"), "") / 2 ** 20,
    /** Loading the executable takes a few hundred. More mean that the kernel evicts it to stay within the limit. */
    majorFaults: (): number => numberIn(path.join(directory, "memory.stat"), "pgmajfault"),
    /** As the kubelet computes it for `kubectl top`: usage minus inactive file pages. */
    workingSetMib: (): number =>
      (numberIn(path.join(directory, isV2 ? "memory.current" : "memory.usage_in_bytes"), "") -
        numberIn(path.join(directory, "memory.stat"), "inactive_file")) /
      2 ** 20,
  }
}

/** Forwards TCP from the bridge to the API server, which listens on loopback. */
async function startProxy(adminKubeconfig: string) {
  const text = fs.readFileSync(adminKubeconfig, "utf8")
  const [target = "", targetPort] = /127\.0\.0\.1:(\d+)/.exec(text) ?? []
  let receivedBytes = 0
  const server = net.createServer({ noDelay: true }, (client) => {
    const upstream = net.connect({ port: Number(targetPort), host: "127.0.0.1", noDelay: true })
    upstream.on("error", () => client.destroy())
    upstream.on("data", (chunk) => (receivedBytes += chunk.length))
    client
      .on("error", () => upstream.destroy())
      .pipe(upstream)
      .pipe(client)
  })
  await once(server.listen(0, apiAddress), "listening")
  const { port } = server.address() as net.AddressInfo
  const kubeconfig = `${adminKubeconfig}-${port}`
  fs.writeFileSync(kubeconfig, text.replace(target, `${apiAddress}:${port}`), { mode: 0o600 })
  return { kubeconfig, receivedBytes: () => receivedBytes, close: () => void server.close() }
}
