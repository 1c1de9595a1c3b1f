import { shell } from "../common/plain-text.ts"
import type { Advice } from "./advice.ts"
import type { HealthFinding } from "./health-finding.ts"
import type { DiagnosisInput } from "./input.ts"
import { listCandidates } from "./steps/unannounced/reasons.ts"

/**
 * Advises a drain of a node that still announces the Service although it is NotReady or its kube-proxy is down, if a node
 * without these faults can take over. MetalLB's speakers ignore drains.
 */
export function suggestDrain({ announced, nodes, findings, metallb }: DiagnosisInput, node: string): readonly Advice[] {
  const routed = announced.bgp.map((route) => route.node)
  const standbys = announced.layer2?.node === node ? listCandidates(announced.verdicts.get(node)) : []
  const successors = [...standbys, ...(routed.includes(node) ? routed : [])]
  const has = (name: string, kind: HealthFinding["kind"]) =>
    findings.some((one) => one.kind === kind && one.nodes?.includes(name))
  // `notReady` misses a stopped kubelet, whose Node is Unknown.
  const isReady = (name: string) => nodes.get(name)?.notReady === undefined && !has(name, "node-down")
  const hasSuccessor = successors.some((other) => other !== node && isReady(other) && !has(other, "kube-proxy-down"))
  if (!hasSuccessor || metallb?.speakers.has(node)) return []

  if (isReady(node))
    return [{ text: "Drain the node until its kube-proxy works again", run: shell`troupe drain ${node}` }]
  // Nobody can ask a speaker whose kubelet has stopped, so the drain needs `--force`.
  const text = "Drain the node until it is Ready again. An address that no other node can announce becomes unreachable"
  return [{ text, run: shell`troupe drain ${node} --force` }]
}
