import { html } from "htm/preact"
import type { Picture, SeenNode, SeenService } from "../../model/picture.ts"
import type { Focus } from "./chip.ts"
import { Experiments } from "./experiments.ts"
import { Lines } from "./lines.ts"
import { useMoves } from "./moves.ts"
import { NodeCard, NodeTile } from "./node.ts"
import { addressOf } from "./place.ts"
import { RouterCard } from "./router.ts"
import { problems } from "./services.ts"
import { counted, shortName } from "./words.ts"

interface MapProps extends Focus {
  readonly picture: Picture
  /** Nodes that could answer for the selected Service, the one that does first. */
  readonly order?: readonly string[]
  /** Hears what came of an experiment. Absent: there are none. */
  readonly say?: (text: string) => void
}

/** Beyond these a node is a tile that says how many Services it has. */
const mostCards = 12
const mostUnreached = 5

/** Who answers for which address: routers above, nodes below, and the BGP sessions between them. */
export function MapView({ picture, order = [], say, view, selected, marked }: MapProps) {
  const { nodes, services, routers, sessions, experiments = [] } = picture
  const focus: Focus = { view, ...(selected && { selected }), ...(marked && { marked }) }
  const held = Map.groupBy(
    services.flatMap((service) => service.layer2.map((node) => ({ node, service }))),
    ({ node }) => node,
  )
  const unreached = services.filter(({ problem }) => problem !== undefined)
  const areMany = nodes.length > mostCards
  const segments = [...Map.groupBy(nodes, ({ segment }) => segment)]
  const root = useMoves(services)
  const nodeOf = (node: SeenNode) => {
    const { name } = node
    const own = (held.get(name) ?? []).map(({ service }) => service)
    const props = { node, own, sessions: sessions.filter((one) => one.node === name), turn: order.indexOf(name) }
    if (areMany) return html`<${NodeTile} key=${name} ...${props} />`
    const breakable = say === undefined ? [] : experiments.filter((one) => one.node === name)
    return html`
      <${NodeCard} key=${name} ...${props} focus=${focus}>
        ${breakable.length > 0 && html`<${Experiments} experiments=${breakable} say=${say} />`}
      <//>
    `
  }
  return html`
    <div class="map" ref=${root}>
      ${unreached.length > 0 && html`<${Unreached} services=${unreached} focus=${focus} />`}
      ${
        routers.length > 0 &&
        html`<section class="routers" aria-label="Routers">
          ${routers.map(
            (router) => html`<${RouterCard} key=${router.name} ...${{ router, sessions, services, focus }} />`,
          )}
        </section>`
      }
      ${!areMany && html`<${Lines} sessions=${sessions} selected=${services.find(({ key }) => key === selected)} />`}
      <div class="segments">
        ${segments.map(
          ([segment, members]) => html`
            <section key=${segment} style=${{ flexGrow: members.length }} aria-label=${segment ? `Segment ${segment}` : "Nodes"}>
              <div class=${areMany ? "nodes small" : "nodes"}>${members.map(nodeOf)}</div>
              ${segment && html`<p class="wire">Segment <span class="mono">${segment}</span></p>`}
            </section>
          `,
        )}
      </div>
    </div>
  `
}

function Unreached({ services, focus }: { readonly services: readonly SeenService[]; readonly focus: Focus }) {
  return html`
    <section class="card unreached" aria-label="Not reachable">
      <h3><i class="mark bad"></i>${counted(services.length, "Service")} not reachable</h3>
      <ul>
        ${services.slice(0, mostUnreached).map(
          ({ key, addresses, problem }) => html`
            <li>
              <a href=${addressOf({ view: focus.view, service: key })}>${shortName(key)}</a>
              <span class="mono">${addresses.join(", ")}</span>
              <span>${problem}</span>
            </li>
          `,
        )}
      </ul>
      ${
        services.length > mostUnreached &&
        html`<a class="more" href=${addressOf({ view: "services", search: problems })}>All of them</a>`
      }
    </section>
  `
}
