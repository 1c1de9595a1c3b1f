import type { IpFamily } from "../ip.ts"
import {
  type FrrBfdProfile,
  formatCommunityName,
  listNeighborFamilies,
  getPrefixFamily,
  type FrrConfiguration,
  type FrrRouter,
  sortByKey,
  isExternal,
  isLargeCommunity,
  type FrrNeighborConfig,
  formatNeighborId,
  type NeighborRoutes,
  groupPrefixesBy,
  listRouterPrefixes,
  sortRouters,
  sortUnique,
} from "./configuration.ts"

export interface FrrTextOptions {
  readonly hostname: string
  /** Log level in FRR's syntax. */
  readonly logLevel: string
  /** Custom FRR configuration, which is appended to `frr.conf` unchanged. */
  readonly extras?: string
}

/** Returns the prefixes that a configuration in FRR's syntax announces. */
export const listNetworks = (text: string): ReadonlySet<string> =>
  new Set(Array.from(text.matchAll(/^ +network (\S+)$/gm), ([, prefix = ""]) => prefix))

/** Renders `frr.conf` as MetalLB's speaker does. Every neighbor must have passed `validateFrrNeighbor`. */
export function renderFrrConf(
  configuration: FrrConfiguration,
  { hostname, logLevel, extras = "" }: FrrTextOptions,
): string {
  const routers = sortRouters(configuration).map((router) => ({
    ...router,
    neighbors: sortByKey(router.neighbors, ({ asn, at }) => `${asn}@${at}@${router.vrf ?? ""}`),
  }))
  const replaced = findReplacedEntries(extras)
  const lines = [
    `log stdout ${logLevel}`,
    "log timestamp precision 3",
    ...(logLevel === "debugging" ? debugLines : []),
    `hostname ${hostname}`,
    "ip nht resolve-via-default",
    "ipv6 nht resolve-via-default",
    ...routers
      .flatMap((router) =>
        router.neighbors.flatMap((neighbor) => renderFilters(neighbor, getNeighborId(neighbor, router), router.asn)),
      )
      .filter((block) => !block.startsWith("route-map") || !replaced.has(block.split("\n", 1)[0] ?? "")),
    ...routers.flatMap((router) => renderRouter(router, extras)),
    ...renderBfdProfiles(configuration.bfdProfiles),
  ]
  return `${lines.join("\n")}\n${extras === "" || extras.endsWith("\n") ? extras : `${extras}\n`}`
}

/**
 * Returns the first lines of the route map entries that `extras` replaces: those with the same name and number, but the opposite
 * action. FRR holds only one of the two, so with both in the file, each reload would switch to the other.
 */
const findReplacedEntries = (extras: string): ReadonlySet<string> =>
  new Set(
    extras
      .matchAll(/^[ \t]*route-map[ \t]+(\S+)[ \t]+(permit|deny)[ \t]+(\d+)/gm)
      .map(([, name, action, number]) => `route-map ${name} ${action === "deny" ? "permit" : "deny"} ${number}`),
  )

const debugLines = [
  "debug zebra events",
  "debug zebra nht",
  "debug zebra kernel",
  "debug zebra rib",
  "debug zebra nexthop",
  "debug bgp neighbor-events",
  "debug bgp updates",
  "debug bgp keepalives",
  "debug bgp nht",
  "debug bgp zebra",
  "debug bfd network",
  "debug bfd peer",
  "debug bfd zebra",
]

/**
 * FRR's names for well-known communities. frr.conf must use these names to match FRR's running configuration. Otherwise,
 * frr-reload.py would remove and re-add the community at each reload, and routes would briefly be sent without it.
 */
const wellKnownNames: ReadonlyMap<string, string> = new Map([
  ["65535:0", "graceful-shutdown"],
  ["65535:1", "accept-own"],
  ["65535:2", "route-filter-translated-v4"],
  ["65535:3", "route-filter-v4"],
  ["65535:4", "route-filter-translated-v6"],
  ["65535:5", "route-filter-v6"],
  ["65535:6", "llgr-stale"],
  ["65535:7", "no-llgr"],
  ["65535:8", "accept-own-nexthop"],
  ["65535:666", "blackhole"],
  ["65535:65281", "no-export"],
  ["65535:65282", "no-advertise"],
  ["65535:65283", "local-AS"],
  ["65535:65284", "no-peer"],
])

const getNeighborId = ({ at }: FrrNeighborConfig, { vrf }: FrrRouter): string => formatNeighborId(at, vrf)

const families: readonly IpFamily[] = ["ipv4", "ipv6"]
const getIpKeyword = (family: IpFamily): string => (family === "ipv4" ? "ip" : "ipv6")

/** A prefix list and the `set` clause of its route map entry. */
interface RouteMapEntry {
  readonly list: string
  readonly family: IpFamily
  readonly set: string
  readonly prefixes: readonly string[]
}

