import { type ChildProcess, execFileSync, spawn, spawnSync } from "node:child_process"
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import path from "node:path"
import { listBfddFlags } from "./flags.ts"
import { withBird2Names } from "../bird-names.ts"
import { until } from "../until.ts"
import { addNamespace } from "../add-namespace.ts"

const run = (...command: readonly [string, ...string[]]): string =>
  execFileSync(command[0], command.slice(1), { encoding: "utf8", stdio: ["ignore", "pipe", "pipe"] })

/** Plain data, so that it can be passed to a process in the node's namespace. */
export interface Site {
  /** Network namespaces. */
  readonly node: string
  readonly frrDirectory: string
  /** The directory that the speaker shares with the reloader. */
  readonly shared: string
  /** BIRD's control socket. */
  readonly routerControl: string
}

/**
 * FRR on a node (AS 64512, 192.0.2.1) and BIRD as its router (AS 64600, 192.0.2.254), each in a namespace of its own.
 * `replaceFrr` starts FRR anew without a configuration, as a new Pod does.
 */
export async function frrAndRouter(
  hold: (end: () => Promise<void>) => void,
): Promise<Site & { readonly replaceFrr: () => Promise<void> }> {
  const [node, router] = ["node", "router"].map((name) => `troupe-test-${process.pid}-frr-${name}`) as [string, string]
  const directory = mkdtempSync(path.join(tmpdir(), "troupe-test-"))
  const at = (name: string): string => path.join(directory, name)
  const children: ChildProcess[] = []
  hold(async () => {
    for (const child of children) child.kill("SIGTERM")
    await until(() => children.every(hasEnded), "all programs end")
    for (const namespace of [node, router]) run("ip", "netns", "delete", namespace)
    rmSync(directory, { recursive: true, force: true })
  })
  for (const namespace of [node, router]) {
    addNamespace(namespace)
    run("ip", "-n", namespace, "link", "set", "lo", "up")
  }
  run("ip", "-n", node, "link", "add", "lan", "type", "veth", "peer", "name", "lan", "netns", router)
  for (const [namespace, address] of [
    [node, "192.0.2.1/24"],
    [router, "192.0.2.254/24"],
  ] as const) {
    run("ip", "-n", namespace, "addr", "add", address, "dev", "lan")
    run("ip", "-n", namespace, "link", "set", "lan", "up")
  }
  const start = (namespace: string, ...command: readonly string[]): void => {
    children.push(spawn("ip", ["netns", "exec", namespace, ...command], { stdio: "ignore" }))
  }

  writeFileSync(
    at("bird.conf"),
    `router id 192.0.2.254;
protocol device {}
protocol bgp node { local 192.0.2.254 as 64600; neighbor 192.0.2.1 as 64512; error wait time 1, 2; ipv4 { import all; export none; }; }
`,
  )
  start(router, "bird", "-f", "-c", at("bird.conf"), "-s", at("bird.ctl"))

  const frr = at("frr")
  mkdirSync(frr)
  writeFileSync(path.join(frr, "vtysh.conf"), "service integrated-vtysh-config\n")
  for (const daemon of ["zebra", "staticd", "bfdd", "bgpd"]) writeFileSync(path.join(frr, `${daemon}.conf`), "")
  run("chown", "-R", "frr:frrvty", frr)
  run("chmod", "755", directory)
  async function replaceFrr(): Promise<void> {
    const running = children.slice(1)
    for (const child of running) child.kill("SIGKILL")
    await until(() => running.every(hasEnded), "FRR ends")
    for (const daemon of ["zebra", "staticd", "bfdd", "bgpd"]) {
      // The staticd of FRR 10 reads no file.
      const source = daemon === "staticd" ? [] : ["-f", `${frr}/${daemon}.conf`]
      const files = [...source, "-i", `${frr}/${daemon}.pid`, "-z", `${frr}/zserv`]
      const more = daemon === "bgpd" ? ["-p", "0"] : daemon === "bfdd" ? listBfddFlags(frr) : []
      rmSync(`${frr}/${daemon}.vty`, { force: true })
      start(node, `/usr/lib/frr/${daemon}`, "--vty_socket", frr, ...files, "-A", "127.0.0.1", "-P", "0", ...more)
      await until(() => existsSync(`${frr}/${daemon}.vty`), `${daemon} answers`, 30_000)
    }
  }
  await replaceFrr()
  await until(() => spawnSync("birdc", ["-s", at("bird.ctl"), "show", "status"]).status === 0, "BIRD answers")
  return { node, frrDirectory: frr, shared: directory, routerControl: at("bird.ctl"), replaceFrr }
}

const hasEnded = ({ exitCode, signalCode }: ChildProcess): boolean => exitCode !== null || signalCode !== null

/** Returns BIRD's details for a prefix. */
export const routeAt = ({ routerControl }: Site, prefix: string): string =>
  withBird2Names(spawnSync("birdc", ["-s", routerControl, "show", "route", prefix, "all"], { encoding: "utf8" }).stdout)

/** Returns the router's prefixes, sorted. */
export const routesAt = ({ routerControl }: Site): readonly string[] =>
  [...spawnSync("birdc", ["-s", routerControl, "show", "route"], { encoding: "utf8" }).stdout.matchAll(/^\S+\/\d+/gm)]
    .map(([prefix]) => prefix)
    .sort()
