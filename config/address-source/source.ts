import { apiGroup } from "../../common/api-group.ts"
import { err, ok, type Result } from "../../common/result.ts"
import { getIpFamily, type Ip, ipFromNumber, ipToNumber, parseIp } from "../../protocols/ip.ts"
import { parsePrefix, type Prefix, toEnclosingPrefix } from "../../protocols/prefix.ts"
import { quoteGoString } from "../go-text.ts"
import { validateLabelKey, validateLabelValue } from "../name-syntax.ts"
import type { IPAddressPoolSpec, ParsedNamespace, ParsedResource } from "../objects.ts"
import { listBlocks, parsePools, sourceLabel } from "../pools.ts"
import { addressSourceSchema, sourceDefaults, sourceStatusSchema } from "../resources/address-source.ts"
import { validateKnown, validateSchema } from "../resources/check.ts"
import type { TypeOf } from "../resources/schema.ts"
import { validateSelector } from "../selector.ts"
import type { Pool } from "../snapshot.ts"
import type { ValidationError } from "../validation-error.ts"

export type SourceSpec = TypeOf<typeof addressSourceSchema>
export type SourceStatus = TypeOf<typeof sourceStatusSchema>
export type SourceLease = NonNullable<SourceStatus["leases"]>[number]
export type SourceCondition = NonNullable<SourceStatus["conditions"]>[number]

/** The annotation in which a pool records its leases and its prefix, in the form of a source's status. */
export const learnedAnnotation = `${apiGroup}/learned`

/** An AddressSource as it is stored. Its spec may be invalid. */
export interface SourceObject {
  readonly name: string
  readonly spec: unknown
  readonly status: SourceStatus
}

/** A valid AddressSource. */
export interface AddressSource {
  readonly name: string
  readonly spec: SourceSpec
  readonly within: readonly Prefix[]
  readonly hosts?: HostRange | undefined
  /** The pool without learned addresses. */
  readonly template: ParsedResource<IPAddressPoolSpec>
  /** The same, compiled. It tells which Services may use the pool. */
  readonly pool: Pool
}

interface SourceError {
  readonly path: string
  readonly text: string
}

interface HostRange {
  readonly first: bigint
  readonly last: bigint
  readonly prefixLength: number
}

/** Reads a source's status. One that violates the schema counts as empty. */
export function parseSourceStatus(value: unknown): SourceStatus {
  const status = validateKnown(sourceStatusSchema, value, "status")
  return status.ok ? status.value : {}
}

/** Validates an AddressSource. Never throws. */
export function compileSource(
  { name, spec: raw }: Pick<SourceObject, "name" | "spec">,
  namespaces: readonly ParsedNamespace[] = [],
): Result<AddressSource, readonly SourceError[]> {
  const checked = validateSchema(addressSourceSchema, raw, "spec")
  if (!checked.ok) return err(checked.error.map(({ path, message }) => ({ path, text: message })))
  const spec = checked.value
  const { dhcp, routerPrefix, nodeSelectors = [] } = spec
  const { labels = {}, annotations = {}, addresses = [], ...rest } = spec.pool ?? {}
  const errors: SourceError[] = []
  const check = (path: string, text: string | false | undefined) => text && errors.push({ path, text })
  check("metadata.name", validateLabelValue(name))
  check("spec", !dhcp && !routerPrefix && "dhcp or routerPrefix must be set")
  for (const text of spec.within ?? [])
    check("spec.within", !parsePrefix(text) && `${quoteGoString(text)} is not a CIDR`)
  for (const text of dhcp?.servers ?? [])
    check(
      "spec.dhcp.servers",
      (!parseIp(text) || text.includes(":")) && `${quoteGoString(text)} is not an IPv4 address`,
    )
  for (const selector of nodeSelectors) check("spec.nodeSelectors", validateSelector(selector))
  for (const [key, value] of Object.entries(labels))
    check("spec.pool.labels", validateLabelKey(key) ?? validateLabelValue(value))
  const hosts = routerPrefix && parseHosts(routerPrefix)
  check("spec.routerPrefix.hosts", hosts?.ok === false && hosts.error)
  const hasIpv6 = addresses.some((text) => text.includes(":"))
  check("spec.pool.addresses", hosts && hasIpv6 && "must have no IPv6 range beside routerPrefix. Use a second pool")

  const template = { name, labels: { ...labels, [sourceLabel]: name }, annotations, spec: { ...rest, addresses } }
  const poolErrors: ValidationError[] = []
  // A pool needs an address to be valid.
  const filled = { ...template, spec: { ...rest, addresses: addresses.length > 0 ? addresses : ["0.0.0.0/32"] } }
  const pool = parsePools([filled], namespaces, poolErrors).get(name)
  for (const { field = "", text } of poolErrors) check(`spec.pool.${field.replace("metadata.", "")}`, text)
  if (pool === undefined || errors.length > 0) return err(errors)
  return ok({
    name,
    spec,
    within: parsePrefixes(spec.within ?? []),
    hosts: hosts?.ok ? hosts.value : undefined,
    template,
    pool: { ...pool, blocks: listBlocks(pool), l2Advertisements: [], bgpAdvertisements: [] },
  })
}

function parseHosts(spec: NonNullable<SourceSpec["routerPrefix"]>): Result<HostRange, string> {
  const { hosts, prefixLength = sourceDefaults.prefixLength } = spec
  const ends = hosts.split("-").map((text) => parseIp(text.trim()))
  const [first, last] = ends.map((ip) => (ip && getIpFamily(ip) === "ipv6" ? ipToNumber(ip) : undefined))
  if (ends.length !== 2 || first === undefined || last === undefined || first > last)
    return err(`${quoteGoString(hosts)} is not a range such as ::100-::1ff`)
  if (last >> BigInt(128 - prefixLength) > 0n)
    return err(`the first ${prefixLength} bits of ${quoteGoString(hosts)} must be 0`)
  if (first === 0n) return err("must not begin at ::, which is the routers' anycast address")
  return ok({ first, last, prefixLength })
}

/** Returns the first and the last address that a source forms from a prefix. */
export function joinHosts({ address }: Prefix, { first, last }: HostRange): readonly [Ip, Ip] {
  return [ipFromNumber(ipToNumber(address) + first, "ipv6"), ipFromNumber(ipToNumber(address) + last, "ipv6")]
}

/** Skips what is no CIDR. */
export const parsePrefixes = (texts: readonly string[]): readonly Prefix[] =>
  texts.flatMap((text) => parsePrefix(text) ?? [])

export const globalUnicast = toEnclosingPrefix("2000::" as Ip, 3)

/** Adds the `defaults` of each family that `within` lacks. The last default of IPv6 is `globalUnicast`. */
export function completeWithin(within: readonly Prefix[], defaults: readonly Prefix[]): readonly Prefix[] {
  const complete = (given: readonly Prefix[], more: readonly Prefix[]) =>
    given.concat(more.filter(({ family }) => !given.some((prefix) => prefix.family === family)))
  return complete(complete(within, defaults), [globalUnicast])
}
