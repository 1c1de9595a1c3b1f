import { getObservation } from "./checks.ts"
import type { Diagnosis } from "./diagnosis.ts"
import type { ClientConnection, ClientTarget, DiagnosisInput } from "./input.ts"
import type { ObservedHandshake, ServicePort } from "./observations.ts"
import type { ProbePlan } from "./plan.ts"
import { findSubnet, isSameFamily } from "./subnets.ts"
import { deduplicate, listServiceAddresses } from "./text.ts"

const maxTargets = 128
/** With eight connections for each of two paths, one run in 65,536 misses the broken one. */
const connectionsPerPath = 8
const maxConnections = { port: 32, address: 64 }
/** DNS servers limit a client's rate, AdGuard Home to 20 queries a second. */
const maxQueries = 16
const maxOtherWatchers = 64

const stripLength = (cidr: string): string => cidr.replace(/\/.*/, "")

/** Returns true if the connection came from the subnet of the address, so that it passed no router. */
export const isOnLink = ({ machine }: DiagnosisInput, { address, source }: ClientConnection): boolean =>
  (machine?.addresses ?? []).some(
    (cidr) => stripLength(cidr) === source?.address && findSubnet(address, [cidr]) !== undefined,
  )

/** Names the machine from which the command connects. */
export const describeMachine = ({ machine }: Pick<DiagnosisInput, "machine">): string =>
  machine?.kind === "lab" ? "the lab's client" : "this machine"

export type ConnectionOrigin = Pick<DiagnosisInput, "machine" | "client" | "isFromNodes" | "nodes">

/** Says why the command does not connect to an address of the Service. Returns undefined if it does. */
export function explainNoConnection(input: ConnectionOrigin, address: string): string | undefined {
  const { machine, client, isFromNodes, nodes } = input
  if (isFromNodes) return "--from nodes makes no connection"
  if (client !== undefined) return `--from ${client} only reads the nodes' routes`
  if (machine === undefined) return "the client's network namespace cannot be entered"
  const own = machine.addresses.map(stripLength)
  const node = nodes.values().find(({ internalIPs }) => internalIPs.some((ip) => own.includes(ip)))
  // kube-proxy takes such a connection before it reaches the network.
  if (node !== undefined) return `a connection from the node ${node.name} proves nothing`
  if (machine.kind === "pod") return "a connection from a Pod proves nothing"
  return own.includes(address) ? `${describeMachine(input)} has the address ${address} itself` : undefined
}

export const dnsPort = 53

export const isDnsPort = ({ protocol, port }: ServicePort): boolean => protocol === "UDP" && port === dnsPort

/** Returns true if a client can expect an answer without knowing the application. */
export const expectsAnswer = (port: ServicePort): boolean => port.protocol === "TCP" || isDnsPort(port)

/** Lists the ports to which the command can send. */
export const listClientPorts = ({ service }: Pick<DiagnosisInput, "service">): readonly ServicePort[] =>
  service.ports.filter(({ protocol }) => protocol === "TCP" || protocol === "UDP")

/** Lists the addresses and ports to which the command connects. */
export const planConnections = (input: ConnectionOrigin & Pick<DiagnosisInput, "service">): readonly ClientTarget[] =>
  listServiceAddresses(input)
    .filter((address) => explainNoConnection(input, address) === undefined)
    .flatMap((address) =>
      listClientPorts(input)
        .slice(0, maxTargets)
        .map(({ protocol, port }) => ({ address, protocol, port })),
    )

/** Returns how many connections a target gets. Each takes one path, through one announcing node to one endpoint. */
export function countConnections(input: DiagnosisInput, { announcers }: ProbePlan, target: ClientTarget): number {
  if (!expectsAnswer(target)) return 1
  const endpoints = input.endpoints.filter(
    ({ ready = true, addresses: [address = ""] }) => ready && isSameFamily(address, target.address),
  )
  const paths =
    input.service.externalTrafficPolicy === "Local"
      ? endpoints.filter(({ nodeName = "" }) => announcers.includes(nodeName)).length
      : endpoints.length * Math.max(1, announcers.length)
  const share = Math.ceil(maxConnections.address / listClientPorts(input).filter(expectsAnswer).length)
  const wanted = paths > 1 ? paths * connectionsPerPath : 2
  return Math.min(wanted, share, isDnsPort(target) ? maxQueries : maxConnections.port)
}

/** A broken path is mistaken for a limit at most this often. */
const maxChance = 0.001

/**
 * Drops the connections of one port that ran into a limit on new connections, such as `ufw limit`. A limit lets the first ones
 * pass, while a broken path fails them in any order.
 */
