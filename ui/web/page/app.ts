import { html } from "htm/preact"
import { useEffect } from "preact/hooks"
import type { Picture } from "../../model/picture.ts"
import { Details, useExplanation } from "./details.ts"
import { useCluster } from "./follow.ts"
import { Happened } from "./happened.ts"
import { MapView } from "./map.ts"
import { addressOf, usePlace } from "./place.ts"
import { PlanView } from "./plan.ts"
import { PoolsView } from "./pools.ts"
import { problems, ServicesView } from "./services.ts"
import { SessionsView } from "./sessions.ts"
import { TimelineView } from "./timeline.ts"
import { counted } from "./words.ts"

const views = [
  { id: "map", name: "Map" },
  { id: "services", name: "Services" },
  { id: "pools", name: "Pools" },
  { id: "sessions", name: "Sessions" },
  { id: "timeline", name: "Timeline" },
  { id: "plan", name: "Plan" },
] as const

export function App() {
  const { picture, changes, lost, say } = useCluster()
  const place = usePlace()
  const { service } = place
  const view = views.find(({ id }) => id === place.view)?.id ?? "map"
  const seen = picture?.services.find(({ key }) => key === service)
  const explanation = useExplanation(seen)
  useKeys(view)
  useEffect(() => {
    document.title = `${picture === undefined ? "" : `${picture.cluster}: `}${view} · Troupe`
  }, [picture?.cluster, view])

  const shown = () => {
    if (picture === undefined) return html`<p class="empty">${lost ?? "Reading the cluster …"}</p>`
    switch (view) {
      case "map":
        return html`
          <${MapView} ...${{ picture, say, view }} selected=${service} order=${explanation?.order} />
          <${Happened} changes=${changes} />
        `
      case "services":
        return html`<${ServicesView} picture=${picture} selected=${service} search=${place.search} />`
      case "pools":
        return html`<${PoolsView} picture=${picture} />`
      case "sessions":
        return html`<${SessionsView} picture=${picture} />`
      case "timeline":
        return html`<${TimelineView} picture=${picture} selected=${service} />`
      case "plan":
        return html`<${PlanView} picture=${picture} />`
    }
  }

  return html`
    <header>
      <a class="name" href="#/map"><img src="/icon.svg" alt="" width="24" height="24" />Troupe</a>
      <span class="cluster">${picture?.cluster}</span>
      ${picture && html`<${Headline} picture=${picture} />`} ${picture && html`<${DeadNodes} picture=${picture} />`}
      <span class=${lost === undefined ? "live" : "live lost"} role="status">${lost ?? (picture && "live")}</span>
    </header>
    <nav aria-label="Views">
      ${views.map(
        ({ id, name }, i) =>
          html`<a href=${addressOf({ view: id })} aria-current=${id === view ? "page" : undefined} title=${`Key ${i + 1}`}>
            ${name}<small>${picture && countOf(id, picture)}</small>
          </a>`,
      )}
    </nav>
    <main>
      ${picture?.unread.map((text) => html`<p class="warning">Cannot read ${text}</p>`)} ${shown()}
    </main>
    ${service !== undefined && html`<${Details} key=${service} ...${{ service, seen, view, explanation }} />`}
  `
}

function Headline({ picture: { services } }: { readonly picture: Picture }) {
  const wrong = services.filter(({ problem }) => problem !== undefined).length
  if (services.length === 0) return html`<span class="headline">No Service of type LoadBalancer yet</span>`
  if (wrong === 0) return html`<span class="headline good">${counted(services.length, "Service")}, all announced</span>`
  return html`<a class="headline bad" href=${addressOf({ view: "services", search: problems })}>
    ${wrong.toLocaleString("en")} of ${counted(services.length, "Service")} not reachable
  </a>`
}

/** Names dead nodes even if clients reach all Services, because other nodes announce them. */
function DeadNodes({ picture: { nodes } }: { readonly picture: Picture }) {
  const dead = nodes.filter(({ speaker }) => speaker === "silent" || speaker === "not-ready").map(({ name }) => name)
  if (dead.length === 0) return null
  const who = dead.length === 1 ? `${dead[0]} announces` : `${dead.length} nodes announce`
  return html`<a class="headline bad" href=${addressOf({ view: "map" })}>${who} nothing</a>`
}

function countOf(view: string, { services, pools, sessions }: Picture): string {
  if (view === "services") return services.length.toLocaleString("en")
  if (view === "pools") return String(pools.length)
  if (view === "sessions") return sessions.length.toLocaleString("en")
  return ""
}

/** Digits go to a view, / to the search, Escape closes what is open. */
function useKeys(view: string): void {
  useEffect(() => {
    const pressed = (event: KeyboardEvent) => {
      if (event.ctrlKey || event.metaKey || event.altKey) return
      if (event.key === "Escape") {
        location.hash = addressOf({ view })
        return
      }
      if (event.target instanceof Element && event.target.matches("input[type=search], textarea")) return
      const wanted = views[Number(event.key) - 1]
      if (wanted !== undefined) location.hash = addressOf({ view: wanted.id })
      if (event.key !== "/") return
      event.preventDefault()
      if (view === "services") document.querySelector<HTMLInputElement>("input[type=search]")?.focus()
      else location.hash = addressOf({ view: "services" })
    }
    addEventListener("keydown", pressed)
    return () => removeEventListener("keydown", pressed)
  }, [view])
}
