import { execFileSync, spawnSync } from "node:child_process"
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import path from "node:path"
import {
  toBfdSessionKey,
  type BfdReport,
  type BfdSessionId,
  type BfdSessionReport,
} from "../../../actors/bfd/messages.ts"
import { type Program, Wire } from "../io/namespaces.ts"
import { listBfddFlags } from "../frr/flags.ts"
import { until } from "../until.ts"
import type { SpeakerCommand } from "./programs/speaker.ts"
import { addNamespace } from "../add-namespace.ts"

const frr = "/usr/lib/frr"

export const address = {
  host: "192.0.2.2",
  client: "192.0.2.1",
  host6: "2001:db8::2",
  client6: "2001:db8::1",
  /** A host behind the client, which forwards to it. */
  far: "198.51.100.2",
} as const

/** Runs routers at real-time priority like the BFD thread, so that machine load does not affect timing. */
const preferred = spawnSync("chrt", ["-r", "1", "true"]).status === 0 ? ["chrt", "-r", "1"] : []

const ip = (...args: readonly string[]): void => void execFileSync("ip", args, { stdio: ["ignore", "ignore", "pipe"] })

const isReport = (line: unknown): line is BfdReport => (line as BfdReport).kind === "bfd-report"

type Place = "host" | "client" | "far"

/** Three namespaces: the host under test, a directly connected client, and a host behind the client. */
export class Network {
  readonly wire: Wire
  readonly far: string
  readonly speaker: Program
  readonly #directory = mkdtempSync(path.join(tmpdir(), "troupe-test-"))
  readonly #routers: Program[] = []

  constructor(name: string, program = new URL("./programs/speaker.ts", import.meta.url)) {
    this.wire = new Wire(name)
    this.far = `troupe-test-${process.pid}-${name}-f`
    this.wire.up()
    const { host, client } = this.wire
    ip("-n", host, "addr", "add", `${address.host}/24`, "dev", "eth0")
    ip("-n", host, "addr", "add", `${address.host6}/64`, "dev", "eth0", "nodad")
    addNamespace(this.far)
    ip("-n", this.far, "link", "set", "lo", "up")
    ip("link", "add", "eth1", "netns", client, "type", "veth", "peer", "name", "eth0", "netns", this.far)
    ip("-n", client, "addr", "add", "198.51.100.1/24", "dev", "eth1")
    ip("-n", this.far, "addr", "add", `${address.far}/24`, "dev", "eth0")
    ip("-n", client, "link", "set", "eth1", "up")
    ip("-n", this.far, "link", "set", "eth0", "up")
    ip("-n", host, "route", "add", "198.51.100.0/24", "via", address.client)
    ip("-n", this.far, "route", "add", "192.0.2.0/24", "via", "198.51.100.1")
    for (const namespace of [host, client]) {
      const forward = ["net.ipv4.ip_forward=1", "net.ipv4.conf.all.rp_filter=0", "net.ipv4.conf.eth0.rp_filter=0"]
      execFileSync("ip", ["netns", "exec", namespace, "sysctl", "-qw", ...forward])
    }
    this.speaker = this.wire.start(program)
  }

  send(command: SpeakerCommand): void {
    this.speaker.send(command)
  }

  link(state: "up" | "down"): void {
    ip("-n", this.wire.client, "link", "set", "eth0", state)
  }

  /** Returns the session from the latest report. */
  session(id: BfdSessionId): BfdSessionReport | undefined {
    return this.report()?.sessions.find(({ key }) => key === toBfdSessionKey(id))
  }

  report(): BfdReport | undefined {
    return this.speaker.lines.findLast(isReport)
  }

  /** Waits for a matching report: the current one, or any later one. A state may last less than one polling interval. */
  async reached(
    id: BfdSessionId,
    matches: (session: BfdSessionReport) => boolean,
    withinMs = 20_000,
  ): Promise<BfdSessionReport> {
    const { lines } = this.speaker
    const first = Math.max(0, lines.findLastIndex(isReport))
    const find = () => {
      const sessions = lines.slice(first).flatMap((line) => (isReport(line) ? line.sessions : []))
      return sessions.findLast((session) => session.key === toBfdSessionKey(id) && matches(session))
    }
    return until(find, () => JSON.stringify(this.report()), withinMs)
  }

