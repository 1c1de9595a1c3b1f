import { lowerBound } from "../../../common/collections.ts"
import { describeHostBits, findHostBits } from "../../../config/host-bits.ts"
import type { ConfigResources } from "../../../config/objects.ts"
import {
  collectReservations,
  excludeAnnotation,
  listBlocks,
  type ParsedPool,
  parsePools,
  splitExcluded,
} from "../../../config/pools.ts"
import { isBuggyAddress } from "../../../decisions/allocation/capacity.ts"
import { findConfiguredAddresses } from "../../../decisions/allocation/addresses-in-use.ts"
import { getIpFamily, type Ip, ipToNumber } from "../../../protocols/ip.ts"
import { type Prefix, prefixContains } from "../../../protocols/prefix.ts"

const maxListed = 5

const contains = (prefixes: readonly Prefix[], ip: Ip) => prefixes.some((prefix) => prefixContains(prefix, ip))

/** Returns a lookup of the nodes' and routers' addresses within ranges. They keep their order. */
function indexUses(resources: ConfigResources) {
  const sorted = [...findConfiguredAddresses(resources)]
    .map(([ip, use], order) => ({ ip, use, order, number: ipToNumber(ip) }))
    .sort((a, b) => Number(a.number - b.number))
  const numbers = sorted.map(({ number }) => number)
  return (ranges: ParsedPool["entries"]) => {
    const found = ranges.flatMap(({ family, first, last }) =>
      sorted
        .slice(lowerBound(numbers, first), lowerBound(numbers, last + 1n))
        .filter(({ ip }) => getIpFamily(ip) === family),
    )
    return [...new Set(found)].sort((a, b) => a.order - b.order)
  }
}

/** Warns of a bad reservation, a CIDR with host bits, a node's or router's address in a pool, and `troupe.dev/exclude` outside the pool. */
export function* findPoolWarnings(resources: ConfigResources) {
  const listUses = indexUses(resources)
  for (const { pool, text } of collectReservations(resources.pools).skipped.slice(0, maxListed))
    yield {
      object: { kind: "IPAddressPool", name: pool } as const,
      field: "metadata.annotations",
      text: `${text}, and is skipped`,
    }

  const exclusions = new Map(resources.pools.map(({ name, annotations }) => [name, annotations?.[excludeAnnotation]]))
  for (const pool of parsePools(resources.pools, resources.namespaces, []).values()) {
    const { name, entries, excluded = [], avoidBuggyIPs } = pool
    const blocks = listBlocks(pool)
    const object = { kind: "IPAddressPool", name } as const

    for (const cidr of findHostBits(entries.map(({ text }) => text)))
      yield { object, field: "addresses", text: describeHostBits(cidr) }
    for (const cidr of findHostBits(splitExcluded(exclusions.get(name) ?? "")))
      yield { object, field: "metadata.annotations", text: `in ${excludeAnnotation}, ${describeHostBits(cidr)}` }

    const inUse = listUses(entries)
      .filter(({ ip }) => !contains(excluded, ip))
      .filter(({ ip, number }) => !(avoidBuggyIPs && isBuggyAddress(number, getIpFamily(ip))))
    if (inUse.length > 0) {
      const lines = inUse.slice(0, maxListed).map(({ use }) => `${use.text}.`)
      if (inUse.length > maxListed) lines.push(`There are ${inUse.length - maxListed} more.`)
      lines.push(
        "Troupe never assigns a router's address, and a node's only on request or if no other address is free.",
      )
      lines.push(`To keep an address from being assigned, list it in the annotation ${excludeAnnotation}.`)
      yield { object, field: "addresses", text: lines.join("\n") }
    }

    const outside = excluded.find(
      (prefix) => !contains(blocks, prefix.address) && !blocks.some(({ address }) => prefixContains(prefix, address)),
    )
    if (outside !== undefined)
      yield {
        object,
        field: "metadata.annotations",
        text: `${excludeAnnotation} lists ${outside.text}, which is not in this pool`,
      }
  }
}
