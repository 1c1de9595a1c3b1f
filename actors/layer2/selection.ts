import { createRequire } from "node:module"
import type { NetworkInterface } from "../../common/host-network.ts"
import { formatMac } from "../../protocols/ethernet/mac.ts"
import { isIpv6LinkLocal, isLinkLocal, parseIp } from "../../protocols/ip.ts"
import { err, ok, type Result } from "../../common/result.ts"
import type { Verdict } from "../../decisions/verdict.ts"
import type * as re2 from "./re2.ts"

/** The protocols that this node answers on one interface. */
export interface InterfaceProtocols {
  /** True unless the interface is excluded by name. This node treats an excluded interface as if it did not exist. */
  readonly isPresent: boolean
  readonly arp: boolean
  readonly ndp: boolean
}

export type InterfaceSkipReason =
  | { readonly rule: "excluded"; readonly pattern: string }
  /** The interface is administratively down or has no carrier. */
  | { readonly rule: "down" }
  /** The interface is a port of a bridge, bond, team or VRF. That master device answers ARP and NDP instead, with its own MAC. */
  | { readonly rule: "has-master" }
  | { readonly rule: "no-arp" }
  /** The MAC belongs to a virtual machine, or to a virtual router whose master is another host. */
  | { readonly rule: "foreign-mac" }
  | { readonly rule: "no-broadcast" }
  | { readonly rule: "no-link-local" }

const silent = { isPresent: true, arp: false, ndp: false }
/** The MACs of virtual routers, for IPv4 and for IPv6 (RFC 9568 §7.3). */
const vrrpMac = /^00:00:5e:00:0[12]:/

/**
 * Decides whether an interface answers ARP and NDP. Applies the same checks as MetalLB, in the same order, and then one for
 * foreign MACs. ARP needs no IPv4 address, so VLAN interfaces without addresses work. NDP needs a usable IPv6 link-local address.
 */
export function decideInterfaceUse(
  link: NetworkInterface,
  exclude: NamePattern | undefined,
): Verdict<InterfaceProtocols, InterfaceSkipReason> {
  if (exclude?.test(link.name) === true) {
    return { decision: { ...silent, isPresent: false }, reasons: [{ rule: "excluded", pattern: exclude.source }] }
  }
  if (!link.up) return { decision: silent, reasons: [{ rule: "down" }] }
  if (link.hasMaster) return { decision: silent, reasons: [{ rule: "has-master" }] }
  if (link.noArp) return { decision: silent, reasons: [{ rule: "no-arp" }] }
  if (hasForeignMac(link)) return { decision: silent, reasons: [{ rule: "foreign-mac" }] }

  const arp = link.broadcast && link.mac.length === 6
  const ndp = link.mac.length === 6 && link.addresses.some(isUsableLinkLocal)
  const reasons: InterfaceSkipReason[] = []
  if (!arp) reasons.push({ rule: "no-broadcast" })
  if (!ndp) reasons.push({ rule: "no-link-local" })
  return { decision: { isPresent: true, arp, ndp }, reasons }
}

/** Returns true for a guest's macvtap and a VRRP backup's macvlan. A host that uses such a link itself has an address on it. */
export function hasForeignMac({ kind, mac, addresses }: NetworkInterface): boolean {
  const isForOthers = kind === "macvtap" || (kind === "macvlan" && vrrpMac.test(formatMac(mac)))
  return isForOthers && addresses.flatMap(({ address }) => parseIp(address) ?? []).every(isLinkLocal)
}

/** Returns true for an address in fe80::/10 (RFC 4291 §2.5.6) that has passed duplicate address detection. */
function isUsableLinkLocal({ address, tentative }: NetworkInterface["addresses"][number]): boolean {
  const ip = parseIp(address)
  return ip !== undefined && !tentative && isIpv6LinkLocal(ip)
}

/** A compiled regular expression for interface names. */
export type NamePattern = Pick<RegExp, "source" | "test">

/** The settings that hold a regular expression for interface names. */
export type InterfacePattern = "excludeInterfaces" | "promiscuousInterfaces" | "allMulticastInterfaces"
export interface PatternError {
  readonly field: InterfacePattern
  readonly pattern: string
  readonly message: string
}

/** Lists of names and prefixes, such as the chart's `(^veth.*)|(^lo$)`, mean the same in JavaScript as in Go. */
const isPlain = (pattern: string): boolean =>
  pattern.split("|").every((part) => /^\^?[\w-]+(\.\*)?\$?$/.test(part.replace(/^\((.*)\)$/, "$1")))

/** The library costs each thread about 1 MiB. */
function loadRe2(): typeof re2.RE2JS {
  const file = import.meta.url.endsWith(".ts") ? "./re2.ts" : "./re2.mjs"
  return (createRequire(import.meta.url)(file) as typeof re2).RE2JS
}

/**
 * Compiles a pattern for interface names, which is an unanchored regular expression in Go's syntax. An empty pattern matches no
 * name, and compiles to undefined.
 */
export function compileInterfacePattern(
  field: InterfacePattern,
  pattern: string | undefined,
): Result<NamePattern | undefined, PatternError> {
  if (pattern === undefined || pattern === "") return ok(undefined)
  try {
    const compiled = isPlain(pattern) ? new RegExp(pattern) : loadRe2().compile(pattern)
    return ok({ source: pattern, test: (name) => compiled.test(name) })
  } catch (error) {
    return err({ field, pattern, message: error instanceof Error ? error.message : String(error) })
  }
}
