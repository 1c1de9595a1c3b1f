import type { ChildProcess } from "node:child_process"
import { readFileSync, writeFileSync } from "node:fs"
import path from "node:path"
import { asArray, asNumber, asString, getObjectAt, parseJson } from "../../../common/json.ts"
import { until } from "../../support/until.ts"
import { inside, type Site, start } from "./network.ts"
import type { Neighbor, Router, SeenRoute, Variant } from "./router.ts"

export function openbgpdRouter(site: Site): Router {
  const file = path.join(site.directory, "bgpd.conf")
  const socket = path.join(site.directory, "ctl")
  let child: ChildProcess | undefined
  const query = (...command: string[]): string => inside(site, "bgpctl", "-s", socket, ...command)
  const listRoutes = (...filter: string[]) =>
    asArray(getObjectAt(parseJson(query("-j", "show", "rib", ...filter)))["rib"])

  return {
    name: "OpenBGPD",
    site,
    lacks,

    async start(neighbors) {
      const settings = [
        `AS ${neighbors[0]?.theirAsn}`,
        `router-id ${site.theirs}`,
        `socket "${socket}"`,
        "connect-retry 1",
      ]
      writeFileSync(file, [...settings, ...neighbors.map(neighborText), "allow from any", ""].join("\n"), {
        mode: 0o600,
      })
      // bgpd needs /run/openbgpd as its root directory. The mount is private to this process.
      child = start(site, "sh", ["-c", `mount -t tmpfs none /run && mkdir /run/openbgpd && exec bgpd -d -f ${file}`])
      await until(() => query("show", "summary").includes("Neighbor"), "OpenBGPD answers")
    },

    route: (prefix) =>
      listRoutes("detail", prefix)
        .filter((route) => getObjectAt(route)["prefix"] === prefix)
        .map(toSeenRoute)[0],
    count: (family) => listRoutes(family === "ipv4" ? "inet" : "inet6").length,
    requestRefresh: ({ ourAddress }) => void query("neighbor", ourAddress, "refresh"),
    disable: ({ ourAddress }, words) => void query("neighbor", ourAddress, "down", words),
    describe: ({ ourAddress }) => query("show", "neighbor", ourAddress),

    signal(signal) {
      // Child processes run the sessions.
      const pids = readFileSync(`/proc/${child?.pid}/task/${child?.pid}/children`, "utf8").match(/\d+/g) ?? []
      for (const pid of pids) process.kill(Number(pid), signal)
    },

    async stop() {
      child?.kill("SIGTERM")
      await until(() => child?.exitCode !== null || child.signalCode !== null, "OpenBGPD is gone")
    },
  }
}

function lacks({ bfd, link }: Variant): string | undefined {
  if (link === "unnumbered") return "no Router Advertisements: another daemon has to send them"
  return bfd ? "no BFD" : undefined
}

function neighborText(one: Neighbor): string {
  const { families, holdSeconds = 90, password } = one
  const announce = (family: "IPv4" | "IPv6") =>
    `announce ${family} ${families.some((own) => own === family.toLowerCase()) ? "unicast" : "none"}`
  return `neighbor ${one.ourAddress} {
  remote-as ${one.ourAsn}
  local-as ${one.theirAsn}
  holdtime ${holdSeconds}
  ${one.dials ? `port ${one.ourPort}` : "passive"}
  ${announce("IPv4")}
  ${announce("IPv6")}
  announce enhanced refresh yes
  announce restart ${one.gracefulRestart ? "yes" : "no"}
  announce as-4byte ${one.fourOctetAs === false ? "no" : "yes"}
  ttl-security ${one.ttlSecurity ? "yes" : "no"}
  ${password === undefined ? "" : `tcp md5sig password "${password}"`}
}`
}

function toSeenRoute(shown: unknown): SeenRoute {
  const route = getObjectAt(shown)
  const list = (key: string) => asArray(route[key]).map((value) => asString(value))
  return {
    nextHop: asString(route["exit_nexthop"]),
    asPath: asString(route["aspath"]),
    localPref: asNumber(route["localpref"]),
    med: asNumber(route["metric"]),
    communities: list("communities").map((name) => (name === "GRACEFUL_SHUTDOWN" ? "65535:0" : name)),
    large: list("large_communities"),
    extended: list("extended_communities").map((text) => text.replace(" ", ":")),
  }
}
