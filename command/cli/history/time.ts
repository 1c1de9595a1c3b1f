import { parseDurationMs } from "../../../common/duration.ts"
import { UserError } from "../../../common/user-error.ts"

/** Parses an age such as `1h30m` or `7d`, or a time, into Unix milliseconds. */
export function parseSinceMs(text: string, nowMs: number): number {
  // Go's durations have no days.
  const ageMs = parseDurationMs(text.replace(/^(\d+)d/, (_, days) => `${Number(days) * 24}h`))
  return ageMs === undefined || ageMs < 0 ? parseTimeMs("--since", text) : nowMs - Math.round(ageMs)
}

/**
 * Parses `2026-12-17 03:12` into Unix milliseconds. The time is local unless it ends with Z or an offset.
 * @throws {UserError} if it is malformed.
 */
export function parseTimeMs(option: string, text: string): number {
  const isWellFormed = /^\d{4}-\d\d-\d\d([ T]\d\d:\d\d(:\d\d(\.\d{1,3})?)?(Z|[+-]\d\d:\d\d)?)?$/.test(text)
  // `Date.parse` reads a bare date as UTC. Append `T00:00` to get midnight in local time.
  const ms = isWellFormed ? Date.parse(text.length === 10 ? `${text}T00:00` : text.replace(" ", "T")) : Number.NaN
  if (Number.isNaN(ms)) throw new UserError(`${option} ${text}: expected a time such as "2026-12-17 03:12"`)
  return ms
}

/** Formats Unix milliseconds as local time: `2026-12-17 03:12:07.042`. */
export function formatLocalTime(ms: number): string {
  const at = new Date(ms)
  const pad = (value: number) => String(value).padStart(2, "0")
  const date = [at.getFullYear(), pad(at.getMonth() + 1), pad(at.getDate())].join("-")
  const time = [at.getHours(), at.getMinutes(), at.getSeconds()].map(pad).join(":")
  return `${date} ${time}.${String(at.getMilliseconds()).padStart(3, "0")}`
}
