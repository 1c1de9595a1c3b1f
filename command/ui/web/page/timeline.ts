import { html } from "htm/preact"
import { formatElapsed } from "../../../../common/elapsed.ts"
import type { TimelineEvent, Timeline, ViewModel } from "../../model/view-model.ts"

import { useRequest } from "./use-request.ts"
import { MapView } from "./map.ts"
import { formatTimeOfDay, formatDate } from "./format.ts"
import { goTo, type Route } from "./route.ts"
import { EventItem } from "./events.ts"

const spans = [
  { name: "15 min", ms: 900_000 },
  { name: "1 h", ms: 3_600_000 },
  { name: "24 h", ms: 86_400_000 },
  { name: "7 d", ms: 604_800_000 },
] as const

/** Shows the timeline of past events, and the cluster map as it was at the selected time. */
export function TimelineView({ model, place }: { readonly model: ViewModel; readonly place: Route }) {
  const { search: subject = "", service: selected } = place
  const nowMs = Math.max(model.atMs, Date.now())
  const wantedMs = Date.parse(place.at ?? "")
  const atMs = wantedMs <= nowMs ? wantedMs : undefined
  const span =
    spans.find(({ name }) => name === place.span) ?? spans.find(({ ms }) => ms >= nowMs - (atMs ?? nowMs)) ?? spans[3]
  const setAtMs: SliderProps["setAtMs"] = (ms, how) =>
    goTo({ ...place, at: ms === undefined ? "" : new Date(ms).toISOString(), span: span.name }, how)

  const steady = { everyMs: 2_000, isSteady: true }
  const { answer: past, failure } = useRequest<Timeline>(`past?subject=${encodeURIComponent(subject.trim())}`, steady)
  const then = useRequest<ViewModel>(atMs === undefined ? undefined : `model-at?ms=${atMs}`, steady)

  function renderMap() {
    const shown = atMs === undefined ? model : then.answer
    if (shown === undefined) return html`<p class="empty">${then.failure ?? "Loading …"}</p>`
    const speakers = shown.nodes.filter(({ speaker }) => speaker !== "none")
    if (atMs !== undefined && speakers.every(({ speaker }) => speaker === "no-records"))
      return html`<p class="empty">No records. The speakers' histories begin later, or cannot be read.</p>`
    return html`<${MapView} model=${shown} selected=${selected} view="timeline" />`
  }

  return html`
    <form class="search" role="search" onSubmit=${(event: Event) => event.preventDefault()}>
      <input
        type="search"
        placeholder="Address, Service, node or router"
        aria-label="Filter events"
        value=${subject}
        onInput=${({ currentTarget }: { readonly currentTarget: HTMLInputElement }) => goTo({ ...place, search: currentTarget.value }, "replace")}
      />
      ${spans.map(
        ({ name }) =>
          html`<button type="button" aria-pressed=${name === span.name} onClick=${() => goTo({ ...place, span: name })}>${name}</button>`,
      )}
    </form>
    ${failure && html`<p class="warning">${failure}</p>`}
    ${past && past.errors.length > 0 && html`<${HistoryErrors} errors=${past.errors} />`}
    <${Slider} events=${past?.events ?? []} ...${{ fromMs: nowMs - span.ms, nowMs, atMs, setAtMs }} />
    <div class="then">
      <section tabindex="0" aria-label="The map at that moment" aria-busy=${then.answer !== undefined && then.answer.atMs !== atMs}>
        ${renderMap()}
      </section>
      ${past && html`<${EventList} past=${past} atMs=${atMs} setAtMs=${setAtMs} />`}
    </div>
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

function EventList({ past: { events, count }, atMs, setAtMs }: EventListProps) {
  return html`
    <section class="card events" aria-label="Events">
      <h3>Events</h3>
      ${events.length === 0 && html`<p class="muted">No events.</p>`}
      <ol>
        ${events
          .slice(0, 200)
          .map(
            (event) =>
              html`<${EventItem} event=${event} view="timeline" onSelect=${setAtMs} isDimmed=${event.atMs > (atMs ?? event.atMs)} />`,
          )}
      </ol>
      ${count > 200 && html`<p class="muted">The newest 200 of ${count.toLocaleString("en")}.</p>`}
    </section>
  `
}
