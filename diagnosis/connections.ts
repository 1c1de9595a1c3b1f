import { omitUndefined } from "../common/omit-undefined.ts"
import { getObservation } from "./checks.ts"
import type { ClientConnection, ClientTarget, DiagnosisInput } from "./input.ts"
import type { ObservedHandshake, ServicePort } from "./observations.ts"
import { findSubnet } from "./subnets.ts"
import { deduplicate, listServiceAddresses } from "./text.ts"

const maxTargets = 128

const stripLength = (cidr: string): string => cidr.replace(/\/.*/, "")

/** Returns true if the connection came from the subnet of the address, so that it passed no router. */
export const isOnLink = ({ machine }: DiagnosisInput, { address, source }: ClientConnection): boolean =>
  (machine?.addresses ?? []).some(
    (cidr) => stripLength(cidr) === source?.address && findSubnet(address, [cidr]) !== undefined,
  )

/** Names the machine from which the command connects. */
export const describeMachine = ({ machine }: DiagnosisInput): string =>
  machine?.kind === "lab" ? "the lab's client" : "this machine"

/** Says why the command does not connect to an address of the Service. Returns undefined if it does. */
export function explainNoConnection(input: DiagnosisInput, address: string): string | undefined {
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

const dnsPort = 53

/** Lists the ports at which a client can expect an answer without knowing the application. */
export const listClientPorts = ({ service }: DiagnosisInput): readonly ServicePort[] =>
  service.ports.filter(({ protocol, port }) => protocol === "TCP" || (protocol === "UDP" && port === dnsPort))

/** Lists the addresses and ports to which the command connects. */
export const planConnections = (input: DiagnosisInput): readonly ClientTarget[] =>
  listServiceAddresses(input)
    .filter((address) => explainNoConnection(input, address) === undefined)
    .flatMap((address) =>
      listClientPorts(input)
        .slice(0, maxTargets)
        .map(({ protocol, port }) => ({ address, protocol, port })),
    )

/** Lists the command's connections. An ARP entry counts only for one that passed no router. */
export function listConnections(input: DiagnosisInput): readonly ClientConnection[] {
  const { connections = [] } = input.network.kind === "probed" ? input.network : {}
  return connections.map((made) => (isOnLink(input, made) ? made : omitUndefined({ ...made, mac: undefined })))
}

/** A handshake, and the node that saw it. */
export type Sighting = ObservedHandshake & { readonly node: string }

/** Lists the handshakes that may be this connection's, the best matches only. A NAT may have changed its source. */
export function listSightings(input: DiagnosisInput, connection: ClientConnection): readonly Sighting[] {
  const { address, protocol, port, source, outcome } = connection
  if (source === undefined || protocol !== "TCP") return []
  const all = input.speakers.flatMap((node) =>
    (getObservation(input, node, "handshakes")?.handshakes ?? [])
      .filter((seen) => seen.address === address && seen.port === port)
      .map((seen) => ({ ...seen, node })),
  )
  const exact = all.filter((seen) => seen.source === source.address && seen.sourcePort === source.port)
  if (exact.length > 0) return exact
  // A client that hears nothing repeats its SYN.
  const others = all.filter(({ fromProbePort, syns }) => !fromProbePort && (outcome !== "silent" || syns > 1))
  const samePort = others.filter(({ sourcePort }) => sourcePort === source.port)
  // No router translates between neighbors, so the rest is from other clients.
  if (samePort.length > 0 || isOnLink(input, connection)) return samePort
  return others.filter(({ reply }) => outcome === "silent" || (reply?.accepted === true) === (outcome === "accepted"))
}

/** Returns the connection as a node saw it. Returns undefined if none did, or if it could be any of several handshakes. */
export function findSighting(input: DiagnosisInput, connection: ClientConnection): Sighting | undefined {
  const all = listSightings(input, connection)
  if (deduplicate(all.map(({ source, sourcePort }) => `${source} ${sourcePort}`)).length > 1) return undefined
  return all.find(({ reply }) => reply !== undefined) ?? all[0]
}
