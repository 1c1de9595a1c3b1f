/** `1 node`, `3 nodes`, `10,000 Services`. */
export const counted = (count: number, one: string): string =>
  `${count.toLocaleString("en")} ${one}${count === 1 ? "" : "s"}`

export const clock = (ms: number): string => new Date(ms).toLocaleTimeString("en-GB")

export const date = (ms: number): string => new Date(ms).toLocaleDateString("en-CA")

/** `3 d 4 h`, `5 min 10 s`: two units at most. */
export function duration(ms: number): string {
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

/** `web` for `default/web`: the namespace is said where it is another one. */
export const shortName = (key: string): string => key.replace(/^default\//, "")
