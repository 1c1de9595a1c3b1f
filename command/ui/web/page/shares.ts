import { splitService } from "../../model/parts.ts"
import { html } from "htm/preact"
import type { ServiceModel } from "../../model/view-model.ts"

interface Portion {
  /** The number of addresses that the node announces. */
  count: number
  /** The same, but an address that n nodes announce counts 1/n. */
  weight: number
}

/** A node's part of the addresses. */
export type Share = Readonly<Record<"layer2" | "bgp", Portion>>

export const createShare = (): Share => ({ layer2: { count: 0, weight: 0 }, bgp: { count: 0, weight: 0 } })

/** Returns the share of each node that announces an address. An address that Services share counts once. */
export function computeShares(services: readonly ServiceModel[]): ReadonlyMap<string, Share> {
  const shares = new Map<string, Share>()
  for (const protocol of ["layer2", "bgp"] as const) {
    const announcers = new Map<string, readonly string[]>()
    for (const service of services.flatMap(splitService))
      if (service[protocol].length > 0) for (const ip of service.addresses) announcers.set(ip, service[protocol])
    for (const nodes of announcers.values())
      for (const node of nodes) {
        const share = shares.get(node) ?? createShare()
        share[protocol].count++
        share[protocol].weight += 1 / nodes.length
        shares.set(node, share)
      }
  }
  return shares
}

/** Draws a share. The bar is full at `maxWeight`. */
export function ShareBar({ share, maxWeight }: { readonly share: Share; readonly maxWeight: number }) {
  const width = ({ weight }: Portion) => ({ width: `${(100 * weight) / (maxWeight || 1)}%` })
  return html`<span class="share" aria-hidden="true">
    <i class="layer2" style=${width(share.layer2)}></i><i class="bgp" style=${width(share.bgp)}></i>
  </span>`
}
