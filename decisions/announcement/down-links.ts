import { type DownLinks, hashName } from "../../cluster/node-meta.ts"
import type { Ip } from "../../protocols/ip.ts"
import { parsePrefix, prefixContains } from "../../protocols/prefix.ts"
import type { ClusterView } from "./cluster-view.ts"
import { listAllPools } from "../api-address/service.ts"

/**
 * Filters this node's failed links to those that matter for layer 2: interfaces that appear in an L2Advertisement, and subnets
 * that overlap a pool. Returns undefined if nothing remains.
 */
export function selectDownLinks(
  failedLinks: {
    readonly interfaces: readonly string[]
    readonly subnets: DownLinks["subnets"]
  },
  clusterState: ClusterView,
): DownLinks | undefined {
  const interfaces = failedLinks.interfaces.filter((name) => clusterState.interfaces?.has(name)).map(hashName)
  const subnets = failedLinks.subnets.filter((subnet) => {
    const prefix = parsePrefix(subnet.prefix)
    const blocks = listAllPools(clusterState).flatMap((pool) => pool.blocks)
    return (
      prefix && blocks.some((block) => prefixContains(prefix, block.address) || prefixContains(block, prefix.address))
    )
  })
  return interfaces.length + subnets.length === 0 ? undefined : { interfaces, subnets }
}

/** Returns true if a node has lost its link to the network of `ip`. */
export function isLinkDown(
  ip: Ip,
  /** The interfaces that the L2Advertisements allow. */
  interfaces: "all" | readonly string[],
  down: DownLinks,
): boolean {
  const tags = interfaces === "all" ? undefined : interfaces.map(hashName)
  if (tags?.every((tag) => down.interfaces.includes(tag)) === true) return true
  return down.subnets.some((subnet) => {
    const prefix = parsePrefix(subnet.prefix)
    return prefix !== undefined && prefixContains(prefix, ip) && tags?.includes(subnet.interface) !== false
  })
}
