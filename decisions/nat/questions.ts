import type { Ip } from "../../protocols/ip.ts"
import type { ServedAddress } from "./address.ts"
import { listPods, listPorts, listTargets, type PodTarget } from "./pods.ts"

/** A TCP port at which a Pod can be asked. */
export interface Question {
  readonly target: PodTarget
  /** All Pods behind the same port of the Service. */
  readonly siblings: readonly PodTarget[]
  /** The port's place among the Service's. */
  readonly rank: number
}

/** By node, and then by `Pod.group`. A group without TCP has an empty list. */
export type Questions = Map<string, Map<string, Question[]>>

/** A policy may close a Service's first port, but hardly the first few. */
const maxPorts = 4

export function listQuestions(ip: Ip, { services }: ServedAddress, nodeIps: ReadonlySet<string>): Questions {
  const questions: Questions = new Map()
  const getList = ({ node, group }: PodTarget["pod"]) =>
    questions.getOrInsertComputed(node, () => new Map()).getOrInsertComputed(group, () => [])
  for (const served of services) {
    const pods = listPods(ip, served, nodeIps)
    for (const pod of pods) getList(pod)
    const ports = listPorts(served, pods).filter(({ protocol }) => protocol === "TCP")
    for (const [rank, port] of ports.slice(0, maxPorts).entries()) {
      const siblings = listTargets(port, pods)
      for (const target of siblings) getList(target.pod).push({ target, siblings, rank })
    }
  }
  return questions
}

/**
 * Returns `count` questions from this turn on. Those that have a control come first, and each Pod has one before any has a second.
 * @param isControl Accepts the nodes whose Pods may serve as one.
 */
export function selectQuestions(
  questions: readonly Question[],
  { turn, count }: { readonly turn: number; readonly count: number },
  isControl: (node: string) => boolean,
): readonly { readonly turn: number; readonly target: PodTarget; readonly control: PodTarget | undefined }[] {
  const getOrder = ({ siblings, rank }: Question) =>
    siblings.some(({ pod }) => isControl(pod.node)) ? rank : maxPorts + rank
  const byOrder = Map.groupBy(questions, getOrder)
  const sorted = [...byOrder].sort(([a], [b]) => a - b).flatMap(([, some]) => some)
  return Array.from({ length: Math.min(count, sorted.length) }, (_, index) => turn + index).flatMap((at) => {
    const { target, siblings = [] } = sorted[at % sorted.length] ?? {}
    const controls = siblings.filter(({ pod }) => isControl(pod.node))
    return target === undefined ? [] : { turn: at, target, control: controls[at % controls.length] }
  })
}
