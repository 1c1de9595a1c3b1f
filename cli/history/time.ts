import { UserError } from "../../common/user-error.ts"

const unitMs: Readonly<Record<string, number>> = { s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 }

/** `24h`, or a time. In Unix milliseconds. */
export function sinceMs(text: string, nowMs: number): number {
  const parts = /^(\d{1,9})([smhd])$/.exec(text)
  return parts === null ? momentMs("--since", text) : nowMs - Number(parts[1]) * (unitMs[parts[2] ?? ""] ?? 0)
}

/** `2026-12-17 03:12`, with seconds or milliseconds if given; local time unless it ends with Z or an offset. */
export function momentMs(option: string, text: string): number {
  const looksRight = /^\d{4}-\d\d-\d\d([ T]\d\d:\d\d(:\d\d(\.\d{1,3})?)?(Z|[+-]\d\d:\d\d)?)?$/.test(text)
  // A date alone would be UTC.
  const ms = looksRight ? Date.parse(text.length === 10 ? `${text}T00:00` : text.replace(" ", "T")) : Number.NaN
  if (Number.isNaN(ms)) throw new UserError(`${option} ${text}: give a time as "2026-12-17 03:12"`)
  return ms
}

/** `2026-12-17 03:12:07.042`, local time. */
export function timeText(ms: number): string {
  const at = new Date(ms)
  const two = (value: number) => String(value).padStart(2, "0")
  const date = [at.getFullYear(), two(at.getMonth() + 1), two(at.getDate())].join("-")
  const time = [at.getHours(), at.getMinutes(), at.getSeconds()].map(two).join(":")
  return `${date} ${time}.${String(at.getMilliseconds()).padStart(3, "0")}`
}
