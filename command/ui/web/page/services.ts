import { html } from "htm/preact"
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks"
import { formatElapsed } from "../../../../common/elapsed.ts"
import type { ViewModel, ServiceModel } from "../../model/view-model.ts"
import { goTo, type Route, toHref } from "./route.ts"
import { problemSearchTerm } from "../../model/search.ts"
import { columns, selectServices, toggleProblems } from "./search.ts"
import { formatCount } from "./format.ts"

/** Lists the Services. Only the visible rows are rendered. */
export function ServicesView({
  model: { services, pools },
  place,
}: {
  readonly model: ViewModel
  readonly place: Route
}) {
  const { service: selected, search = "", sort = "" } = place
  const found = useMemo(() => selectServices(services, search, sort, pools), [services, search, sort, pools])
  const find = (text: string) => goTo({ ...place, search: text }, "replace")
  const widths = useMemo(() => measureColumns(services), [services])
  const keys = handleArrowKeys(found, selected, search)
  return html`
    <form class="search" role="search" onSubmit=${(event: Event) => event.preventDefault()}>
      <input
        type="search"
        placeholder="Name, IP:port, state, pool, node or router"
        aria-label="Search Services"
        value=${search}
        onInput=${({ currentTarget }: { readonly currentTarget: HTMLInputElement }) => find(currentTarget.value)}
      />
      <button type="button" aria-pressed=${search.includes(problemSearchTerm)} onClick=${() => find(toggleProblems(search))}>
        Only problems
      </button>
      <span class="muted">${formatCount(found.length, "Service")}</span>
    </form>
    ${found.length === 0 ? html`<p class="empty">No Service matches.</p>` : html`<${Rows} services=${found} place=${place} widths=${widths} onKeyDown=${keys} />`}
  `
}

/** Returns CSS variables that give each column a width in proportion to its longest text. */
function measureColumns(services: readonly ServiceModel[]): Readonly<Record<string, string>> {
  // Longer texts wrap. Addresses and ports wrap between their items.
  const findLongest = (read: (service: ServiceModel) => number) =>
    services.reduce((longest, service) => Math.max(longest, read(service)), 9)
  const measure = (read: (service: ServiceModel) => number, max: number) => `${Math.min(max, findLongest(read))}fr`
  const addressLength = findLongest(({ addresses }) => Math.max(...addresses.map((ip) => ip.length)))
  const poolLength = findLongest(({ pool = "" }) => pool.length + 1)
  const byLength = findLongest(({ layer2: [node = ""], bgp, problem, fault }) =>
    (problem ?? fault) ? 22 : Math.max(node.length, bgp.length > 0 ? 18 : 0),
  )
  return {
    "--namespace": measure(({ key }) => key.indexOf("/") + 4, 28),
    "--name": measure(({ key }) => key.length - key.indexOf("/"), 40),
    "--address": `${Math.min(28, addressLength + 2)}fr`,
    "--address-length": String(addressLength),
    "--ports": measure(({ ports = [] }) => 5 * ports.length + 6, 18),
    "--pool": `${Math.min(32, poolLength)}fr`,
    "--pool-length": String(poolLength),
    "--by": `${Math.min(30, byLength)}fr`,
    "--by-length": String(byLength),
  }
}

/** Row height in pixels. Must match style.css. */
const getRowHeight = () => (matchMedia("(max-width: 700px)").matches ? 76 : 40)

interface RowsProps {
  readonly services: readonly ServiceModel[]
  readonly place: Route
  readonly widths: Readonly<Record<string, string>>
  readonly onKeyDown: (event: KeyboardEvent) => void
}

function Rows({ services, place, widths, onKeyDown }: RowsProps) {
  const { service: selected } = place
  const { box, from, count, updateVisibleRows } = useVisibleRows(services, place)
  return html`
    <div class="rows" style=${widths} ref=${box} tabindex="0" role="table" aria-label="Services" aria-rowcount=${services.length} onScroll=${updateVisibleRows} onKeyDown=${onKeyDown}>
      <div class="row head" role="row">
        ${Object.keys(columns).map((name) => html`<${ColumnHeader} ...${{ name, place }} />`)}
      </div>
      <div class="all" style=${{ height: `${services.length * getRowHeight()}px` }}>
        <div style=${{ transform: `translateY(${from * getRowHeight()}px)` }}>
          ${services
            .slice(from, from + count)
            .map(
              (service) =>
                html`<${Row} key=${service.key} service=${service} isSelected=${service.key === selected} />`,
            )}
        </div>
      </div>
    </div>
  `
}

