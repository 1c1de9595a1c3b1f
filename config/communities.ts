import { err, ok, type Result } from "../common/result.ts"
import type { CommunitySpec, ParsedResource } from "./objects.ts"
import { collectErrors, type ValidationError } from "./validation-error.ts"
import { quoteGoString } from "./go-text.ts"

/** A BGP community, classic (RFC 1997) or large (RFC 8092). `text` is canonical: `65000:1`, `65000:1:2`. */
export interface BgpCommunity {
  readonly text: string
  readonly order: readonly [number, number, number]
  /** Set on an alias that has a second definition with another value. */
  readonly isAmbiguous?: true
}

/** Parses `A:B` with 16-bit parts, or `large:A:B:C` with 32-bit parts. Errors have MetalLB's texts. */
export function parseCommunity(text: string): Result<BgpCommunity, string> {
  const parts = text.split(":")
  if (parts.length === 2) {
    const numbers = parseSections(parts, 16, text)
    if (!numbers.ok) return numbers
    const [a = 0, b = 0] = numbers.value
    return ok({ text: `${a}:${b}`, order: [a * 65_536 + b, 0, 0] })
  }
  if (parts.length !== 4) return err(`invalid community format: ${text}`)
  if (parts[0] !== "large")
    return err(
      `invalid community value: invalid marker for large community, expected community to be of format large:<uint32>:<uint32>:<uint32> but got ${quoteGoString(text)} instead`,
    )
  const numbers = parseSections(parts.slice(1), 32, text)
  if (!numbers.ok) return numbers
  const [a = 0, b = 0, c = 0] = numbers.value
  return ok({ text: `${a}:${b}:${c}`, order: [a, b, c] })
}

function parseSections(parts: readonly string[], bits: 16 | 32, text: string): Result<number[], string> {
  const numbers: number[] = []
  for (const part of parts) {
    const isDecimal = /^\d+$/.test(part)
    if (!isDecimal || Number(part) >= 2 ** bits) {
      const error = isDecimal ? "value out of range" : "invalid syntax"
      const cause = `strconv.ParseUint: parsing ${quoteGoString(part)}: ${error}`
      return err(
        `invalid community value: invalid section ${quoteGoString(part)} of community ${quoteGoString(text)}, err: ${quoteGoString(cause)}`,
      )
    }
    numbers.push(Number(part))
  }
  return ok(numbers)
}

/** Orders communities by their numeric value. */
export const compareCommunities = (a: BgpCommunity, b: BgpCommunity): number =>
  a.order[0] - b.order[0] || a.order[1] - b.order[1] || a.order[2] - b.order[2] || (a.text < b.text ? -1 : 1)

/** Communities by alias. All Community objects share one set of aliases. */
export type CommunityAliases = ReadonlyMap<string, BgpCommunity>

/** Returns the valid aliases of all Community objects. Adds the validation errors of invalid ones to `errors`. */
export function parseCommunityAliases(
  objects: readonly ParsedResource<CommunitySpec>[],
  errors: ValidationError[],
): CommunityAliases {
  const aliases = new Map<string, BgpCommunity>()
  const seen = new Set<string>()
  for (const { name: object, spec } of objects) {
    const { addError } = collectErrors(errors, "Community", object)
    for (const { name = "", value = "" } of spec.communities ?? []) {
      const community = parseCommunity(value)
      const first = aliases.get(name)
      if (first !== undefined && !(community.ok && community.value.text === first.text))
        aliases.set(name, { ...first, isAmbiguous: true })
      if (!community.ok) addError("communities", `parsing community ${quoteGoString(name)}: ${community.error}`)
      else if (seen.has(name)) addError("communities", `duplicate definition of community ${quoteGoString(name)}`)
      else aliases.set(name, community.value)
      seen.add(name)
    }
  }
  return aliases
}

/** Returns true if the text is not in community syntax, so it may name an alias that is defined later. */
export const mayBeCommunityAlias = (text: string): boolean => ![2, 4].includes(text.split(":").length)

/** Resolves an alias, or else parses the text as a community. */
export function resolveCommunity(text: string, aliases: CommunityAliases): Result<BgpCommunity, string> {
  const alias = aliases.get(text)
  return alias ? ok(alias) : parseCommunity(text)
}
