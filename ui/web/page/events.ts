import { html } from "htm/preact"
import type { TimelineEvent } from "../../model/view-model.ts"
import { formatTimeOfDay, formatDate } from "./format.ts"
import { toHref } from "./route.ts"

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

/** Lists the cluster events that have occurred since the dashboard was opened. */
export const RecentEvents = ({ changes }: { readonly changes: readonly TimelineEvent[] }) => html`
  <section class="card events" aria-label="Events">
    <h3>Events</h3>
    ${changes.length === 0 && html`<p class="muted">No events since this page was opened. The <a href="#/timeline">timeline</a> has earlier ones.</p>`}
    <ol aria-live="polite">
      ${changes.slice(0, maxShown).map((event) => html`<${EventItem} event=${event} view="map" />`)}
    </ol>
  </section>
`
