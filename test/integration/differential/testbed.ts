import { type ChildProcess, execFile, execFileSync, spawn } from "node:child_process"
import { once } from "node:events"
import fs from "node:fs"
import { tmpdir } from "node:os"
import path from "node:path"
import { fileURLToPath } from "node:url"
import { promisify } from "node:util"
import { defineFrrReloader } from "../../../lab/frr.ts"
import { buildTroupeCommand } from "../../../lab/processes.ts"
import { killProcess } from "../../../lab/run.ts"
import type { JsonObject } from "../../../common/json.ts"
import { installNamespace } from "../../support/cli/small-cluster.ts"
import { listBfddFlags } from "../../support/frr/flags.ts"
import { until } from "../../support/until.ts"
import { routerPort } from "./generate.ts"
import { captureCommand } from "./headers.ts"
import { addNamespace } from "../../support/add-namespace.ts"

type Side = "node" | "router"
const sides = ["router", "node"] as const

/** Commands of `ip`, for each side. */
export type IpCommands = Readonly<Partial<Record<Side, readonly string[]>>>

/** What a testbed consists of. Both backends get the same. */
export interface Layout {
  /** Distinguishes the namespaces of the testbeds in one process. */
  readonly name: string
  /** The content of the cluster, whose only node is `n1`. */
  readonly objects: readonly JsonObject[]
  /** The names of the veth pairs that join the node and the router. */
  readonly links: readonly string[]
  readonly commands: IpCommands
  /** The router's configuration files by daemon: `bird`, or FRR's `bgpd` and `bfdd`. */
  readonly router: Readonly<Record<string, string>>
  /** If set, FRR on the node starts with these files and without a speaker, because a reload of many peers takes long. */
  readonly nodeFrr?: Readonly<Record<string, string>>
}

/** A node with the speaker program, and a router, each in its own namespace. */
export class Testbed {
  /** Output of the speaker and of FRR's reloader. */
  log = ""
  /** The output of `captureCommand` on the router. */
  capture = ""
  readonly #directory = fs.mkdtempSync(path.join(tmpdir(), "troupe-test-"))
  /** Holds the control sockets of the router. */
  readonly routerDirectory = `${this.#directory}/router`
  readonly #backend: "native" | "frr"
  readonly #layout: Layout
  readonly #processes: ChildProcess[] = []
  #pod: ChildProcess[] = []
  #api: ChildProcess | undefined

  constructor(backend: "native" | "frr", layout: Layout) {
    this.#layout = layout
    this.#backend = backend
  }

