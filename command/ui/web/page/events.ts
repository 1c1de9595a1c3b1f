import { html } from "htm/preact"
import type { Timeline, TimelineEvent } from "../../model/view-model.ts"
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

/** Shows one timeline event. If it combines several history entries, the user can expand it to list them. */
export function EventItem({
  event: { atMs, severity, text, reason, details, service },
  view,
  onSelect,
  isDimmed,
}: EventItemProps) {
  const time = html`<time class="mono" title=${formatDate(atMs)}>${formatTimeOfDay(atMs)}</time>`
  const title = service && view ? html`<a href=${toHref({ view, service })}>${text}</a>` : text
  return html`
    <li class=${isDimmed === true ? "muted" : ""}>
      ${onSelect ? html`<button type="button" aria-label=${`Show the cluster as it was at ${formatTimeOfDay(atMs)}`} onClick=${() => onSelect(atMs)}>${time}</button>` : time}
      <i class=${`mark ${severity}`}></i>
      <div>
        ${details ? html`<details><summary>${text}</summary>${details.map((line) => html`<small>${line}</small>`)}</details>` : title}
        <small>${reason}</small>
      </div>
    </li>
  `
}

/** Lists the changes since the page was opened, and then the daemons' history before that. */
export function RecentEvents({ changes }: { readonly changes: readonly TimelineEvent[] }) {
  // The history is read again, because the server may still be fetching it from the daemons.
  const { answer: past } = useRequest<Timeline>("past?subject=", { everyMs: 5_000 })
  const earlier = past?.events.filter(({ atMs }) => atMs < performance.timeOrigin) ?? []
  const events = [...changes, ...earlier].slice(0, maxShown)
  return html`
    <section class="card events" aria-label="Events">
      <h3>Events</h3>
      ${past && events.length === 0 && html`<p class="muted">${past.errors[0] ?? "No events."}</p>`}
      <ol aria-live="polite">
        ${events.map((event) => html`<${EventItem} event=${event} view="map" />`)}
      </ol>
    </section>
  `
}
