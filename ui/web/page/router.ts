import { html } from "htm/preact"
import type { SeenRouter, SeenService, SeenSession } from "../../model/picture.ts"
import { Chips, type Focus } from "./chip.ts"
import { counted } from "./words.ts"

interface RouterProps {
  readonly router: SeenRouter
  /** Of all routers. */
  readonly sessions: readonly SeenSession[]
  readonly services: readonly SeenService[]
  readonly focus: Focus
}

/** A router with the addresses that nodes announce to it. */
export function RouterCard({ router: { name, address, asn }, sessions, services, focus }: RouterProps) {
  const own = sessions.filter(({ router }) => router === name)
  const up = own.filter((session) => session.up).length
  const mood = own.length === 0 ? "idle" : up === own.length ? "good" : "bad"
  const routed = services.filter(({ bgp, routers }) => bgp.length > 0 && (routers ?? [name]).includes(name))
  return html`
    <article class=${`card router ${mood}`} data-router=${name}>
      <h3><i class=${`mark ${mood}`}></i>${name}</h3>
      <p class="muted"><span class="mono">${address}</span> · AS ${asn}</p>
      <p class=${`session ${mood}`}>${up} of ${counted(own.length, "BGP session")} up</p>
      <div class="chips">
        <${Chips} services=${routed} focus=${focus} about=${({ bgp }: SeenService) => ` · ${counted(bgp.length, "node")}`} />
      </div>
    </article>
  `
}
