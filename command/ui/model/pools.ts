import type { Pool } from "../../../config/snapshot.ts"
import { countPoolCapacity, listAssignableRanges } from "../../../decisions/allocation/capacity.ts"
import { type ClaimKind, isBinding } from "../../../decisions/allocation/claim.ts"
import { listOpenClaims, type OpenClaim } from "../../../decisions/allocation/open-claims.ts"
import { findPool } from "../../../decisions/allocation/pool-index.ts"
import type { RetentionTable } from "../../../decisions/allocation/retention-table.ts"
import { findConfigWarnings } from "../../admin/manifests/warnings.ts"
import type { ConfigResources } from "../../../config/objects.ts"
import type { ValidationError } from "../../../config/validation-error.ts"
import { listBlocks, type ParsedPool, parsePools } from "../../../config/pools.ts"
import { getIpFamily, type Ip, type IpFamily, ipFromNumber, ipToNumber, parseIp } from "../../../protocols/ip.ts"
import { listPrefixes } from "../../../protocols/ip-range.ts"
import { getAddressBits, type Prefix, prefixContains } from "../../../protocols/prefix.ts"
import type { JsonObject } from "../../../common/json.ts"
import { findPoolsInEffect } from "../../admin/planning/pools-in-effect.ts"
import type { PoolModel, PoolUsage, RangeModel, ServiceModel } from "./view-model.ts"

const maxClaims = 256

/** Returns the pools with their assigned and claimed addresses, in name order. */
export function buildPoolModels(
  configuration: ConfigResources,
  services: readonly ServiceModel[],
  retention: RetentionTable,
  objects: readonly JsonObject[],
): readonly PoolModel[] {
  const { drafts, errors, ignored } = parseUsedPools(configuration, objects, services)
  const ranges = drafts.flatMap((draft) => draft.entries.map((entry) => createRangeUsage(entry, draft)))
  for (const ip of new Set(services.flatMap(({ addresses }) => addresses))) {
    const address = parseIp(ip)
    if (address !== undefined) recordAssignment(ranges, address)
  }
  const pools = new Map(
    drafts.map((draft) => [
      draft.name,
      { ...draft, blocks: listBlocks(draft), l2Advertisements: [], bgpAdvertisements: [] },
    ]),
  )
  const shown = new Map(services.map(({ key, addresses }) => [key, addresses]))
  const claims = Map.groupBy(listOpenClaims(pools, retention, shown), ({ pool }) => pool)
  const invalid = Map.groupBy(errors, ({ object }) => object.name)
  const warnings = Map.groupBy(
    [...findConfigWarnings(configuration)].filter(({ object }) => object.kind === "IPAddressPool"),
    ({ object }) => object.name,
  )
  const names = [...new Set([...drafts.map(({ name }) => name), ...invalid.keys(), ...ignored.keys()])].sort()
  return names.map((name) => ({
    name,
    ...describeHostBits(drafts.find((draft) => draft.name === name)),
    autoAssign: configuration.pools.find((pool) => pool.name === name)?.spec.autoAssign ?? true,
    ranges: ranges
      .filter(({ pool }) => pool === name)
      .map((range) => withMarks(range, claims.get(name) ?? [], pools.get(name))),
    usage:
      ignored.get(name) ??
      sumUsage(
        ranges.filter(({ pool }) => pool === name),
        claims.get(name) ?? [],
        pools.get(name),
      ),
    ...(claims.has(name) && {
      claims: (claims.get(name) ?? [])
        .slice(0, maxClaims)
        .map(({ address, kind, service }) => ({ address, kind, service })),
    }),
    ...(ignored.has(name) && { ignored: true }),
    notes: [
      ...describeIgnored(ignored.get(name)),
      ...[...(invalid.get(name) ?? []), ...(warnings.get(name) ?? [])].map(({ text }) => text),
    ],
  }))
}

function parseUsedPools(
  configuration: ConfigResources,
  objects: readonly JsonObject[],
  services: readonly ServiceModel[],
) {
  const parse = (pools: ConfigResources["pools"]) => {
    const errors: ValidationError[] = []
    return { drafts: [...parsePools(pools, configuration.namespaces, errors).values()], errors }
  }
  const written = parse(configuration.pools)
  if (written.errors.length === 0) return { ...written, ignored: new Map<string, readonly PoolUsage[]>() }
  const { ordered, ignored } = findPoolsInEffect(configuration, objects, services)
  const { drafts, errors } = parse(ordered)
  const none = { reserved: 0, awaited: 0, retained: 0, excluded: 0 }
  const usages = [...ignored].map(([name, usage]) => [name, usage.map((one) => ({ ...one, ...none }))] as const)
  return { drafts: drafts.filter(({ name }) => !ignored.has(name)), errors, ignored: new Map(usages) }
}

