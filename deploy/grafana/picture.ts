import { writeFileSync } from "node:fs"
import { scaleLinear, scaleTime } from "d3-scale"
import { curveLinear, line } from "d3-shape"
import { type PanelFacts, rows } from "./panels.ts"

/*
 * Draws the dashboard from a Prometheus server that has scraped Troupe, for people without a Grafana at hand:
 *
 *     node bin/with-node.mjs deploy/grafana/picture.ts http://127.0.0.1:9090 docs/dashboard.svg [MINUTES [ROW]]
 *
 * ROW: the title of the only row to draw. Panels without data are left out.
 */

interface Series {
  readonly metric: Readonly<Record<string, string>>
  readonly value?: readonly [number, string]
  readonly values?: readonly (readonly [number, string])[]
}

const [server = "http://127.0.0.1:9090", file = "dashboard.svg", minutes = "10", onlyRow] = process.argv.slice(2)
const untilSeconds = Date.now() / 1000
const fromSeconds = untilSeconds - Number(minutes) * 60

async function ask(path: string, parameters: Readonly<Record<string, string>>): Promise<readonly Series[]> {
  const answer = await fetch(`${server}/api/v1/${path}?${new URLSearchParams(parameters).toString()}`)
  const { status, data, error } = (await answer.json()) as {
    readonly status: string
    readonly error?: string
    readonly data: { readonly result: readonly Series[] }
  }
  if (status !== "success") throw new Error(`${parameters["query"]}: ${error}`)
  return data.result
}

const width = 1200
const gap = 8
const colours = ["#73bf69", "#f2cc0c", "#5794f2", "#ff780a", "#b877d9", "#8ab8ff", "#fade2a", "#e02f44"]
const escaped = (text: string): string =>
  text.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;").replaceAll('"', "&quot;")
const text = (x: number, y: number, words: string, more = ""): string =>
  `<text x="${x}" y="${y}" ${more}>${escaped(words)}</text>`

/** Without the ports of IPv4 addresses: there is little room. */
const label = (legend: string, metric: Series["metric"]): string =>
  legend.replaceAll(/\{\{(\w+)\}\}/g, (_, name: string) => (metric[name] ?? "").replace(/^([\d.]+):\d+$/, "$1"))

function amount(value: number, unit = "short"): string {
  if (unit === "bytes") return `${Math.round(value / 2 ** 20)} MiB`
  if (unit === "percent") return `${Math.round(value)} %`
  if (unit === "percentunit") return `${(value * 100).toFixed(1)} %`
  if (unit === "s") return value < 1 ? `${(value * 1000).toPrecision(2)} ms` : `${value.toPrecision(2)} s`
  return Number.isInteger(value) ? String(value) : value.toPrecision(2)
}

interface Drawn {
  readonly columns: number
  readonly height: number
  readonly body: (width: number) => string
}

async function drawn(panel: PanelFacts): Promise<Drawn | undefined> {
  if (panel.shows === "graph") return graph(panel)
  const found = await Promise.all(
    panel.queries.map(async ({ expr, legend }) =>
      (await ask("query", { query: expr })).map((series) => ({ legend, series })),
    ),
  )
  const series = found.flat()
  if (series.length === 0) return undefined
  return panel.shows === "table" ? table(series.map(({ series }) => series.metric)) : numbers(panel, series)
}

function numbers(
  { unit, redFrom, redBelow }: PanelFacts,
  series: readonly { readonly legend: string; readonly series: Series }[],
): Drawn {
  const shown = series.slice(0, 6)
  const body = (wide: number) =>
    shown
      .map(({ legend, series: { metric, value } }, i) => {
        const number = Number(value?.[1])
        const isRed = (redFrom !== undefined && number >= redFrom) || (redBelow !== undefined && number < redBelow)
        const x = ((i % 3) + 0.5) * (wide / Math.min(3, shown.length))
        const y = 62 + Math.floor(i / 3) * 52
        const middle = 'text-anchor="middle"'
        return `${text(x, y, amount(number, unit), `${middle} font-size="26" fill="${isRed ? "#e02f44" : "#73bf69"}"`)}${text(x, y + 16, label(legend, metric), `${middle} font-size="10" fill="#8e8e8e"`)}`
      })
      .join("")
  return { columns: 3, height: shown.length > 3 ? 140 : 96, body }
}

