import { apiGroup } from "../../common/api-group.ts"
import { type Ip, parseIp } from "../../protocols/ip.ts"
import { parsePrefix, prefixContains } from "../../protocols/prefix.ts"
import type { Finding, Seen } from "../diagnosis.ts"
import { type Client, clientOf } from "../client.ts"
import type { Known } from "../known.ts"
import type { ArrivingSeen, SourceSeen } from "../observations.ts"
import { answersTo, whyUnseen } from "../seen.ts"
import { addressesOf, list, settingOf, silentAt, verb } from "../words.ts"

interface Refused {
  readonly node: string
  readonly interface: string
  readonly rpFilter: number
  readonly source: SourceSeen
  /** The client whose packets are dropped. Absent: all clients with an address in `source`. */
  readonly client?: Client
}

/** Nodes whose kernel drops what comes from clients, since it would answer them by another interface. */
export function reversePathFilter(known: Known): Finding | undefined {
  const refusing = refusals(known).filter(({ source, rpFilter }) => source.backBy !== undefined && rpFilter === 1)
  const [first] = refusing
  if (first === undefined) return undefined
  const nodes = [...new Set(refusing.map(({ node }) => node))]
  const { source, interface: name, client } = first
  // A default route is for much more than these clients: the route to them comes beside it.
  const isDefault = source.prefix.endsWith("/0")
  const from = client?.address ?? source.prefix
  const via = source.gateway === undefined ? "GATEWAY" : source.gateway
  const drops = answersTo(known, "wayBack").filter(({ node }) => nodes.includes(node))
  const counted = drops.map(({ node, seen }) => `${seen.reversePathDrops} on ${node}`)
  return {
    cause: "reverse-path-filter",
    ...(client === undefined ? { certainty: "probable" as const } : {}),
    effect: known.client === undefined ? silentFor(client, known) : silentAt(addressesOf(known)),
    because: `${list(nodes)} ${nodes.length === 1 ? "drops" : "drop"} what clients send, by reverse path filter on ${name}`,
    measured: `packets from ${from} come in by ${name}, and the way back is ${source.backBy}; rp_filter=1 on ${name}`,
    why: [
      `Asked what it would do with a packet from ${from} that comes in by ${name}, the kernel refuses it.`,
      `Packets that were dropped so since the start (TcpExtIPReversePathFilter): ${list(counted)}.`,
    ],
    fix: [
      {
        text: `best: a way back by the same interface, on each node, in place of ${via} by ${source.backBy}`,
        run: `ip route replace ${isDefault ? "NETWORK-OF-THE-CLIENTS" : source.prefix} via ROUTER dev ${name}`,
      },
      { text: `or let BGP bring it: annotation ${apiGroup}/import-prefixes on the BGPPeer` },
      { text: "or accept other ways back", run: `sysctl -w ${settingOf(name, "rp_filter")}=2` },
    ],
  }
}

/**
 * The interfaces by which the Service's traffic comes to a node: those in the subnet of the address, or of the router that has
 * the BGP session, and the one by which that session goes. Where none is known, all of them.
 */
function arrivingAt(known: Known, node: string, arriving: readonly ArrivingSeen[]): readonly ArrivingSeen[] {
  const peers = known.announced.bgp.flatMap((route) => (route.node === node ? route.peers : []))
  const sessions = answersTo(known, "sessions").find((one) => one.node === node)?.seen.sessions ?? []
  const toRouters = sessions.flatMap(({ peer, path }) => (peers.includes(peer) && path ? [path.interface] : []))
  const routers = known.sessions?.filter((one) => one.node === node && peers.includes(one.peer)) ?? []
  const own = known.announced.layer2?.node === node ? addressesOf(known) : []
  const ips = [...own, ...routers.map(({ address }) => address)].flatMap((text) => parseIp(text) ?? [])
  const inSubnet = (answersTo(known, "interfaces").find((one) => one.node === node)?.seen.interfaces ?? [])
    .filter(({ addresses }) => addresses.some((text) => holds(text, ips)))
    .map(({ name }) => name)
  const names = [...inSubnet, ...toRouters]
  const found = arriving.filter((one) => names.includes(one.interface))
  return found.length > 0 ? found : arriving
}

