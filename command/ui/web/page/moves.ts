import { useLayoutEffect, useRef } from "preact/hooks"
import type { ServiceModel } from "../../model/view-model.ts"

interface Position {
  readonly x: number
  readonly y: number
  readonly node: string
}

const moveMs = 450

/** Animates an address that moves to another node on the cluster map. Returns a ref to attach to the map's root element. */
export function useMoveAnimation(services: readonly ServiceModel[]) {
  const root = useRef<HTMLElement>(null)
  const before = useRef(new Map<string, Position>())
  useLayoutEffect(() => {
    const positions = new Map<string, Position>()
    const prefersReducedMotion = matchMedia("(prefers-reduced-motion: reduce)").matches
    for (const chip of root.current?.querySelectorAll<HTMLElement>(".node [data-ip]") ?? []) {
      const { left: x, top: y } = chip.getBoundingClientRect()
      const node = chip.closest<HTMLElement>("[data-node]")?.dataset["node"] ?? ""
      const ip = chip.dataset["ip"] ?? ""
      const old = before.current.get(ip)
      positions.set(ip, { x, y, node })
      if (old === undefined || old.node === node || prefersReducedMotion) continue
      chip.animate([{ transform: `translate(${old.x - x}px, ${old.y - y}px)` }, { transform: "none" }], {
        duration: moveMs,
        easing: "cubic-bezier(0.2, 0.8, 0.2, 1)",
      })
    }
    before.current = positions
  }, [services])
  return root
}
