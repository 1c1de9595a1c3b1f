import { hash } from "node:crypto"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { formatTimestamp } from "../../common/timestamp.ts"
import type { ReportedProblem, SourceReport, SourceRequest } from "../../config/address-source/exchange.ts"
import { parsePrefixes, type SourceLease } from "../../config/address-source/source.ts"
import type { ParsedService } from "../../config/objects.ts"
import { sourceDefaults } from "../../config/resources/address-source.ts"
import { checkAddress } from "../../protocols/dhcp/client.ts"
import { formatMac } from "../../protocols/ethernet/mac.ts"
import { type Ip, ipToNumber, parseIp } from "../../protocols/ip.ts"
import { type Prefix, prefixContains, toEnclosingPrefix } from "../../protocols/prefix.ts"
import { getRequestedIps, parseCurrentAddresses } from "../allocation/request.ts"
import { getHostname, isWaitingFor } from "./demand.ts"
import type { PoolBlock, SourceInput, SourceTimers } from "./input.ts"
import type { LeaseProblem, SourceReason } from "./reasons.ts"
import { chooseServers } from "./trust.ts"

interface LeasePlan {
  readonly leases: readonly SourceLease[]
  readonly request: NonNullable<SourceRequest["dhcp"]>
  readonly newSubnets: readonly string[]
  readonly timers: SourceTimers
  /** True if the speaker should have reported a renewal by now. */
  readonly isOverdue: boolean
}

type ReportedLease = SourceReport["leases"][number]

/** What the slots share while they are planned one after the other. */
interface LeasePass {
  readonly input: SourceInput
  /** The leases by slot, including those that this pass has accepted so far. */
  readonly held: Map<number, SourceLease>
  /** The trusted servers. An empty list means all. */
  readonly servers: readonly string[]
  readonly within: readonly Prefix[]
  readonly taken: readonly Prefix[]
  readonly renewedMs: number
  readonly explain: (problem: ReportedProblem) => LeaseProblem
  readonly reasons: SourceReason[]
}

/** A surplus must last this long. The record of a retained address is written a moment after its Service is gone. */
const surplusMs = 30_000
/** A pair leaves about one slot unanswered for each lease. */
const maxSkips = { base: 16, perLease: 2 }
/** A working speaker reports a renewal after one to two thirds of the lease time. */
const overdueFraction = 0.75

/** The lease's `chaddr`: locally administered, and never a node's own, to which servers would give the node's address. */
export function deriveLeaseMac({ source, clusterId, namespace }: SourceInput, slot: number): string {
  const seed = `${source.spec.dhcp?.identity ?? clusterId}/${namespace}/${source.name}/${slot}`
  return formatMac(Uint8Array.of(2, ...hash("sha256", seed, "buffer").subarray(0, 5)))
}

