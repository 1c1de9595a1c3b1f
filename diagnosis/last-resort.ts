import { describeUnfit } from "../decisions/announcement/fitness.ts"
import type { DiagnosisInput } from "./input.ts"
import { findBgpLastResort, listLayer2Reasons } from "./steps/unannounced/reasons.ts"

/** Describes the last-resort nodes of a Service, faults first. `isFault` is false for a planned or passing state. */
export function listLastResorts({ announced: { layer2, verdicts }, nodes }: DiagnosisInput) {
  const election = listLayer2Reasons(layer2 && verdicts.get(layer2.node)).find((reason) => reason.rule === "election")
  const ranked = new Map(
    election?.candidates.filter((one) => one.lastResort).map(({ node, lastResort }) => [node, lastResort]),
  )
  const found: { readonly node: string; readonly text: string; readonly isFault: boolean }[] = []
  verdicts.forEach((verdict, node) => {
    const reason = ranked.get(node) ?? findBgpLastResort(verdict)
    if (reason === undefined) return
    const condition = reason === "not-ready" ? nodes.get(node)?.notReady : undefined
    const text = `${node} is the last resort because ${describeUnfit(reason)}${condition ? ` (${condition})` : ""}`
    found.push({ node, text, isFault: reason === "not-ready" })
  })
  return found.sort((a, b) => Number(b.isFault) - Number(a.isFault))
}