function describeIgnored(usage: readonly PoolUsage[] | undefined): readonly string[] {
  if (usage === undefined) return []
  const what = usage.length > 0 ? "uses an earlier version of this pool" : "ignores this pool"
  return [`the controller ${what} until all pools are valid`]
}

/** The page draws each address of a range up to this length. */
const maxDrawn = 64

function withMarks(
  { first, last, family, model }: RangeUsage,
  claims: readonly OpenClaim[],
  pool: Pool | undefined,
): RangeModel {
  if (last - first >= maxDrawn) return model
  const marks = Array.from({ length: model.length }, (_, offset) => {
    const address = ipFromNumber(first + BigInt(offset), family)
    const claim = claims.find((one) => one.address === address)
    const isExcluded = pool?.excluded?.some((prefix) => prefixContains(prefix, address))
    if (claim && (!isExcluded || isBinding(claim))) return { offset, kind: claim.kind, service: claim.service }
    return isExcluded && model.taken.every(({ ip }) => ip !== address) ? { offset, kind: "excluded" } : []
  }).flat()
  return marks.length > 0 ? { ...model, marks } : model
}

function describeHostBits(pool: ParsedPool | undefined): Pick<PoolModel, "keepHostBits"> {
  const bits = Object.values(pool?.networks ?? {}).map(
    ({ family, length }) => `${family}=${getAddressBits(family) - length}`,
  )
  return bits.length > 0 ? { keepHostBits: bits.join() } : {}
}

function sumUsage(
  ranges: readonly RangeUsage[],
  claims: readonly OpenClaim[],
  pool: Pool | undefined,
): PoolModel["usage"] {
  if (pool === undefined) return []
  const only = new Map([[pool.name, pool]])
  const isOffered = (ip: Ip) => findPool(only, [ip]) && !pool.excluded?.some((prefix) => prefixContains(prefix, ip))
  return [...Map.groupBy(ranges, ({ family }) => family)].map(([family, all]) => {
    const taken = all.flatMap(({ model }) => model.taken.flatMap(({ ip }) => parseIp(ip) ?? []))
    const own = claims.filter(({ address }) => getIpFamily(address) === family)
    const count = (...kinds: readonly ClaimKind[]) => own.filter(({ kind }) => kinds.includes(kind)).length
    const unavailable = [...taken, ...own.filter(isBinding).map(({ address }) => address)].filter(isOffered)
    const size = all.reduce((sum, { model }) => sum + model.size, 0)
    const offered = countOffered(pool, family)
    const [reserved, awaited] = [count("reserved"), count("awaited", "displaced")]
    return {
      family: family === "ipv4" ? "IPv4" : "IPv6",
      size,
      assigned: taken.length,
      free: offered - unavailable.length,
      reserved,
      awaited,
      retained: own.filter(({ kind, address }) => kind === "retained" && isOffered(address)).length,
      excluded: Math.max(0, size - offered - (taken.length + reserved + awaited - unavailable.length)),
    }
  })
}

/** `countPoolCapacity` caps its result at the int64 maximum, which IPv6 ranges exceed. */
function countOffered(pool: Pool, family: IpFamily): number {
  if (family === "ipv4") return Number(countPoolCapacity(pool).ipv4)
  const ranges = listAssignableRanges(pool).filter((range) => range.family === family)
  return Number(ranges.reduce((sum, { first, last }) => sum + last - first + 1n, 0n))
}

interface RangeUsage {
  readonly pool: string
  readonly first: bigint
  readonly last: bigint
  readonly family: Prefix["family"]
  readonly model: RangeModel & { readonly taken: { ip: string; offset: number }[] }
}

function createRangeUsage(entry: ParsedPool["entries"][number], { name, avoidBuggyIPs }: ParsedPool): RangeUsage {
  const { text, family, first, last } = entry
  const blocks = listPrefixes(entry)
  const capacity = countPoolCapacity({ blocks, avoidBuggyIPs })
  const [block] = blocks
  return {
    pool: name,
    first,
    last,
    family,
    model: {
      text,
      first: block?.address ?? "",
      length: Number(last - first + 1n),
      // Compute the size of an IPv6 range directly, because `countPoolCapacity` caps its result at the int64 maximum.
      size: Number(family === "ipv6" ? last - first + 1n : capacity.ipv4),
      taken: [],
    },
  }
}

function recordAssignment(ranges: readonly RangeUsage[], ip: Ip): void {
  const number = ipToNumber(ip)
  const family = ip.includes(":") ? "ipv6" : "ipv4"
  const range = ranges.find((usage) => usage.family === family && usage.first <= number && number <= usage.last)
  range?.model.taken.push({ ip, offset: Number(number - range.first) })
}
