/** Formats an age as kubectl does, with at most two units: `59s`, `2m31s`, `64m`, `5h12m`, `3d4h`, `2y10d`. */
export function formatHumanDuration(ms: number): string {
  const seconds = Math.trunc(ms / 1000)
  if (seconds < -1) return "<invalid>"
  if (seconds < 0) return "0s"
  if (seconds < 120) return `${seconds}s`
  const minutes = Math.floor(seconds / 60)
  if (minutes < 10) return formatTwoUnits(minutes, "m", seconds % 60, "s")
  if (minutes < 180) return `${minutes}m`
  const hours = Math.floor(minutes / 60)
  if (hours < 8) return formatTwoUnits(hours, "h", minutes % 60, "m")
  if (hours < 48) return `${hours}h`
  const days = Math.floor(hours / 24)
  if (hours < 24 * 8) return formatTwoUnits(days, "d", hours % 24, "h")
  if (days < 730) return `${days}d`
  const years = Math.floor(days / 365)
  return years < 8 ? formatTwoUnits(years, "y", days % 365, "d") : `${years}y`
}

function formatTwoUnits(big: number, bigUnit: string, small: number, smallUnit: string): string {
  return small === 0 ? `${big}${bigUnit}` : `${big}${bigUnit}${small}${smallUnit}`
}

/** Formats the age of an RFC 3339 timestamp. Returns `<unknown>` if it is invalid. */
export function formatAge(timestamp: unknown, nowMs: number): string {
  const then = typeof timestamp === "string" ? Date.parse(timestamp) : Number.NaN
  return Number.isNaN(then) ? "<unknown>" : formatHumanDuration(nowMs - then)
}
