import { type ChildProcess, execFileSync, spawn, spawnSync } from "node:child_process"
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import path from "node:path"
import { withBird2Names } from "../bird-names.ts"
import { until } from "../until.ts"
import { addNamespace } from "../add-namespace.ts"

/** Real routers, each in a network namespace of its own, joined to this one by a veth pair. */
export interface Link {
  readonly namespace: string
  /** The addresses of the local and the remote end. */
  readonly ours: string
  readonly theirs: string
  readonly ours6: string
  readonly theirs6: string
}

const run = (command: string, ...args: string[]): string =>
  execFileSync(command, args, { encoding: "utf8", stdio: ["ignore", "pipe", "pipe"] })

const links: Link[] = []
const running = new Set<ChildProcess>()
const directories: string[] = []

/**
 * Creates a link with a /30 from 100.64.0.0/10 and a /64 from fd00::/8. With `ipv4: false`, the local end has no IPv4
 * address. `device` is the local end's name.
 */
export function addLink({ ipv4 = true }: { readonly ipv4?: boolean } = {}): Link & { readonly device: string } {
  const index = links.length
  const { pid } = process
  const base = `100.${64 + ((pid >> 8) & 63)}.${pid & 255}`
  const link: Link = {
    namespace: `troupe-test-${pid}-${index}`,
    ours: `${base}.${index * 4 + 1}`,
    theirs: `${base}.${index * 4 + 2}`,
    ours6: `fd64:${(pid & 0xffff).toString(16)}:${index + 1}::1`,
    theirs6: `fd64:${(pid & 0xffff).toString(16)}:${index + 1}::2`,
  }
  // Node's own sockets refuse an underscore in the zone of a link-local address, and ours must not.
  const device = `tb${pid}_${index}`
  addNamespace(link.namespace)
  links.push(link)
  run("ip", "link", "add", device, "type", "veth", "peer", "name", "up0", "netns", link.namespace)
  if (ipv4) run("ip", "addr", "add", `${link.ours}/30`, "dev", device)
  run("ip", "addr", "add", `${link.ours6}/64`, "dev", device, "nodad")
  run("ip", "link", "set", device, "up")
  run("ip", "-n", link.namespace, "addr", "add", `${link.theirs}/30`, "dev", "up0")
  run("ip", "-n", link.namespace, "addr", "add", `${link.theirs6}/64`, "dev", "up0", "nodad")
  run("ip", "-n", link.namespace, "link", "set", "up0", "up")
  run("ip", "-n", link.namespace, "link", "set", "lo", "up")
  return { ...link, device }
}

/** Removes all processes, namespaces and files that this module created. */
export function cleanUp(): void {
  for (const child of running) {
    child.kill("SIGCONT")
    child.kill("SIGKILL")
  }
  for (const { namespace } of links) run("ip", "netns", "delete", namespace)
  for (const directory of directories) rmSync(directory, { recursive: true, force: true })
}

/** Starts a program in the link's namespace. `ip netns exec` execs it, so the child process is the program itself. */
function start(link: Link, command: string, args: readonly string[]): ChildProcess {
  const child = spawn("ip", ["netns", "exec", link.namespace, command, ...args], { stdio: "ignore" })
  running.add(child)
  child.once("exit", () => running.delete(child))
  return child
}

function directory(): string {
  const made = mkdtempSync(path.join(tmpdir(), "troupe-test-"))
  directories.push(made)
  return made
}

export interface BirdOptions {
  readonly asn: number
  readonly peerAsn: number
  readonly holdSeconds?: number
  readonly port?: number
  /** Makes BIRD connect to the speaker on this port, instead of only listening. */
  readonly connectTo?: number
  /** Lines inside the `protocol bgp`. */
  readonly extra?: string
  /** Additional protocol blocks. */
  readonly extraProtocols?: string
  /** Lines inside its channels. */
  readonly channel?: string
  readonly families?: readonly Family[]
  /** The address family of the transport. */
  readonly over?: Family
}

type Family = "ipv4" | "ipv6"

export class Bird {
  readonly link: Link
  readonly #directory = directory()
  #child: ChildProcess | undefined

