import { type Ip, isLinkLocal } from "../ip.ts"
import { parsePrefix, type Prefix, prefixContains } from "../prefix.ts"

const parsePrefixes = (...texts: readonly string[]): readonly Prefix[] =>
  texts.map((text) => parsePrefix(text)).filter((prefix) => prefix !== undefined)

/**
 * The address ranges that cannot be routed: "this network", loopback, link-local, multicast and reserved (RFC 6890, RFC 1122
 * §3.2.1.3).
 */
const notRouted = parsePrefixes(
  "0.0.0.0/8",
  "127.0.0.0/8",
  "169.254.0.0/16",
  "224.0.0.0/3",
  "::/128",
  "::1/128",
  "fe80::/10",
  "ff00::/8",
)

export const isMartianPrefix = ({ address, length, family }: Prefix): boolean =>
  notRouted.some((range) => range.family === family && length >= range.length && prefixContains(range, address))

/** Returns true for an unroutable NEXT_HOP (RFC 4271 §6.3). Link-local is allowed. */
export const isMartianNextHop = (hop: Ip): boolean =>
  !isLinkLocal(hop) && notRouted.some((range) => prefixContains(range, hop))
