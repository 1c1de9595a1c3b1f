// Routers with their own default timers and pauses. The routers of the tests shorten those.
import fs from "node:fs"
import { nodeAsn, routerAsn } from "../../../lab/layout.ts"

export interface BenchRouter {
  readonly id: string
  /** True if its sessions with Troupe have a hold time of 9 s. */
  readonly hasShortHold: boolean
  /** Writes the configuration to a file that begins with `path`, and returns the shell command that starts the router. */
  prepare(path: string, neighbors: readonly string[], isGraceful: boolean): string
  /** Returns a command that prints the next hop of every route. */
  showRoutes(path: string): readonly string[]
}

const routerId = "192.0.2.2"

function write(path: string, lines: readonly string[]): string {
  fs.writeFileSync(`${path}.conf`, `${lines.join("\n")}\n`, { mode: 0o600 })
  return `${path}.conf`
}

const defineBird = (id: string, settings: string): BenchRouter => ({
  id,
  hasShortHold: settings.includes("hold time"),
  prepare(path, neighbors) {
    const sessions = neighbors.map(
      (address) =>
        `protocol bgp { local as ${routerAsn}; neighbor ${address} as ${nodeAsn}; ${settings} ipv4 { import all; export none; }; }`,
    )
    return `exec bird -f -s ${path}.ctl -c ${write(path, [`router id ${routerId};`, "protocol device {}", ...sessions])}`
  },
  showRoutes: (path) => ["birdc", "-s", `${path}.ctl`, "show", "route"],
})

const frr: BenchRouter = {
  id: "FRR",
  hasShortHold: true,
  prepare(path, neighbors) {
    const file = write(path, [
      `router bgp ${routerAsn}`,
      ` bgp router-id ${routerId}`,
      " no bgp ebgp-requires-policy",
      ...neighbors.map((address) => ` neighbor ${address} remote-as ${nodeAsn}`),
    ])
    fs.mkdirSync(path)
    return `exec /usr/lib/frr/bgpd --no_zebra --skip_runas -P 0 --vty_socket ${path} -i ${path}/pid -f ${file}`
  },
  showRoutes: (path) => ["vtysh", "--vty_socket", path, "-d", "bgpd", "-c", "show bgp ipv4 unicast"],
}

const gobgp: BenchRouter = {
  id: "GoBGP",
  hasShortHold: true,
  prepare(path, neighbors, isGraceful) {
    const graceful = `[neighbors.graceful-restart.config]\nenabled = true\nnotification-enabled = true
[[neighbors.afi-safis]]\n[neighbors.afi-safis.config]\nafi-safi-name = "ipv4-unicast"
[neighbors.afi-safis.mp-graceful-restart.config]\nenabled = true`
    const file = write(path, [
      `[global.config]\nas = ${routerAsn}\nrouter-id = "${routerId}"`,
      ...neighbors.map(
        (address) =>
          `[[neighbors]]\n[neighbors.config]\nneighbor-address = "${address}"\npeer-as = ${nodeAsn}\n${isGraceful ? graceful : ""}`,
      ),
    ])
    return `exec gobgpd -t toml -f ${file} --api-hosts 127.0.0.1:50051 --pprof-disable`
  },
  showRoutes: () => ["gobgp", "global", "rib"],
}

const openbgpd: BenchRouter = {
  id: "OpenBGPD",
  hasShortHold: false,
  prepare(path, neighbors) {
    const file = write(path, [
      `AS ${routerAsn}`,
      `router-id ${routerId}`,
      `socket "${path}.ctl"`,
      ...neighbors.map((address) => `neighbor ${address} {\nremote-as ${nodeAsn}\n}`),
      "allow from any",
    ])
    // It needs /run/openbgpd as its root directory.
    return `mkdir -p /run/openbgpd && exec bgpd -d -f ${file}`
  },
  showRoutes: (path) => ["bgpctl", "-s", `${path}.ctl`, "show", "rib"],
}

export const benchRouters: readonly BenchRouter[] = [
  defineBird("BIRD", ""),
  defineBird("BIRD-guide", "passive on; hold time 9; error wait time 1, 5;"),
  frr,
  gobgp,
  openbgpd,
]