export function dropLimited(series: readonly ClientConnection[]): readonly ClientConnection[] {
  const isAccepted = ({ outcome }: ClientConnection) => outcome === "accepted"
  const accepted = series.filter(isAccepted).length
  if (accepted === series.length) return series
  const firstFailure = series.findIndex((made) => !isAccepted(made))
  const leading = series.slice(0, firstFailure)
  // The chance that a random order begins with as many accepted connections.
  const chance = leading.reduce((product, _, i) => (product * (accepted - i)) / (series.length - i), 1)
  return chance > maxChance ? series : leading.map((made) => ({ ...made, stoppedBy: "limit" }))
}

/**
 * Lists the nodes that watch the connections. Those that do not announce watch only after a client's test has not passed, and
 * former announcers come first.
 */
export function planWatchers(
  input: DiagnosisInput,
  { announcers, watchers }: ProbePlan,
  previous?: Diagnosis,
): readonly string[] {
  if (planConnections(input).length === 0) return []
  const result = previous?.steps.find(({ step }) => step === "client")?.result ?? "passed"
  const others = deduplicate([...input.disruptions.map(({ by }) => by), ...input.speakers]).filter(
    (node) => input.speakers.includes(node) && !input.silentSpeakers.has(node) && !announcers.includes(node),
  )
  return [...watchers, ...(result === "passed" ? [] : others.slice(0, maxOtherWatchers))]
}

/** Lists the command's connections. */
export const listConnections = ({ network }: DiagnosisInput): readonly ClientConnection[] =>
  (network.kind === "probed" && network.connections) || []

const noRouteErrors = ["ENETUNREACH", "EHOSTUNREACH", "EADDRNOTAVAIL", "EAFNOSUPPORT"]

/** Many machines lack IPv6. One that lacks IPv4 is taken to be offline, unless it can send to the other address. */
export function isUnrouted(input: DiagnosisInput, address: string): boolean {
  const all = listConnections(input)
  const own = all.filter((made) => made.address === address)
  const hasNoRoute = own.length > 0 && own.every(({ source, error = "" }) => !source && noRouteErrors.includes(error))
  return hasNoRoute && (address.includes(":") || all.some(({ source }) => source !== undefined))
}

/** Returns the machine's ARP entry for the address. It counts only for a connection that passed no router. */
export const getNeighborMac = (input: DiagnosisInput, connection: ClientConnection): string | undefined =>
  isOnLink(input, connection) ? connection.mac : undefined

export const isSameTarget = (a: Partial<ClientTarget>, b: Partial<ClientTarget>): boolean =>
  a.address === b.address && a.protocol === b.protocol && a.port === b.port

/** A handshake, and the node that saw it. */
export type Sighting = ObservedHandshake & { readonly node: string }

/** Lists the handshakes that may be this connection's, the best matches only. A NAT may have changed its source. */
export function listSightings(input: DiagnosisInput, connection: ClientConnection): readonly Sighting[] {
  const { source, outcome } = connection
  if (source === undefined) return []

  const all = input.speakers.flatMap((node) =>
    (getObservation(input, node, "handshakes")?.handshakes ?? [])
      .filter((seen) => isSameTarget(seen, connection))
      .map((seen) => ({ ...seen, node })),
  )
  const exact = all.filter((seen) => seen.source === source.address && seen.sourcePort === source.port)
  if (exact.length > 0) return exact

  // A client that hears nothing repeats its SYN.
  const others = all.filter(({ fromProbePort, syns }) => !fromProbePort && (outcome !== "silent" || syns > 1))
  const samePort = others.filter(({ sourcePort }) => sourcePort === source.port)
  // No router translates between neighbors, so the rest is from other clients.
  if (samePort.length > 0 || isOnLink(input, connection)) return samePort

  const fitting = others.filter(
    ({ reply }) => outcome === "silent" || (reply?.accepted === true) === (outcome === "accepted"),
  )
  return pairInOrder(input, connection, fitting) ?? fitting
}

/**
 * Finds a connection behind a NAT that changes ports. If one source alone has as many flows as the command has such
 * connections, that source is the NAT, and the flows have the order of the connections.
 */
function pairInOrder(input: DiagnosisInput, connection: ClientConnection, sightings: readonly Sighting[]) {
  const alike = listConnections(input).filter(
    (made) => isSameTarget(made, connection) && made.outcome === connection.outcome,
  )
  const sources = [...Map.groupBy(sightings, ({ source }) => source).values()]
    .map((group) => [...Map.groupBy(group, ({ sourcePort }) => sourcePort).values()])
    .filter((flows) => flows.length === alike.length)
  return sources.length === 1 ? sources[0]?.[alike.indexOf(connection)] : undefined
}

/** Returns the connection as a node saw it. Returns undefined if none did, or if it could be any of several handshakes. */
export function findSighting(input: DiagnosisInput, connection: ClientConnection): Sighting | undefined {
  const all = listSightings(input, connection)
  if (deduplicate(all.map(({ source, sourcePort }) => `${source} ${sourcePort}`)).length > 1) return undefined
  return all.find(({ reply }) => reply !== undefined) ?? all[0]
}
