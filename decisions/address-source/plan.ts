import { hash } from "node:crypto"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { formatTimestamp } from "../../common/timestamp.ts"
import { decodeJson, type SourceReport, type SourceRequest } from "../../config/address-source/exchange.ts"
import {
  type AddressSource,
  completeWithin,
  joinHosts,
  learnedAnnotation,
  parsePrefixes,
  type SourceLease,
  type SourceStatus,
} from "../../config/address-source/source.ts"
import type { StoredPool } from "../../config/address-source/store.ts"
import type { ParsedService } from "../../config/objects.ts"
import { hostBitsAnnotation, parseAddressRange, replacedAnnotation } from "../../config/pools.ts"
import { sourceDefaults, sourceStatusSchema } from "../../config/resources/address-source.ts"
import { checkAddress } from "../../protocols/dhcp/client.ts"
import { formatMac } from "../../protocols/ethernet/mac.ts"
import { getPrefixBounds } from "../../protocols/ip-range.ts"
import { type Ip, ipToNumber, parseIp } from "../../protocols/ip.ts"
import { isPrefixAllowed } from "../../protocols/ndp/prefix-tracker.ts"
import { parsePrefix, type Prefix, toEnclosingPrefix } from "../../protocols/prefix.ts"
import { getRequestedIps, parseCurrentAddresses } from "../allocation/request.ts"
import type { Verdict } from "../verdict.ts"
import { getHostname, isWaitingFor } from "./demand.ts"
import type { SourceReason } from "./reasons.ts"

export interface SourceInput {
  readonly source: AddressSource
  readonly status: SourceStatus
  /** All pools. One with the source's name must be the source's own. */
  readonly pools: readonly StoredPool[]
  readonly report: SourceReport | undefined
  /** The LoadBalancer Services, sorted by key. */
  readonly services: readonly ParsedService[]
  readonly retained: readonly Ip[]
  /** The addresses of nodes and routers. */
  readonly hosts: readonly Ip[]
  readonly clusterId: string
  readonly namespace: string
  /** If false, surplus leases stay. */
  readonly mayShrink: boolean
  /** Unix milliseconds. */
  readonly nowMs: number
}

export interface SourcePlan {
  /** Absent while there is no address. Write it before `request`: a speaker releases each lease that the request lacks. */
  readonly pool: StoredPool | undefined
  readonly request: SourceRequest
  readonly status: SourceStatus
  readonly hasSurplus: boolean
  /** The leases to which the server has given another address. */
  readonly moves: readonly { readonly from: string; readonly to: string }[]
}

/** The lease's `chaddr`: locally administered, and never a node's own, to which servers would give the node's address. */
function deriveLeaseMac(identity: string, source: string, slot: number): string {
  return formatMac(Uint8Array.of(2, ...hash("sha256", `${identity}/${source}/${slot}`, "buffer").subarray(0, 5)))
}

/** Returns what a pool records of its source. It is written together with the addresses, so it outranks the source's status. */
export const readLearned = (pool: Pick<StoredPool, "annotations"> | undefined): SourceStatus | undefined =>
  decodeJson(sourceStatusSchema, pool?.annotations?.[learnedAnnotation])

/** Decides what a source's pool contains, and what its speaker asks for. No failure of the network takes an address away. */
export function planSource(input: SourceInput): Verdict<SourcePlan, SourceReason> {
  const { source, pools, report } = input
  const { name, spec } = source
  const stored = pools.find((pool) => pool.name === name)
  const learned = readLearned(stored) ?? input.status
  const ranges = [source.template, ...pools.filter((pool) => pool !== stored)].flatMap((pool) => pool.spec.addresses)
  const blocks = ranges.map(parseAddressRange).flatMap((range) => (range.ok ? range.value : []))
  const reasons: SourceReason[] = []
  if (report === undefined) reasons.push({ kind: "no-report" })
  else if (report.interfaceError !== undefined) reasons.push({ kind: "no-interface", error: report.interfaceError })
  const dhcp = spec.dhcp && planLeases(input, learned.leases ?? [], blocks, reasons)
  const prefix = choosePrefix(input, learned, blocks, reasons)
  const leases = dhcp?.leases ?? []
  const request = omitUndefined<SourceRequest>({
    name,
    nodeSelectors: spec.nodeSelectors ?? [],
    interface: spec.interface,
    within: source.within.map(({ text }) => text),
    dhcp: dhcp?.request,
    routerPrefix: source.hosts && { length: source.hosts.prefixLength, ...prefix },
  })
  const pool = buildPool(source, { leases, ...prefix })
  const moves = leases.flatMap(({ slot, address: to }) => {
    const from = learned.leases?.find((lease) => lease.slot === slot)?.address ?? to
    return from === to ? [] : { from, to }
  })
  const decision = {
    pool: pool && { ...pool, resourceVersion: stored?.resourceVersion },
    request,
    status: omitUndefined<SourceStatus>({ node: report?.node, leases: dhcp && leases, ...prefix }),
    hasSurplus: dhcp?.hasSurplus ?? false,
    moves,
  }
  return { decision, reasons }
}

