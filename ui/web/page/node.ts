import { html } from "htm/preact"
import type { ComponentChildren } from "preact"
import type { NodeModel, ServiceModel, SessionModel } from "../../model/view-model.ts"
import { AddressChips, type ServiceFocus } from "./chip.ts"
import { toHref } from "./route.ts"
import { formatCount } from "./format.ts"

interface NodeProps {
  readonly node: NodeModel
  /** The Services that the node announces by layer 2. */
  readonly layer2Services: readonly ServiceModel[]
  readonly sessions: readonly SessionModel[]
  /**
   * The node's position among the nodes that can announce the selected Service, in failover order. It starts at 0, and is -1 if
   * the node cannot announce that Service.
   */
  readonly rank: number
}

function describeNodeState({ speaker, problem }: NodeModel): {
  readonly severity: string
  readonly text?: string
} {
  if (speaker === "not-known") return { severity: "plain" }
  if (speaker === "none") return { severity: "idle", text: "No speaker" }
  if (speaker === "silent") return { severity: "bad", text: "Unreachable" }
  if (speaker === "not-ready") return { severity: "bad", text: "Speaker not ready" }
  return problem === undefined ? { severity: "good" } : { severity: "idle", text: `Not announcing: ${problem}` }
}

interface NodeCardProps extends NodeProps {
  readonly focus: ServiceFocus
  readonly children?: ComponentChildren
}

/** Shows a node with its sessions and addresses. */
export function NodeCard(props: NodeCardProps) {
  const { node, layer2Services, sessions, rank, focus, children } = props
  const state = describeNodeState(node)
  const severity = state.severity === "good" && sessions.some(({ up }) => !up) ? "warn" : state.severity
  return html`
    <article class=${`card node ${severity}`} data-node=${node.name}>
      <h3><i class=${`mark ${severity}`}></i>${node.name}</h3>
      ${!focus.isCompact && html`<p class="muted mono">${node.addresses.join(" · ")}</p>`}
      ${state.text !== undefined && html`<p class="state">${state.text}</p>`}
      ${
        state.severity !== "bad" &&
        html`<p class="session">
          ${sessions.map(({ router, up }) => html`<span class=${up ? "muted" : "bad"}>${router} ${up ? "up" : "down"}</span>`)}
        </p>`
      }
      <${AddressChips} services=${layer2Services} focus=${focus} protocol="layer 2" owner=${node.name} />
      ${rank === 1 && html`<span class="chip next">Standby for this Service</span>`}
      ${children}
    </article>
  `
}

/** Shows a node as a small tile, for large clusters. */
export function NodeTile(props: NodeProps) {
  const { node, layer2Services, sessions, rank } = props
  const state = describeNodeState(node)
  const down = sessions.filter(({ up }) => !up).length
  const severity = down > 0 ? "bad" : state.severity
  const text = state.text ?? (down > 0 ? `${formatCount(down, "BGP session")} down` : rank === 1 ? "Standby" : "")
  return html`
    <a
      class=${`card tile ${severity} ${rank === 0 ? "selected" : ""}`}
      href=${toHref({ view: "services", search: node.name })}
      data-node=${node.name}
    >
      <strong><i class=${`mark ${severity}`}></i>${node.name}</strong>
      <span><span class="number">${layer2Services.length.toLocaleString("en")}</span> <small>Services</small></span>
      <small>${text}</small>
    </a>
  `
}
