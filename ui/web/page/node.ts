import { html } from "htm/preact"
import type { ComponentChildren } from "preact"
import type { SeenNode, SeenService, SeenSession } from "../../model/picture.ts"
import { Chips, type Focus } from "./chip.ts"
import { addressOf } from "./place.ts"
import { counted, shortName } from "./words.ts"

interface NodeProps {
  readonly node: SeenNode
  /** Services that it answers for. */
  readonly own: readonly SeenService[]
  readonly sessions: readonly SeenSession[]
  /** Its place in the order of who answers for the selected Service; -1: it cannot. */
  readonly turn: number
}

function stateOf({ speaker, fault }: SeenNode): { readonly mood: string; readonly text?: string } {
  if (speaker === "not-known") return { mood: "plain" }
  if (speaker === "none") return { mood: "idle", text: "no speaker runs here" }
  if (speaker === "silent") return { mood: "bad", text: "does not answer any other node" }
  if (speaker === "not-ready") return { mood: "bad", text: "the speaker is not ready" }
  return fault === undefined ? { mood: "good" } : { mood: "idle", text: `announces nothing: ${fault}` }
}

interface CardProps extends NodeProps {
  readonly focus: Focus
  readonly children?: ComponentChildren
}

/** A node with the addresses that it answers for. */
export function NodeCard({ node, own, sessions, turn, focus, children }: CardProps) {
  const { mood, text } = stateOf(node)
  return html`
    <article class=${`card node ${mood}`} data-node=${node.name}>
      <h3><i class=${`mark ${mood}`}></i>${node.name}</h3>
      <p class="muted mono">${node.addresses.join(" · ")}</p>
      ${text !== undefined && html`<p class="state">${text}</p>`}
      ${
        node.speaker !== "not-ready" &&
        node.speaker !== "silent" &&
        sessions.map(
          ({ router, up, state }) =>
            html`<p class=${`session ${up ? "good" : "bad"}`}>BGP ${router}: ${up ? "up" : state}</p>`,
        )
      }
      <div class="chips">
        <${Chips} services=${own} focus=${focus} />
        ${own.length === 0 && html`<span class="muted">answers for no address</span>`}
        ${turn === 1 && html`<span class="chip next">next in line for ${shortName(focus.selected ?? "")}</span>`}
      </div>
      ${children}
    </article>
  `
}

/** A node among many. */
export function NodeTile({ node, own, sessions, turn }: NodeProps) {
  const state = stateOf(node)
  const down = sessions.filter(({ up }) => !up).length
  const mood = down > 0 ? "bad" : state.mood
  const text = state.text ?? (down > 0 ? `${counted(down, "BGP session")} down` : turn === 1 ? "next in line" : "")
  return html`
    <a
      class=${`card tile ${mood} ${turn === 0 ? "selected" : ""}`}
      href=${addressOf({ view: "services", search: node.name })}
      data-node=${node.name}
    >
      <strong><i class=${`mark ${mood}`}></i>${node.name}</strong>
      <span><span class="number">${own.length.toLocaleString("en")}</span> <small>Services</small></span>
      <small>${text}</small>
    </a>
  `
}
