import { html } from "htm/preact"
import type { ComponentChildren } from "preact"
import type { NodeModel, ServiceModel, SessionModel } from "../../model/view-model.ts"
import { AddressChips, type ServiceFocus } from "./chip.ts"
import { toHref } from "./route.ts"
import { type Share, ShareBar } from "./shares.ts"

interface NodeProps {
  readonly node: NodeModel
  readonly sessions: readonly SessionModel[]
  readonly share: Share
  /** The weight of the largest share of any node. */
  readonly maxWeight: number
  /** True if the node is next in line for the selected Service. */
  readonly isStandby: boolean
  readonly children?: ComponentChildren
}

function describeNode({ node: { speaker, problem, fault }, sessions }: NodeProps): {
  readonly severity: string
  readonly text?: string
  /** The sessions that are down although the speaker runs. */
  readonly sessionText?: string
} {
  if (speaker === "none") return { severity: "idle", text: "No speaker" }
  if (speaker === "no-records") return { severity: "idle", text: "Unknown: no records" }
  if (speaker === "silent") return { severity: "bad", text: "Unreachable" }
  if (speaker === "not-ready") return { severity: "bad", text: "Speaker not ready" }
  if (fault !== undefined) return { severity: "bad", text: fault }
  const down = sessions.flatMap(({ router, up }) => (up ? [] : router))
  if (problem !== undefined) return { severity: "idle", text: `Not announcing: ${problem}` }
  if (down.length > 0) return { severity: "warn", sessionText: `No session with ${down.join(", ")}` }
  return { severity: speaker === "ready" ? "good" : "plain" }
}

interface NodeCardProps extends NodeProps {
  readonly layer2Services: readonly ServiceModel[]
  readonly focus: ServiceFocus
}

/** Shows a node of a small cluster, with its addresses. */
export function NodeCard(props: NodeCardProps) {
  const { node, layer2Services, share, maxWeight, isStandby, focus, children } = props
  const { severity, sessionText, text = sessionText } = describeNode(props)
  return html`
    <article class=${`card node ${severity}`} data-node=${node.name}>
      <h3><i class=${`mark ${severity}`}></i>${node.name}</h3>
      <p class="muted mono session">${node.addresses.map((ip) => html`<span>${ip}</span>`)}</p>
      ${text !== undefined && html`<p class="state">${text}</p>`}
      <${ShareBar} ...${{ share, maxWeight }} />
      ${(node.speaker !== "no-records" || layer2Services.length > 0) && html`<${AddressChips} services=${layer2Services} focus=${focus} protocol="layer 2" owner=${node.name} />`}
      ${isStandby && html`<span class="chip next">Standby for this Service</span>`}
      ${children}
    </article>
  `
}

/** Shows a node of a large cluster on one line, which links to its Services. A few addresses fit below it. */
export function NodeRow(props: NodeCardProps & { readonly isSelected: boolean }) {
  const { node, share, maxWeight, isStandby, isSelected, layer2Services, focus, children } = props
  const { view } = focus
  const { severity, sessionText, text = isStandby ? "Standby" : undefined } = describeNode(props)
  const [layer2, bgp] = [share.layer2, share.bgp].map(({ count }) => count.toLocaleString("en"))
  return html`
    <a
      class=${`node-row ${severity} ${isSelected ? "selected" : isStandby ? "standby" : ""}`}
      href=${toHref({ view: view === "timeline" ? view : "services", search: node.name })}
      title=${[node.name, text, sessionText, `Addresses: ${layer2} in layer 2, ${bgp} by BGP`].filter(Boolean).join("\n")}
      data-node=${node.name}
    >
      <span class="label"><i class=${`mark ${severity}`}></i>${node.name}</span>
      ${
        text === undefined
          ? html`<${ShareBar} ...${{ share, maxWeight }} /><b>${share.layer2.count > 0 && html`${layer2}<small> L2</small>`}</b><small>${share.bgp.count > 0 && `${bgp} BGP`}</small>`
          : html`<span class="state">${text}</span>`
      }
    </a>
    ${layer2Services.length > 0 && html`<div class="held"><${AddressChips} services=${layer2Services} focus=${focus} protocol="layer 2" owner=${node.name} /></div>`}
    ${children}
  `
}
