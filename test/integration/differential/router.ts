import { queryFrr } from "../../../daemon/frr/vty.ts"
import { isObject, type JsonObject, asArray, asNumber, getObjectAt, parseJson, asString } from "../../../common/json.ts"
import { nodeAsn, type PeerCase } from "./generate.ts"

const families = ["ipv4", "ipv6"]

/** Returns the router's configuration files by FRR daemon. The router accepts both families and sends BFD Echo packets. */
export function routerConfiguration(asn: number, cases: readonly PeerCase[]): Readonly<Record<string, string>> {
  const sessions = cases.flatMap(({ neighbor, password, peer, bfd }) => {
    return [
      `${peer.interface === undefined ? "" : "interface "}remote-as ${peer.localASN ?? nodeAsn}`,
      "passive",
      "timers 100 300",
      password !== "" && `password ${password}`,
      peer.ebgpMultiHop === true && "ebgp-multihop",
      bfd !== undefined && "bfd profile echoing",
    ].flatMap((line) => (line === false ? [] : ` neighbor ${neighbor} ${line}`))
  })
  const activations = families.flatMap((family) => [
    ` address-family ${family} unicast`,
    ...cases.flatMap(({ neighbor }) => [
      `  neighbor ${neighbor} activate`,
      `  neighbor ${neighbor} route-map nothing out`,
    ]),
    " exit-address-family",
  ])
  const router = [`router bgp ${asn}`, " bgp router-id 10.255.0.1", " no bgp ebgp-requires-policy"]
  return {
    bgpd: ["route-map nothing deny 1", ...router, ...sessions, ...activations, ""].join("\n"),
    bfdd: "bfd\n profile echoing\n  detect-multiplier 20\n  echo-mode\n  echo transmit-interval 300\n  echo receive-interval 300\n",
  }
}

/** The router's state for one neighbor, as flat properties: `state`, `bfd.status`, `routes.198.51.100.1/32.locPrf`. */
export type NeighborView = Readonly<Record<string, unknown>>

/** Reads sessions, capabilities, routes and BFD state from the router, in the order of `cases`. */
export async function readRouter(directory: string, cases: readonly PeerCase[]): Promise<readonly NeighborView[]> {
  async function show(daemon: "bgpd" | "bfdd", subject: string): Promise<unknown> {
    const answer = await queryFrr(directory, daemon, `show ${subject} json`)
    if (!answer.ok) throw new Error(answer.error)
    return parseJson(answer.value)
  }
  const neighbors = await show("bgpd", "bgp neighbors")
  const bfdSessions = asArray(await show("bfdd", "bfd peers")).filter(isObject)
  const bfdCounters = asArray(await show("bfdd", "bfd peers counters")).filter(isObject)
  const paths: JsonObject[] = []
  for (const family of families)
    for (const prefix of Object.keys(getObjectAt(await show("bgpd", `bgp ${family} unicast`), "routes")))
      for (const path of asArray(getObjectAt(await show("bgpd", `bgp ${family} unicast ${prefix}`))["paths"]))
        paths.push({ ...getObjectAt(path), prefix })

  return cases.map(({ neighbor }) => {
    const isNeighbor = (entry: JsonObject) => [entry["peer"], entry["peerId"], entry["interface"]].includes(neighbor)
    const session = getObjectAt(neighbors, neighbor)
    const routes = paths.filter((path) => isNeighbor(getObjectAt(path, "peer")))
    const bfd = bfdSessions.find(isNeighbor)
    const view = {
      ...pick(session, /^(remoteAs|remoteRouterId|hostForeign|bgpTimerHoldTimeMsecs)$/),
      isEstablished: session["bgpState"] === "Established",
      capabilities: session["neighborCapabilities"],
      prefixes: routes.map(({ prefix }) => prefix).join(" "),
      routes: Object.fromEntries(routes.map((path) => [asString(path["prefix"]), attributesOf(path)])),
      bfd: bfd && {
        ...pick(bfd, /^(status|multihop|remote-.*(interval|multiplier))$/),
        returnsEchoes: asNumber(bfdCounters.find(isNeighbor)?.["echo-packet-input"]) > 0,
      },
    }
    return Object.fromEntries(flatten(view, []))
  })
}

const attributesOf = (path: JsonObject): JsonObject => ({
  ...pick(path, /^(origin|metric|locPrf|valid|stale|atomicAggregate)$/),
  asPath: getObjectAt(path, "aspath")["string"],
  communities: getObjectAt(path, "community")["string"],
  largeCommunities: getObjectAt(path, "largeCommunity")["string"],
  nextHop: getObjectAt(asArray(path["nexthops"])[0])["ip"],
  linkLocalNextHop: getObjectAt(asArray(path["nexthops"])[1])["ip"],
})

const pick = (object: JsonObject, keys: RegExp): JsonObject =>
  Object.fromEntries(Object.entries(object).filter(([key]) => keys.test(key)))

const flatten = (value: unknown, path: readonly string[]): (readonly [string, unknown])[] =>
  isObject(value)
    ? Object.entries(value).flatMap(([key, inner]) => flatten(inner, [...path, key]))
    : [[path.join("."), value]]