/** Returns a neighbor's prefix lists and route maps. Each route map entry is one string. */
function renderFilters(neighbor: FrrNeighborConfig, name: string, routerAsn: number): string[] {
  const { routes } = neighbor
  const lines = [`route-map ${name}-in deny 20`]
  let entry = 0
  const renderEntry = (family: IpFamily, list: string) =>
    `route-map ${name}-out permit ${++entry}\n  match ${getIpKeyword(family)} address prefix-list ${list}`

  for (const { list, family, set, prefixes } of listAttributeEntries(neighbor, name, routerAsn)) {
    lines.push(
      ...renderPrefixList(family, list, prefixes),
      `${renderEntry(family, list)}\n  set ${set}\n  on-match next`,
    )
  }

  const all = sortUnique(routes.flatMap(({ prefixes }) => prefixes))
  for (const family of families) {
    const prefixes = all.filter((prefix) => getPrefixFamily(prefix) === family)
    const list = `${name}-allowed-${family}`
    lines.push(
      ...(prefixes.length === 0
        ? [`${getIpKeyword(family)} prefix-list ${list} seq 1 deny any`]
        : renderPrefixList(family, list, prefixes)),
    )
  }
  for (const family of families) lines.push(renderEntry(family, `${name}-allowed-${family}`))
  return lines
}

/** Returns the route map entries that set the path attributes of the neighbor's routes. */
function listAttributeEntries(neighbor: FrrNeighborConfig, name: string, routerAsn: number): readonly RouteMapEntry[] {
  const { routes, localAsn = routerAsn } = neighbor
  return [
    ...buildRouteMapEntries(
      routes,
      ({ localPref }) => (localPref === 0 ? [] : [localPref]),
      (value, word) => ({ list: `${name}-${value}-${word}-localpref-prefixes`, set: `local-preference ${value}` }),
    ),
    ...buildRouteMapEntries(
      routes,
      ({ communities }) => communities,
      (community, word) => ({
        list: `${name}-${formatCommunityName(community)}-${word}-community-prefixes`,
        set: `${isLargeCommunity(community) ? "large-community" : "community"} ${wellKnownNames.get(community) ?? community} additive`,
      }),
    ),
    // The following route map entries implement annotations that only Troupe has, so MetalLB's frr.conf does not have them.
    ...buildRouteMapEntries(
      routes,
      ({ med }) => (med === undefined ? [] : [med]),
      (value, word) => ({ list: `${name}-${value}-${word}-med-prefixes`, set: `metric ${value}` }),
    ),
    ...buildRouteMapEntries(
      routes,
      ({ prepend }) => (prepend === undefined || !isExternal(neighbor, routerAsn) ? [] : [prepend]),
      (times, word) => ({
        list: `${name}-${times}-${word}-prepend-prefixes`,
        set: `as-path prepend${` ${localAsn}`.repeat(times)}`,
      }),
    ),
  ]
}

/**
 * Builds one FRR route map entry for each combination of IP family and attribute value, such as a community. The entries are
 * sorted by the name of their prefix list.
 */
function buildRouteMapEntries<K>(
  routes: readonly NeighborRoutes[],
  values: (group: NeighborRoutes) => readonly K[],
  format: (value: K, word: string) => Pick<RouteMapEntry, "list" | "set">,
): readonly RouteMapEntry[] {
  const entries = [...groupPrefixesBy(routes, values)].flatMap(([value, prefixes]) =>
    families.flatMap((family): RouteMapEntry[] => {
      const familyPrefixes = sortUnique(prefixes.filter((prefix) => getPrefixFamily(prefix) === family))
      return familyPrefixes.length === 0
        ? []
        : [{ ...format(value, getIpKeyword(family)), family, prefixes: familyPrefixes }]
    }),
  )
  return sortByKey(entries, ({ list }) => list)
}

const renderPrefixList = (family: IpFamily, name: string, prefixes: readonly string[]): string[] =>
  prefixes.map((prefix, i) => `${getIpKeyword(family)} prefix-list ${name} seq ${i + 1} permit ${prefix}`)

