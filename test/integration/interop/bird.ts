import type { ChildProcess } from "node:child_process"
import { spawnSync } from "node:child_process"
import { writeFileSync } from "node:fs"
import path from "node:path"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { withBird2Names } from "../../support/bird-names.ts"
import { until } from "../../support/until.ts"
import { linkLocals, type Site, start } from "./network.ts"
import type { Neighbor, Router, SeenRoute } from "./router.ts"

export function birdRouter(site: Site): Router {
  const at = (name: string): string => path.join(site.directory, name)
  let child: ChildProcess | undefined
  const query = (...command: string[]): string =>
    spawnSync("birdc", ["-s", at("ctl"), ...command], { encoding: "utf8" }).stdout

  return {
    name: "BIRD",
    site,
    lacks: () => undefined,
    async start(neighbors) {
      writeFileSync(at("bird.conf"), configuration(site, neighbors))
      child = start(site, "bird", ["-f", "-c", at("bird.conf"), "-s", at("ctl"), "-P", at("pid")])
      await until(() => query("show", "status").includes("up and running"), "BIRD answers")
    },
    route: (prefix) => routeIn(withBird2Names(query("show", "route", "all", prefix)), prefix),
    count(family) {
      const table = family === "ipv4" ? "master4" : "master6"
      return Number(/^(\d+) of/m.exec(query("show", "route", "table", table, "count"))?.[1] ?? -1)
    },
    requestRefresh({ name }) {
      // BIRD 3 has a command of its own for this. Its `reload in` only runs the filters again.
      if (query("reload", "bgp", "in", name).includes("syntax error")) query("reload", "in", name)
    },
    disable: ({ name }, words) => void query("disable", name, `"${words}"`),
    describe: ({ name }) => query("show", "protocols", "all", name),
    bfdUp: ({ ourAddress }) => new RegExp(`^${ourAddress}\\s.*\\sUp\\s`, "m").test(query("show", "bfd", "sessions")),
    signal: (signal) => void child?.kill(signal),
    async stop() {
      child?.kill("SIGTERM")
      await until(() => child?.exitCode !== null || child.signalCode !== null, "BIRD is gone")
    },
  }
}

const configuration = (site: Site, neighbors: readonly Neighbor[]): string => `router id ${site.theirs};
protocol device {}
protocol direct { ipv4; ipv6; }
protocol kernel { merge paths yes; ipv4 { import none; export where source = RTS_BGP; }; }
protocol bfd { interface "*" { interval 300 ms; multiplier 5; }; }
${neighbors.some(({ link }) => link === "unnumbered") ? advertising(site) : ""}
${neighbors.map((one) => protocolFor(one, site)).join("\n")}
`

const advertising = ({ devices }: Site): string =>
  `protocol radv { interface "${devices.external.theirs}", "${devices.internal.theirs}" { min ra interval 3; max ra interval 4; }; }`

function protocolFor(one: Neighbor, { devices }: Site): string {
  const { name, internal, theirAsn, ourAsn, families, holdSeconds = 90, password, dials, bfd } = one
  const unnumbered = one.link === "unnumbered"
  const link = internal ? "internal" : "external"
  const device = devices[link].theirs
  const [local, remote] = unnumbered ? linkLocals[link] : [one.theirAddress, one.ourAddress]
  // The IPv6 next hop of an IPv4 route.
  const channel = one.over === "ipv6" ? " extended next hop on;" : ""
  return `protocol bgp ${name} {
  local ${local} port 179 as ${theirAsn};
  neighbor ${remote} port ${one.ourPort} as ${ourAsn};
  direct; hold time ${holdSeconds}; error wait time 1, 2;
  enable extended messages on;
  ${unnumbered ? `interface "${device}";` : ""}
  ${dials ? "connect delay time 1; connect retry time 1;" : "passive;"}
  ${password === undefined ? "" : `password "${password}";`}
  ${one.ttlSecurity ? "ttl security on;" : ""}
  ${one.gracefulRestart ? "graceful restart aware;" : "graceful restart off;"}
  ${one.fourOctetAs === false ? "enable as4 off;" : ""}
  ${bfd ? "bfd on;" : ""}
  ${families.map((family) => `${family} { import all; export none;${family === "ipv4" ? channel : ""} };`).join("\n  ")}
}`
}

function routeIn(shown: string, prefix: string): SeenRoute | undefined {
  if (!shown.includes(prefix)) return undefined
  const value = (name: string): string => new RegExp(`BGP\\.${name}: (.*)`).exec(shown)?.[1]?.trim() ?? ""
  const number = (name: string) => (value(name) === "" ? undefined : Number(value(name)))
  const sets = (name: string): string[] => [...value(name).matchAll(/\(([^)]*)\)/g)].map(([, inner = ""]) => inner)
  const [localPref, med] = [number("local_pref"), number("med")]
  return omitUndefined({
    nextHop: value("next_hop"),
    asPath: value("as_path"),
    localPref,
    med,
    communities: sets("community").map((one) => one.replaceAll(",", ":")),
    large: sets("large_community").map((one) => one.replaceAll(/, ?/g, ":")),
    extended: sets("ext_community").map((one) => one.replaceAll(/, ?/g, ":")),
  })
}
