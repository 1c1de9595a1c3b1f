import { describeHostBits } from "../config/host-bits.ts"
import { ipToNumber, parseIp } from "../protocols/ip.ts"
import { prefixContains } from "../protocols/prefix.ts"
import { findAnnotationWarnings } from "./annotations.ts"
import { selectPathFindings } from "./findings.ts"
import { listDisruptionWarnings } from "./flapping.ts"
import type { DiagnosisInput } from "./input.ts"
import { describeRefusedEcho } from "./session-error.ts"
import { listServiceAddresses } from "./text.ts"

/** Lists what is wrong around the Service: present faults first, then past events. */
export const collectWarnings = (input: DiagnosisInput): readonly string[] => [
  ...selectPathFindings(input).map(({ message }) => message),
  ...(input.sessions ?? []).flatMap(({ node, peer, refusesEcho }) =>
    refusesEcho ? describeRefusedEcho(node, peer) : [],
  ),
  ...listNodeAddressWarnings(input),
  ...listHostBitsWarnings(input),
  ...findAnnotationWarnings(input.service),
  ...listDisruptionWarnings(input),
]

function listNodeAddressWarnings(input: DiagnosisInput): readonly string[] {
  const leader = input.nodes.get(input.announced.layer2?.node ?? "")
  const own = leader?.internalIPs.filter((ip) => listServiceAddresses(input).includes(ip)) ?? []
  return own.map((ip) => `${ip} cannot fail over because it is also the node IP of ${leader?.name}`)
}

/** Warns if the Service's address lies below the one that its pool names. */
function listHostBitsWarnings(input: DiagnosisInput): readonly string[] {
  const ips = listServiceAddresses(input).flatMap((address) => parseIp(address) ?? [])
  return input.hostBits
    .filter(({ written, block }) => ips.some((ip) => prefixContains(block, ip) && ipToNumber(ip) < ipToNumber(written)))
    .map((cidr) => `the pool's ${describeHostBits(cidr)}`)
}
