import { html } from "htm/preact"
import { useLayoutEffect, useRef, useState } from "preact/hooks"
import type { ServiceModel, SessionModel } from "../../model/view-model.ts"

interface Line {
  readonly path: string
  readonly className: string
}

/** Draws each BGP session as a line between a node and a router. Highlights the sessions that advertise the selected Service. */
export function ConnectionLines({
  sessions,
  selected,
}: {
  readonly sessions: readonly SessionModel[]
  readonly selected?: ServiceModel
}) {
  const svg = useRef<SVGSVGElement>(null)
  const [lines, setLines] = useState<readonly Line[]>([])
  useLayoutEffect(() => {
    const map = svg.current?.parentElement
    if (!map) return undefined
    const draw = () =>
      setLines(
        isOneRow(map, ".router") && isOneRow(map, ".node")
          ? sessions.flatMap((session) => computeLine(map, session, selected) ?? [])
          : [],
      )
    const resized = new ResizeObserver(draw)
    resized.observe(map)
    return () => resized.disconnect()
  }, [sessions, selected])
  return html`<svg class="lines" ref=${svg} aria-hidden="true">
    ${lines.map(({ path, className }) => html`<path d=${path} class=${className} />`)}
  </svg>`
}

/**
 * Returns true if the cards that match `selector` are all in one row of the cluster map. With several rows, the line for a BGP
 * session would cross unrelated cards.
 */
const isOneRow = (map: HTMLElement, selector: string): boolean =>
  new Set([...map.querySelectorAll(selector)].map((card) => card.getBoundingClientRect().top)).size === 1

function computeLine(map: HTMLElement, { router, node, up }: SessionModel, selected?: ServiceModel): Line | undefined {
  const from = map.querySelector(`[data-router="${CSS.escape(router)}"]`)?.getBoundingClientRect()
  const to = map.querySelector(`[data-node="${CSS.escape(node)}"]`)?.getBoundingClientRect()
  if (from === undefined || to === undefined) return undefined
  const origin = map.getBoundingClientRect()
  const [x1, y1] = [from.left + from.width / 2 - origin.left, from.bottom - origin.top]
  const [x2, y2] = [to.left + to.width / 2 - origin.left, to.top - origin.top]
  const middle = (y1 + y2) / 2
  const isCarrying = selected?.bgp.includes(node) === true
  return {
    path: `M${x1} ${y1}C${x1} ${middle} ${x2} ${middle} ${x2} ${y2}`,
    className: `${up ? "up" : "down"}${isCarrying ? " carries" : ""}`,
  }
}
