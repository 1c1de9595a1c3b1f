import { asNumber, getObjectAt, parseJson } from "../../common/json.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { decodeJson, type SourceRequest } from "../../config/address-source/exchange.ts"
import {
  type AddressSource,
  joinHosts,
  learnedAnnotation,
  type SourceStatus,
} from "../../config/address-source/source.ts"
import type { StoredPool } from "../../config/address-source/store.ts"
import { hostBitsAnnotation, parseAddressRange, replacedAnnotation } from "../../config/pools.ts"
import { sourceStatusSchema } from "../../config/resources/address-source.ts"
import { parsePrefix } from "../../protocols/prefix.ts"
import type { Verdict } from "../verdict.ts"
import { planHandover } from "./handover.ts"
import type { PoolBlock, SourceInput, SourceTimers } from "./input.ts"
import { compareLeases, planLeases } from "./leases.ts"
import { delayMoves, findAllowedRanges } from "./placement.ts"
import { choosePrefix, findRouterLoss, omitForeignRouters } from "./prefix.ts"
import type { SourceReason } from "./reasons.ts"
import { isGone, minSilenceMs } from "./trust.ts"

export interface SourcePlan {
  /** Absent while there is no address. Write it before `request`: a speaker releases each lease that the request lacks. */
  readonly pool: StoredPool | undefined
  readonly request: SourceRequest
  readonly status: SourceStatus
  readonly timers: SourceTimers
  /** The leases to which the server has given another address. */
  readonly moves: readonly { readonly from: string; readonly to: string }[]
}

/** Returns what a pool records of its source. It is written together with the addresses, so it outranks the source's status. */
export const readLearned = (pool: Pick<StoredPool, "annotations"> | undefined): SourceStatus | undefined =>
  decodeJson(sourceStatusSchema, pool?.annotations?.[learnedAnnotation])

/** Returns true if the pool's record has a later version than 1, which is that of a record without one. */
export const hasNewerRecord = (pool: Pick<StoredPool, "annotations"> | undefined): boolean =>
  asNumber(getObjectAt(parseJson(pool?.annotations?.[learnedAnnotation] ?? ""))["version"]) > 1

/** Decides what a source's pool contains, and what its speaker asks for. No failure of the network takes an address away. */
export function planSource(given: SourceInput): Verdict<SourcePlan, SourceReason> {
  const { source, pools } = given
  const { name, spec } = source
  const stored = pools.find((pool) => pool.name === name)
  const learned = readLearned(stored) ?? given.status

  const heard = { ...given, report: omitForeignRouters(given) }
  const { report, move } = delayMoves(heard, learned)
  const input = { ...given, report }
  const within = findAllowedRanges(input, learned)
  const blocks = [source.template, ...pools.filter((pool) => pool !== stored)].flatMap(listBlocks)

  const reasons: SourceReason[] = []
  if (report === undefined) reasons.push({ kind: "no-report" })
  else if (report.interfaceError !== undefined) reasons.push({ kind: "no-interface", error: report.interfaceError })
  const dhcp = spec.dhcp && planLeases(input, learned.leases ?? [], blocks, within, reasons)
  const prefix = choosePrefix(input, learned, blocks, within, reasons)
  const leases = dhcp?.leases ?? []

  const routerLostMs = findRouterLoss(input)
  const routerGone = isGone(routerLostMs, minSilenceMs, input.nowMs)
  const isHeard =
    prefix !== undefined && report?.prefix === prefix.prefix && !report.prefixProblem && !report.interfaceError
  const heardBy = isHeard
    ? { node: report.node, subnets: report.subnets ?? [] }
    : input.lastRequest?.routerPrefix?.heardBy

  const request = omitUndefined<SourceRequest>({
    name,
    nodeSelectors: spec.nodeSelectors ?? [],
    interface: spec.interface,
    // For IPv4, the speaker's default is its own subnets.
    within: within
      .filter((range) => range.family === "ipv6" || source.within.includes(range))
      .map(({ text }) => text)
      .concat(dhcp?.newSubnets ?? []),
    dhcp: dhcp?.request,
    routerPrefix: source.hosts && {
      length: source.hosts.prefixLength,
      ...prefix,
      routerGone,
      ...(heardBy && { heardBy }),
    },
  })
  const { failedNodes, turn } = planHandover(input, request, dhcp?.isOverdue === true)

  const pool = buildPool(source, { leases, ...prefix })
  const moves = leases.flatMap(({ slot, address: to }) => {
    const from = learned.leases?.find((lease) => lease.slot === slot)?.address ?? to
    return from === to ? [] : { from, to }
  })
  const decision = {
    pool: pool && { ...pool, resourceVersion: stored?.resourceVersion },
    request: { ...request, failedNodes },
    status: omitUndefined<SourceStatus>({ node: report?.node, leases: dhcp && leases, ...prefix }),
    timers: { ...dhcp?.timers, routerLostMs, move, turn },
    moves,
  }
  return { decision, reasons }
}

const listBlocks = ({ name, spec }: StoredPool): readonly PoolBlock[] =>
  spec.addresses
    .map(parseAddressRange)
    .flatMap((range) => (range.ok ? range.value : []))
    .map((block) => ({ ...block, pool: name }))

/** Returns the pool of a source with these leases and this prefix, or undefined if it would have no address. */
export function buildPool({ template, hosts, spec }: AddressSource, learned: SourceStatus): StoredPool | undefined {
  const leases = (spec.dhcp ? (learned.leases ?? []) : []).map(({ slot, address, previous, server }) => ({
    slot,
    address,
    previous,
    server,
  }))
  const prefix = parsePrefix(learned.prefix ?? "")
  const addresses = [
    ...template.spec.addresses,
    ...leases.toSorted(compareLeases).map(({ address }) => `${address}/32`),
    ...(hosts && prefix ? [joinHosts(prefix, hosts).join("-")] : []),
  ]
  if (addresses.length === 0) return undefined
  const annotations = omitUndefined<Record<string, string>>({
    ...(hosts && { [hostBitsAnnotation]: `ipv6=${128 - hosts.prefixLength}` }),
    ...template.annotations,
    [learnedAnnotation]: JSON.stringify({ leases, prefix: learned.prefix, router: learned.router }),
    [replacedAnnotation]:
      leases.flatMap(({ previous, address }) => (previous ? `${previous}=${address}` : [])).join(",") || undefined,
  })
  return { ...template, annotations, spec: { ...template.spec, addresses } }
}
