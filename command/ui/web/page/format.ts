/** Formats a count with its noun: `1 node`, `10,000 Services`. */
export const formatCount = (count: number, noun: string): string =>
  `${count.toLocaleString("en")} ${noun}${count === 1 ? "" : "s"}`

/** Formats Unix milliseconds as local time: `14:05:09`. */
export const formatTimeOfDay = (ms: number): string => new Date(ms).toLocaleTimeString("en-GB")

/** Formats Unix milliseconds as a local date: `2026-12-17`. */
export const formatDate = (ms: number): string => new Date(ms).toLocaleDateString("en-CA")

/** Formats milliseconds with at most two units: `3 d 4 h`. */
export function formatTimeSpan(ms: number): string {
  const seconds = Math.max(0, Math.floor(ms / 1000))
  const units = [
    [Math.floor(seconds / 86_400), "d"],
    [Math.floor(seconds / 3600) % 24, "h"],
    [Math.floor(seconds / 60) % 60, "min"],
    [seconds % 60, "s"],
  ] as const
  const first = units.findIndex(([count]) => count > 0)
  if (first < 0) return "0 s"
  return units
    .slice(first, first + 2)
    .flatMap(([count, unit]) => (count > 0 ? `${count} ${unit}` : []))
    .join(" ")
}

/** Omits the namespace `default` from a Service's key. */
export const formatShortName = (key: string): string => key.replace(/^default\//, "")
