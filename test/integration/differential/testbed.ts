import { type ChildProcess, execFile, execFileSync, spawn } from "node:child_process"
import { once } from "node:events"
import fs from "node:fs"
import { tmpdir } from "node:os"
import path from "node:path"
import { fileURLToPath } from "node:url"
import { promisify } from "node:util"
import { defineFrrReloader } from "../../../command/lab/frr.ts"
import { buildTroupeCommand } from "../../../command/lab/processes.ts"
import { killProcess } from "../../../command/lab/run.ts"
import { installNamespace } from "../../support/cli/small-cluster.ts"
import { listBfddFlags } from "../../support/frr/flags.ts"
import { until } from "../../support/until.ts"
import { generateCases, type PeerCase, routerAsnFor, routerPort } from "./generate.ts"
import { captureCommand } from "./headers.ts"
import { routerConfiguration } from "./router.ts"
import { addNamespace } from "../../support/add-namespace.ts"

type Side = "node" | "router"
const sides = ["router", "node"] as const

/** A node with the speaker program, and an FRR router. One link for each generated BGPPeer joins their namespaces. */
export class Testbed {
  /** Output of the speaker and of FRR's reloader. */
  log = ""
  /** The output of `captureCommand` on the router. */
  capture = ""
  readonly #directory = fs.mkdtempSync(path.join(tmpdir(), "troupe-test-"))
  /** Holds the VTY sockets of the router. */
  readonly routerDirectory = `${this.#directory}/router`
  readonly #backend: "native" | "frr"
  readonly #seed: number
  readonly #processes: ChildProcess[] = []
  #pod: ChildProcess[] = []
  #api: ChildProcess | undefined

  constructor(backend: "native" | "frr", seed: number) {
    this.#seed = seed
    this.#backend = backend
  }

  async start(): Promise<void> {
    const seed = this.#seed
    const cases = generateCases(seed)
    fs.chmodSync(this.#directory, 0o755)
    this.#createLinks(cases)
    const api = fileURLToPath(new URL("api-program.ts", import.meta.url))
    this.#api = this.#spawn("node", process.execPath, api, String(seed), `${this.#directory}/kubeconfig`)
    const tcpdump = this.#spawn("router", ...captureCommand)
    tcpdump.stdout?.removeAllListeners("data").on("data", (data: Buffer) => (this.capture += data.toString()))
    await until(
      () => this.log.includes("listening on"),
      () => `tcpdump: ${this.log}`,
    )
    await this.#startFrr("router", routerConfiguration(routerAsnFor(seed), cases))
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

  /** Makes the node the last resort. */
  startMaintenance(): void {
    this.#api?.kill("SIGUSR2")
  }

  /** Sends SIGTERM to the built-in speaker. MetalLB's Pod with FRR has no grace period, so that one is killed. */
  async stopPod(): Promise<void> {
    await terminate(this.#pod, this.#backend === "frr" ? "SIGKILL" : "SIGTERM")
    this.#pod = []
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
    return `troupe-test-${process.pid}-${this.#backend}${this.#seed}-${side}`
  }

  #createLinks(cases: readonly PeerCase[]): void {
    const run = (side: Side, commands: readonly string[]) =>
      execFileSync("ip", ["-n", this.#namespace(side), "-batch", "-"], { input: commands.join("\n") })
    const settings = ["net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1", "net.ipv6.conf.default.accept_dad=0"]
    for (const side of sides) {
      addNamespace(this.#namespace(side))
      execFileSync("ip", ["netns", "exec", this.#namespace(side), "sysctl", "-qw", ...settings])
    }
    run(
      "node",
      cases.map(({ name }) => `link add ${name} type veth peer name ${name} netns ${this.#namespace("router")}`),
    )
    for (const [position, vrf] of [...new Set(cases.flatMap(({ peer }) => peer.vrf ?? []))].entries()) {
      const ports = cases.filter(({ peer }) => peer.vrf === vrf).map(({ name }) => `link set ${name} master ${vrf}`)
      run("node", [`link add ${vrf} up type vrf table ${100 + position}`, ...ports])
    }
    for (const [position, side] of sides.entries()) {
      const host = position + 1
      const links = cases.flatMap(({ name, index, peer }) => [
        // Fixed MAC addresses give both testbeds the same link-local addresses.
        `link set ${name} address 02:00:00:00:${index}:${host} up`,
        ...(peer.interface === undefined ? [`10.0.${index}.${host}/24`, `fd00:${index}::${host}/64`] : []).map(
          (address) => `address add ${address} dev ${name}`,
        ),
      ])
      run(side, ["link set lo up", ...links])
    }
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
