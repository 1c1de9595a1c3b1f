import { getAddressBits, type Prefix, parsePrefix, prefixContains } from "../prefix.ts"
import { err, ok, type Result } from "../../common/result.ts"

/** A route filter that matches the prefixes inside `within` whose length is between `from` and `to`. */
export interface PrefixFilter {
  readonly within: Prefix
  readonly from: number
  readonly to: number
}

/**
 * Parses BIRD's prefix syntax: `10.0.0.0/8` matches exactly, `10.0.0.0/8+` includes more specific prefixes, and
 * `10.0.0.0/8{16,24}` limits their length.
 */
export function parsePrefixFilter(text: string): Result<PrefixFilter, string> {
  const match = /^([^+{]+)(\+|\{(\d{1,3}),(\d{1,3})\})?$/.exec(text)
  const [, cidr = "", suffix, low, high] = match ?? []
  const within = parsePrefix(cidr)
  if (within === undefined) return err(`"${text}" is not a prefix`)
  if (!cidr.startsWith(`${within.address}/`)) return err(`"${text}" has host bits set; use ${within.text}`)
  const bits = getAddressBits(within.family)
  if (suffix === undefined) return ok({ within, from: within.length, to: within.length })
  if (suffix === "+") return ok({ within, from: within.length, to: bits })
  const from = Number(low)
  const to = Number(high)
  if (from < within.length || to < from || to > bits) {
    return err(
      `"${text}" has an invalid prefix length range: {min,max} must satisfy ${within.length} <= min <= max <= ${bits}`,
    )
  }
  return ok({ within, from, to })
}

export const matchesPrefixFilter = ({ within, from, to }: PrefixFilter, prefix: Prefix): boolean =>
  prefix.length >= from && prefix.length <= to && prefixContains(within, prefix.address)