/** A click sorts by the column, a second one reverses that, and a third restores the usual order. */
function ColumnHeader({ name, place }: { readonly name: string; readonly place: Route }) {
  const order = place.sort === name ? "ascending" : place.sort === `-${name}` ? "descending" : "none"
  const sort = { none: name, ascending: `-${name}`, descending: "" }[order]
  return html`<span role="columnheader" aria-sort=${order}><button type="button" onClick=${() => goTo({ ...place, sort })}>${name}</button></span>`
}

/** Tracks which rows of the scrolling `box` are worth rendering, and scrolls the selected one into view. */
function useVisibleRows(services: RowsProps["services"], { service: selected, search, sort }: Route) {
  const box = useRef<HTMLDivElement>(null)
  const [visible, setVisible] = useState({ from: 0, count: 60 })

  const updateVisibleRows = () => {
    const { scrollTop = 0, clientHeight = 0 } = box.current ?? {}
    const height = getRowHeight()
    const next = {
      from: Math.max(0, Math.floor(scrollTop / height) - 10),
      count: Math.ceil(clientHeight / height) + 20,
    }
    setVisible((before) => (before.from === next.from && before.count === next.count ? before : next))
  }
  useLayoutEffect(updateVisibleRows, [services.length])
  useEffect(() => {
    const resized = new ResizeObserver(updateVisibleRows)
    if (box.current) resized.observe(box.current)
    return () => resized.disconnect()
  }, [])

  useLayoutEffect(() => box.current?.scrollTo({ top: 0 }), [search, sort])
  useLayoutEffect(() => {
    const at = services.findIndex(({ key }) => key === selected) * getRowHeight()
    const element = box.current
    if (at < 0 || element === null) return
    // The sticky head covers the height of one row.
    const lowest = at + 2 * getRowHeight() - element.clientHeight
    element.scrollTop = Math.min(at, Math.max(lowest, element.scrollTop))
  }, [selected, search, sort, visible.count])

  return { box, ...visible, updateVisibleRows }
}

interface RowProps {
  readonly service: ServiceModel
  readonly isSelected: boolean
}

function Row({
  service: { key, addresses, pool, layer2, bgp, ports = [], createdMs, problem, fault },
  isSelected,
}: RowProps) {
  const by = [...layer2, ...(bgp.length > 0 ? [`BGP from ${formatCount(bgp.length, "node")}`] : [])].join(", ")
  const [name, namespace = "–"] = key.split("/").reverse()
  const severity = problem !== undefined ? "bad" : (fault?.severity ?? (by === "" ? "plain" : "good"))
  const age = createdMs === undefined ? "–" : /^\d+\D/.exec(formatElapsed(Date.now() - createdMs))?.[0]
  return html`
    <div class=${`row ${isSelected ? "selected" : ""}`} role="row" title=${problem ?? fault?.text ?? key}>
      <span role="cell"><i class=${`mark ${severity}`}></i>${namespace}</span>
      <span role="cell"><a href=${toHref({ view: "services", service: key })}>${name}</a></span>
      <span role="cell" class="mono">${addresses.join(" ") || "pending"}</span>
      <span role="cell" class="mono">${ports.join(" ") || "–"}</span>
      <span role="cell">${pool ?? "–"}</span>
      <span role="cell" class=${severity === "bad" ? "problem" : ""}>${problem ?? (severity === "bad" ? `Broken, on ${by}` : by || "unknown")}</span>
      <span role="cell">${age}</span>
    </div>
  `
}

/** Returns a handler that moves the selection with the arrow keys. */
export function handleArrowKeys(services: readonly ServiceModel[], selected: string | undefined, search: string) {
  return (event: KeyboardEvent) => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key]
    if (step === undefined) return
    event.preventDefault()
    const at = services.findIndex(({ key }) => key === selected)
    const next = services[Math.min(services.length - 1, Math.max(0, at + step))]
    if (next !== undefined) location.hash = toHref({ view: "services", service: next.key, search })
  }
}
