import { html } from "htm/preact"
import type { ViewModel, NodeModel } from "../../model/view-model.ts"
import type { ServiceFocus } from "./chip.ts"
import { ExperimentButtons } from "./experiments.ts"
import { ConnectionLines } from "./lines.ts"
import { useMoveAnimation } from "./moves.ts"
import { NodeCard, NodeTile } from "./node.ts"
import { RouterCard } from "./router.ts"

interface MapProps extends Omit<ServiceFocus, "isCompact"> {
  readonly model: ViewModel
  /** The nodes that can announce the selected Service by layer 2, in failover order. The announcing node comes first. */
  readonly order?: readonly string[]
  /** Receives the result of injecting or repairing a fault. If absent, the fault injection buttons are hidden. */
  readonly report?: (text: string) => void
}

/** Maximum number of nodes that are shown as cards. Larger clusters get small tiles. */
const maxCards = 36
/**
 * The largest cluster that the dashboard's map shows in full detail. With more nodes or Services, each node shows a count instead
 * of its addresses, and BGP sessions are not drawn as lines.
 */
const maxDetailed = { nodes: 4, services: 12 }

/** Shows routers, nodes, their addresses, and the BGP sessions between them. */
export function MapView({ model, order = [], report, view, selected, highlighted }: MapProps) {
  const { nodes, services, routers, sessions, experiments = [] } = model
  const isCompact = nodes.length > maxDetailed.nodes || services.length > maxDetailed.services
  const focus: ServiceFocus = {
    view,
    isCompact,
    ...(selected && { selected }),
    ...(highlighted && { highlighted }),
  }
  const held = Map.groupBy(
    services.flatMap((service) => service.layer2.map((node) => ({ node, service }))),
    ({ node }) => node,
  )
  const areMany = nodes.length > maxCards
  const segments = [...Map.groupBy(nodes, ({ segment }) => segment)]
  const root = useMoveAnimation(services)
  const renderNode = (node: NodeModel) => {
    const { name } = node
    const layer2Services = (held.get(name) ?? []).map(({ service }) => service)
    const props = {
      node,
      layer2Services,
      sessions: sessions.filter((item) => item.node === name),
      rank: order.indexOf(name),
    }
    if (areMany) return html`<${NodeTile} key=${name} ...${props} />`
    const breakable = report === undefined ? [] : experiments.filter((item) => item.node === name)
    return html`
      <${NodeCard} key=${name} ...${props} focus=${focus}>
        ${breakable.length > 0 && html`<${ExperimentButtons} experiments=${breakable} report=${report} />`}
      <//>
    `
  }
  return html`
    <div class=${isCompact ? "map compact" : "map"} ref=${root}>
      ${isCompact && routers.length > 0 && html`<p class="caption">Routers</p>`}
      ${
        routers.length > 0 &&
        html`<section class="routers" aria-label="Routers">
          ${routers.map(
            (router) => html`<${RouterCard} key=${router.name} ...${{ router, sessions, services, focus }} />`,
          )}
        </section>`
      }
      ${!isCompact && html`<${ConnectionLines} sessions=${sessions} selected=${services.find(({ key }) => key === selected)} />`}
      ${isCompact && html`<p class="caption">Nodes</p>`}
      <div class="segments">
        ${segments.map(
          ([segment, members]) => html`
            <section key=${segment} style=${{ flexGrow: members.length }} aria-label=${segment ? `Segment ${segment}` : "Nodes"}>
              <div class=${areMany ? "nodes small" : "nodes"}>${members.map(renderNode)}</div>
              ${segment && html`<p class="wire">Segment <span class="mono">${segment}</span></p>`}
            </section>
          `,
        )}
      </div>
    </div>
  `
}
