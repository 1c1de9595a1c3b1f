import { html } from "htm/preact"
import type { Timeline, TimelineEvent } from "../../model/view-model.ts"
import { withBreaks } from "./breaks.ts"
import { formatTimeOfDay, formatDate } from "./format.ts"
import { toHref } from "./route.ts"
import { useRequest } from "./use-request.ts"

const maxShown = 30

interface EventItemProps {
  readonly event: TimelineEvent
  /** The dashboard tab that opens when the user follows the link to the event's Service. If absent, the event has no link. */
  readonly view?: string
  /** Called when the user clicks the event's time. Without this handler, the time is not a button. */
  readonly onSelect?: (atMs: number) => void
  readonly isDimmed?: boolean
}

/** Without a key, an open row would show the event that has taken its place. */
export const getEventKey = ({ id, atMs, text }: TimelineEvent): string => id ?? `${atMs} ${text}`

/** Shows one timeline event. If it combines several history entries, the user can expand it to list them. */
export function EventItem({
  event: { atMs, severity, text, reason, details, service },
  view,
  onSelect,
  isDimmed,
}: EventItemProps) {
  const day = formatDate(atMs) === formatDate(Date.now()) ? "" : `${formatDate(atMs)} `
  const time = html`<time class="mono" title=${formatDate(atMs)}>${day}${formatTimeOfDay(atMs)}</time>`
  const words = withBreaks(text)
  const title = service && view ? html`<a href=${toHref({ view, service })}>${words}</a>` : words
  return html`
    <li class=${isDimmed === true ? "muted" : ""}>
      ${onSelect ? html`<button type="button" aria-label=${`Show the cluster as it was at ${formatTimeOfDay(atMs)}`} onClick=${() => onSelect(atMs)}>${time}</button>` : time}
      <i class=${`mark ${severity}`}></i>
      <div>
        ${details ? html`<details><summary>${words}</summary>${details.map((line) => html`<small>${withBreaks(line)}</small>`)}</details>` : title}
        <small>${withBreaks(reason)}</small>
      </div>
    </li>
  `
}

interface RecentEventsProps {
  /** What the page has seen change. It is only a guess, for a cluster whose history cannot be read. */
  readonly changes: readonly TimelineEvent[]
  readonly reports: readonly TimelineEvent[]
}

/** Lists the latest events. */
export function RecentEvents({ changes, reports }: RecentEventsProps) {
  const { answer: past } = useRequest<Timeline>("past?subject=", { everyMs: 2_000, state: changes[0]?.text ?? "" })
  const known = past?.hasRecords ? past.events : changes
  const events = [...reports, ...known].sort((a, b) => b.atMs - a.atMs).slice(0, maxShown)
  return html`
    <section class="card events" aria-label="Events">
      <h3>Events</h3>
      ${past && events.length === 0 && html`<p class="muted">${past.errors[0] ?? "No events."}</p>`}
      <ol aria-live="polite">
        ${events.map((event) => html`<${EventItem} key=${getEventKey(event)} event=${event} view="map" />`)}
      </ol>
    </section>
  `
}
