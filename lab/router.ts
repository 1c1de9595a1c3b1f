import fs from "node:fs"
import { type LabLayout, nodeAsn, routerAsn } from "./layout.ts"
import type { Program } from "./processes.ts"
import { isInstalled, runProgram } from "./run.ts"

export interface RouterRoute {
  readonly prefix: string
  readonly nextHops: readonly string[]
}

export const isBirdInstalled = (): Promise<boolean> => isInstalled("bird")

export const getControlSocketPath = (lab: LabLayout): string => `${lab.directory}/bird.ctl`

export const getRouterLogPath = (lab: LabLayout): string => `${lab.directory}/bird.log`

/** Which of a host's addresses its BGP session uses. */
type SessionAddress = "address" | "address6"

/** Configures BIRD as a top-of-rack router with ECMP and one eBGP neighbor per node. `bfdMs`, if set, is the BFD interval. */
export function defineRouterProgram(lab: LabLayout, bfdMs?: number, over: SessionAddress = "address"): Program {
  const file = `${lab.directory}/bird.conf`
  fs.writeFileSync(file, renderBirdConfig(lab, bfdMs, over))
  return {
    name: "router",
    namespace: lab.router.namespace,
    command: "bird",
    args: ["-f", "-c", file, "-s", getControlSocketPath(lab), "-P", `${lab.directory}/bird.pid`],
  }
}

function renderBirdConfig(lab: LabLayout, bfdMs: number | undefined, over: SessionAddress): string {
  const bfd = bfdMs === undefined ? [] : [`protocol bfd { interface "*" { interval ${bfdMs} ms; multiplier 3; }; }`]
  const neighbors = lab.nodes.map(
    (node) => `protocol bgp ${node.name.replace("-", "")} {
  local ${lab.router[over]} as ${routerAsn};
  neighbor ${node[over]} as ${nodeAsn};
  passive on;
  hold time 9;
  error wait time 1, 5;
  bfd ${bfdMs === undefined ? "off" : "on"};
  graceful restart aware;
  ipv4 { import all; export none; };
  ipv6 { import all; export none; };
}`,
  )
  // BIRD 3 removes a next hop only in a scan. It would log each unchanged multipath route as replaced in every scan.
  const kernelOptions = "scan time 1; debug off;"
  return `router id ${lab.router.address};
log "${getRouterLogPath(lab)}" all;
timeformat log iso long us;
debug protocols { states, routes, events };
protocol device { scan time 5; }
protocol kernel kernel4 { ipv4 { import none; export all; }; merge paths on; ${kernelOptions} }
protocol kernel kernel6 { ipv6 { import none; export all; }; merge paths on; ${kernelOptions} }
${[...bfd, ...neighbors].join("\n")}
`
}

/** Returns the router's BGP table, or an empty list if BIRD does not respond. */
export async function readRouterRoutes(lab: LabLayout): Promise<readonly RouterRoute[]> {
  const { out } = await runProgram("birdc", ["-s", getControlSocketPath(lab), "show", "route"])
  return parseRoutes(out)
}

/** Returns the next hops of the prefix in the router's kernel. */
export async function readKernelNextHops(lab: LabLayout, prefix: string): Promise<readonly string[]> {
  const family = prefix.includes(":") ? "-6" : "-4"
  const { out } = await runProgram("ip", ["-n", lab.router.namespace, family, "-j", "route", "show", prefix])
  const routes = JSON.parse(out || "[]") as { gateway?: string; nexthops?: { gateway: string }[] }[]
  return routes.flatMap(({ gateway, nexthops = [] }) => gateway ?? nexthops.map((hop) => hop.gateway)).sort()
}

/** Parses the output of `birdc show route`. Each indented `via` line is a next hop of the nearest prefix above it. */
export function parseRoutes(birdcOutput: string): readonly RouterRoute[] {
  const routes = new Map<string, string[]>()
  let prefix: string | undefined
  for (const line of birdcOutput.split("\n")) {
    prefix = /^([\da-f][\da-f.:]*\/\d+)\s/.exec(line)?.[1] ?? prefix
    const via = /^\s+via (\S+)/.exec(line)?.[1]
    if (prefix === undefined || via === undefined) continue
    routes.set(prefix, [...(routes.get(prefix) ?? []), via])
  }
  return [...routes].map(([prefix, nextHops]) => ({ prefix, nextHops: nextHops.sort() }))
}
