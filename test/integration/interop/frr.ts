import { type ChildProcess, execFileSync, spawnSync } from "node:child_process"
import { existsSync, writeFileSync } from "node:fs"
import path from "node:path"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { listBfddFlags } from "../../support/frr/flags.ts"
import { until } from "../../support/until.ts"
import { type Site, start } from "./network.ts"
import type { Neighbor, Router, SeenRoute } from "./router.ts"

const daemons = "/usr/lib/frr"

export function frrRouter(site: Site): Router {
  const at = (name: string): string => path.join(site.directory, name)
  const children: ChildProcess[] = []
  let bgpd: ChildProcess | undefined
  let asn = 0
  const query = (...commands: string[]): string =>
    spawnSync("vtysh", ["--vty_socket", site.directory, ...commands.flatMap((one) => ["-c", one])], {
      encoding: "utf8",
    }).stdout
  const json = (command: string): unknown => {
    try {
      return JSON.parse(query(`${command} json`))
    } catch {
      return undefined
    }
  }

  return {
    name: "FRR",
    site,
    lacks: ({ fourOctetAs }) =>
      fourOctetAs === false ? "no switch for 4-octet AS numbers: it always has them" : undefined,

    async start(neighbors) {
      asn = neighbors[0]?.theirAsn ?? 0
      writeFileSync(at("bgpd.conf"), configuration(asn, site, neighbors))
      writeFileSync(at("zebra.conf"), advertising(site))
      writeFileSync(
        at("bfdd.conf"),
        "bfd\n profile quick\n  transmit-interval 300\n  receive-interval 300\n  detect-multiplier 5\n",
      )
      execFileSync("chown", ["-R", "frr:frrvty", site.directory])

      const daemon = (name: string, ...args: string[]): ChildProcess => {
        const own = ["-f", at(`${name}.conf`), "-i", at(`${name}.pid`), "-P", "0", "-A", "127.0.0.1"]
        const child = start(site, `${daemons}/${name}`, [
          "--vty_socket",
          site.directory,
          "-z",
          at("zserv"),
          ...own,
          ...args,
        ])
        children.push(child)
        return child
      }

      // zebra reports interfaces to the other daemons, and installs routes in the kernel.
      daemon("zebra")
      await until(() => existsSync(at("zserv")), "zebra answers")
      daemon("bfdd", ...listBfddFlags(site.directory))
      await until(() => query("show bfd peers").includes("BFD Peers"), "bfdd answers")
      bgpd = daemon("bgpd")
      await until(() => query("show bgp summary").includes("router identifier"), "FRR answers")
    },

    route: (prefix) => routeIn(json(`show bgp ${familyIn(prefix)} unicast ${prefix}`) as ShownRoute | undefined),
    count: (family) =>
      Object.keys(
        (json(`show bgp ${family} unicast`) as { routes?: Record<string, unknown> } | undefined)?.routes ?? {},
      ).length,

    requestRefresh(neighbor) {
      for (const family of neighbor.families) query(`clear bgp ${family} unicast ${nameOf(neighbor, site)} soft in`)
    },
    disable: (neighbor, words) =>
      void query(
        "configure terminal",
        `router bgp ${asn}`,
        `neighbor ${nameOf(neighbor, site)} shutdown message ${words}`,
      ),
    describe: (neighbor) => query(`show bgp neighbors ${nameOf(neighbor, site)} json`),
    bfdUp: ({ ourAddress }) => /Status: up/.test(query(`show bfd peer ${ourAddress}`)),
    signal: (signal) => void bgpd?.kill(signal),

    async stop() {
      for (const child of children) child.kill("SIGTERM")
      await until(() => children.every((one) => one.exitCode !== null || one.signalCode !== null), "FRR is gone")
    },
  }
}

const familyIn = (prefix: string): string => (prefix.includes(":") ? "ipv6" : "ipv4")
/** An unnumbered neighbor is named by its interface, and is discovered by the speaker's Router Advertisements. */
const nameOf = ({ ourAddress, link, internal }: Neighbor, { devices }: Site): string =>
  link === "unnumbered" ? devices[internal ? "internal" : "external"].theirs : ourAddress

function configuration(asn: number, site: Site, neighbors: readonly Neighbor[]): string {
  const activated = (family: string) => [
    ` address-family ${family} unicast`,
    "  maximum-paths 4",
    "  maximum-paths ibgp 4",
    ...neighbors
      .filter((one) => one.families.some((its) => its === family))
      .map((one) => `  neighbor ${nameOf(one, site)} activate`),
    " exit-address-family",
  ]
  return [
    `router bgp ${asn}`,
    ` bgp router-id ${site.theirs}`,
    " no bgp ebgp-requires-policy",
    " no bgp default ipv4-unicast",
    " bgp bestpath as-path multipath-relax",
    ...neighbors.flatMap((one) => neighborLines(one, site)),
    ...activated("ipv4"),
    ...activated("ipv6"),
    "",
  ].join("\n")
}

function neighborLines(one: Neighbor, site: Site): string[] {
  const name = nameOf(one, site)
  const { ourAsn, password, ttlSecurity, dials, bfd, over, link, holdSeconds } = one
  const line = (text: string): string => ` neighbor ${name} ${text}`
  return [
    ...(link === "unnumbered" ? [line("interface")] : []),
    line(`remote-as ${ourAsn}`),
    ...(dials ? [line(`port ${one.ourPort}`), line("timers connect 1")] : [line("passive")]),
    ...(holdSeconds === undefined ? [] : [line(`timers ${Math.floor(holdSeconds / 3)} ${holdSeconds}`)]),
    ...(password === undefined ? [] : [line(`password ${password}`)]),
    ...(ttlSecurity ? [line("ttl-security hops 1")] : []),
    ...(bfd ? [line("bfd profile quick")] : []),
    ...(over === "ipv6" ? [line("capability extended-nexthop")] : []),
  ]
}

const advertising = ({ devices }: Site): string =>
  [devices.external, devices.internal]
    .map(({ theirs }) => `interface ${theirs}\n no ipv6 nd suppress-ra\n ipv6 nd ra-interval 3\n`)
    .join("")

interface ShownRoute {
  readonly paths?: readonly {
    readonly aspath?: { readonly string?: string }
    readonly locPrf?: number
    readonly metric?: number
    readonly community?: { readonly string?: string }
    readonly largeCommunity?: { readonly string?: string }
    readonly extendedCommunity?: { readonly string?: string }
    readonly nexthops?: readonly { readonly ip?: string; readonly scope?: string }[]
  }[]
}

function routeIn(shown: ShownRoute | undefined): SeenRoute | undefined {
  const path = shown?.paths?.[0]
  if (path === undefined) return undefined
  const asPath = path.aspath?.string ?? ""
  const words = (text: { readonly string?: string } | undefined): string[] => text?.string?.split(" ") ?? []
  const hop = path.nexthops?.find(({ scope }) => scope !== "link-local") ?? path.nexthops?.[0]
  return omitUndefined({
    nextHop: hop?.ip ?? "",
    asPath: asPath === "Local" ? "" : asPath,
    localPref: path.locPrf,
    med: path.metric,
    communities: words(path.community).map((one) => (one === "graceful-shutdown" ? "65535:0" : one)),
    large: words(path.largeCommunity),
    extended: words(path.extendedCommunity).map((one) => one.toLowerCase()),
  })
}
