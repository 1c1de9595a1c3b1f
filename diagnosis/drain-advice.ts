import { shell } from "../common/plain-text.ts"
import type { Advice } from "./advice.ts"
import type { DiagnosisInput } from "./input.ts"
import { listCandidates } from "./steps/unannounced/reasons.ts"

/**
 * Advises a drain of a NotReady node that still announces the Service, if a Ready node can take over. Nobody can ask a speaker
 * whose kubelet has stopped, so the drain needs `--force`. MetalLB's speakers ignore drains.
 */
export function suggestDrain({ announced, nodes, metallb }: DiagnosisInput, node: string): readonly Advice[] {
  const routed = announced.bgp.map((route) => route.node)
  const standbys = announced.layer2?.node === node ? listCandidates(announced.verdicts.get(node)) : []
  const successors = [...standbys, ...(routed.includes(node) ? routed : [])]
  const hasSuccessor = successors.some((other) => other !== node && nodes.get(other)?.notReady === undefined)
  if (!hasSuccessor || metallb?.speakers.has(node)) return []

  const text = "Drain the node until it is Ready again. An address that no other node can announce becomes unreachable"
  return [{ text, run: shell`troupe drain ${node} --force` }]
}
