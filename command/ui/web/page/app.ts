import { html } from "htm/preact"
import { useEffect, useState } from "preact/hooks"
import type { ViewModel } from "../../model/view-model.ts"
import { ServiceDetailsPanel, useExplanation } from "./details.ts"
import { useCluster } from "./follow.ts"
import { RecentEvents } from "./events.ts"
import { formatTimeOfDay } from "./format.ts"
import { MapView } from "./map.ts"
import { goTo, toHref, useRoute } from "./route.ts"
import { emptyDraft, PlanView } from "./plan.ts"
import { PoolsView } from "./pools.ts"
import { ServicesView } from "./services.ts"
import { SessionsView } from "./sessions.ts"
import { TimelineView, usePast } from "./timeline.ts"
import { HealthSummary, ProblemList } from "./health.ts"

const views = [
  { id: "map", name: "Map" },
  { id: "services", name: "Services" },
  { id: "pools", name: "Pools" },
  { id: "sessions", name: "Sessions" },
  { id: "timeline", name: "Timeline" },
  { id: "plan", name: "Plan" },
] as const

/** The root component: header, navigation, the selected view, and the details of a Service. */
export function App() {
  const { model, changes, reports, lost, answeredMs, report } = useCluster()
  // It is kept here, so that it survives a change of the view. It may hold a Secret, so it is in no URL or storage.
  const draft = useState(emptyDraft)
  const place = useRoute()
  const { service } = place
  const view = views.find(({ id }) => id === place.view)?.id ?? "map"
  const serviceModel = model?.services.find(({ key }) => key === service)
  const then = usePast(place, model)
  const isPast = then.atMs !== undefined
  const explanation = useExplanation(serviceModel)
  const staleSinceMs = model?.health.staleSinceMs ?? (model && lost !== undefined ? answeredMs : undefined)
  const isStale = staleSinceMs !== undefined
  const freshness = isStale
    ? `Stale since ${formatTimeOfDay(staleSinceMs)}. ${lost ?? "The API server does not answer."}`
    : lost
  useKeys(view)
  useEffect(() => {
    document.title = `${model === undefined ? "" : `${model.cluster}: `}${view} · Troupe`
  }, [model?.cluster, view])

  const renderView = () => {
    if (model === undefined) return html`<p class="empty">${lost ?? "Reading the cluster …"}</p>`
    switch (view) {
      case "map":
        return html`
          <${MapView} ...${{ model, report, view }} selected=${service} order=${explanation?.order} />
          <${RecentEvents} ...${{ changes, reports }} />
        `
      case "services":
        return html`<${ServicesView} model=${model} place=${place} />`
      case "pools":
        return html`<${PoolsView} model=${model} />`
      case "sessions":
        return html`<${SessionsView} model=${model} />`
      case "timeline":
        return html`<${TimelineView} model=${model} place=${place} then=${then} />`
      case "plan":
        return html`<${PlanView} model=${model} draft=${draft} />`
    }
  }

  return html`
    <header>
      <h1><a class="name" href="#/map"><img src="/icon.svg" alt="" width="24" height="24" />Troupe</a></h1>
      <span class="cluster">${model?.cluster}</span>
      ${isPast && html`<b>Now:</b>`}
      ${model && !isStale && html`<${HealthSummary} health=${model.health} />`}
      <span class=${freshness === undefined ? "live" : "live lost"} role="status">${freshness ?? (model && "live")}</span>
    </header>
    <nav aria-label="Views">
      ${views.map(
        ({ id, name }, i) =>
          html`<a href=${toHref({ view: id })} aria-current=${id === view ? "page" : undefined} title=${`Key ${i + 1}`}>
            ${name}<small>${model && formatViewCount(id, model)}</small>
          </a>`,
      )}
    </nav>
    <main tabindex="0" class=${isStale ? "stale" : ""}>
      <h2 class="hidden">${views.find(({ id }) => id === view)?.name}</h2>
      ${model && lost === undefined && !isPast && html`<${ProblemList} problems=${model.health.problems.filter((problem) => view === "map" || problem.severity === "warn")} />`}
      ${renderView()}
    </main>
    ${service !== undefined && html`<${ServiceDetailsPanel} key=${service} ...${{ service, serviceModel, view, explanation, model }} past=${then.answer} staleNote=${isStale ? freshness : undefined} />`}
  `
}

function formatViewCount(view: string, { services, pools, sessions, sessionsUnknown }: ViewModel): string {
  if (view === "services") return services.length.toLocaleString("en")
  if (view === "pools") return String(pools.length)
  if (view === "sessions" && !sessionsUnknown) return sessions.length.toLocaleString("en")
  return ""
}

/** Registers keyboard shortcuts: a digit selects a view, `/` opens the search, and Escape closes the details panel. */
function useKeys(view: string): void {
  useEffect(() => {
    const onKeyDown = (event: KeyboardEvent) => {
      if (event.ctrlKey || event.metaKey || event.altKey) return
      if (event.key === "Escape") {
        location.hash = toHref({ view })
        return
      }
      if (event.target instanceof Element && event.target.matches("input[type=search], textarea")) return
      const wanted = views[Number(event.key) - 1]
      if (wanted !== undefined) location.hash = toHref({ view: wanted.id })
      if (event.key !== "/") return
      event.preventDefault()
      if (view !== "services" && view !== "timeline") goTo({ view: "services" })
      setTimeout(() => document.querySelector<HTMLInputElement>("main input[type=search]")?.focus())
    }
    addEventListener("keydown", onKeyDown)
    return () => removeEventListener("keydown", onKeyDown)
  }, [view])
}
