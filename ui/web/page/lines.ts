import { html } from "htm/preact"
import { useLayoutEffect, useRef, useState } from "preact/hooks"
import type { SeenService, SeenSession } from "../../model/picture.ts"

interface Line {
  readonly path: string
  readonly look: string
}

/** The BGP sessions between routers and nodes. Those that carry the selected Service stand out. */
export function Lines({
  sessions,
  selected,
}: {
  readonly sessions: readonly SeenSession[]
  readonly selected?: SeenService
}) {
  const own = useRef<SVGSVGElement>(null)
  const [lines, setLines] = useState<readonly Line[]>([])
  useLayoutEffect(() => {
    const map = own.current?.parentElement
    if (!map) return undefined
    const draw = () => setLines(sessions.flatMap((session) => lineOf(map, session, selected) ?? []))
    const resized = new ResizeObserver(draw)
    resized.observe(map)
    return () => resized.disconnect()
  }, [sessions, selected])
  return html`<svg class="lines" ref=${own} aria-hidden="true">
    ${lines.map(({ path, look }) => html`<path d=${path} class=${look} />`)}
  </svg>`
}

function lineOf(map: HTMLElement, { router, node, up }: SeenSession, selected?: SeenService): Line | undefined {
  const from = map.querySelector(`[data-router="${CSS.escape(router)}"]`)?.getBoundingClientRect()
  const to = map.querySelector(`[data-node="${CSS.escape(node)}"]`)?.getBoundingClientRect()
  const first = map.querySelector("[data-node]")?.getBoundingClientRect()
  // A line to a node in the second row would go through the first. The nodes say in words how their sessions are.
  if (from === undefined || to === undefined || first?.top !== to.top) return undefined
  const origin = map.getBoundingClientRect()
  const [x1, y1] = [from.left + from.width / 2 - origin.left, from.bottom - origin.top]
  const [x2, y2] = [to.left + to.width / 2 - origin.left, to.top - origin.top]
  const middle = (y1 + y2) / 2
  const carries = selected?.bgp.includes(node) === true
  return {
    path: `M${x1} ${y1}C${x1} ${middle} ${x2} ${middle} ${x2} ${y2}`,
    look: `${up ? "up" : "down"}${carries ? " carries" : ""}`,
  }
}
