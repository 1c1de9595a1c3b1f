import { html } from "htm/preact"
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks"
import type { Picture, SeenService } from "../../model/picture.ts"
import { addressOf } from "./place.ts"
import { counted } from "./words.ts"

interface ServicesProps {
  readonly picture: Picture
  readonly selected?: string
  readonly search?: string
}

/** In the search, it finds what is not reachable. */
export const problems = "is:problem"

/** All Services; of ten thousand only those that fit the screen are in the page. */
export function ServicesView({ picture: { services }, selected, search = "" }: ServicesProps) {
  const found = services.filter((service) => matches(service, search.trim().toLowerCase()))
  const find = (text: string) => {
    // Without an entry in the history for each letter.
    history.replaceState(null, "", addressOf({ view: "services", search: text }))
    dispatchEvent(new HashChangeEvent("hashchange"))
  }
  const keys = arrowKeys(found, selected, search)
  return html`
    <form class="search" role="search" onSubmit=${(event: Event) => event.preventDefault()}>
      <input
        type="search"
        placeholder="Name, address, pool or node"
        aria-label="Search Services"
        value=${search}
        onInput=${({ currentTarget }: { readonly currentTarget: HTMLInputElement }) => find(currentTarget.value)}
      />
      <button type="button" aria-pressed=${search === problems} onClick=${() => find(search === problems ? "" : problems)}>
        Only problems
      </button>
      <span class="muted">${counted(found.length, "Service")}</span>
    </form>
    <${Rows} services=${found} selected=${selected} search=${search} onKeyDown=${keys} />
  `
}

function matches({ key, addresses, pool, layer2, bgp, problem }: SeenService, wanted: string): boolean {
  if (wanted === "") return true
  if (wanted === problems) return problem !== undefined
  return [key, ...addresses, pool ?? "", ...layer2, ...bgp].some((text) => text.toLowerCase().includes(wanted))
}

/** As in style.css. */
const rowHeight = () => (matchMedia("(max-width: 700px)").matches ? 64 : 40)

interface RowsProps {
  readonly services: readonly SeenService[]
  readonly selected?: string
  readonly search: string
  readonly onKeyDown: (event: KeyboardEvent) => void
}

function Rows({ services, selected, search, onKeyDown }: RowsProps) {
  const box = useRef<HTMLDivElement>(null)
  const [seen, setSeen] = useState({ from: 0, count: 60 })
  const look = () => {
    const { scrollTop = 0, clientHeight = 0 } = box.current ?? {}
    const height = rowHeight()
    const next = {
      from: Math.max(0, Math.floor(scrollTop / height) - 10),
      count: Math.ceil(clientHeight / height) + 20,
    }
    setSeen((before) => (before.from === next.from && before.count === next.count ? before : next))
  }
  useLayoutEffect(look, [services.length])
  useEffect(() => {
    const resized = new ResizeObserver(look)
    if (box.current) resized.observe(box.current)
    return () => resized.disconnect()
  }, [])
  useLayoutEffect(() => {
    const at = services.findIndex(({ key }) => key === selected) * rowHeight()
    const element = box.current
    if (at < 0 || element === null) return
    if (at < element.scrollTop) element.scrollTop = at
    else if (at + rowHeight() > element.scrollTop + element.clientHeight)
      element.scrollTop = at + rowHeight() - element.clientHeight
  }, [selected])
  const { from, count } = seen
  return html`
    <div class="rows" ref=${box} tabindex="0" role="table" aria-rowcount=${services.length} onScroll=${look} onKeyDown=${onKeyDown}>
      <div class="row head" role="row">
        ${["Service", "Address", "Pool", "Announced by"].map((text) => html`<span role="columnheader">${text}</span>`)}
      </div>
      <div class="all" style=${{ height: `${services.length * rowHeight()}px` }}>
        <div style=${{ transform: `translateY(${from * rowHeight()}px)` }}>
          ${services
            .slice(from, from + count)
            .map(
              (service) =>
                html`<${Row} key=${service.key} ...${{ service, search }} selected=${service.key === selected} />`,
            )}
        </div>
      </div>
      ${services.length === 0 && html`<p class="empty">No Service matches.</p>`}
    </div>
  `
}

interface RowProps {
  readonly service: SeenService
  readonly selected: boolean
  readonly search: string
}

function Row({ service: { key, addresses, pool, layer2, bgp, problem }, selected, search }: RowProps) {
  const by = [...layer2, ...(bgp.length > 0 ? [`BGP from ${counted(bgp.length, "node")}`] : [])].join(", ")
  return html`
    <a class=${`row ${selected ? "selected" : ""}`} role="row" href=${addressOf({ view: "services", service: key, search })}>
      <span role="cell"><i class=${`mark ${problem === undefined ? "good" : "bad"}`}></i>${key}</span>
      <span role="cell" class="mono">${addresses.join(", ") || "–"}</span>
      <span role="cell">${pool ?? "–"}</span>
      <span role="cell" class=${problem === undefined ? "" : "problem"}>${problem ?? by}</span>
    </a>
  `
}

/** Up and down go from one Service to the next. */
export function arrowKeys(services: readonly SeenService[], selected: string | undefined, search: string) {
  return (event: KeyboardEvent) => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key]
    if (step === undefined) return
    event.preventDefault()
    const at = services.findIndex(({ key }) => key === selected)
    const next = services[Math.min(services.length - 1, Math.max(0, at + step))]
    if (next !== undefined) location.hash = addressOf({ view: "services", service: next.key, search })
  }
}
