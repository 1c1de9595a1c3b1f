import { omitUndefined } from "../common/omit-undefined.ts"
import { type Ip, parseIp } from "../protocols/ip.ts"
import {
  type AddressRecord,
  formatAddressRecord,
  formatAddressRecords,
  parseAddressRecords,
} from "./address-records.ts"
import type { ConfigMapData } from "./config-map-store.ts"
import type { ServiceKey } from "./objects.ts"

/*
 * The claims in the keys of the ConfigMap of address records. `assignments` has each Service's newest claim, and `displaced` its
 * displaced one. `claims` has what those lines have no room for, one address in each line:
 *
 *   default/web 192.0.2.1 retained 2026-01-01T00:00:00.000Z
 *   default/web 192.0.2.2 noted 2026-01-01T00:00:00.000Z
 *   default/web 192.0.2.3 request 9f86d081
 *   default/web 192.0.2.4 request none:60303ae2
 */

/** Addresses that a Service has, or that it has left together. `decisions/allocation/claim.ts` explains the causes. */
export interface StoredClaim {
  readonly cause: "held" | "awaited" | "displaced" | "retained" | "noted"
  readonly addresses: readonly Ip[]
  /** In Unix milliseconds. 0 while the Service holds the addresses. */
  readonly sinceMs: number
  /** A digest of the request under which the Service had the addresses, if that is known. */
  readonly request?: string
  /** Set for a retained claim that was awaited. */
  readonly isAwaited?: true
  /** See `AddressRetention`. It is not saved. */
  readonly peak?: number
}

/** The claims of each Service, newest first. */
export type StoredClaims = ReadonlyMap<ServiceKey, readonly StoredClaim[]>

const linePattern = /^(\S+) (\S+) (retained|noted|request) (\S+)$/

const toRecord = ({ cause, addresses, sinceMs, isAwaited }: StoredClaim): AddressRecord =>
  cause === "held"
    ? { addresses }
    : omitUndefined({ addresses, releasedAtMs: sinceMs, isAwaited: cause === "awaited" || isAwaited || undefined })

const formatLines = (key: ServiceKey, { cause, addresses, sinceMs }: StoredClaim): string =>
  addresses.map((ip) => `${key} ${ip} ${cause} ${new Date(sinceMs).toISOString()}\n`).join("")

/** Returns the room that a claim takes, apart from its request. `index` is its place among its Service's claims. */
export function countClaimBytes(key: ServiceKey, claim: StoredClaim, index: number): number {
  const lines = Number(index === 0) + Number(claim.cause === "displaced")
  return lines > 0 ? lines * formatAddressRecord(key, toRecord(claim)).length : formatLines(key, claim).length
}

/** Reads all claims. Never throws. */
export function parseStoredClaims({ assignments = "", displaced = "", claims = "" }: ConfigMapData = {}): StoredClaims {
  const found = new Map<ServiceKey, StoredClaim[]>()
  const add = (key: ServiceKey, claim: StoredClaim) => found.set(key, [...(found.get(key) ?? []), claim])
  const lost = parseAddressRecords(displaced).records
  for (const [key, { addresses, releasedAtMs, isAwaited }] of parseAddressRecords(assignments).records)
    if (releasedAtMs === undefined) add(key, { cause: "held", addresses, sinceMs: 0 })
    else {
      const rest = addresses.filter((ip) => !lost.get(key)?.addresses.includes(ip))
      add(key, { cause: isAwaited ? "awaited" : "retained", addresses: rest, sinceMs: releasedAtMs })
    }
  for (const [key, { addresses, releasedAtMs = 0 }] of lost)
    add(key, { cause: "displaced", addresses, sinceMs: releasedAtMs })

  for (const line of claims.split("\n")) {
    const [, key = "", text = "", cause, value = ""] = linePattern.exec(line) ?? []
    const [address, sinceMs, own] = [parseIp(text), Date.parse(value), found.get(key)]
    // Removing a Service's line from `assignments` ends these claims too.
    if (address === undefined || own === undefined) continue
    if (cause === "request")
      found.set(
        key,
        own.map((claim) => (claim.addresses.includes(address) ? { ...claim, request: value } : claim)),
      )
    else if ((cause === "retained" || cause === "noted") && !Number.isNaN(sinceMs)) {
      const last = own.at(-1)
      if (last?.cause === cause && last.sinceMs === sinceMs)
        own[own.length - 1] = { ...last, addresses: [...last.addresses, address] }
      else own.push({ cause, addresses: [address], sinceMs })
    }
  }
  return found
}

/**
 * Returns the text of the three keys, each with its most important lines first. What this release does not know of `stored` stays.
 * `needsRequest` tells the addresses whose request is worth a line although they are not displaced.
 */
export function formatStoredClaims(all: StoredClaims, stored: ConfigMapData, needsRequest: (address: Ip) => boolean) {
  const [records, lost] = [new Map<ServiceKey, AddressRecord>(), new Map<ServiceKey, AddressRecord>()]
  const requests: string[] = []
  const others: string[] = []
  for (const [key, claims] of all)
    for (const [index, claim] of claims.entries()) {
      const {
        cause,
        addresses: [address],
        request,
      } = claim
      if (cause === "displaced") lost.set(key, toRecord(claim))
      if (index === 0) records.set(key, toRecord(claim))
      else if (cause === "retained" || cause === "noted") others.push(formatLines(key, claim))
      if (address && request && cause !== "retained" && (cause === "displaced" || claim.addresses.some(needsRequest)))
        requests.push(`${key} ${address} request ${request}\n`)
    }
  const foreign = (stored["claims"] ?? "").split("\n").filter((line) => line !== "" && !linePattern.test(line))
  return {
    records,
    displaced: formatAddressRecords(lost, parseAddressRecords(stored["displaced"] ?? "").unknown),
    claims: [...foreign.map((line) => `${line}\n`), ...requests, ...others].join(""),
  }
}
