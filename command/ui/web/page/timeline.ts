import { html } from "htm/preact"
import { useLayoutEffect, useRef, useState } from "preact/hooks"
import { formatElapsed } from "../../../../common/elapsed.ts"
import { nameNodes, parseSearch } from "../../model/search.ts"
import type { ServiceModel, TimelineEvent, Timeline, ViewModel } from "../../model/view-model.ts"

import { useRequest } from "./use-request.ts"
import { MapView } from "./map.ts"
import { formatCount, formatTimeOfDay, formatDate } from "./format.ts"
import { goTo, type Route, toHref } from "./route.ts"
import { EventItem, getEventKey } from "./events.ts"
import { describeHolders } from "./holders.ts"
import { selectServices } from "./search.ts"

const spans = [
  { name: "15 min", ms: 900_000 },
  { name: "1 h", ms: 3_600_000 },
  { name: "24 h", ms: 86_400_000 },
  { name: "7 d", ms: 604_800_000 },
] as const

/** The timeline's moment, and the cluster at that moment. */
export interface Past {
  /** Absent while the present is shown. */
  readonly atMs?: number | undefined
  readonly answer?: ViewModel
  readonly failure?: string
}

const steady = { everyMs: 2_000, isSteady: true }

export function usePast(place: Route, model: ViewModel | undefined): Past {
  const wantedMs = place.view === "timeline" ? Date.parse(place.at ?? "") : Number.NaN
  const atMs = wantedMs <= Math.max(model?.atMs ?? 0, Date.now()) ? wantedMs : undefined
  return { atMs, ...useRequest<ViewModel>(atMs === undefined ? undefined : `model-at?ms=${atMs}`, steady) }
}

/** Shows the timeline of past events, and the cluster map as it was at the selected time. */
export function TimelineView({
  model,
  place,
  then,
}: {
  readonly model: ViewModel
  readonly place: Route
  readonly then: Past
}) {
  const { search: subject = "", service: selected } = place
  const nowMs = Math.max(model.atMs, Date.now())
  const { atMs } = then
  const span =
    spans.find(({ name }) => name === place.span) ?? spans.find(({ ms }) => ms >= nowMs - (atMs ?? nowMs)) ?? spans[3]
  const setAtMs: SliderProps["setAtMs"] = (ms, how) =>
    goTo({ ...place, at: ms === undefined ? "" : new Date(ms).toISOString(), span: span.name }, how)

  const query = new URLSearchParams({ subject: subject.trim(), ms: String(atMs ?? "") })
  const { answer: past, failure } = useRequest<Timeline>(`past?${query}`, steady)

  function renderMap() {
    const shown = atMs === undefined ? model : then.answer
    if (shown === undefined) return html`<p class="empty">${then.failure ?? "Loading …"}</p>`
    const speakers = shown.nodes.filter(({ speaker }) => speaker !== "none")
    if (atMs !== undefined && speakers.every(({ speaker }) => speaker === "no-records"))
      return html`<p class="empty">No records. The speakers' histories begin later, or cannot be read.</p>`
    const search = nameNodes(subject, model.nodes)
    const found = search.trim() === "" ? [] : selectServices(shown.services, search, "", model.pools)
    const words = parseSearch(search)
    const node = shown.nodes.find(({ name }) => words.length === 1 && name === words[0]?.text)?.name
    const rank = ({ layer2 }: ServiceModel) => Number(node !== undefined && layer2.includes(node))
    const highlighted = new Set(found.flatMap((one) => (node === undefined || rank(one) > 0 ? one.key : [])))
    return html`
      <${Holders} key=${subject} services=${found.toSorted((a, b) => rank(b) - rank(a))} model=${shown} />
      <${MapView} model=${shown} selected=${selected} highlighted=${highlighted} markedNode=${node} view="timeline" />
    `
  }

  return html`
    <form class="search" role="search" onSubmit=${(event: Event) => event.preventDefault()}>
      <input
        type="search"
        placeholder="Address, prefix, Service, pool, node or router"
        aria-label="Filter events"
        value=${subject}
        onInput=${({ currentTarget }: { readonly currentTarget: HTMLInputElement }) => goTo({ ...place, search: currentTarget.value }, "replace")}
      />
      ${spans.map(
        ({ name }) =>
          html`<button type="button" aria-pressed=${name === span.name} onClick=${() => goTo({ ...place, span: name })}>${name}</button>`,
      )}
    </form>
    ${place.at && atMs === undefined && html`<p class="warning">The time ${place.at} in the URL is invalid or in the future, so this is now.</p>`}
    ${failure && html`<p class="warning">${failure}</p>`}
    ${past && past.errors.length > 0 && html`<${HistoryErrors} errors=${past.errors} />`}
    <${Slider} events=${past?.events ?? []} ...${{ fromMs: nowMs - span.ms, nowMs, atMs, setAtMs }} />
    <div class="then">
      <section tabindex="0" aria-label="The map at that moment" aria-busy=${then.answer !== undefined && then.answer.atMs !== atMs}>
        ${renderMap()}
      </section>
      ${past && html`<${EventList} past=${past} atMs=${atMs} setAtMs=${setAtMs} />`}
      ${!past && !failure && html`<p class="empty">Loading the events …</p>`}
    </div>
  `
}

const maxHolders = { collapsed: 3, expanded: 500 }