function holds(text: string, ips: readonly Ip[]): boolean {
  const prefix = parsePrefix(text)
  return prefix !== undefined && ips.some((ip) => prefixContains(prefix, ip))
}

/** Sources that are refused on every interface by which the Service's traffic arrives. */
function refusals(known: Known): readonly Refused[] {
  const client = clientOf(known)
  return answersTo(known, "wayBack").flatMap(({ node, seen }) => {
    const arriving = arrivingAt(known, node, seen.arriving)
    const ofClient = "none" in client ? [] : refusedOf(node, arriving, client)
    if (ofClient.length > 0 || known.client !== undefined) return ofClient
    // Nobody named a client. So a refused source counts only if the kernel has dropped packets, and if it is behind a router.
    if (seen.reversePathDrops === 0) return []
    const [first, ...others] = arriving
    const refused = first?.sources.filter(
      ({ prefix, accepted, gateway }) =>
        !accepted &&
        gateway !== undefined &&
        others.every(({ sources }) => sources.some((one) => one.prefix === prefix && !one.accepted)),
    )
    return (refused ?? []).map((source) => ({
      node,
      source,
      interface: first?.interface ?? "",
      rpFilter: first?.rpFilter ?? 0,
    }))
  })
}

function refusedOf(node: string, arriving: readonly ArrivingSeen[], client: Client): readonly Refused[] {
  const found = arriving.flatMap(({ interface: name, rpFilter, sources }) => {
    const source = sourceOf(sources, client.address)
    return source === undefined ? [] : [{ node, interface: name, rpFilter, source, client }]
  })
  return found.some(({ source }) => source.accepted) ? [] : found
}

const sourceOf = (sources: readonly SourceSeen[], client: Ip): SourceSeen | undefined =>
  sources.find(({ prefix }) => {
    const parsed = parsePrefix(prefix)
    return parsed !== undefined && prefixContains(parsed, client)
  })

/** What clients notice, if only some of them get no answer. */
const silentFor = (client: Client | undefined, known: Known): string =>
  `does not answer ${client?.address ?? "all clients"} at ${list(addressesOf(known))}`

/** Whether the nodes have a route back to the client. */
export function seeWayBack(known: Known): Seen {
  const client = clientOf(known)
  if ("none" in client) return { unseen: `not looked at: ${client.none}` }
  const { address, found } = client
  const asked = answersTo(known, "wayBack").filter(({ seen }) => seen.arriving.length > 0)
  if (address.includes(":")) return { unseen: "not looked at: the kernel does not tell the way back for IPv6" }
  if (asked.length === 0) return { unseen: `not looked at: ${whyUnseen(known, "wayBack")}` }
  const lost = asked.filter(
    ({ seen }) => !seen.arriving.some(({ sources }) => sourceOf(sources, address)?.backBy !== undefined),
  )
  if (lost.length === 0) {
    const by = asked[0]?.seen.arriving.flatMap(({ sources }) => sourceOf(sources, address)?.backBy ?? [])[0]
    const nodes = asked.map(({ node }) => node)
    return { ok: `by ${by} from ${list(nodes)} to ${address}${found}` }
  }
  const nodes = list(lost.map(({ node }) => node))
  return {
    fail: {
      cause: "no-way-back",
      effect: silentFor(client, known),
      because: `${nodes} ${verb(lost, "has", "have")} no route back`,
      measured: `${nodes}: no route to ${address}${found}`,
      fix: [{ text: `add a route on ${nodes}, or a default route`, run: `ip route add ${address} via ROUTER` }],
      see: [{ text: `on ${nodes}`, run: `ip route get ${address}` }],
    },
  }
}