  async start(): Promise<void> {
    const directory = this.#directory
    const { objects, router, nodeFrr } = this.#layout
    fs.chmodSync(directory, 0o755)
    this.#createLinks()
    const tcpdump = this.#spawn("router", ...captureCommand)
    tcpdump.stdout?.removeAllListeners("data").on("data", (data: Buffer) => (this.capture += data.toString()))
    await until(
      () => this.log.includes("listening on"),
      () => `tcpdump: ${this.log}`,
    )
    await (router["bird"] === undefined ? this.#startFrr("router", router) : this.#startBird(router["bird"]))
    if (this.#backend === "frr" && nodeFrr !== undefined) return void (await this.#startFrr("node", nodeFrr))

    const api = fileURLToPath(new URL("api-program.ts", import.meta.url))
    fs.writeFileSync(`${directory}/objects.json`, JSON.stringify(objects))
    this.#api = this.#spawn("node", process.execPath, api, `${directory}/objects.json`, `${directory}/kubeconfig`)
    await this.#waitForFile("kubeconfig")
    await this.startPod()
  }

  async startPod(): Promise<void> {
    const directory = this.#directory
    if (this.#backend === "frr") {
      this.#pod.push(...(await this.#startFrr("node", {})))
      // As in the Pod, the speaker's file has its own directory. Each reload overwrites the frr.conf in FRR's.
      fs.mkdirSync(`${directory}/node/shared`)
      const { command, args } = defineFrrReloader(`${directory}/node/shared`, `${directory}/node`)
      this.#pod.push(this.#spawn("node", command, ...args))
      await this.#waitForFile("node/shared/lock")
    }
    const variables = [
      `METALLB_BGP_TYPE=${this.#backend}`,
      `FRR_CONFIG_FILE=${directory}/node/shared/frr.conf`,
      `FRR_VTY_DIRECTORY=${directory}/node`,
    ]
    const flags = [
      `--kubeconfig=${directory}/kubeconfig`,
      `--namespace=${installNamespace}`,
      "--node-name=n1",
      "--boot-window-seconds=0",
      "--port=0",
    ]
    const { command, args } = buildTroupeCommand("speaker", ...flags, "--log-level=warn")
    this.#pod.push(this.#spawn("node", "env", ...variables, command, ...args))
  }

  /** Changes the network, the router's side first. */
  runIp(commands: IpCommands): void {
    for (const side of sides)
      execFileSync("ip", ["-n", this.#namespace(side), "-batch", "-"], { input: commands[side]?.join("\n") ?? "" })
  }

  /** Runs a program in the router's namespace, and returns its output. */
  async runOnRouter(...command: readonly string[]): Promise<string> {
    return (await promisify(execFile)("ip", ["netns", "exec", this.#namespace("router"), ...command])).stdout
  }

  /** Makes the node the last resort. */
  startMaintenance(): void {
    this.#api?.kill("SIGUSR2")
  }

  /** Sends SIGTERM to the built-in speaker. MetalLB's Pod with FRR has no grace period, so that one is killed. */
  async stopPod(): Promise<void> {
    await terminate(this.#pod, this.#backend === "frr" ? "SIGKILL" : "SIGTERM")
    this.#pod = []
  }

  /** True while FRR's reloader works. It leaves its copy of the file behind if FRR refuses that. */
  get isReloading(): boolean {
    const shared = `${this.#directory}/node/shared`
    const hasFailed = Boolean(fs.statSync(`${shared}/last-error`, { throwIfNoEntry: false })?.size)
    return fs.existsSync(`${shared}/loading.conf`) && !hasFailed
  }

  /** Returns the lines that frr-reload.py would remove from the node's FRR if it loaded the same file again. */
  async linesRemovedByReload(): Promise<readonly string[]> {
    const directory = `${this.#directory}/node`
    await this.#waitForFile("node/shared/.status")
    const flags = ["--vty_socket", "--confdir", "--rundir"].flatMap((flag) => [flag, directory])
    const test = ["/usr/lib/frr/frr-reload.py", "--test", ...flags, `${directory}/shared/numbered.conf`]
    const { stdout } = await promisify(execFile)("python3", test)
    return stdout.split("Lines To Add")[0]?.match(/^ *no .*/gm) ?? []
  }

  async stop(): Promise<void> {
    await terminate(this.#processes, "SIGKILL")
    // A reload outlives the reloader, and would create files while the directory is removed.
    await until(() => {
      const pids = execFileSync("ip", ["netns", "pids", this.#namespace("node")], { encoding: "utf8" }).match(/\d+/g)
      for (const pid of pids ?? []) killProcess(Number(pid))
      return pids === null
    }, "the node has no process left")
    for (const side of sides) execFileSync("ip", ["netns", "delete", this.#namespace(side)])
    fs.rmSync(this.#directory, { recursive: true, force: true })
  }

  #namespace(side: Side): string {
    return `troupe-test-${process.pid}-${this.#backend}${this.#layout.name}-${side}`
  }

  #createLinks(): void {
    const settings = ["net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1", "net.ipv6.conf.default.accept_dad=0"]
    for (const side of sides) {
      addNamespace(this.#namespace(side))
      execFileSync("ip", ["netns", "exec", this.#namespace(side), "sysctl", "-qw", ...settings])
    }
    const { links, commands } = this.#layout
    const pairs = links.map((name) => `link add ${name} type veth peer name ${name} netns ${this.#namespace("router")}`)
    this.runIp({ node: ["link set lo up", ...pairs], router: ["link set lo up"] })
    this.runIp(commands)
  }

  async #startBird(configuration: string): Promise<void> {
    const directory = this.routerDirectory
    fs.mkdirSync(directory)
    fs.writeFileSync(`${directory}/bird.conf`, configuration)
    this.#spawn("router", "bird", "-f", "-c", `${directory}/bird.conf`, "-s", `${directory}/bird.ctl`)
    await this.#waitForFile("router/bird.ctl")
  }

  async #startFrr(side: Side, configuration: Readonly<Record<string, string>>): Promise<readonly ChildProcess[]> {
    const directory = `${this.#directory}/${side}`
    fs.rmSync(directory, { recursive: true, force: true })
    fs.mkdirSync(directory)
    fs.writeFileSync(`${directory}/vtysh.conf`, "service integrated-vtysh-config\n")
    execFileSync("chown", ["frr:frrvty", directory])
    const daemons = {
      zebra: [],
      bfdd: listBfddFlags(directory),
      bgpd: ["-p", side === "router" ? String(routerPort) : "0"],
    }
    const started: ChildProcess[] = []
    for (const [daemon, flags] of Object.entries(daemons)) {
      const base = `${directory}/${daemon}`
      fs.writeFileSync(`${base}.conf`, configuration[daemon] ?? "")
      const files = ["-f", `${base}.conf`, "-i", `${base}.pid`, "-z", `${directory}/zserv`, "--vty_socket", directory]
      started.push(this.#spawn(side, `/usr/lib/frr/${daemon}`, ...files, "-P", "0", ...flags))
      await this.#waitForFile(`${side}/${daemon}.vty`)
    }
    return started
  }

  #waitForFile(file: string): Promise<unknown> {
    return until(
      () => fs.existsSync(`${this.#directory}/${file}`),
      () => `${file}: ${this.log}`,
    )
  }

  #spawn(side: Side, ...command: readonly string[]): ChildProcess {
    const child = spawn("ip", ["netns", "exec", this.#namespace(side), ...command])
    for (const stream of [child.stdout, child.stderr])
      stream.on("data", (data: Buffer) => (this.log = `${this.log}${data.toString()}`.slice(-2000)))
    child.once("exit", () => child.stdio.forEach((stream) => void stream?.destroy()))
    this.#processes.push(child)
    return child
  }
}

async function terminate(processes: readonly ChildProcess[], signal: NodeJS.Signals): Promise<void> {
  await Promise.all(processes.toReversed().flatMap((child) => (child.kill(signal) ? [once(child, "exit")] : [])))
}