/** Says where the addresses of the Services that the search finds were announced. */
function Holders({ services, model }: { readonly services: readonly ServiceModel[]; readonly model: ViewModel }) {
  const [isExpanded, setExpanded] = useState(false)
  if (services.length === 0) return null
  const count = isExpanded ? maxHolders.expanded : maxHolders.collapsed
  const more = services.length > count && formatCount(services.length - count, "more Service")
  return html`
    <ul class="holders">
      ${services
        .slice(0, count)
        .map(
          (service) =>
            html`<li><a href=${toHref({ view: "timeline", service: service.key })}>${service.key}</a>: ${describeHolders(service, model)}</li>`,
        )}
      ${more && isExpanded && html`<li class="muted">and ${more}</li>`}
      ${
        services.length > maxHolders.collapsed &&
        html`<li><button type="button" class="plain" aria-expanded=${isExpanded} onClick=${() => setExpanded(!isExpanded)}>${isExpanded ? "Show fewer" : more}</button></li>`
      }
    </ul>
  `
}

/** Shows why the daemons' histories could not be read. Only the first error is shown, since they usually share a cause. */
function HistoryErrors({ errors: [first, ...others] }: { readonly errors: readonly string[] }) {
  const more = others.length === 0 ? "" : ` (The event history of ${others.length} more daemons could not be read.)`
  return html`<p class="warning" title=${others.join("\n")}>${first}${more}</p>`
}

interface SliderProps {
  readonly events: readonly TimelineEvent[]
  readonly fromMs: number
  readonly nowMs: number
  /** The past time that is selected on the slider, in Unix milliseconds. Absent while the current state is shown. */
  readonly atMs?: number
  readonly setAtMs: (atMs: number | undefined, how?: "push" | "replace") => void
}

const bars = 120

/** Draws a histogram of events, with a slider that selects a time. */
function Slider({ events, fromMs, nowMs, atMs, setAtMs }: SliderProps) {
  const counts = Array.from({ length: bars }, () => ({ all: 0, bad: 0 }))
  for (const { atMs, severity } of events) {
    const count = counts[Math.floor((bars * (atMs - fromMs)) / (nowMs - fromMs + 1))]
    if (count === undefined) continue
    count.all++
    if (severity === "bad") count.bad++
  }
  const maxCount = Math.max(4, ...counts.map(({ all }) => all))

  const onInput = ({ currentTarget }: { readonly currentTarget: HTMLInputElement }) => {
    const wanted = currentTarget.valueAsNumber
    // Back skips the steps of a drag.
    setAtMs(wanted >= nowMs ? undefined : wanted, atMs === undefined ? "push" : "replace")
  }

  const onKeyDown = (event: KeyboardEvent) => {
    const step = { ArrowLeft: -1, ArrowDown: -1, ArrowRight: 1, ArrowUp: 1 }[event.key]
    if (step === undefined || event.altKey) return
    event.preventDefault()
    const times = events.map((one) => one.atMs)
    if (step > 0) setAtMs(times.findLast((ms) => ms > (atMs ?? nowMs)))
    else setAtMs(times.find((ms) => ms < (atMs ?? nowMs)) ?? atMs)
  }

  return html`
    <section class="card slider">
      <p>
        <b>${atMs === undefined ? "Now" : `${formatDate(atMs)} ${formatTimeOfDay(atMs)}`}</b>
        ${atMs !== undefined && html`<span class="muted">${formatElapsed(nowMs - atMs)} ago</span>`}
        ${atMs !== undefined && html`<button type="button" onClick=${() => setAtMs(undefined)}>Back to now</button>`}
      </p>
      <svg viewBox=${`0 0 ${bars} 40`} preserveAspectRatio="none" aria-hidden="true">
        ${counts.map(({ all, bad }, i) => {
          const high = (36 * all) / maxCount
          const red = (36 * bad) / maxCount
          return html`
            <rect x=${i + 0.1} width="0.8" y=${40 - high} height=${high} class="plain" />
            <rect x=${i + 0.1} width="0.8" y=${40 - red} height=${red} class="bad" />
          `
        })}
      </svg>
      <input type="range" aria-label="Moment" min=${fromMs} max=${nowMs} value=${atMs ?? nowMs} step="1" onInput=${onInput} onKeyDown=${onKeyDown} />
      <p class="muted ends"><span>${formatDate(fromMs)} ${formatTimeOfDay(fromMs)}</span><span>now</span></p>
    </section>
  `
}

interface EventListProps {
  readonly past: Timeline
  readonly atMs?: number
  readonly setAtMs: (atMs: number) => void
}

const maxListed = 200

/** Lists the events around the moment, and scrolls to it. */
function EventList({ past: { events, count }, atMs, setAtMs }: EventListProps) {
  const later = events.filter((event) => event.atMs > (atMs ?? Infinity)).length
  const first = Math.max(0, Math.min(later - maxListed / 2, events.length - maxListed))
  const box = useRef<HTMLElement>(null)
  const current = events[later] && getEventKey(events[later])
  useLayoutEffect(() => {
    const [list, item] = [box.current, box.current?.querySelector("li:not(.muted)")]
    if (!list || !item || atMs === undefined) return
    const offset = item.getBoundingClientRect().top - list.getBoundingClientRect().top
    if (offset < 0 || offset > list.clientHeight - 40) list.scrollTop += offset - list.clientHeight / 2
  }, [atMs, current])

  return html`
    <section class="card events" aria-label="Events" ref=${box}>
      <h3>Events</h3>
      ${events.length === 0 && html`<p class="muted">No events.</p>`}
      <ol>
        ${events
          .slice(first, first + maxListed)
          .map(
            (event) =>
              html`<${EventItem} key=${getEventKey(event)} event=${event} view="timeline" onSelect=${setAtMs} isDimmed=${event.atMs > (atMs ?? event.atMs)} />`,
          )}
      </ol>
      ${count > maxListed && html`<p class="muted">${atMs === undefined ? `The newest ${maxListed}` : `The ${maxListed} around this moment,`} of ${count.toLocaleString("en")}.</p>`}
    </section>
  `
}