/** Decides which leases the pool has, and which the speaker asks for. Adds to `reasons`. */
export function planLeases(
  input: SourceInput,
  known: readonly SourceLease[],
  blocks: readonly PoolBlock[],
  within: readonly Prefix[],
  reasons: SourceReason[],
): LeasePlan {
  const { source, report, services } = input
  const dhcp = source.spec.dhcp ?? {}
  const skippedSlots = listSkippedSlots(input, known)
  const { kept, slots, surplusSinceMs } = chooseSlots(input, known, skippedSlots, reasons)
  const { servers, newSubnets, silenceMs, timers } = chooseServers(input, known)
  const renewedMs = findLastRenewal(input)
  const taken = [...blocks, ...input.hosts.map((ip) => toEnclosingPrefix(ip, 32))].filter(
    ({ family }) => family === "ipv4",
  )

  const held = new Map(kept.map((lease) => [lease.slot, lease]))
  const explain = (problem: ReportedProblem) => ({ ...explainProblem(problem, input, blocks), servers, silenceMs })
  const pass: LeasePass = { input, held, servers, within, taken, renewedMs, explain, reasons }
  const users = new Map<string, ParsedService>()
  for (const service of services.toReversed()) for (const ip of parseCurrentAddresses(service)) users.set(ip, service)

  const wanted = [...slots]
    .sort((a, b) => a - b)
    .map((slot): { mac: string; lease?: SourceLease } => {
      const mac = deriveLeaseMac(input, slot)
      const reported = report?.leases.find((lease) => lease.mac === mac) ?? { mac }
      acceptLease(pass, slot, reported)

      const lease = held.get(slot)
      if (lease === undefined) {
        if (reported.problem !== undefined) reasons.push({ kind: "not-leased", problem: explain(reported.problem) })
        return { mac }
      }

      const { expires, leaseSeconds } = checkRenewal(pass, lease, reported)
      const user = users.get(lease.address)
      const hostname = user && getHostname(user)
      return { mac, lease: omitUndefined<SourceLease>({ ...lease, mac, hostname, leaseSeconds, expires }) }
    })

  const addresses = new Set(held.values().map(({ address }) => address))
  const leases = wanted
    .flatMap(({ lease }) => lease ?? [])
    .map((lease) =>
      omitUndefined<SourceLease>({
        ...lease,
        previous: addresses.has(lease.previous ?? "") ? undefined : lease.previous,
      }),
    )
  if (leases.length === 0) reasons.push({ kind: "asking" })

  const request = omitUndefined<NonNullable<SourceRequest["dhcp"]>>({
    leases: wanted.map(({ mac, lease }) => omitUndefined({ mac, address: lease?.address, hostname: lease?.hostname })),
    servers,
    taken: taken.map(({ text }) => text),
    sendFromSlotMac: dhcp.sendFromSlotMac,
  })

  const isOverdue = leases.some(
    ({ leaseSeconds }) =>
      leaseSeconds !== undefined && input.nowMs - renewedMs > overdueFraction * leaseSeconds * 1_000,
  )
  return { leases, request, newSubnets, isOverdue, timers: { ...timers, surplusSinceMs, renewedMs, skippedSlots } }
}

/** Puts the reported address into its slot, if a trusted server has granted it and the pool may have it. */
function acceptLease(pass: LeasePass, slot: number, reported: ReportedLease): void {
  const { input, held, servers, within, taken, explain, reasons } = pass
  const address = parseIp(reported.address ?? "")
  const server = parseIp(reported.server ?? "")
  if (address === undefined || server === undefined) return
  if (servers.length > 0 && !servers.includes(server)) return

  const isHeld = held.values().some((lease) => lease.address === address)
  const isTaken = isHeld || input.clusterIps.has(address)
  const refusal = isTaken ? "taken" : address.includes(":") ? "outside" : checkAddress({ within, taken }, address)

  const before = held.get(slot)
  if (address === before?.address) held.set(slot, { ...before, server })
  else if (refusal === undefined)
    held.set(slot, omitUndefined<SourceLease>({ slot, address, previous: before?.address, server }))
  else reasons.push({ kind: "not-leased", problem: explain({ kind: refusal, address, server }) })
}

/** Returns how long a held lease lasts, and adds a reason if its renewal is in doubt. */
function checkRenewal({ input, renewedMs, explain, reasons }: LeasePass, lease: SourceLease, reported: ReportedLease) {
  const { address = "", expiresMs, problem } = reported
  const { expires, leaseSeconds } =
    parseIp(address) === lease.address && expiresMs !== undefined
      ? { expires: formatTimestamp(expiresMs), leaseSeconds: reported.leaseSeconds }
      : (input.status.leases?.find((other) => other.address === lease.address) ?? {})

  // A server that is not trusted, or is in another subnet, may have replaced the one that knows these addresses.
  if (problem?.kind === "unknown-server" || problem?.kind === "outside")
    reasons.push({ kind: "not-leased", problem: explain(problem) })
  if (problem !== undefined) reasons.push({ kind: "not-renewed", address: lease.address, problem: explain(problem) })
  else if (expires === undefined || leaseSeconds === undefined) reasons.push({ kind: "unconfirmed" })
  else if (input.nowMs - renewedMs > leaseSeconds * 1_000)
    reasons.push({ kind: "expired", address: lease.address, expires })
  return { expires, leaseSeconds }
}

const toNumber = (address: string) => Number(ipToNumber(parseIp(address) ?? ("::" as Ip)))

export const compareLeases = (a: Pick<SourceLease, "address">, b: Pick<SourceLease, "address">): number =>
  toNumber(a.address) - toNumber(b.address)

/**
 * Two servers may share the clients by their MACs, and the second one cannot be told from a rogue. So while the trusted server
 * renews a lease, a slot that only another server answers gives way to the next one, which has another MAC.
 */
