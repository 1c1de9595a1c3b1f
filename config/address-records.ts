import { omitUndefined } from "../common/omit-undefined.ts"
import { type Ip, parseIp } from "../protocols/ip.ts"
import type { ServiceKey } from "./objects.ts"

/**
 * The ConfigMap that records each Service's addresses, under the key `assignments`. The key `retention` says how long a released
 * address stays reserved for its Service.
 */
export const retentionConfigMap = "troupe-address-retention"

/** The size limit for the ConfigMap's list of Services and their addresses. Kubernetes allows at most 1 MiB per ConfigMap. */
export const maxRecordBytes = 900_000

/** A record of the addresses that are assigned to a Service, or were last assigned to it. */
export interface AddressRecord {
  /** The addresses to give back to the Service, in order of preference. There is normally at most one per IP family. */
  readonly addresses: readonly Ip[]
  /** When the Service released the addresses, in Unix milliseconds. Absent while it holds them. */
  readonly releasedAtMs?: number
  /**
   * Set if the Service is missing, but nobody saw it release the addresses, as during a restore. `releasedAtMs` is then the time
   * since which it has been awaited.
   */
  readonly isAwaited?: true
}

const awaitedPrefix = "awaited:"

/** The current or last addresses of each Service, by the Service's `namespace/name`. */
export type AddressRecords = ReadonlyMap<ServiceKey, AddressRecord>

/**
 * Formats a record as one line: `default/web 192.0.2.1,2001:db8::1 2026-01-01T00:00:00.000Z`. The time of an awaited Service
 * begins with `awaited:`.
 */
export function formatAddressRecord(serviceKey: ServiceKey, record: AddressRecord): string {
  const { addresses, releasedAtMs, isAwaited } = record
  const prefix = isAwaited ? awaitedPrefix : ""
  const releasedAt = releasedAtMs === undefined ? "" : ` ${prefix}${new Date(releasedAtMs).toISOString()}`
  return `${serviceKey} ${addresses.join(",")}${releasedAt}\n`
}

/** Formats the current or last addresses of each Service as text: one line per Service, in sorted order. */
export const formatAddressRecords = (records: AddressRecords): string =>
  Array.from(records, ([key, record]) => formatAddressRecord(key, record))
    .sort()
    .join("")

/** Parses the output of `formatAddressRecords`, skipping blank lines and `#` comments. Line numbers start at 1. Never throws. */
export function parseAddressRecords(text: string): {
  records: AddressRecords
  invalidLines: readonly number[]
} {
  const records = new Map<ServiceKey, AddressRecord>()
  const invalidLines: number[] = []
  for (const [index, line] of text.split("\n").entries()) {
    const [key = "", list = "", time, ...extra] = line.trim().split(/\s+/)
    if (key === "" || key.startsWith("#")) continue
    const addresses = list.split(",").map((address) => parseIp(address))
    const isAwaited = time?.startsWith(awaitedPrefix) || undefined
    const releasedAtMs =
      time === undefined ? undefined : Date.parse(isAwaited ? time.slice(awaitedPrefix.length) : time)
    const isWellFormed = /^[a-z0-9-]{1,63}\/[a-z0-9-]{1,63}$/.test(key) && addresses.length <= 4 && extra.length === 0
    if (isWellFormed && !Number.isNaN(releasedAtMs) && addresses.every((address) => address !== undefined))
      records.set(key, omitUndefined({ addresses, releasedAtMs, isAwaited }))
    else invalidLines.push(index + 1)
  }
  return { records, invalidLines }
}
