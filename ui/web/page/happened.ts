import { html } from "htm/preact"
import type { Happening } from "../../model/picture.ts"
import { addressOf } from "./place.ts"
import { clock } from "./words.ts"

const mostShown = 30

/** What has changed since the page was opened. */
export function Happened({ changes }: { readonly changes: readonly Happening[] }) {
  return html`
    <section class="card happened" aria-label="What happened">
      <h3>What happened</h3>
      ${changes.length === 0 && html`<p class="muted">Nothing since this page was opened. See <a href="#/timeline">what happened before</a>.</p>`}
      <ol aria-live="polite">
        ${changes.slice(0, mostShown).map(
          ({ atMs, mood, text, because, service }) => html`
            <li>
              <time class="mono">${clock(atMs)}</time><i class=${`mark ${mood}`}></i>
              <span>
                ${service === undefined ? text : html`<a href=${addressOf({ view: "map", service })}>${text}</a>`}
                <small>${because}</small>
              </span>
            </li>
          `,
        )}
      </ol>
    </section>
  `
}
