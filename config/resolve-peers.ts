import { isDeepStrictEqual } from "node:util"
import type { DefaultRoute, HostAddress } from "../common/host-network.ts"
import { omitUndefined } from "../common/omit-undefined.ts"
import { err, ok, type Result } from "../common/result.ts"
import { getIpFamily, type IpFamily, isIpv6LinkLocal, isLinkLocal, parseIp } from "../protocols/ip.ts"
import { parsePrefix, prefixContains } from "../protocols/prefix.ts"
import { dependsOnHost, isOnNode, listSources } from "./peer-sources.ts"
import type { Peer, PeerSession, PeerSources, ResolvedFields, SourcedField, ValueSource } from "./snapshot.ts"

/** The part of a host's network configuration that BGPPeers read. */
export interface HostFacts {
  /** The default routes by the name of the BGPPeer, because its family and VRF select the table. */
  readonly routes: ReadonlyMap<string, Result<readonly DefaultRoute[], { readonly message: string }>>
  readonly addresses: readonly HostAddress[]
}

/** The values with which a session was last configured. */
export interface LastValues {
  readonly from?: PeerSources
  readonly resolved?: ResolvedFields
  readonly isUp: boolean
}

const familyNames = { ipv4: "IPv4", ipv6: "IPv6" }

export const getPeerFamily = ({ session: { address, interface: device } }: Peer): IpFamily =>
  address.includes(":") || address === device ? "ipv6" : "ipv4"

/** Returns true if a peer's session can carry routes of this family. The peer need not be resolved. */
export function canCarry(peer: Peer, family: IpFamily): boolean {
  const { session, frr, from } = peer
  // FRR reaches a link-local gateway by unnumbered BGP, which carries both families.
  const mayBeUnnumbered =
    frr !== undefined && from?.peerAddress?.kind === "default-gateway" && getPeerFamily(peer) === "ipv6"
  return mayBeUnnumbered || (session.families ?? [getPeerFamily(peer)]).includes(family)
}

/**
 * Replaces the fields that differ by node. `peers` are one node's, in name order. A peer that cannot have a session there
 * gets an empty address, and the reason in `session.unresolved`.
 * @param host Undefined outside the node. Only labels and annotations are resolved then.
 */
export function resolvePeers(
  peers: readonly Peer[],
  host: HostFacts | undefined,
  last: ReadonlyMap<string, LastValues> = new Map(),
): readonly Peer[] {
  if (peers.every(({ from }) => from === undefined)) return peers
  const running: Peer[] = []
  return peers.map((peer) => {
    const result = resolvePeer(peer, host, last.get(peer.name))
    if (!result.ok) return toUnresolved(peer, result.error)
    if (host === undefined && dependsOnHost(peer)) return result.value
    const [conflict] = running.flatMap((earlier) => findConflict(result.value, earlier) ?? [])
    if (conflict !== undefined) return toUnresolved(peer, conflict)
    running.push(result.value)
    return result.value
  })
}

/**
 * Finds the sessions that rest on `LastValues`, which a new speaker lacks. Returns what that speaker would find, by the peer's name.
 * @param running The result of `resolvePeers` for `peers` and `host`.
 */
export function findRestartRisks(
  peers: readonly Peer[],
  host: HostFacts,
  running: readonly Peer[],
): ReadonlyMap<string, string> {
  const risks = new Map<string, string>()
  for (const [i, fresh] of resolvePeers(peers, host).entries()) {
    const current = running[i]
    if (current === undefined || current.session.unresolved !== undefined) continue

    const changes = listSources(fresh.from).flatMap(([field]) => {
      const now = current.resolved?.[field]
      const then = fresh.resolved?.[field]
      return now === then ? [] : `${field} would change from ${now} to ${then}`
    })
    const risk = fresh.session.unresolved ?? changes.join(", and ")
    if (risk !== "") risks.set(fresh.name, risk)
  }
  return risks
}

function toUnresolved(peer: Peer, unresolved: string): Peer {
  const { myASN, peerASN, port, holdSeconds, families = [getPeerFamily(peer)] } = peer.session
  const session = { myASN, peerASN, address: "", port, holdSeconds, families, unresolved }
  return { name: peer.name, nodeSelectors: peer.nodeSelectors, session }
}

function resolvePeer(peer: Peer, host: HostFacts | undefined, last: LastValues | undefined): Result<Peer, string> {
  if (peer.from === undefined) return ok(peer)

  let resolved: ResolvedFields = {}
  for (const [field, source] of listSources(peer.from)) {
    const family = field === "routerID" ? "ipv4" : getPeerFamily(peer)
    const before = isDeepStrictEqual(last?.from?.[field], source)
      ? pickAddress(last?.resolved, field, family)
      : undefined
    const found = isOnNode(source)
      ? readNode(field, source, family)
      : readHost(peer, field, source, family, host, before)
    if (!found.ok) return found

    // A DHCP renewal can remove a route or an address for a moment, and the session outlives that.
    const values = found.value ?? (last?.isUp === true ? before : undefined)
    if (values === undefined) return err(describeMissing(source, family, peer.session.vrf))
    resolved = { ...resolved, ...values }
  }

  return applyResolved(peer, resolved)
}

