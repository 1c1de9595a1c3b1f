import { html } from "htm/preact"
import { useEffect, useState } from "preact/hooks"
import { formatElapsed } from "../../../../common/elapsed.ts"
import type { ViewModel, SessionModel, BgpSessionHistory } from "../../model/view-model.ts"

import { useRequest } from "./use-request.ts"

const shownMs = 86_400_000

/** Lists BGP and BFD sessions by router. Sessions that are down come first. */
export function SessionsView({ model: { sessions, sessionsUnknown, routers } }: { readonly model: ViewModel }) {
  const nowMs = useNow()
  const { answer: histories } = useRequest<readonly BgpSessionHistory[]>("sessions-past", { everyMs: 5_000 })
  if (routers.length === 0) return html`<p class="empty">No BGP peers to show.</p>`
  if (sessionsUnknown && sessions.length === 0)
    return html`<p class="empty">The BGP sessions are unknown. This view needs Troupe's speakers, and the permission to list their BGPSessionStates.</p>`

  const countDown = (name: string) => sessions.filter(({ router, up }) => router === name && !up).length
  const findHistory = ({ node, router }: SessionModel) =>
    histories?.find((history) => history.node === node && history.router === router)

  return html`
    <div class="sessions">
      ${routers
        .toSorted((a, b) => countDown(b.name) - countDown(a.name))
        .map(({ name, address, asn }) => {
          const own = sessions.filter(({ router }) => router === name).toSorted((a, b) => Number(a.up) - Number(b.up))
          const up = own.filter((session) => session.up).length
          return html`
          <article class="card">
            <h3>${name}</h3>
            <p class="muted"><span class="mono">${address}</span> · AS ${asn} · ${up} of ${own.length} up</p>
            <table>
              <thead>
                <tr>
                  ${["Node", "BGP", "For", "BFD", "Last 24 hours", "Last error"].map((text) => html`<th>${text}</th>`)}
                </tr>
              </thead>
              <tbody>
                ${own.map((session) => html`<${Session} key=${session.node} ...${{ session, past: findHistory(session), nowMs }} />`)}
              </tbody>
            </table>
          </article>
        `
        })}
    </div>
  `
}

interface SessionProps {
  readonly session: SessionModel
  readonly past?: BgpSessionHistory
  readonly nowMs: number
}

function Session({ session, past, nowMs }: SessionProps) {
  const { node, router, up, state, bfd, lastError } = session
  const sinceMs = up ? session.sinceMs : past && findDownSinceMs(past)
  const [isOpen, setIsOpen] = useState(false)
  return html`
    <tr>
      <td>
        <button type="button" class="plain" aria-expanded=${isOpen} onClick=${() => setIsOpen(!isOpen)}>
          <i class=${`mark ${up ? "good" : "bad"}`}></i>${node}
        </button>
      </td>
      <td class=${up ? "" : "problem"}>${up ? state : `Down (${state})`}</td>
      <td>${sinceMs === undefined ? "–" : formatElapsed(nowMs - sinceMs)}</td>
      <td>${bfd || "–"}</td>
      <td>${past && html`<${Flaps} ...${{ past, nowMs, isUp: up }} />`}</td>
      <td class=${lastError === undefined ? "nothing" : ""}>${lastError === undefined ? "–" : `${up ? "before: " : ""}${lastError}`}</td>
    </tr>
    ${isOpen && html`<${SessionDetails} node=${node} router=${router} />`}
  `
}

/** A session that was never up is down since its speaker has wanted it. */
function findDownSinceMs({ changes, lossesMs }: BgpSessionHistory): number | undefined {
  const upMs = changes.findLast(({ state }) => state === "up")?.atMs ?? -Infinity
  return (
    lossesMs.findLast((atMs) => atMs >= upMs) ??
    changes.find(({ atMs, state }) => atMs > upMs && state === "down")?.atMs
  )
}

interface FlapsProps {
  readonly past: BgpSessionHistory
  readonly nowMs: number
  readonly isUp: boolean
}

/** Draws when a BGP session was up and down in the last 24 hours. What is unknown stays blank. */
function Flaps({ past: { changes, lossesMs }, nowMs, isUp }: FlapsProps) {
  const fromMs = nowMs - shownMs
  const parts = changes.flatMap(({ atMs, state }, i) => {
    const begin = Math.max(fromMs, atMs)
    const end = changes[i + 1]?.atMs ?? nowMs
    return end <= fromMs ? [] : [{ x: (begin - fromMs) / shownMs, width: (end - begin) / shownMs, state }]
  })
  const losses = lossesMs.filter((atMs) => atMs >= fromMs).length
  const unknownMs = shownMs * parts.reduce((sum, { state, width }) => sum + (state === "unknown" ? width : 0), 0)
  const summary =
    losses === 0 ? (isUp ? "never lost" : "down now") : `lost ${losses === 1 ? "once" : `${losses} times`}`
  return html`
    <svg class="flaps" viewBox="0 0 1 1" preserveAspectRatio="none" aria-hidden="true">
      ${parts.map(({ x, width, state }) => html`<rect x=${x} y=${state === "up" ? 0.3 : 0} width=${Math.max(width, 0.006)} height=${state === "up" ? 0.4 : 1} class=${state} />`)}
    </svg>
    <small>${summary}${unknownMs >= 1_000 && `, unknown for ${formatElapsed(unknownMs)}`}</small>
  `
}

/** Shows the session details that the speaker reports. */
function SessionDetails({ node, router }: Pick<SessionModel, "node" | "router">) {
  const query = new URLSearchParams({ node, router })
  const { answer, failure } = useRequest<string>(`session?${query}`, { everyMs: 2_000 })
  return html`
    <tr>
      <td colspan="6"><pre>${answer ?? failure ?? "Loading …"}</pre></td>
    </tr>
  `
}

/** Returns the current time, and updates it every second. */
function useNow(): number {
  const [nowMs, setNowMs] = useState(Date.now)
  useEffect(() => {
    const timer = setInterval(() => setNowMs(Date.now()), 1_000)
    return () => clearInterval(timer)
  }, [])
  return nowMs
}
