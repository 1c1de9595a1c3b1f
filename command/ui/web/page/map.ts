import { splitService } from "../../model/parts.ts"
import { html } from "htm/preact"
import { useMemo } from "preact/hooks"
import type { ViewModel, NodeModel } from "../../model/view-model.ts"
import { isHighlighted, type ServiceFocus } from "./chip.ts"
import { ExperimentButtons } from "./experiments.ts"
import { ConnectionLines } from "./lines.ts"
import { useMoveAnimation } from "./moves.ts"
import { NodeCard, NodeRow } from "./node.ts"
import { RouterCard } from "./router.ts"
import { computeShares, createShare } from "./shares.ts"

interface MapProps extends Omit<ServiceFocus, "isCompact"> {
  readonly model: ViewModel
  /** The nodes that can announce the selected Service by layer 2, in failover order. The announcing node comes first. */
  readonly order?: readonly string[]
  /** The only node to mark. By default, those that announce a highlighted Service are marked. */
  readonly markedNode?: string
  /** Receives the result of injecting or repairing a fault. If absent, the fault injection buttons are hidden. */
  readonly report?: (text: string) => void
}

/** Up to this size, nodes are cards below the routers. Beyond it, they are rows to the left and right of the routers. */
const maxCards = { nodes: 4, routers: 3 }
/** With more Services, a node or router shows the number of its addresses until the user clicks it. */
const maxListed = 12

/** Shows routers, nodes, their addresses, and the BGP sessions between them. */
export function MapView({ model, order = [], report, view, selected, highlighted, markedNode }: MapProps) {
  const { nodes, services, routers, sessions, sessionsUnknown, experiments = [] } = model
  const isLarge = nodes.length > maxCards.nodes || routers.length > maxCards.routers
  const focus: ServiceFocus = {
    view,
    isCompact: services.length > maxListed,
    ...(selected && { selected }),
    ...(highlighted && { highlighted }),
  }
  const shares = useMemo(() => computeShares(services), [services])
  const maxWeight = Math.max(0, ...[...shares.values()].map(({ layer2, bgp }) => layer2.weight + bgp.weight))
  const focused = services.filter(({ key }) => isHighlighted(focus, key))
  const root = useMoveAnimation(services)

  const renderNode = (node: NodeModel) => {
    const { name } = node
    const props = {
      node,
      maxWeight,
      share: shares.get(name) ?? createShare(),
      sessions: sessions.filter((item) => item.node === name),
      isStandby: order[1] === name,
    }
    const breakable = report === undefined ? [] : experiments.filter((item) => item.node === name)
    const buttons = breakable.length > 0 && html`<${ExperimentButtons} experiments=${breakable} report=${report} />`
    const listHeld = (among: ViewModel["services"]) =>
      among.flatMap(splitService).filter(({ layer2 }) => layer2.includes(name))
    const isRouting = view === "timeline" && focused.some(({ bgp }) => bgp.includes(name))
    const isSelected = markedNode === undefined ? listHeld(focused).length > 0 || isRouting : name === markedNode
    return isLarge
      ? html`<${NodeRow} key=${name} ...${props} layer2Services=${focus.isCompact ? [] : listHeld(services)} focus=${focus} isSelected=${isSelected}>${buttons}<//>`
      : html`<${NodeCard} key=${name} ...${props} layer2Services=${listHeld(services)} focus=${focus}>${buttons}<//>`
  }

  const renderSegments = (members: readonly NodeModel[], side = "") => html`
    <div class=${`segments ${side}`}>
      ${[...Map.groupBy(members, ({ segment }) => segment)].map(
        ([segment, all]) => html`
          <div key=${segment} role="group" style=${{ "--nodes": all.length }} aria-label=${segment ? `Segment ${segment}` : "Nodes"}>
            <div class="nodes">${all.map(renderNode)}</div>
            ${segment && html`<p class="wire">Segment <span class="mono">${segment}</span></p>`}
          </div>
        `,
      )}
    </div>
  `

  const [left, right] = splitNodes(nodes)
  return html`
    <div class=${isLarge ? "map large" : "map"} style=${{ "--rows": Math.max(left.length, right.length) }} ref=${root}>
      <${ConnectionLines} sessions=${sessions} selected=${focused.find(({ key }) => key === selected)} isSideways=${isLarge} />
      ${
        routers.length > 0 &&
        html`<section class="routers" aria-label="Routers">
          ${routers.map((router) => html`<${RouterCard} key=${router.name} ...${{ router, sessions, sessionsUnknown, services }} focus=${isLarge && focus.isCompact ? { ...focus, selected: undefined } : focus} />`)}
        </section>`
      }
      ${isLarge ? [renderSegments(left, "left"), renderSegments(right, "right")] : renderSegments(nodes)}
      <p class="legend">
        <span>Share of the addresses: <i class="layer2"></i>layer 2 <i class="bgp"></i>BGP</span>
        ${sessions.length > 0 && html`<span>BGP session: <i class="up"></i>up <i class="down"></i>down</span>`}
      </p>
    </div>
  `
}

/** Splits the nodes into two columns of similar length, between two segments if that is possible. */
function splitNodes(nodes: readonly NodeModel[]): readonly [readonly NodeModel[], readonly NodeModel[]] {
  const sorted = [...Map.groupBy(nodes, ({ segment }) => segment).values()].flat()
  const middle = Math.ceil(sorted.length / 2)
  const [border = middle] = sorted
    .flatMap(({ segment }, i) => (i > 0 && segment !== sorted[i - 1]?.segment ? i : []))
    .filter((i) => Math.abs(i - middle) <= sorted.length / 8)
  return [sorted.slice(0, border), sorted.slice(border)]
}
