import { html } from "htm/preact"
import { useState } from "preact/hooks"
import type { ClusterHealth, HealthItem } from "../../model/view-model.ts"
import { toHref } from "./route.ts"
import { problemSearchTerm as onlyProblems } from "../../model/search.ts"

const maxCollapsed = 5

function toItemHref({ view, service, severity }: HealthItem): string {
  if (service !== undefined) return toHref({ view: "map", service })
  return toHref(view === "services" && severity === "bad" ? { view, search: onlyProblems } : { view })
}

/** Shows the cluster's overall health and key figures in the dashboard's header. */
export const HealthSummary = ({ health }: { readonly health: ClusterHealth }) => html`
  <a class=${`headline ${health.severity}`} href="#/map">${health.headline}</a>
  <span class="counts">${health.counts.map((item) => html`<a class=${item.severity} href=${toItemHref(item)}>${item.text}</a>`)}<small class="scope">${health.scope}</small></span>
`

/** Lists the cluster health checks that failed or could not be completed. Each has a link to its details. */
export function ProblemList({ problems }: Pick<ClusterHealth, "problems">) {
  const [isExpanded, setExpanded] = useState(false)
  if (problems.length === 0) return null
  return html`
    <section class="card problems" aria-label="Problems">
      <ul>
        ${(isExpanded ? problems : problems.slice(0, maxCollapsed)).map(
          (item) => html`<li><i class=${`mark ${item.severity}`}></i><a href=${toItemHref(item)}>${item.text}</a></li>`,
        )}
      </ul>
      ${
        problems.length > maxCollapsed &&
        html`<button type="button" class="plain" aria-expanded=${isExpanded} onClick=${() => setExpanded(!isExpanded)}>
          ${problems.length - maxCollapsed} more
        </button>`
      }
    </section>
  `
}
