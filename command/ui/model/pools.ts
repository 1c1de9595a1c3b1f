import { countPoolCapacity } from "../../../decisions/allocation/capacity.ts"
import { findConfigWarnings } from "../../admin/manifests/warnings.ts"
import type { ConfigResources } from "../../../config/objects.ts"
import type { ValidationError } from "../../../config/validation-error.ts"
import { type ParsedPool, parsePools } from "../../../config/pools.ts"
import { type Ip, ipToNumber, parseIp } from "../../../protocols/ip.ts"
import { listPrefixes } from "../../../protocols/ip-range.ts"
import { getAddressBits, type Prefix } from "../../../protocols/prefix.ts"
import type { PoolModel, RangeModel, ServiceModel } from "./view-model.ts"

/** Returns the pools with their assigned addresses, in name order. */
export function buildPoolModels(
  configuration: ConfigResources,
  services: readonly ServiceModel[],
): readonly PoolModel[] {
  const errors: ValidationError[] = []
  const drafts = [...parsePools(configuration.pools, configuration.namespaces, errors).values()]
  const ranges = drafts.flatMap((draft) => draft.entries.map((entry) => createRangeUsage(entry, draft)))
  for (const ip of new Set(services.flatMap(({ addresses }) => addresses))) {
    const address = parseIp(ip)
    if (address !== undefined) recordAssignment(ranges, address)
  }
  const invalid = Map.groupBy(errors, ({ object }) => object.name)
  const warnings = Map.groupBy(
    [...findConfigWarnings(configuration)].filter(({ object }) => object.kind === "IPAddressPool"),
    ({ object }) => object.name,
  )
  const names = [...new Set([...drafts.map(({ name }) => name), ...invalid.keys()])].sort()
  return names.map((name) => ({
    name,
    ...describeHostBits(drafts.find((draft) => draft.name === name)),
    autoAssign: drafts.find((draft) => draft.name === name)?.autoAssign ?? true,
    ranges: ranges.filter(({ pool }) => pool === name).map(({ model }) => model),
    usage: sumUsage(ranges.filter(({ pool }) => pool === name)),
    notes: [...(invalid.get(name) ?? []), ...(warnings.get(name) ?? [])].map(({ text }) => text),
  }))
}

function describeHostBits(pool: ParsedPool | undefined): Pick<PoolModel, "keepHostBits"> {
  const bits = Object.values(pool?.networks ?? {}).map(
    ({ family, length }) => `${family}=${getAddressBits(family) - length}`,
  )
  return bits.length > 0 ? { keepHostBits: bits.join() } : {}
}

const sumUsage = (ranges: readonly RangeUsage[]): PoolModel["usage"] =>
  [...Map.groupBy(ranges, ({ family }) => family)].map(([family, all]) => ({
    family: family === "ipv4" ? "IPv4" : "IPv6",
    size: all.reduce((sum, { model }) => sum + model.size, 0),
    assigned: all.reduce((sum, { model }) => sum + model.taken.length, 0),
  }))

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
