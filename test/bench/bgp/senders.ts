import { type ChildProcess, execFileSync, spawn } from "node:child_process"
import { once } from "node:events"
import { writeFileSync } from "node:fs"
import { createInterface } from "node:readline"
import path from "node:path"
import { fileURLToPath } from "node:url"
import type { Link } from "../../support/session/routers.ts"
import { startSpeaker } from "../../support/session/system.ts"
import { until } from "../../support/until.ts"
import { BirdControl } from "../../support/session/bird-control.ts"
import { prefixes } from "./prefixes.ts"
import type { SenderCommand, SenderReport } from "./troupe-sender.ts"

/** A BGP implementation that advertises routes to BIRD. Its methods do not wait for the result. */
export interface RouteSender {
  readonly name: string
  readonly pid: number
  /** Loads the routes without opening the session. */
  prepare(routes: number): Promise<void>
  connect(): void
  withdraw(): void
  /** Advertises all routes again over the open session. Undefined if the implementation cannot. */
  announce?: () => void
  disconnect(): void
  /** Called repeatedly while the benchmark waits. */
  nudge?: () => Promise<unknown>
  stop(): Promise<void>
}

export const asns = { troupe: 64512, gobgp: 64600, bird: 64700, receiver: 64513 } as const

async function ended(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return
  child.kill("SIGKILL")
  await once(child, "exit")
}

export function troupeSender(link: Link): RouteSender {
  const program = fileURLToPath(new URL("troupe-sender.ts", import.meta.url))
  const child = spawn(process.execPath, [program], { stdio: ["pipe", "pipe", "inherit"] })
  let report: SenderReport = { state: "idle", sent: 0 }
  createInterface({ input: child.stdout }).on("line", (line) => (report = JSON.parse(line) as SenderReport))
  let count = 0
  const peer = { address: link.theirs, port: 179, myASN: asns.troupe, peerASN: asns.receiver }
  const send = (command: SenderCommand): void => void child.stdin.write(`${JSON.stringify(command)}\n`)
  return {
    name: "Troupe",
    pid: child.pid ?? 0,
    async prepare(routes) {
      count = routes
      await until(() => report.state === "idle", "Troupe is idle")
    },
    connect: () => send({ peer, routes: count }),
    withdraw: () => send({ peer, routes: 0 }),
    announce: () => send({ peer, routes: count }),
    disconnect: () => send({ routes: 0 }),
    stop: () => ended(child),
  }
}

/** GoBGP learns its routes from a Troupe process, and withdraws them when that session closes. */
export function gobgpSender(link: Link, feedFrom: string, directory: string): RouteSender {
  const feedPort = 17_900 + (process.pid % 1_000)
  const apiPort = feedPort + 1_000
  const configuration = path.join(directory, "gobgpd.toml")
  writeFileSync(
    configuration,
    `[global.config]
  as = ${asns.gobgp}
  router-id = "${link.ours}"
  port = ${feedPort}
  local-address-list = ["${link.ours}"]
[[neighbors]]
  [neighbors.config]
    neighbor-address = "${feedFrom}"
    peer-as = ${asns.troupe}
  [neighbors.transport.config]
    passive-mode = true
[[neighbors]]
  [neighbors.config]
    neighbor-address = "${link.theirs}"
    peer-as = ${asns.receiver}
    admin-down = true
  [neighbors.timers.config]
    connect-retry = 1
    idle-hold-time-after-reset = 1
`,
  )

  const flags = ["-f", configuration, "--api-hosts", `127.0.0.1:${apiPort}`, "--pprof-disable", "--disable-stdlog"]
  const child = spawn("gobgpd", flags, { stdio: "ignore" })
  const query = (...args: string[]): string =>
    execFileSync("gobgp", ["-p", `${apiPort}`, ...args], { encoding: "utf8" })

  const feeder = startSpeaker()
  const feed = (routes: number): void =>
    feeder.want({
      name: "gobgp",
      // Use another local address, because GoBGP rejects a next hop that is its own address or a loopback address.
      session: {
        myASN: asns.troupe,
        peerASN: asns.gobgp,
        address: link.ours,
        port: feedPort,
        sourceAddress: feedFrom,
        holdSeconds: 90,
      },
      routes: [{ localPref: 0, communities: ["65000:1"], prefixes: prefixes(routes) }],
    })

  const knows = (routes: number): boolean => {
    try {
      return new RegExp(`Destination: ${routes},`).test(query("global", "rib", "summary"))
    } catch {
      return false
    }
  }

  return {
    name: "GoBGP",
    pid: child.pid ?? 0,
    async prepare(routes) {
      feed(routes)
      await until(() => knows(routes), "GoBGP has the routes", 120_000)
    },
    connect: () => void query("neighbor", link.theirs, "enable"),
    withdraw: () => feeder.want(),
    disconnect: () => void query("neighbor", link.theirs, "disable"),
    async stop() {
      await feeder.system.stop()
      await ended(child)
    },
  }
}

/**
 * Sends static routes that are enabled and disabled together. An idle BIRD 2.0.12 sometimes delays its last routes by up to
 * three seconds, until its event loop wakes. Polling its status prevents that.
 */
export async function birdSender(link: Link, directory: string): Promise<RouteSender> {
  const at = (file: string): string => path.join(directory, file)
  const configure = (routes: number): void =>
    writeFileSync(
      at("bird.conf"),
      `router id ${link.ours};
protocol device {}
protocol static services {
  ipv4;
${prefixes(routes)
  .map((prefix) => `  route ${prefix} unreachable;`)
  .join("\n")}
}
protocol bgp receiver {
  disabled;
  local ${link.ours} port ${19_500 + (process.pid % 1_000)} as ${asns.bird};
  strict bind on;
  neighbor ${link.theirs} as ${asns.receiver};
  hold time 90; connect delay time 1; connect retry time 1; error wait time 1, 2;
  ipv4 { import none; next hop self; export filter { bgp_community.add((65000, 1)); accept; }; };
}
`,
    )
  configure(1)

  const child = spawn("bird", ["-f", "-c", at("bird.conf"), "-s", at("bird.ctl"), "-P", at("bird.pid")], {
    stdio: "ignore",
  })
  let control: BirdControl | undefined
  await until(async () => {
    control = await BirdControl.open(at("bird.ctl")).catch(() => undefined)
    return control !== undefined
  }, "BIRD answers")
  const send = (command: string): void => void control?.query(command)

  return {
    name: "BIRD",
    pid: child.pid ?? 0,
    async prepare(routes) {
      configure(routes)
      await control?.query("configure")
      await control?.query("enable services")
      await until(async () => (await control?.routes()) === routes, "BIRD has the routes", 120_000)
    },
    connect: () => send("enable receiver"),
    withdraw: () => send("disable services"),
    announce: () => send("enable services"),
    disconnect: () => send("disable receiver"),
    nudge: async () => control?.query("show status"),
    async stop() {
      control?.close()
      await ended(child)
    },
  }
}
