import type { SourceReport } from "../../config/address-source/exchange.ts"
import { completeWithin, joinHosts, type SourceStatus } from "../../config/address-source/source.ts"
import { getPrefixBounds } from "../../protocols/ip-range.ts"
import { ipToNumber, parseIp } from "../../protocols/ip.ts"
import { isPrefixAllowed } from "../../protocols/ndp/prefix-tracker.ts"
import { parsePrefix, type Prefix, toEnclosingPrefix } from "../../protocols/prefix.ts"
import type { PoolBlock, SourceInput } from "./input.ts"
import type { SourceReason } from "./reasons.ts"
import { hasOneSegment } from "./trust.ts"

/** Returns the report without what a speaker in another segment hears. The job can pass there while the router reboots. */
export function omitForeignRouters(input: SourceInput): SourceReport | undefined {
  const { source, report, nodes, lastRequest } = input
  const { prefix = "", router = "", length = 0, heardBy } = lastRequest?.routerPrefix ?? {}
  const known = parsePrefix(prefix)
  if (!report || !known || !heardBy || (report.prefix === prefix && !report.prefixProblem)) return report
  const isMoveWanted =
    !isPrefixAllowed({ length, within: completeWithin(source.within, []) }, known) ||
    !nodes.some(({ name }) => name === heardBy.node)
  // Without IPv4, segments cannot be told apart.
  const isNear =
    heardBy.subnets.length === 0 ||
    report.node === heardBy.node ||
    heardBy.subnets.some((subnet) => report.subnets?.includes(subnet))
  if (isMoveWanted || isNear || hasOneSegment(input)) return report
  return { ...report, prefix, router, prefixProblem: "silent", advertised: [] }
}

/** Returns the prefix of the pool. Adds to `reasons`. */
export function choosePrefix(
  { source: { hosts }, report }: SourceInput,
  learned: SourceStatus,
  blocks: readonly PoolBlock[],
  within: readonly Prefix[],
  reasons: SourceReason[],
): { readonly prefix: string; readonly router: string } | undefined {
  if (hosts === undefined) return undefined
  const allowed = within.filter(({ family }) => family === "ipv6")
  const limits = { within: allowed.map(({ text }) => text) }

  const { prefixProblem, advertised = [] } = report ?? {}
  // A new router with the same prefix harms no address.
  const isServed = advertised.some(({ prefix, refusal }) => prefix === report?.prefix && refusal === undefined)
  if (prefixProblem === "silent" && report?.router !== undefined && !isServed)
    reasons.push({ kind: "router-silent", router: report.router, advertised, ...limits })
  else if (advertised.length > 0 && !isServed) reasons.push({ kind: "prefix-refused", advertised, ...limits })

  const offered = parsePrefix(report?.prefix ?? "")
  const router = parseIp(report?.router ?? "")
  if (offered !== undefined && router !== undefined) {
    const [first = 0n, last = 0n] = joinHosts(offered, hosts).map(ipToNumber)
    const taken = blocks.find((block) => {
      const bounds = getPrefixBounds(block)
      return block.family === "ipv6" && bounds.first <= last && first <= bounds.last
    })
    const found = { prefix: offered.text, router }
    if (taken !== undefined) reasons.push({ kind: "prefix-taken", ...found, pool: taken.pool })
    else if (isPrefixAllowed({ length: hosts.prefixLength, within: allowed }, offered)) return found
    else reasons.push({ kind: "prefix-refused", advertised: [{ ...found, refusal: "outside" }], ...limits })
  }

  const known = parsePrefix(learned.prefix ?? "")
  if (known === undefined || learned.router === undefined) return void reasons.push({ kind: "no-prefix" })
  return { prefix: toEnclosingPrefix(known.address, hosts.prefixLength).text, router: learned.router }
}

/** Returns since when another router advertises in place of the known one. A node that hears neither changes nothing. */
export function findRouterLoss({ report, timers, nowMs }: SourceInput): number | undefined {
  if (report?.interfaceError !== undefined) return timers.routerLostMs
  if (report?.prefixProblem !== "silent") return undefined
  return timers.routerLostMs ?? (report.advertised?.some(({ refusal }) => refusal === undefined) ? nowMs : undefined)
}
