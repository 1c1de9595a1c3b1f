import { html } from "htm/preact"
import { formatElapsed } from "../../../../common/elapsed.ts"
import type { ViewModel, PoolModel, PoolUsage, RangeModel } from "../../model/view-model.ts"

import { withBreaks } from "./breaks.ts"
import { useRequest } from "./use-request.ts"
import { toHref } from "./route.ts"
import { formatShortName } from "./format.ts"

/** Shows the usage and the assigned addresses of each pool. */
export function PoolsView({ model }: { readonly model: ViewModel }) {
  const { pools, services } = model
  const { answer: full } = useRequest<Readonly<Record<string, number>>>("full-in-ms", { everyMs: 10_000 })
  const owners = new Map<string, readonly string[]>()
  for (const { key, addresses } of services)
    for (const ip of addresses) owners.set(ip, [...(owners.get(ip) ?? []), key])
  if (pools.length === 0) return html`<p class="empty">No pools to show.</p>`
  return html`<div class="pools">${pools.map((pool) => html`<${Pool} key=${pool.name} ...${{ pool, owners }} fullInMs=${full?.[pool.name]} />`)}</div>`
}

type Owners = ReadonlyMap<string, readonly string[]>

interface PoolProps {
  readonly pool: PoolModel
  readonly owners: Owners
  /** The estimated time until the pool is full. Absent if there is no forecast. */
  readonly fullInMs?: number
}

function Pool({ pool: { name, autoAssign, ranges, usage, claims = [], notes }, owners, fullInMs }: PoolProps) {
  return html`
    <article class="card pool">
      <h3>${name}</h3>
      ${!autoAssign && html`<p class="muted">Only for Services that request it (autoAssign: false)</p>`}
      ${notes.map((text) => html`<p class="warning">${text}</p>`)}
      ${usage.map((family) => html`<${Usage} pool=${name} ...${family} />`)}
      ${fullInMs !== undefined && html`<p>At the current rate, the pool is full in about <b>${formatElapsed(fullInMs)}</b>.</p>`}
      ${ranges.map((range) => html`<${Range} key=${range.text} range=${range} owners=${owners} />`)}
      ${claims.length > 0 && html`<${Claims} claims=${claims} isOpen=${claims.length <= maxOpenAddresses} />`}
    </article>
  `
}

/** The dashboard initially collapses the pools' address ranges if the cluster has more assigned addresses than this. */
const maxOpenAddresses = 24
const maxCells = 256
/** The size up to which a range is shown with all its addresses. Larger ranges show only their assigned addresses. */
const maxLength = 64

/** Shows the usage of one address family of a pool, summed over all its ranges. */
function Usage({
  pool,
  family,
  size,
  assigned,
  free,
  reserved,
  awaited,
  retained,
  excluded,
}: PoolUsage & { readonly pool: string }) {
  const share = free <= 0 ? 1 : assigned / (assigned + free)
  const claimed = Object.entries({ reserved, awaited, excluded }).map(([kind, count]) =>
    count > 0 ? `, ${formatPoolSize(count)} ${kind}` : "",
  )
  const severity = share === 1 ? "bad" : share >= 0.8 ? "warn" : "good"
  return html`
    <p class="usage">
      <span>${family}: ${assigned.toLocaleString("en")} of ${formatPoolSize(size)} assigned${claimed.join("")}</span>
      <b class=${severity}>${share === 1 ? "full" : `${formatPoolSize(free)} free`}${retained > 0 && `, ${retained.toLocaleString("en")} of them retained`}</b>
    </p>
    <div class="bar" role="meter" aria-valuenow=${Math.round(100 * share)} aria-label=${`${pool} ${family}`}>
      <i class=${severity} style=${{ width: `${100 * share}%` }}></i>
    </div>
  `
}

function Claims({ claims, isOpen }: Required<Pick<PoolModel, "claims">> & { readonly isOpen: boolean }) {
  return html`
    <details class="range" open=${isOpen}>
      <summary>Reserved, awaited and retained</summary>
      ${claims.map(({ address, kind, service }) => html`<p><span class="mono">${address}</span> ${kind}: ${service}</p>`)}
    </details>
  `
}

function Range({ range, owners }: { readonly range: RangeModel; readonly owners: Owners }) {
  const { text, length, size, taken } = range
  return html`
    <details class="range" open=${owners.size <= maxOpenAddresses}>
      <summary>
        <span class="mono">${text}</span> <small>${taken.length.toLocaleString("en")} of ${formatPoolSize(size)} assigned</small>
        ${size < length && html`<small> (avoidBuggyIPs excludes .0 and .255)</small>`}
      </summary>
      <${Cells} range=${range} owners=${owners} />
    </details>
  `
}

/** Formats a number of addresses: `254`, `2·10^19`. */
export const formatPoolSize = (size: number): string =>
  size < 1e9 ? size.toLocaleString("en") : size.toExponential(0).replace("e+", "·10^").replace(/^1·/, "")

const renderName = (key: string) => html`<span>${withBreaks(formatShortName(key))}</span>`

function Cells({
  range: { first, length, size, taken, marks = [] },
  owners,
}: {
  readonly range: RangeModel
  readonly owners: Owners
}) {
  const byOffset = new Map(taken.map(({ offset, ip }) => [offset, ip]))
  const isWhole = length <= maxLength
  const cells = isWhole
    ? Array.from({ length }, (_, offset) => ({ offset, ip: byOffset.get(offset) }))
    : taken.toSorted((a, b) => a.offset - b.offset).slice(0, maxCells)
  return html`
    <div class="cells">
      ${cells.map(({ offset, ip }) => {
        const last = formatLastGroup(first, offset)
        const isSkipped = size < length && (last === ".0" || last === ".255")
        const mark = marks.find((one) => one.offset === offset)
        if (mark)
          return html`<span class=${mark.kind}><span class="mono">${last} ${mark.kind}</span>${mark.service && renderName(mark.service)}</span>`
        if (ip === undefined)
          return html`<span class=${`mono ${isSkipped ? "excluded" : ""}`}>${last}${isSkipped && " skipped"}</span>`
        const keys = owners.get(ip) ?? []
        const toLink = (key: string) => toHref({ view: "pools", service: key })
        return keys.length > 1
          ? html`<span class="assigned"><b class="mono">${withBreaks(ip)}</b>${keys.map((key) => html`<a href=${toLink(key)}>${renderName(key)}</a>`)}</span>`
          : html`<a class="assigned" href=${keys[0] && toLink(keys[0])}><b class="mono">${withBreaks(ip)}</b>${keys.map(renderName)}</a>`
      })}
      ${taken.length > maxCells && html`<span>${(taken.length - maxCells).toLocaleString("en")} more</span>`}
    </div>
  `
}

/** Formats the last octet or hextet of the address at `offset` from `first`, such as `.203` or `:21f`. */
function formatLastGroup(first: string, offset: number): string {
  const sign = first.includes(":") ? ":" : "."
  const [end = ""] = first.split(sign).slice(-1)
  return sign === "."
    ? `.${(Number(end) + offset) % 256}`
    : `:${((Number.parseInt(end || "0", 16) + offset) % 65_536).toString(16)}`
}
