import { useEffect, useState } from "preact/hooks"
import { takeToken } from "./api.ts"

/** The parsed URL fragment, such as `#/services/default/web?search=node-1&sort=-age`. It holds all that a reload must keep. */
export interface Route {
  readonly view: string
  /** The `namespace/name` of the Service whose details are open. */
  readonly service?: string
  readonly search?: string
  /** The column to sort by, after a minus if the order is reversed. */
  readonly sort?: string
  /** The timeline's moment, as an ISO time. */
  readonly at?: string
  /** The name of the timeline's span. */
  readonly span?: string
}

const settings = ["search", "sort", "at", "span"] as const

/** Returns the URL fragment of a place. Within the open view, the settings that it does not name stay. */
export function toHref(place: Route): string {
  const current = readRoute()
  const route = current.view === place.view ? { ...current, service: undefined, ...place } : place
  const query = new URLSearchParams(settings.flatMap((name) => (route[name] ? [[name, route[name]]] : [])))
  return `#/${route.view}${route.service === undefined ? "" : `/${route.service}`}${query.size > 0 ? `?${query}` : ""}`
}

/** Like a click on a link, but at once. `replace` is for steps that Back should skip, such as each letter of a search. */
export function goTo(place: Route, how: "push" | "replace" = "push"): void {
  if (how === "push") history.pushState(null, "", toHref(place))
  else history.replaceState(null, "", toHref(place))
  dispatchEvent(new HashChangeEvent("hashchange"))
}

function readRoute(): Route {
  const [, view = "", service, query] = /^#\/([^/?]*)(?:\/([^?]+))?[^?]*(?:\?(.*))?/.exec(location.hash) ?? []
  // The plus of a time zone is no space.
  const values = new URLSearchParams(query?.replace(/(?<=(?:^|&)at=[^&]*(?::|%3A)[\d.]+)\+/i, "%2B"))
  const given = settings.flatMap((name) => (values.has(name) ? [[name, values.get(name)]] : []))
  return { ...(Object.fromEntries(given) as Partial<Route>), view, ...(service !== undefined && { service }) }
}

/** Returns the parsed URL fragment, and renders the component again when the fragment changes. */
export function useRoute(): Route {
  const [place, setPlace] = useState(readRoute)
  useEffect(() => {
    const onHashChange = ({ oldURL }: HashChangeEvent) => {
      takeToken(URL.parse(oldURL)?.hash)
      setPlace(readRoute())
    }
    addEventListener("hashchange", onHashChange)
    return () => removeEventListener("hashchange", onHashChange)
  }, [])
  return place
}
