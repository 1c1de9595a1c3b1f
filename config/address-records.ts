import { isDeepStrictEqual } from "node:util"
import { omitUndefined } from "../common/omit-undefined.ts"
import { err, ok, type Result } from "../common/result.ts"
import { type Ip, parseIp } from "../protocols/ip.ts"
import { maxAdditional, splitAddresses } from "./additional-ips.ts"
import type { ConfigMapData } from "./config-map-store.ts"
import type { ServiceKey } from "./objects.ts"

/**
 * The ConfigMap that records each Service's addresses. A release may add keys, lines and fields, which earlier ones keep.
 *
 * - `assignments`: the current or last addresses of each Service.
 * - `retention`: how long a released address is retained for its Service.
 * - `displaced`: the addresses that Services have lost with their range, in the lines of `assignments`.
 * - `claims`: see `stored-claims.ts`.
 * - `history`: see `address-history.ts`.
 * - `version`: absent or 1. A release that changes the meaning of the above raises it, and earlier ones then do not write.
 */
export const retentionConfigMap = "troupe-address-retention"

/** The size limit for the ConfigMap's list of Services and their addresses. */
export const maxRecordBytes = 900_000
/** The size limit for all keys together. Kubernetes allows at most 1 MiB per ConfigMap. */
export const maxStoredBytes = 1_000_000

