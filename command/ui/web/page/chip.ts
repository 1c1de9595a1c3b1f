import { html } from "htm/preact"
import { useState } from "preact/hooks"
import type { ServiceModel } from "../../model/view-model.ts"
import { withBreaks } from "./breaks.ts"
import { formatShortName } from "./format.ts"
import { toHref } from "./route.ts"

/** The Services that the dashboard's cluster map highlights, and how much detail the map shows. */
export interface ServiceFocus {
  /** The ID of the open dashboard tab, such as `map`. Clicking a Service shows its details without leaving this tab. */
  readonly view: string
  /** The `namespace/name` of the Service whose details are open. */
  readonly selected?: string
  /** The `namespace/name` of each Service to highlight in addition to `selected`. */
  readonly highlighted?: ReadonlySet<string>
  /** If true, a node's or router's card shows only the number of its addresses until the user clicks it. */
  readonly isCompact: boolean
}

export const isHighlighted = ({ selected, highlighted }: ServiceFocus, key: string): boolean =>
  key === selected || highlighted?.has(key) === true

interface AddressesProps {
  readonly services: readonly ServiceModel[]
  readonly focus: ServiceFocus
  readonly protocol: "layer 2" | "BGP"
  /** The name of the node or router whose card shows this list of Service addresses. */
  readonly owner: string
}

const maxChips = 100

/** Shows the Service addresses of a node or router. A collapsed list shows only the addresses of highlighted Services. */
export function AddressChips({ services, focus, protocol, owner }: AddressesProps) {
  const [isExpanded, setExpanded] = useState(false)
  const all = services.flatMap(({ key, addresses, problem, fault }) =>
    addresses.map((ip) => ({ key, ip, problem: problem ?? (fault?.severity === "bad" ? fault.text : undefined) })),
  )
  if (all.length === 0) return html`<p class="muted count">No ${protocol} addresses</p>`

  const count = new Set(all.map(({ ip }) => ip)).size
  const shown = isExpanded || !focus.isCompact ? all : all.filter(({ key }) => isHighlighted(focus, key))

  return html`
    ${
      focus.isCompact &&
      html`<button type="button" class="plain count" aria-expanded=${isExpanded} onClick=${() => setExpanded(!isExpanded)}>
        <b>${count.toLocaleString("en")}</b> ${protocol} ${count === 1 ? "address" : "addresses"}
      </button>`
    }
    <div class="chips">
      ${shown.slice(0, maxChips).map(
        ({ key, ip, problem }) => html`
          <a
            key=${`${ip} ${key}`}
            class=${`chip ${problem === undefined ? "" : "bad"} ${isHighlighted(focus, key) ? "selected" : ""}`}
            href=${toHref({ view: focus.view, service: key })}
            data-ip=${ip}
            title=${problem ?? key}
          >
            <b class="mono">${withBreaks(ip)}</b><span>${withBreaks(formatShortName(key))}</span>
          </a>
        `,
      )}
      ${shown.length > maxChips && html`<a class="more" href=${toHref({ view: focus.view === "timeline" ? focus.view : "services", search: owner })}>Show all</a>`}
    </div>
  `
}