function planLeases(
  input: SourceInput,
  known: readonly SourceLease[],
  blocks: readonly Prefix[],
  reasons: SourceReason[],
) {
  const { source, report, services } = input
  const { spare = sourceDefaults.spare, maximum = sourceDefaults.maximum, ...dhcp } = source.spec.dhcp ?? {}
  const getMac = (slot: number) =>
    deriveLeaseMac(dhcp.identity ?? input.clusterId, `${input.namespace}/${source.name}`, slot)
  const users = new Map<string, ParsedService>()
  for (const service of services.toReversed()) for (const ip of parseCurrentAddresses(service)) users.set(ip, service)
  const needed = new Set<string>([...users.keys(), ...services.flatMap(getRequestedIps), ...input.retained])
  const free = known.filter(({ address, previous = "" }) => !needed.has(address) && !needed.has(previous))
  const waiting = services.filter((service) => isWaitingFor(source.pool, service)).length
  // A pool without addresses is invalid.
  const count = Math.max(1, Math.min(maximum, known.length - free.length + waiting + spare))
  // The allocator takes the lowest free address, so the highest ones go.
  const surplus = free
    .sort((a, b) => toNumber(b.address) - toNumber(a.address))
    .slice(0, Math.max(0, known.length - count))
  const held = new Map(
    known.filter((lease) => !input.mayShrink || !surplus.includes(lease)).map((lease) => [lease.slot, lease]),
  )
  const slots = new Set(held.keys())
  for (let slot = 0; slots.size < count; slot++) slots.add(slot)

  const servers = dhcp.servers?.length ? dhcp.servers : [...new Set(known.map(({ server }) => server))]
  const taken = [...blocks, ...input.hosts.map((ip) => toEnclosingPrefix(ip, 32))].filter(
    ({ family }) => family === "ipv4",
  )
  // Only the speaker knows the subnets of its interface.
  const limits = { within: completeWithin(source.within, parsePrefixes(["0.0.0.0/0"])), taken }
  const wanted = [...slots]
    .sort((a, b) => a - b)
    .map((slot) => {
      const mac = getMac(slot)
      const {
        address: text = "",
        server: serverText = "",
        expiresMs,
        problem,
      } = report?.leases.find((lease) => lease.mac === mac) ?? {}
      const [address, server, before] = [parseIp(text), parseIp(serverText), held.get(slot)]
      if (address !== undefined && server !== undefined && (servers.length === 0 || servers.includes(server))) {
        const isHeld = held.values().some((lease) => lease.address === address)
        const refusal = isHeld ? "taken" : address.includes(":") ? "outside" : checkAddress(limits, address)
        if (address === before?.address) held.set(slot, { ...before, server })
        else if (refusal === undefined)
          held.set(slot, omitUndefined<SourceLease>({ slot, address, previous: before?.address, server }))
        else reasons.push({ kind: "not-leased", problem: { kind: refusal, address, server } })
      }
      const lease = held.get(slot)
      if (lease === undefined) {
        if (problem !== undefined) reasons.push({ kind: "not-leased", problem })
        return { mac }
      }
      const written = input.status.leases?.find((other) => other.address === lease.address)?.expires
      const expires = address === lease.address && expiresMs !== undefined ? formatTimestamp(expiresMs) : written
      if (problem !== undefined) reasons.push({ kind: "not-renewed", address: lease.address, problem })
      else if (expires === undefined) reasons.push({ kind: "unconfirmed" })
      else if (Date.parse(expires) < input.nowMs) reasons.push({ kind: "expired", address: lease.address, expires })
      const user = users.get(lease.address)
      const hostname = user && getHostname(user)
      return omitUndefined<{ mac: string; lease?: SourceLease }>({
        mac,
        lease: omitUndefined<SourceLease>({ ...lease, mac, hostname, expires }),
      })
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
  return { leases, request, hasSurplus: surplus.length > 0 && !input.mayShrink }
}

const toNumber = (address: string) => Number(ipToNumber(parseIp(address) ?? ("::" as Ip)))

function choosePrefix(
  { source: { hosts, within }, report }: SourceInput,
  learned: SourceStatus,
  blocks: readonly Prefix[],
  reasons: SourceReason[],
): { readonly prefix: string; readonly router: string } | undefined {
  if (hosts === undefined) return undefined
  const [offered, router] = [parsePrefix(report?.prefix ?? ""), parseIp(report?.router ?? "")]
  if (offered !== undefined && router !== undefined) {
    const [first = 0n, last = 0n] = joinHosts(offered, hosts).map(ipToNumber)
    const isTaken = blocks
      .filter(({ family }) => family === "ipv6")
      .map(getPrefixBounds)
      .some((bounds) => bounds.first <= last && first <= bounds.last)
    const isAllowed = isPrefixAllowed({ length: hosts.prefixLength, within: completeWithin(within, []) }, offered)
    if (isAllowed && !isTaken && offered.family === "ipv6") return { prefix: offered.text, router }
    reasons.push({ kind: "prefix-refused", prefix: offered.text, router, cause: isTaken ? "taken" : "outside" })
  }
  const known = parsePrefix(learned.prefix ?? "")
  if (known === undefined || learned.router === undefined) return void reasons.push({ kind: "no-prefix" })
  return { prefix: toEnclosingPrefix(known.address, hosts.prefixLength).text, router: learned.router }
}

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
    ...leases.toSorted((a, b) => toNumber(a.address) - toNumber(b.address)).map(({ address }) => `${address}/32`),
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
