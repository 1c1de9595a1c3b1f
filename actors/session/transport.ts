import { omitUndefined } from "../../common/omit-undefined.ts"
import { getIpFamily, isIpv6LinkLocal, parseIp } from "../../protocols/ip.ts"
import { err, ok, type Result } from "../../common/result.ts"
import type { SocketApi, TcpTarget } from "../../supervision/environment.ts"
import type { BgpPeerSettings } from "./messages.ts"

/** Timeout of one connection attempt, as in MetalLB. */
const connectTimeoutMs = 10_000
/** Linux's limit for a TCP MD5 key (TCP_MD5SIG_MAXKEYLEN). */
const maxPasswordOctets = 80
const maxTtl = 255
/** The Send Hold Time that RFC 9687 suggests. Without it, a peer that sends KEEPALIVEs but never reads keeps stale routes. */
export const sendHoldMinutes = 8

/**
 * The options of every BGP socket. A router with TTL security needs a TTL of 255 (RFC 5082 §3), and no router needs a lower one.
 * Only the kernel sees data that waits in its send buffer, so it runs the Send Hold Timer for that data.
 */
export const bgpSocketOptions = { ttl: maxTtl, userTimeoutMs: sendHoldMinutes * 60_000 } as const

/** Validates the TCP settings of a BGP peer and returns the socket options. Error messages never contain a secret. */
export function resolveTcpTarget(settings: BgpPeerSettings, network: SocketApi): Result<TcpTarget, string> {
  const { address, port, sourceAddress, interface: device, vrf, password, ttlSecurityHops } = settings
  const hasNoAddress = isUnnumbered(settings)
  const family = getCanonicalFamily(address)

  if (!hasNoAddress && family === undefined) return err(`peer address "${address}" is not an IP address`)
  if (!hasNoAddress && isIpv6LinkLocal(address) && device === undefined) {
    return err(`link-local peer address ${address} needs an interface`)
  }
  // The family of an unnumbered peer is not known before it is discovered.
  if (sourceAddress !== undefined && !hasNoAddress && getCanonicalFamily(sourceAddress) !== family) {
    return err(`source address "${sourceAddress}" must be in the same address family as peer ${address}`)
  }

  if (password !== undefined && network.supportsTcpMd5 !== true) {
    return err("a TCP MD5 password (RFC 2385) is configured, but TCP MD5 signatures are not supported on this host")
  }
  if (password !== undefined && new TextEncoder().encode(password).length > maxPasswordOctets) {
    return err(`the password exceeds Linux's limit of ${maxPasswordOctets} octets for TCP MD5`)
  }

  if (ttlSecurityHops !== undefined && !(ttlSecurityHops >= 1 && ttlSecurityHops < maxTtl)) {
    return err(`TTL security needs 1 to ${maxTtl - 1} hops, got ${ttlSecurityHops}`)
  }

  if (settings.listenPort !== undefined && hasNoAddress) {
    return err("an unnumbered peer cannot use a listen port, because inbound connections are matched by address")
  }
  if (settings.passive === true && settings.listenPort === undefined) {
    return err("a passive BGP session requires a port to listen on")
  }

  const bound = device ?? vrf
  if ((bound !== undefined || ttlSecurityHops !== undefined) && network.supportsTcpRouting !== true) {
    return err("this host lacks the TCP socket options needed for the peer's interface, VRF or TTL security")
  }

  return ok(
    omitUndefined({
      address,
      port,
      timeoutMs: connectTimeoutMs,
      unnumbered: hasNoAddress || undefined,
      sourceAddress,
      md5Password: password,
      // If both an interface and a VRF are configured, bind to the interface, which already determines the VRF.
      device: bound,
      ...(network.supportsTcpRouting === true && bgpSocketOptions),
      minimumTtl: ttlSecurityHops === undefined ? undefined : computeMinimumTtl(ttlSecurityHops),
    }),
  )
}

/** Returns true if the peer is configured by interface instead of address. */
export const isUnnumbered = ({ address, interface: device }: BgpPeerSettings): boolean =>
  device !== undefined && address === device

/** Returns the lowest TTL to accept from a peer that is `hops` away (RFC 5082 §3). */
export const computeMinimumTtl = (hops: number): number => maxTtl + 1 - hops

function getCanonicalFamily(text: string): "ipv4" | "ipv6" | undefined {
  const ip = parseIp(text)
  return ip === text ? getIpFamily(ip) : undefined
}
