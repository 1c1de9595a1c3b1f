import { html } from "htm/preact"
import { useLayoutEffect, useRef, useState } from "preact/hooks"
import type { ServiceModel, SessionModel } from "../../model/view-model.ts"

interface LinesProps {
  readonly sessions: readonly SessionModel[]
  readonly selected?: ServiceModel
  /** True if the nodes are beside the routers, and not below them. */
  readonly isSideways: boolean
}

/** Draws each BGP session as a line between a node and a router. Highlights the sessions that advertise the selected Service. */
export function ConnectionLines({ sessions, selected, isSideways }: LinesProps) {
  const svg = useRef<SVGSVGElement>(null)
  const [paths, setPaths] = useState<readonly (readonly [SessionModel, string])[]>([])
  useLayoutEffect(() => {
    const map = svg.current?.parentElement
    if (!map) return undefined
    const draw = () => {
      const routers = measure(map, "router")
      const nodes = measure(map, "node")
      // Sessions that are down come last, so that the others do not cover them.
      const sorted = sessions.toSorted((a, b) => Number(b.up) - Number(a.up))
      setPaths(
        sorted.flatMap((session) => {
          const from = routers.get(session.router)
          const to = nodes.get(session.node)
          return from && to ? [[session, isSideways ? curveSideways(from, to) : curveDown(from, to)] as const] : []
        }),
      )
    }
    const resized = new ResizeObserver(draw)
    for (const element of [map, ...map.querySelectorAll("[data-router], .nodes")]) resized.observe(element)
    return () => resized.disconnect()
  }, [sessions, isSideways])
  const carries = ({ node, router, up }: SessionModel) =>
    up && selected?.bgp.includes(node) === true && selected.routers?.includes(router) !== false
  return html`<svg class="lines" ref=${svg} aria-hidden="true">
    ${paths.map(([session, path]) => html`<path d=${path} class=${carries(session) ? "carries" : session.up ? "up" : session.unknown ? "unknown" : "down"} />`)}
  </svg>`
}

/** Returns the box of each router or node by name, relative to the map. */
function measure(map: HTMLElement, kind: "router" | "node"): ReadonlyMap<string | undefined, DOMRect> {
  const origin = map.getBoundingClientRect()
  return new Map(
    [...map.querySelectorAll<HTMLElement>(`[data-${kind}]`)].map((element) => {
      const { x, y, width, height } = element.getBoundingClientRect()
      return [element.dataset[kind], new DOMRect(x - origin.x, y - origin.y, width, height)]
    }),
  )
}

function curveDown(from: DOMRect, to: DOMRect): string {
  const x1 = from.x + from.width / 2
  const x2 = to.x + to.width / 2
  const middle = (from.bottom + to.top) / 2
  return `M${x1} ${from.bottom}C${x1} ${middle} ${x2} ${middle} ${x2} ${to.top}`
}

function curveSideways(from: DOMRect, to: DOMRect): string {
  const [x1, x2] = to.x < from.x ? [from.left, to.right] : [from.right, to.left]
  const y1 = from.y + from.height / 2
  const y2 = to.y + to.height / 2
  const middle = (x1 + x2) / 2
  return `M${x1} ${y1}C${middle} ${y1} ${middle} ${y2} ${x2} ${y2}`
}