  /**
   * Waits until the session has been up for some seconds. In its first second, a thread's code is still being compiled by
   * helper threads, which a busy machine can delay by more than three intervals. A session that has just come Up again may
   * still have the peer's idle interval of one second.
   */
  settled(id: BfdSessionId, packets = 80): Promise<BfdSessionReport> {
    const isSettled = ({ state, remote, counters }: BfdSessionReport): boolean =>
      state === "up" && remote?.transmitInterval !== 1000 && counters.controlPacketInput > packets
    return this.reached(id, isSettled, 60_000)
  }

  /** Starts BIRD. `protocol` has lines for its `protocol bfd` block, and `extraConfig` has other protocols. */
  async bird(where: "client" | "far", protocol: string, extraConfig = ""): Promise<Bird> {
    const at = (name: string): string => path.join(this.#directory, `${where}-${name}`)
    writeFileSync(at("bird.conf"), configurationOf(protocol) + extraConfig)
    const program = this.#router(where, "bird", "-f", "-c", at("bird.conf"), "-s", at("ctl"), "-P", at("pid"))
    const bird: Bird = {
      program,
      query: (...command) => spawnSync("birdc", ["-s", at("ctl"), ...command], { encoding: "utf8" }).stdout,
      configure(changed) {
        writeFileSync(at("bird.conf"), configurationOf(changed) + extraConfig)
        bird.query("configure")
      },
    }
    await until(() => bird.query("show", "status").includes("up and running"), "no BIRD")
    return bird
  }

  /** Starts FRR's zebra and bfdd, and bgpd if `bgp` gives its configuration. */
  async frr(where: Place, configuration: readonly string[], bgp?: readonly string[]): Promise<Frr> {
    const directory = mkdtempSync(path.join(this.#directory, "frr-"))
    const at = (name: string): string => path.join(directory, name)
    writeFileSync(at("frr.conf"), `${configuration.join("\n")}\n`)
    writeFileSync(at("empty.conf"), "")
    // The daemons switch to the user frr.
    execFileSync("chmod", ["755", this.#directory])
    execFileSync("chown", ["-R", "frr:frrvty", directory])

    const common = ["--vty_socket", directory, "-z", at("zserv"), "-A", "127.0.0.1", "-P", "0"]
    this.#router(where, `${frr}/zebra`, ...common, "-i", at("zebra.pid"), "-f", at("empty.conf"))
    const vtysh = (...commands: readonly string[]): string => {
      const flags = commands.flatMap((command) => ["-c", command])
      const command = ["vtysh", "--vty_socket", directory, ...flags]
      return spawnSync("ip", ["netns", "exec", this.wire.client, ...command], { encoding: "utf8" }).stdout
    }
    await until(() => existsSync(at("zserv")), "no zebra")

    const control = listBfddFlags(directory)
    const program = this.#router(
      where,
      `${frr}/bfdd`,
      ...common,
      ...control,
      "-i",
      at("bfdd.pid"),
      "-f",
      at("frr.conf"),
    )
    await until(() => vtysh("show bfd peers").includes("BFD Peers"), "no bfdd")

    if (bgp !== undefined) {
      writeFileSync(at("bgpd.conf"), `${bgp.join("\n")}\n`)
      // `-n` disables kernel route installation, and `-S` keeps the current user.
      this.#router(where, `${frr}/bgpd`, ...common, "-n", "-S", "-i", at("bgpd.pid"), "-f", at("bgpd.conf"))
      await until(() => vtysh("show bgp summary json").includes("{"), "no bgpd")
    }
    return { program, vtysh }
  }

  #router(where: Place, ...command: readonly string[]): Program {
    const inside =
      where === "client" ? [] : ["nsenter", `--net=/run/netns/${where === "far" ? this.far : this.wire.host}`]
    const program = this.wire.watch(...inside, ...preferred, ...command)
    this.#routers.push(program)
    return program
  }

  async down(): Promise<void> {
    // A stopped process must continue before it can handle SIGTERM.
    for (const { pid } of this.#routers) {
      try {
        process.kill(pid, "SIGCONT")
      } catch {
        // The process has already exited.
      }
    }
    await this.wire.down()
    spawnSync("ip", ["netns", "del", this.far])
    rmSync(this.#directory, { recursive: true, force: true })
  }
}

export interface Bird {
  readonly program: Program
  query(...command: readonly string[]): string
  configure(protocol: string): void
}
export interface Frr {
  readonly program: Program
  vtysh(...commands: readonly string[]): string
}

const configurationOf = (protocol: string): string => `router id 192.0.2.1;
protocol device {}
protocol bfd {
  ${protocol}
}
`
