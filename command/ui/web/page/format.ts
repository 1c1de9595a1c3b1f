/** Formats a count with its noun: `1 node`, `10,000 Services`. */
export const formatCount = (count: number, noun: string): string =>
  `${count.toLocaleString("en")} ${noun}${count === 1 ? "" : "s"}`

/** Formats Unix milliseconds as local time: `14:05:09`. */
export const formatTimeOfDay = (ms: number): string => new Date(ms).toLocaleTimeString("en-GB")

/** Formats Unix milliseconds as a local date: `2026-12-17`. */
export const formatDate = (ms: number): string => new Date(ms).toLocaleDateString("en-CA")

/** Omits the namespace `default` from a Service's key. */
export const formatShortName = (key: string): string => key.replace(/^default\//, "")