  constructor(link: Link, options: BirdOptions) {
    this.link = link
    const {
      asn,
      peerAsn,
      holdSeconds = 90,
      port = 179,
      extra = "",
      channel = "",
      extraProtocols = "",
      over = "ipv4",
    } = options

    const channels = (options.families ?? ["ipv4"]).map(
      (family) =>
        `${family} { table ${family === "ipv4" ? "master4" : "master6"}; import all; export none; ${channel} };`,
    )
    const { connectTo } = options
    const [theirs, ours] = over === "ipv4" ? [link.theirs, link.ours] : [link.theirs6, link.ours6]

    writeFileSync(
      path.join(this.#directory, "bird.conf"),
      `router id ${link.theirs};
protocol device {}
protocol bgp speaker {
  local ${theirs} port ${port} as ${asn};
  neighbor ${ours} as ${peerAsn};
  ${connectTo === undefined ? "passive;" : `neighbor port ${connectTo}; connect delay time 1; connect retry time 2;`}
  hold time ${holdSeconds};
  error wait time 1, 2;
  ${extra}
  ${channels.join("\n  ")}
}
${extraProtocols}
`,
    )
  }

  async start(): Promise<void> {
    const at = (name: string): string => path.join(this.#directory, name)
    this.#child = start(this.link, "bird", ["-f", "-c", at("bird.conf"), "-s", at("ctl"), "-P", at("pid")])
    await until(() => this.query("show", "status").includes("up and running"), "BIRD answers")
  }

  async stop(signal: NodeJS.Signals = "SIGTERM"): Promise<void> {
    const child = this.#child
    child?.kill(signal)
    await until(() => child?.exitCode !== null || child.signalCode !== null, "BIRD is gone")
  }

  signal(signal: NodeJS.Signals): void {
    this.#child?.kill(signal)
  }

  /** Path of BIRD's control socket, for polling without starting `birdc`. */
  get control(): string {
    return path.join(this.#directory, "ctl")
  }

  query(...command: string[]): string {
    return spawnSync("birdc", ["-s", this.control, ...command], { encoding: "utf8" }).stdout
  }

  /** Returns BIRD's details of a route (next hop, AS path, communities), or an empty string if it has none. */
  route(prefix: string): string {
    const shown = withBird2Names(this.query("show", "route", "all", prefix))
    return shown.includes(prefix) ? shown : ""
  }

  /** `3 of 3 routes for 3 networks in table master4` */
  count(): number {
    return Number(/^(\d+) of/m.exec(this.query("show", "route", "count"))?.[1] ?? -1)
  }

  established(): boolean {
    return this.query("show", "protocols", "all", "speaker").includes("Established")
  }
}

const frr = "/usr/lib/frr"

export class Frr {
  readonly link: Link
  readonly #directory = directory()
  #child: ChildProcess | undefined
  #zebra: ChildProcess | undefined

  constructor(
    link: Link,
    options: Pick<BirdOptions, "asn" | "peerAsn" | "families" | "over" | "extra" | "connectTo"> & {
      /** Discovers the neighbor by Router Advertisements. */
      readonly unnumbered?: true
    },
  ) {
    this.link = link
    const { asn, peerAsn, families = ["ipv4"], over = "ipv4", extra = "", connectTo, unnumbered } = options
    const ours = unnumbered ? "up0" : over === "ipv4" ? link.ours : link.ours6
    const neighbor = unnumbered
      ? ` neighbor ${ours} interface remote-as external`
      : ` neighbor ${ours} remote-as ${peerAsn}
 neighbor ${ours} ${connectTo === undefined ? "passive" : `port ${connectTo}`}`
    const activated = families.map(
      (family) => ` address-family ${family} unicast
  neighbor ${ours} activate
 exit-address-family`,
    )

    writeFileSync(
      path.join(this.#directory, "bgpd.conf"),
      `router bgp ${asn}
 bgp router-id ${link.theirs}
 no bgp ebgp-requires-policy
 no bgp default ipv4-unicast
${neighbor}
 neighbor ${ours} timers connect 2
 ${extra}
${activated.join("\n")}
`,
    )
  }

  async start(): Promise<void> {
    const at = (name: string): string => path.join(this.#directory, name)
    // bgpd needs zebra's interface list to accept a link-local next hop.
    execFileSync("chown", ["-R", "frr:frrvty", this.#directory])
    writeFileSync(at("empty.conf"), "")
    const common = ["--vty_socket", this.#directory, "-z", at("zserv"), "-A", "127.0.0.1"]
    this.#zebra = start(this.link, `${frr}/zebra`, [
      ...common,
      "-P",
      "0",
      "-i",
      at("zebra.pid"),
      "-f",
      at("empty.conf"),
    ])
    await until(() => existsSync(at("zserv")), "zebra answers")
    const own = ["-P", "0", "-n", "-S", "-f", at("bgpd.conf"), "-i", at("bgpd.pid")]
    this.#child = start(this.link, `${frr}/bgpd`, [...common, ...own])
    await until(() => this.query("show bgp summary").includes("router identifier"), "FRR answers")
  }

  async stop(): Promise<void> {
    const child = this.#child
    child?.kill("SIGTERM")
    await until(() => child?.exitCode !== null || child.signalCode !== null, "FRR is gone")
    this.#zebra?.kill("SIGTERM")
  }

  signal(signal: NodeJS.Signals): void {
    this.#child?.kill(signal)
  }

  query(command: string): string {
    return spawnSync("vtysh", ["--vty_socket", this.#directory, "-c", command], { encoding: "utf8" }).stdout
  }

  /** Returns FRR's details of a route, or an empty string if it has none. */
  route(prefix: string): string {
    const shown = this.query(`show bgp ${prefix.includes(":") ? "ipv6" : "ipv4"} unicast ${prefix}`)
    return shown.includes("Paths:") ? shown : ""
  }
}

export class GoBgp {
  readonly link: Link
  readonly #configuration = path.join(directory(), "gobgpd.toml")
  #child: ChildProcess | undefined

  constructor(
    link: Link,
    options: Pick<BirdOptions, "asn" | "peerAsn" | "holdSeconds" | "families" | "over" | "connectTo"> & {
      /** Lines of the neighbor's own configuration. */
      readonly neighbor?: string
    },
  ) {
    this.link = link
    const families = (options.families ?? []).map(
      (family) => `  [[neighbors.afi-safis]]
    [neighbors.afi-safis.config]
      afi-safi-name = "${family}-unicast"
`,
    )

    writeFileSync(
      this.#configuration,
      `[global.config]
  as = ${options.asn}
  router-id = "${link.theirs}"
[[neighbors]]
  [neighbors.config]
    neighbor-address = "${options.over === "ipv6" ? link.ours6 : link.ours}"
    peer-as = ${options.peerAsn}
    ${options.neighbor ?? ""}
  [neighbors.timers.config]
    connect-retry = 2
    idle-hold-time-after-reset = 1
    hold-time = ${options.holdSeconds ?? 90}
  [neighbors.transport.config]
    ${options.connectTo === undefined ? "passive-mode = true" : `remote-port = ${options.connectTo}`}
${families.join("")}`,
    )
  }

  async start(): Promise<void> {
    this.#child = start(this.link, "gobgpd", [
      "-f",
      this.#configuration,
      "--api-hosts",
      "127.0.0.1:5051",
      "--pprof-disable",
    ])
    await until(() => this.query("global").includes("AS:"), "GoBGP answers")
  }

  async stop(): Promise<void> {
    const child = this.#child
    child?.kill("SIGTERM")
    await until(() => child?.exitCode !== null || child.signalCode !== null, "GoBGP is gone")
  }

  signal(signal: NodeJS.Signals): void {
    this.#child?.kill(signal)
  }

  /** The port is free: the namespace has its own loopback, and outgoing connections use higher ports. */
  query(...command: string[]): string {
    return spawnSync("ip", ["netns", "exec", this.link.namespace, "gobgp", "-p", "5051", ...command], {
      encoding: "utf8",
    }).stdout
  }
}