function table(lines: readonly Series["metric"][]): Drawn {
  const names = ["service", "ip", "protocol", "node"]
  const shown = lines.slice(0, 12)
  const row = (cells: readonly string[], y: number, colour: string) => (wide: number) =>
    cells.map((cell, i) => text(12 + (i * wide) / names.length, y, cell, `fill="${colour}"`)).join("")
  const all = [
    row(names, 44, "#8e8e8e"),
    ...shown.map((metric, i) =>
      row(
        names.map((name) => metric[name] ?? ""),
        64 + i * 18,
        "#d8d9da",
      ),
    ),
  ]
  return { columns: 1, height: 64 + shown.length * 18, body: (wide) => all.map((draw) => draw(wide)).join("") }
}

async function graph({ queries, unit }: PanelFacts): Promise<Drawn | undefined> {
  const asked = { start: String(fromSeconds), end: String(untilSeconds), step: "5" }
  const found = await Promise.all(
    queries.map(async ({ expr, legend }) =>
      (await ask("query_range", { query: expr, ...asked })).map(({ metric, values = [] }) => ({
        name: label(legend, metric),
        points: values
          .map(([at, value]) => [at * 1000, Number(value)] as const)
          .filter(([, value]) => !Number.isNaN(value)),
      })),
    ),
  )
  const series = found.flat().filter(({ points }) => points.length > 1)
  if (series.length === 0) return undefined
  const height = 190
  const body = (wide: number) => {
    const most = Math.max(...series.flatMap(({ points }) => points.map(([, value]) => value)), Number.MIN_VALUE)
    const x = scaleTime([fromSeconds * 1000, untilSeconds * 1000], [58, wide - 12])
    const y = scaleLinear([0, most * 1.1], [height - 42, 34])
    const grid = y
      .ticks(4)
      .map(
        (tick) =>
          `<path d="M58 ${y(tick)}H${wide - 12}" stroke="#2c3235"/>${text(52, y(tick) + 4, amount(tick, unit), 'text-anchor="end" fill="#8e8e8e"')}`,
      )
    const times = x
      .ticks(4)
      .map((tick) =>
        text(x(tick), height - 26, tick.toISOString().slice(11, 16), 'text-anchor="middle" fill="#8e8e8e"'),
      )
    const path = line<readonly [number, number]>(
      ([at]) => x(at),
      ([, value]) => y(value),
    ).curve(curveLinear)
    const lines = series.map(
      ({ points }, i) =>
        `<path d="${path(points) ?? ""}" fill="none" stroke="${colours[i % colours.length]}" stroke-width="1.5"/>`,
    )
    const names = series
      .slice(0, 4)
      .map(({ name }, i) =>
        text(12 + (i * wide) / 4, height - 8, `— ${name}`, `fill="${colours[i % colours.length]}" font-size="10"`),
      )
    return [...grid, ...times, ...lines, ...names].join("")
  }
  return { columns: 2, height, body }
}

const parts: string[] = []
let top = 12
for (const { title, panels } of rows.filter((row) => onlyRow === undefined || row.title === onlyRow)) {
  const found = (await Promise.all(panels.map(async (panel) => ({ panel, how: await drawn(panel) })))).flatMap(
    ({ panel, how }) => (how === undefined ? [] : [{ panel, how }]),
  )
  if (found.length === 0) continue
  parts.push(text(gap, top + 14, title, 'font-size="15" fill="#d8d9da"'))
  top += 24
  let [left, tallest] = [gap, 0]
  for (const { panel, how } of found) {
    const wide = (width - gap) / how.columns - gap
    if (left + wide > width) {
      top += tallest + gap
      left = gap
      tallest = 0
    }
    const frame = `<rect width="${wide}" height="${how.height}" rx="3" fill="#181b1f" stroke="#2c3235"/>`
    const heading = text(12, 20, panel.title, 'font-weight="bold" fill="#d8d9da"')
    parts.push(`<g transform="translate(${left} ${top})">${frame}${heading}${how.body(wide)}</g>`)
    left += wide + gap
    tallest = Math.max(tallest, how.height)
  }
  top += tallest + gap * 2
}
writeFileSync(
  file,
  `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${top}" font-family="sans-serif" font-size="12"><rect width="100%" height="100%" fill="#111217"/>${parts.join("\n")}</svg>\n`,
)
console.log(file)