/** A record of the addresses that are assigned to a Service, or were last assigned to it. */
export interface AddressRecord {
  /** The addresses to give back to the Service: the main ones, and then any additional ones. */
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

/** A line that this release understands in part, or not at all. */
export interface UnknownLine {
  readonly number: number
  readonly text: string
  /** The Service that the line begins with. */
  readonly key?: ServiceKey
  /** Set if the line is a record, followed by fields such as `name=value` or `name:value`. */
  readonly record?: AddressRecord
}

/** Line numbers start at 1. */
export interface ParsedRecords {
  readonly records: AddressRecords
  readonly unknown: readonly UnknownLine[]
  /** The lines that no release writes: those with control characters, or without a letter or digit. */
  readonly damagedLines: readonly number[]
  /** The first Service that has two different lines. The later one is in `records`. */
  readonly conflict?: { readonly key: ServiceKey; readonly lines: readonly [number, number] }
}

export const isServiceKey = (text: string): boolean => /^[a-z0-9-]{1,63}\/[a-z0-9-]{1,63}$/.test(text)

/** Returns true if a later release has written the ConfigMap in a format that this one must leave alone. */
export const isNewerFormat = (data: ConfigMapData | undefined): boolean => Number(data?.["version"]) > 1

/**
 * Formats a record as one line: `default/web 192.0.2.1,2001:db8::1 2026-01-01T00:00:00.000Z`. The time of an awaited Service
 * begins with `awaited:`. Additional addresses follow in a line that 0.1.0 skips as a comment: `# additional default/web 192.0.2.9`.
 */
export function formatAddressRecord(serviceKey: ServiceKey, record: AddressRecord): string {
  const { addresses, releasedAtMs, isAwaited } = record
  const prefix = isAwaited ? awaitedPrefix : ""
  const releasedAt = releasedAtMs === undefined ? "" : ` ${prefix}${new Date(releasedAtMs).toISOString()}`
  return `${serviceKey} ${splitAddresses(addresses).main.join(",")}${releasedAt}\n${formatAdditional(serviceKey, record)}`
}

function formatAdditional(serviceKey: ServiceKey, { addresses }: AddressRecord): string {
  const { additional } = splitAddresses(addresses)
  return additional.length === 0 ? "" : `# additional ${serviceKey} ${additional.join(",")}\n`
}

/**
 * Formats the records as one line per Service, in sorted order. Unknown lines stay as they are, except a record whose Service has
 * other addresses by now, or none.
 */
export function formatAddressRecords(records: AddressRecords, unknown: readonly UnknownLine[] = []): string {
  const kept = unknown.filter(
    ({ key = "", record }) =>
      !record || isDeepStrictEqual(record.addresses, splitAddresses(records.get(key)?.addresses ?? []).main),
  )
  const written = new Set(kept.map(({ key, record }) => record && key))
  const lines = [...records].map(([key, record]) =>
    (written.has(key) ? formatAdditional : formatAddressRecord)(key, record),
  )
  return [...kept.map(({ text }) => `${text}\n`), ...lines.sort()].join("")
}

/** Parses the output of `formatAddressRecords`, skipping blank lines and other `#` comments. Never throws. */
export function parseAddressRecords(content: string): ParsedRecords {
  const records = new Map<ServiceKey, AddressRecord>()
  const numbers = new Map<ServiceKey, number>()
  const unknown: UnknownLine[] = []
  const damagedLines: number[] = []
  let conflict: ParsedRecords["conflict"]
  for (const [index, line] of content.split(/\r\n?|\n/).entries()) {
    const [number, text] = [index + 1, line.trim()]
    if (text === "" || text.startsWith("#")) continue
    if (/[^\P{Cc}\t]/u.test(text) || !/\w/.test(text)) {
      damagedLines.push(number)
      continue
    }

    const [first = "", ...fields] = text.split(/\s+/)
    const key = isServiceKey(first) ? first : undefined
    const { record, isWhole = false } = (key === undefined ? undefined : parseFields(fields)) ?? {}
    if (!isWhole) unknown.push(omitUndefined({ number, text, key, record }))
    if (key === undefined || record === undefined) continue
    const earlier = numbers.get(key)
    if (earlier !== undefined && !isDeepStrictEqual(records.get(key), record))
      conflict ??= { key, lines: [earlier, number] }
    records.set(key, record)
    numbers.set(key, number)
  }

  for (const [, key = "", list = ""] of content.matchAll(/^[ \t]*# additional[ \t]+(\S+)[ \t]+(\S+)/gm)) {
    const record = records.get(key)
    const more = list.split(",", 2 * maxAdditional).flatMap((text) => parseIp(text) ?? [])
    if (record !== undefined) records.set(key, { ...record, addresses: [...new Set([...record.addresses, ...more])] })
  }
  return omitUndefined({ records, unknown, damagedLines, conflict })
}

function parseFields([list = "", ...rest]: readonly string[]): { record: AddressRecord; isWhole: boolean } | undefined {
  const addresses = list.split(",").map((address) => parseIp(address))
  if (addresses.length > 4 || !addresses.every((address) => address !== undefined)) return undefined
  const [time = ""] = rest
  const isAwaited = time.startsWith(awaitedPrefix) || undefined
  const date = isAwaited ? time.slice(awaitedPrefix.length) : time
  const releasedAtMs = isAwaited || /^\d{4}-/.test(date) ? Date.parse(date) : undefined
  const added = rest.slice(releasedAtMs === undefined ? 0 : 1)
  // A second address after a space is a slip, and no new field.
  if (Number.isNaN(releasedAtMs) || added.some((field) => !/^[a-z][\w.-]*[=:]/i.test(field) || parseIp(field)))
    return undefined
  return { record: omitUndefined({ addresses, releasedAtMs, isAwaited }), isWhole: added.length === 0 }
}

/**
 * Reads an export. An unknown line is a slip, unless a line such as `# version 2` says that a later release wrote the file. Such
 * lines are then listed in `skippedLines`.
 */
export function readBackup(
  content: string,
): Result<{ records: AddressRecords; skippedLines: readonly number[] }, { line: number; text: string }> {
  const { records, unknown, damagedLines, conflict } = parseAddressRecords(content)
  const unread = [...damagedLines, ...unknown.flatMap(({ number, record }) => (record ? [] : number))].sort(
    (a, b) => a - b,
  )
  const isNewer = Number(/^# version (\d+)/m.exec(content)?.[1]) > 1
  if (unread[0] !== undefined && !isNewer)
    return err({ line: unread[0], text: "Expected NAMESPACE/NAME ADDRESS[,ADDRESS] [TIME]" })
  if (conflict === undefined) return ok({ records, skippedLines: unread })
  const [first, line] = conflict.lines
  return err({ line, text: `${conflict.key} has a different record in line ${first}. Remove one of the two lines` })
}
