import type { ServiceKey } from "../../config/objects.ts"
import type { Pool } from "../../config/snapshot.ts"
import { type Ip, ipToNumber } from "../../protocols/ip.ts"
import { type Claim, describeClaim, findStrongest } from "./claim.ts"
import { findPool } from "./pool-index.ts"
import type { RetentionTable } from "./retention-table.ts"

/** The winning claim on an address of a pool that no Service uses. */
export interface OpenClaim extends Claim {
  readonly address: Ip
  readonly pool: string
}

/** Lists the open claims in the order of their addresses. `shown` has the addresses of each Service. */
export function listOpenClaims(
  pools: ReadonlyMap<string, Pool>,
  retention: RetentionTable,
  shown: ReadonlyMap<ServiceKey, readonly string[]>,
): readonly OpenClaim[] {
  const used = new Set([...shown.values()].flat())
  const reserved = [...pools.values()].flatMap(({ reservations = [] }) => [...reservations].map(([address]) => address))
  return [...new Set([...reserved, ...retention.byAddress.keys()])]
    .flatMap((address) => {
      const pool = findPool(pools, [address])
      if (pool === undefined || used.has(address)) return []
      const [service] = pool.reservations?.get(address) ?? []
      // The records are saved a second late, so an awaited Service may have moved since.
      const recorded = (retention.byAddress.get(address) ?? []).filter(
        (claim) => claim.kind !== "awaited" || !shown.get(claim.service)?.length,
      )
      const claim = findStrongest<Claim>(
        service === undefined ? recorded : [{ kind: "reserved", service }, ...recorded],
      )
      return claim ? { address, pool: pool.name, kind: claim.kind, service: claim.service } : []
    })
    .sort((a, b) => Number(ipToNumber(a.address) - ipToNumber(b.address)))
}

/** Describes the first `limit` claims, each in a line, and counts the rest. */
export const describeOpenClaims = (claims: readonly OpenClaim[], limit: number): readonly string[] => [
  ...claims.slice(0, limit).map((claim) => `${claim.address} in pool ${claim.pool} is ${describeClaim(claim)}`),
  ...(claims.length > limit ? [`${claims.length - limit} more addresses are reserved, awaited or retained`] : []),
]
