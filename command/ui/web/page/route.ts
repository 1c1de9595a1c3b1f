import { useEffect, useState } from "preact/hooks"

/** The parsed URL fragment, such as `#/services/default/web` or `#/services?node-1`. */
export interface Route {
  readonly view: string
  /** The `namespace/name` of the Service whose details are open. */
  readonly service?: string
  readonly search?: string
}

/** Returns the URL fragment for a dashboard location, such as `#/services/default/web`. */
export function toHref({ view, service, search }: Route): string {
  return `#/${view}${service === undefined ? "" : `/${service}`}${search ? `?${encodeURIComponent(search)}` : ""}`
}

function read(): Route {
  const [path = "", search] = location.hash.replace(/^#\//, "").split("?")
  const [view = "", ...rest] = path.split("/")
  return {
    view,
    ...(rest.length === 2 && { service: rest.join("/") }),
    ...(search !== undefined && { search: decodeURIComponent(search) }),
  }
}

/** Returns the parsed URL fragment, and renders the component again when the fragment changes. */
export function useRoute(): Route {
  const [place, setPlace] = useState(read)
  useEffect(() => {
    const onHashChange = () => setPlace(read())
    addEventListener("hashchange", onHashChange)
    return () => removeEventListener("hashchange", onHashChange)
  }, [])
  return place
}
