import { formatMac, sameBytes } from "../../protocols/ethernet/mac.ts"
import { type Ip, parseIp } from "../../protocols/ip.ts"
import { linkLocalOf } from "../../protocols/ndp/link-local.ts"
import type { Link, Looking } from "./looking.ts"
import { ownAddress, resolveMac } from "./neighbourhood.ts"
import type { RouterPath } from "./router-path.ts"

/** An address of this node, and one of the peer. */
export interface Pair {
  readonly source: Ip
  readonly destination: Ip
}

const mostNeighbours = 20_000
const anyLinkLocal = "fe80::1" as Ip

/**
 * Addresses between which the peer has no session: there it treats this node like a stranger, and expects no password. A second
 * address of this node in the peer's subnet, or the link-local addresses that both have for IPv6. Undefined: there are none.
 */
export async function asStranger(
  { link, peer, gateway }: RouterPath,
  { source, mac }: { readonly source: Ip; readonly mac: Uint8Array },
  context: Looking,
): Promise<Pair | undefined> {
  const { host, subject } = context
  const second = secondAddress(link, source, peer, subject.addresses)
  if (second !== undefined) return { source: second, destination: peer }
  const own = ownAddress(link, anyLinkLocal)
  if (own === undefined || own === source || gateway !== undefined) return undefined
  const neighbours = host.neighbours(mostNeighbours)
  const known = neighbours.ok
    ? neighbours.value.find(
        (one) => one.interfaceIndex === link.index && sameBytes(one.mac, mac) && /^fe[89ab]/.test(one.address),
      )
    : undefined
  const destination = parseIp(known?.address ?? "") ?? linkLocalOf(mac)
  const found = await resolveMac(link, destination, context)
  return found === formatMac(mac) ? { source: own, destination } : undefined
}

const secondAddress = (link: Link, source: Ip, peer: Ip, services: readonly string[]): Ip | undefined =>
  link.addresses
    .filter(({ address }) => address !== source && !services.includes(address))
    .filter((one) => ownAddress({ addresses: [one] }, peer) !== undefined)
    .flatMap(({ address }) => parseIp(address) ?? [])[0]