/** Returns the peer with this node's values in its session, or why they cannot be used. */
function applyResolved(peer: Peer, resolved: ResolvedFields): Result<Peer, string> {
  const { session, frr } = peer
  const { peerAddress: address = session.address, routerID, ...same } = resolved
  // FRR 8.4 never dials a link-local address, and frr-k8s has no field for its interface. Unnumbered BGP makes FRR send Router
  // Advertisements, which would mislead the other hosts of a shared segment, so the user must ask for it.
  const device = frr && same.interface
  if (device !== undefined && peer.from?.peerAddress?.name === "")
    return err(
      `FRR reaches the link-local gateway ${address} only by unnumbered BGP. If ${device} leads to no other host, use default-gateway:${device}`,
    )

  const next: PeerSession = {
    ...session,
    ...same,
    ...(device === undefined ? { address } : { address: device, families: ["ipv4", "ipv6"] }),
    ...(routerID === undefined ? {} : { routerId: routerID }),
  }
  if (peer.multihop && next.myASN === next.peerASN)
    return err(`both AS numbers are ${next.myASN} on this node, and ebgpMultiHop is not valid for iBGP`)
  return ok(omitUndefined({ ...peer, session: next, resolved, frr: frr && { ...frr, myASN: same.myASN ?? frr.myASN } }))
}

function pickAddress(values: ResolvedFields | undefined, field: SourcedField, family: IpFamily) {
  const address = parseIp(String(values?.[field]))
  if (address === undefined || getIpFamily(address) !== family) return undefined
  return omitUndefined({ [field]: address, interface: field === "peerAddress" ? values?.interface : undefined })
}

/** The value is undefined if the source has none. */
type Lookup = Result<ResolvedFields | undefined, string>

function readNode(field: SourcedField, { kind, name, value }: ValueSource, family: IpFamily): Lookup {
  if (value === undefined) return ok(undefined)
  const reject = (expected: string) =>
    err(`the Node's ${kind} ${name} is ${JSON.stringify(value.slice(0, 64))}, but ${field} must be ${expected}`)
  if (field === "myASN" || field === "peerASN")
    return /^[1-9]\d{0,9}$/.test(value) && Number(value) < 2 ** 32
      ? ok({ [field]: Number(value) })
      : reject("1 to 4294967295")
  const address = parseIp(value)
  if (address === undefined || getIpFamily(address) !== family) return reject(`an ${familyNames[family]} address`)
  return isIpv6LinkLocal(address) ? reject("an address that is not link-local") : ok({ [field]: address })
}

function readHost(
  peer: Peer,
  field: SourcedField,
  { kind, name }: ValueSource,
  family: IpFamily,
  host: HostFacts | undefined,
  before: ResolvedFields | undefined,
): Lookup {
  if (host === undefined) return ok({})
  if (kind === "default-gateway") {
    const routes = host.routes.get(peer.name) ?? ok([])
    if (routes.ok) return selectGateway(routes.value, name, family, before)
    return before === undefined ? err(routes.error.message) : ok(before)
  }
  const subnet = parsePrefix(name)
  const candidates = host.addresses.flatMap(({ address, device }) => {
    const ip = parseIp(address)
    if (ip === undefined || getIpFamily(ip) !== family) return []
    if (subnet !== undefined) return prefixContains(subnet, ip) ? [ip] : []
    return device === name && !isLinkLocal(ip) && !ip.startsWith("127.") && ip !== "::1" ? [ip] : []
  })
  // A further address, such as a virtual one, must not restart the session.
  const address = candidates.find((ip) => ip === before?.[field]) ?? candidates[0]
  return ok(address && { [field]: address })
}

function selectGateway(
  all: readonly DefaultRoute[],
  wanted: string,
  family: IpFamily,
  before: ResolvedFields | undefined,
): Lookup {
  const routes = all.filter(({ device }) => wanted === "" || device === wanted)
  const lowest = Math.min(...routes.map(({ metric }) => metric))
  const hops = new Map(
    routes.filter(({ metric }) => metric === lowest).map((hop) => [`${hop.gateway} on ${hop.device}`, hop]),
  )
  const [hop] = hops.values()
  if (hop === undefined) return ok(undefined)
  // One stray Router Advertisement adds a next hop on all nodes at once. That must not end their sessions.
  const isCurrent = ({ gateway, device }: DefaultRoute) =>
    before !== undefined && parseIp(gateway) === before.peerAddress && device === (before.interface ?? device)
  if (hops.values().some(isCurrent)) return ok(before)
  if (hops.size > 1) return err(`the default route has several next hops: ${[...hops.keys()].sort().join(", ")}`)
  const address = parseIp(hop.gateway)
  if (address === undefined || getIpFamily(address) !== family)
    return err(`the default gateway ${hop.gateway} is not an ${familyNames[family]} address, unlike peerAddress`)
  return ok(omitUndefined({ peerAddress: address, interface: isIpv6LinkLocal(address) ? hop.device : undefined }))
}

function describeMissing({ kind, name }: ValueSource, family: IpFamily, vrf: string | undefined): string {
  if (kind === "label" || kind === "annotation") return `the Node has no ${kind} ${name}`
  if (kind === "subnet") return `the node has no address in ${name}`
  if (kind === "interface") return `the node has no ${familyNames[family]} address on ${name}`
  return `the node has no ${familyNames[family]} default gateway${name && ` on ${name}`}${vrf ? ` in VRF ${vrf}` : ""}`
}

/** Applies the rules for pairs of BGPPeers that validation could not, because it did not know the values. */
function findConflict({ from, session, frr }: Peer, earlier: Peer): string | undefined {
  if (from === undefined && earlier.from === undefined) return undefined
  const { name, session: other } = earlier
  const isSameVrf = session.vrf === other.vrf
  if (isSameVrf && session.address === other.address && session.interface === other.interface)
    return `BGPPeer ${name} already connects to ${session.address} from this node`
  if (frr === undefined) return undefined
  if (session.routerId !== other.routerId) return `FRR needs the same routerID as in BGPPeer ${name}`
  return isSameVrf && frr.myASN !== earlier.frr?.myASN ? `FRR needs the same myASN as in BGPPeer ${name}` : undefined
}