function renderRouter(router: FrrRouter, extras: string): string[] {
  const prefixes = listRouterPrefixes(router)
  const networks = families.flatMap((family) => {
    const lines = prefixes.filter((prefix) => getPrefixFamily(prefix) === family).map((prefix) => `network ${prefix}`)
    return lines.length === 0 ? [] : renderAddressFamily(family, lines)
  })
  const activations = router.neighbors.flatMap((neighbor) =>
    listNeighborFamilies(neighbor).flatMap((family) =>
      renderNeighborFamily(neighbor, getNeighborId(neighbor, router), family),
    ),
  )
  const isGraceful = router.neighbors.some(({ gracefulRestart }) => gracefulRestart)
  return [
    `router bgp ${router.asn}${router.vrf === undefined ? "" : ` vrf ${router.vrf}`}`,
    "  no bgp ebgp-requires-policy",
    "  no bgp network import-check",
    "  no bgp default ipv4-unicast",
    "  bgp graceful-restart preserve-fw-state",
    // By default, FRR sends nothing in the first second of a session. If it stops in that second, the peer sees two restarts in a
    // row and deletes the stale routes (RFC 4724 §4.2).
    ...(isGraceful && !/^\s*coalesce-time /m.test(extras) ? ["  coalesce-time 0"] : []),
    // FRR selects a new route only after 50 ms. With this line, End-of-RIB waits for that, so the peer keeps its stale route.
    ...(isGraceful && !/^\s*(bgp )?update-delay /m.test(extras) ? ["  update-delay 1"] : []),
    // Since 10.5, a new bgpd ignores that delay. It selects no route until its peers have sent End-of-RIB, but sends its own at once.
    ...(isGraceful && !/^\s*bgp graceful-restart select-defer-time /m.test(extras)
      ? ["  bgp graceful-restart select-defer-time 0"]
      : []),
    ...(router.id === undefined ? [] : [`  bgp router-id ${router.id}`]),
    ...router.neighbors.flatMap((neighbor) => renderSession(neighbor, router.asn, extras)),
    // A session that starts before all routes are loaded sends End-of-RIB too early, and the peer deletes the missing ones.
    ...(isGraceful ? [...networks, ...activations] : [...activations, ...networks]),
  ]
}

/** With FRR's own default, a router that has returned waits up to two minutes for the next attempt. */
const defaultConnectSeconds = 10

function renderSession(neighbor: FrrNeighborConfig, routerAsn: number, extras: string): string[] {
  const { at, unnumbered, asn, localAsn, timers, password, sourceAddress, bfdProfile, ttlSecurityHops } = neighbor
  const isInExtras = extras.includes(`neighbor ${at} timers connect `)
  const { connectSeconds = isInExtras ? undefined : defaultConnectSeconds } = neighbor
  const toSeconds = (ms: number): number => Math.trunc(ms / 1000)
  const isIpv6Only = !unnumbered && listNeighborFamilies(neighbor).every((family) => family === "ipv6")
  return [
    `${unnumbered ? "interface " : ""}remote-as ${asn}`,
    ...(ttlSecurityHops !== undefined
      ? [`ttl-security hops ${ttlSecurityHops}`]
      : neighbor.multihop
        ? ["ebgp-multihop"]
        : []),
    ...(localAsn === undefined ? [] : [`local-as ${localAsn} no-prepend replace-as`]),
    ...(neighbor.port === 0 ? [] : [`port ${neighbor.port}`]),
    ...(timers === undefined ? [] : [`timers ${toSeconds(timers.keepaliveMs)} ${toSeconds(timers.holdMs)}`]),
    ...(connectSeconds === undefined ? [] : [`timers connect ${connectSeconds}`]),
    ...(password === undefined ? [] : [`password ${password}`]),
    ...(sourceAddress === undefined ? [] : [`update-source ${sourceAddress}`]),
    ...(neighbor.gracefulRestart ? ["graceful-restart"] : []),
    ...(bfdProfile === undefined ? [] : ["bfd", `bfd profile ${bfdProfile}`]),
    ...(isIpv6Only && isExternal(neighbor, routerAsn) && !neighbor.multihop ? ["disable-connected-check"] : []),
  ].map((line) => `  neighbor ${at} ${line}`)
}

function renderNeighborFamily({ at, gracefulRestart }: FrrNeighborConfig, name: string, family: IpFamily): string[] {
  const activate = `neighbor ${at} activate`
  const maps = [`neighbor ${at} route-map ${name}-in in`, `neighbor ${at} route-map ${name}-out out`]
  // A session that starts before its route map is bound would replace the stale routes by routes without their attributes.
  return renderAddressFamily(family, gracefulRestart ? [...maps, activate] : [activate, ...maps])
}

const renderAddressFamily = (family: IpFamily, lines: readonly string[]): string[] => [
  `  address-family ${family} unicast`,
  ...lines.map((line) => `    ${line}`),
  "  exit-address-family",
]

function renderBfdProfiles(profiles: readonly FrrBfdProfile[]): string[] {
  if (profiles.length === 0) return []
  const renderSetting = (text: string, value: number | undefined): string[] =>
    value === undefined ? [] : [`${text} ${value}`]
  return [
    "bfd",
    ...sortByKey(profiles, ({ name }) => name).flatMap((profile) => [
      `  profile ${profile.name}`,
      ...[
        ...renderSetting("receive-interval", profile.receiveInterval),
        ...renderSetting("transmit-interval", profile.transmitInterval),
        ...renderSetting("detect-multiplier", profile.detectMultiplier),
        ...(profile.echoMode === true ? ["echo-mode"] : []),
        ...renderSetting("echo receive-interval", profile.echoInterval),
        ...renderSetting("echo transmit-interval", profile.echoInterval),
        ...(profile.passiveMode === true ? ["passive-mode"] : []),
        ...renderSetting("minimum-ttl", profile.minimumTtl),
      ].map((text) => `    ${text}`),
    ]),
  ]
}
