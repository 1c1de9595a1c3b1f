import { isDeepStrictEqual } from "node:util"
import { getPrefixBounds } from "../protocols/ip-range.ts"
import { prefixContains } from "../protocols/prefix.ts"
import type { BGPAdvertisement, ConfigSnapshot, Pool } from "./snapshot.ts"

/**
 * Returns the pools and L2Advertisements of `current`, with the BGPPeers and routes of `lastValid`.
 *
 * An advertisement stays with the addresses for which it was validated. If it followed the name of a pool, a renamed pool would
 * lose its routes, and a new range could get an aggregate that is larger than itself.
 */
export function withKeptBgp(current: ConfigSnapshot, lastValid: ConfigSnapshot): ConfigSnapshot {
  const advertised = [...lastValid.pools.values()].filter(({ bgpAdvertisements }) => bgpAdvertisements.length > 0)

  function listKept(pool: Pool): readonly BGPAdvertisement[] {
    const same = lastValid.pools.get(pool.name)
    if (same !== undefined && isDeepStrictEqual(same.blocks, pool.blocks)) return same.bgpAdvertisements
    return advertised
      .filter((earlier) => haveCommonAddress(earlier, pool))
      .flatMap(({ bgpAdvertisements, blocks }) => {
        const ranges = blocks.map((block) => ({ family: block.family, ...getPrefixBounds(block) }))
        return bgpAdvertisements.map((kept) => ({ ...kept, ranges }))
      })
  }

  const pools = current.pools.values().map((pool) => ({ ...pool, bgpAdvertisements: listKept(pool) }))
  return { pools: new Map(pools.map((pool) => [pool.name, pool])), peers: lastValid.peers }
}

const haveCommonAddress = (p: Pool, q: Pool): boolean =>
  p.blocks.some((a) => q.blocks.some((b) => prefixContains(a, b.address) || prefixContains(b, a.address)))
