import { html } from "htm/preact"
import { splitService } from "../../model/parts.ts"
import type { RouterModel, ServiceModel, SessionModel } from "../../model/view-model.ts"
import { AddressChips, type ServiceFocus } from "./chip.ts"
import { formatCount } from "./format.ts"

interface RouterProps {
  readonly router: RouterModel
  /** The sessions of all routers. */
  readonly sessions: readonly SessionModel[]
  readonly sessionsUnknown: boolean | undefined
  readonly services: readonly ServiceModel[]
  readonly focus: ServiceFocus
}

/** Shows a BGP router and the Service addresses that nodes announce to it. */
export function RouterCard({
  router: { name, address, asn },
  sessions,
  sessionsUnknown,
  services,
  focus,
}: RouterProps) {
  const all = sessions.filter(({ router }) => router === name)
  const own = all.filter(({ unknown }) => !unknown)
  const rest = own.length < all.length ? `, ${all.length - own.length} unknown` : ""
  const connected = new Set(own.flatMap((session) => (session.up ? session.node : [])))
  const up = connected.size
  const severity =
    sessionsUnknown || (up === own.length && (up === 0 || rest))
      ? "idle"
      : up === own.length
        ? "good"
        : up > 0
          ? "warn"
          : "bad"
  const routed = services
    .flatMap(splitService)
    .filter(
      ({ bgp, routers }) =>
        routers?.includes(name) !== false && bgp.some((node) => sessionsUnknown || connected.has(node)),
    )
  const summary = sessionsUnknown
    ? "BGP sessions unknown"
    : `${up} of ${formatCount(own.length, "BGP session")} up${rest}`
  return html`
    <article class=${`card router ${severity}`} data-router=${name}>
      <h3><i class=${`mark ${severity}`}></i>${name}</h3>
      <p class="muted session"><span class="mono">${address}</span>${asn && html`<span>AS ${asn}</span>`}</p>
      <p class=${`session ${severity}`}>${summary}</p>
      <${AddressChips} services=${routed} focus=${focus} protocol="BGP" owner=${name} />
    </article>
  `
}