function listSkippedSlots(input: SourceInput, known: readonly SourceLease[]): readonly number[] {
  const { report, timers } = input
  const skipped = timers.skippedSlots ?? []
  const unserved = (report?.leases ?? []).filter(({ problem }) => problem?.kind === "unknown-server")
  if (unserved.length === 0 || !report?.leases.some(({ address, problem }) => address && !problem)) return skipped
  const macs = new Set(unserved.map(({ mac }) => mac))
  const slots = Array.from({ length: report.leases.length + skipped.length }, (_, slot) => slot).filter(
    (slot) => !known.some((lease) => lease.slot === slot) && macs.has(deriveLeaseMac(input, slot)),
  )
  // The trusted server may just have no address left.
  return [...new Set([...skipped, ...slots])].slice(
    0,
    Math.max(skipped.length, maxSkips.base + maxSkips.perLease * known.length),
  )
}

/** Returns the leases to keep, and the slots to ask for, which include theirs. */
function chooseSlots(
  { source, services, retained, timers, nowMs }: SourceInput,
  known: readonly SourceLease[],
  skipped: readonly number[],
  reasons: SourceReason[],
) {
  const { spare = sourceDefaults.spare, maximum = sourceDefaults.maximum } = source.spec.dhcp ?? {}
  const omit = (leases: readonly SourceLease[], addresses: ReadonlySet<string>) =>
    leases.filter(({ address, previous = "" }) => !addresses.has(address) && !addresses.has(previous))
  const unused = omit(
    known,
    new Set([...services.flatMap(parseCurrentAddresses), ...services.flatMap(getRequestedIps)]),
  )
  const free = omit(unused, new Set(retained))

  const waiting = services.filter((service) => isWaitingFor(source.pool, service)).length
  if (known.length >= maximum && waiting > unused.length) reasons.push({ kind: "full", maximum })

  // A pool without addresses is invalid.
  const countWanted = (stock: number) => Math.max(1, Math.min(maximum, known.length - stock + waiting + spare))
  // The allocator takes the lowest free address, so the highest ones go.
  const surplus = free
    .sort((a, b) => compareLeases(b, a))
    .slice(0, Math.max(0, known.length - countWanted(free.length)))
  const sinceMs = timers.surplusSinceMs ?? nowMs
  const mayShrink = nowMs - sinceMs >= surplusMs
  const kept = known.filter((lease) => !mayShrink || !surplus.includes(lease))

  const slots = new Set(kept.map(({ slot }) => slot))
  // A retained address keeps its lease, but counts as stock. Otherwise, short-lived Services would empty the server's range.
  for (let slot = 0; slots.size < countWanted(unused.length); slot++) if (!skipped.includes(slot)) slots.add(slot)
  return { kept, slots, surplusSinceMs: surplus.length > 0 && !mayShrink ? sinceMs : undefined }
}

/** Returns when a lease's end was last seen to change. The end itself is by the speaker's clock, which may be wrong. */
function findLastRenewal({ status: { leases = [], conditions }, report, timers, nowMs }: SourceInput): number {
  const ends = new Map(report?.leases.map(({ mac, expiresMs }) => [mac, expiresMs && formatTimestamp(expiresMs)]))
  if (leases.length === 0 || leases.some(({ mac = "", expires }) => (ends.get(mac) ?? expires) !== expires))
    return nowMs
  return timers.renewedMs ?? (conditions?.some(({ reason }) => reason === "Expired") ? Number.NEGATIVE_INFINITY : nowMs)
}

/** Adds what only the controller knows. */
function explainProblem(problem: ReportedProblem, input: SourceInput, blocks: readonly PoolBlock[]): LeaseProblem {
  const { source, status, report, nodes } = input
  const ip = parseIp(problem.address ?? "")
  const isLeased = status.leases?.some(({ address }) => address === ip)
  const subnets = parsePrefixes(report?.subnets ?? [])
  return {
    ...problem,
    pool: isLeased ? source.name : blocks.find((block) => ip && prefixContains(block, ip))?.pool,
    within: source.within.filter(({ family }) => family === "ipv4").map(({ text }) => text),
    subnet: subnets.find((subnet) => ip && prefixContains(subnet, ip))?.text,
    hasLeases: (status.leases?.length ?? 0) > 0,
    isOnlyNode: nodes.length === 1,
  }
}
