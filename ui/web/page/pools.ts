import { html } from "htm/preact"
import type { Picture, SeenPool, SeenRange } from "../../model/picture.ts"

import { useAsked } from "./asked.ts"
import { addressOf } from "./place.ts"
import { duration, shortName } from "./words.ts"

/** How full each pool is, and who has which address. */
export function PoolsView({ picture }: { readonly picture: Picture }) {
  const { pools, services } = picture
  const { answer: full } = useAsked<Readonly<Record<string, number>>>("full-in-ms")
  const owners = new Map<string, readonly string[]>()
  for (const { key, addresses } of services)
    for (const ip of addresses) owners.set(ip, [...(owners.get(ip) ?? []), key])
  if (pools.length === 0) return html`<p class="empty">There is no IPAddressPool.</p>`
  return html`<div class="pools">${pools.map((pool) => html`<${Pool} key=${pool.name} ...${{ pool, owners }} fullInMs=${full?.[pool.name]} />`)}</div>`
}

type Owners = ReadonlyMap<string, readonly string[]>

interface PoolProps {
  readonly pool: SeenPool
  readonly owners: Owners
  /** Absent: it does not fill up, or nobody knows. */
  readonly fullInMs?: number
}

function Pool({ pool: { name, autoAssign, ranges, notes }, owners, fullInMs }: PoolProps) {
  return html`
    <article class="card pool">
      <h3>${name}</h3>
      ${!autoAssign && html`<p class="muted">Only for Services that ask for it (autoAssign: false)</p>`}
      ${notes.map((text) => html`<p class="warning">${text}</p>`)}
      ${fullInMs !== undefined && html`<p>If Services go on to come as they did, it is full in about <b>${duration(fullInMs)}</b>.</p>`}
      ${ranges.map((range) => html`<${Range} key=${range.text} range=${range} owners=${owners} />`)}
    </article>
  `
}

/** A larger range is a bar: its cells would be too small to hit. */
const mostCells = 1024
/** In a smaller one each address has room for its name. */
const mostNames = 64

function Range({ range, owners }: { readonly range: SeenRange; readonly owners: Owners }) {
  const { text, length, size, taken } = range
  const share = size === 0 ? 1 : taken.length / size
  const mood = share >= 1 ? "bad" : share >= 0.8 ? "warn" : "good"
  return html`
    <section class="range">
      <p>
        <span class="mono">${text}</span>: ${" "}
        <b class=${mood}>${taken.length.toLocaleString("en")} of ${sizeText(size)} taken${share >= 1 ? ", full" : ""}</b>
        ${size < length && html`<span class="muted"> (avoidBuggyIPs leaves out those that end in .0 and .255)</span>`}
      </p>
      <div class="bar" role="meter" aria-valuenow=${taken.length} aria-valuemax=${size} aria-label=${text}>
        <i class=${mood} style=${{ width: `${Math.min(100, 100 * share)}%` }}></i>
      </div>
      ${length <= mostCells && html`<${Cells} range=${range} owners=${owners} />`}
    </section>
  `
}

/** `254`, `2·10^19`. */
export const sizeText = (size: number): string =>
  size < 1e9 ? size.toLocaleString("en") : size.toExponential(0).replace("e+", "·10^").replace(/^1·/, "")

function Cells({ range: { first, length, taken }, owners }: { readonly range: SeenRange; readonly owners: Owners }) {
  const byOffset = new Map(taken.map(({ offset, ip }) => [offset, ip]))
  const named = length <= mostNames
  return html`
    <div class=${named ? "cells named" : "cells"}>
      ${Array.from({ length }, (_, offset) => {
        const ip = byOffset.get(offset)
        const end = named && html`<b class="mono">${lastPart(first, offset)}</b>`
        if (ip === undefined) return html`<i>${end}</i>`
        const all = owners.get(ip) ?? []
        const said = `${ip}: ${all.join(", ")}`
        return html`<a href=${addressOf({ view: "pools", service: all[0] ?? "" })} title=${said} aria-label=${said}>
          ${end}${named && html`<span>${all.map(shortName).join(", ")}</span>`}
        </a>`
      })}
    </div>
  `
}

/** What tells the addresses of a small range apart: `.203`, `:21f`. */
function lastPart(first: string, offset: number): string {
  const sign = first.includes(":") ? ":" : "."
  const [end = ""] = first.split(sign).slice(-1)
  return sign === "."
    ? `.${(Number(end) + offset) % 256}`
    : `:${((Number.parseInt(end || "0", 16) + offset) % 65_536).toString(16)}`
}
