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
 * Returns the question for this turn. Each Pod has one before any has a second. The control is on this node only if there is
 * no other, because no NetworkPolicy keeps a node from its own Pods.
 */
export function selectQuestion(
  questions: readonly Question[],
  turn: number,
  self: string,
  isSuspect: (node: string) => boolean,
): { readonly target: PodTarget; readonly control: PodTarget | undefined } | undefined {
  const question = questions.toSorted((a, b) => a.rank - b.rank)[turn % questions.length]
  if (question === undefined) return undefined
  const others = question.siblings.filter(({ pod }) => !isSuspect(pod.node))
  const remote = others.filter(({ pod }) => pod.node !== self)
  const controls = remote.length > 0 ? remote : others
  return { target: question.target, control: controls[turn % controls.length] }
}
