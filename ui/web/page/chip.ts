import { html } from "htm/preact"
import type { SeenService } from "../../model/picture.ts"
import { addressOf } from "./place.ts"
import { shortName } from "./words.ts"

/** What stands out on a map. */
export interface Focus {
  /** Where an address leads to. */
  readonly view: string
  /** The Service that is open. */
  readonly selected?: string
  /** Services that stand out. */
  readonly marked?: ReadonlySet<string>
}

interface ChipsProps {
  readonly services: readonly SeenService[]
  readonly focus: Focus
  /** More about each of them. */
  readonly about?: (service: SeenService) => string
}

const mostChips = 24

/** The addresses of Services. Of many, the first ones. */
export function Chips({ services, focus, about }: ChipsProps) {
  const all = services.flatMap((service) => service.addresses.map((ip) => ({ ip, service })))
  return html`
    ${all.slice(0, mostChips).map(({ ip, service }) => {
      const { key, problem } = service
      const isSelected = key === focus.selected || focus.marked?.has(key) === true
      return html`
        <a
          key=${ip}
          class=${`chip ${problem === undefined ? "" : "bad"} ${isSelected ? "selected" : ""}`}
          href=${addressOf({ view: focus.view, service: key })}
          data-ip=${ip}
          title=${problem ?? key}
        >
          <b class="mono">${ip}</b><span>${shortName(key)}${about?.(service)}</span>
        </a>
      `
    })}
    ${all.length > mostChips && html`<a class="more" href="#/services">${(all.length - mostChips).toLocaleString("en")} more</a>`}
  `
}
