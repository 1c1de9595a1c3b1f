import type { Silence } from "../cluster/node-watch/watch.ts"
import type { Verdict } from "./verdict.ts"

/**
 * Whether a node is dead, so that its Pods should get no more requests. A mistake takes away healthy Pods, and Kubernetes
 * finds a dead node by itself after some 40 seconds. So every doubt is decided in favour of the node.
 */
export interface NodeEvidence {
  readonly node: string
  /** What the speakers of other nodes say now, by the speaker's node. */
  readonly reports: ReadonlyMap<string, Silence>
  /** Speakers whose report of this node arrived late, and that have not confirmed it with a newer one yet. */
  readonly late: ReadonlySet<string>
  /** All nodes of the cluster. */
  readonly nodes: ReadonlyMap<string, KnownNode>
  /** Nodes that count as dead at present, this one included if it does. */
  readonly dead: ReadonlySet<string>
  /**
   * Whether it answers this controller. After a cut of the network, reports from both sides arrive late: the nodes in them are
   * alive.
   */
  readonly answersController: "yes" | "no" | "not-known-yet"
  /** Its kubelet has renewed its Lease since the first silence. */
  readonly leaseRenewed: boolean
  /** How long this controller has been connected to the API server without a gap. */
  readonly connectedForMs: number
  readonly limits: Limits
}

export interface KnownNode {
  /** Kubernetes itself says that the node is not ready or not reachable. */
  readonly notReady: boolean
  readonly cordoned: boolean
}

export interface Limits {
  /** So long a node has to be silent, besides the time that the speakers need to notice. */
  readonly afterMs: number
  /** So many nodes may count as dead at the same time. It is never more than a third of all nodes. */
  readonly atOnce: number
}

export type NodeReason =
  | { readonly rule: "silent"; readonly to: readonly string[]; readonly forMs: number }
  | { readonly rule: "answers"; readonly to: string }
  | { readonly rule: "answers-controller" }
  | { readonly rule: "being-asked" }
  | { readonly rule: "nobody-complains" }
  | { readonly rule: "one-witness" }
  | { readonly rule: "reported-late"; readonly by: readonly string[] }
  | { readonly rule: "too-short"; readonly afterMs: number }
  | { readonly rule: "others-silent"; readonly others: readonly string[] }
  | { readonly rule: "lease-renewed" }
  | { readonly rule: "cordoned" }
  | { readonly rule: "kubernetes-knows" }
  | { readonly rule: "api-server-was-away" }
  | { readonly rule: "too-many-dead"; readonly dead: readonly string[]; readonly most: number }

export type NodeVerdict = Verdict<"dead" | "not-dead", NodeReason>

/** What speakers could not report while the API server was away has arrived by then. */
const settledMs = 10_000

export function judgeNode(evidence: NodeEvidence): NodeVerdict {
  const { node, nodes, dead, limits } = evidence
  const notDead = (...because: readonly NodeReason[]): NodeVerdict => ({ decision: "not-dead", because })
  const known = nodes.get(node)
  if (known === undefined || known.notReady) return notDead({ rule: "kubernetes-knows" })
  if (evidence.leaseRenewed) return notDead({ rule: "lease-renewed" })
  if (evidence.answersController === "yes") return notDead({ rule: "answers-controller" })
  const reports = [...evidence.reports].filter(([speaker]) => speaker !== node)
  for (const [speaker, { answered }] of reports)
    if (answered.includes(node)) return notDead({ rule: "answers", to: speaker })
  // A speaker whom nobody answers has lost its own link.
  const connected = reports.filter(([, { answered }]) => answered.length > 0)
  const silences = connected.flatMap(([to, { silentForMs }]) => {
    const forMs = silentForMs.get(node)
    return forMs === undefined ? [] : [{ to, forMs }]
  })
  const forMs = Math.min(...silences.map(({ forMs }) => forMs))
  const silent: NodeReason = { rule: "silent", to: silences.map(({ to }) => to).toSorted(), forMs }
  // A dead node stays dead until there is a sign of life, also while its witnesses start anew.
  if (dead.has(node)) return { decision: "dead", because: silences.length > 0 ? [silent] : [] }
  if (silences.length === 0) return notDead({ rule: "nobody-complains" })
  const late = silences.filter(({ to }) => evidence.late.has(to)).map(({ to }) => to)
  if (silences.length - late.length < 2)
    return notDead(silent, late.length > 0 ? { rule: "reported-late", by: late.toSorted() } : { rule: "one-witness" })
  if (known.cordoned) return notDead(silent, { rule: "cordoned" })
  if (forMs < limits.afterMs) return notDead(silent, { rule: "too-short", afterMs: limits.afterMs })
  if (evidence.connectedForMs < settledMs) return notDead(silent, { rule: "api-server-was-away" })
  const others = new Set(reports.flatMap(([, { silentForMs }]) => [...silentForMs.keys()]))
  const lost = [...others].filter((other) => other !== node && !dead.has(other) && nodes.get(other)?.notReady === false)
  if (lost.length > 0) return notDead(silent, { rule: "others-silent", others: lost.toSorted() })
  const most = Math.min(limits.atOnce, Math.floor(nodes.size / 3))
  if (dead.size >= most) return notDead(silent, { rule: "too-many-dead", dead: [...dead].toSorted(), most })
  if (evidence.answersController === "not-known-yet") return notDead(silent, { rule: "being-asked" })
  return { decision: "dead", because: [silent] }
}

/** For logs, Events and people. */
export function reasonText(reason: NodeReason): string {
  switch (reason.rule) {
    case "silent":
      return `it does not answer the speakers of ${reason.to.join(", ")}, for ${(reason.forMs / 1000).toFixed(1)} s`
    case "answers":
      return `it answers the speaker of ${reason.to}`
    case "answers-controller":
      return "it answers the controller"
    case "being-asked":
      return "the controller is asking the node itself"
    case "nobody-complains":
      return "no speaker reports that it is silent"
    case "one-witness":
      return "one speaker alone is not believed: two are needed"
    case "reported-late":
      return `the reports from ${reason.by.join(", ")} arrived late and are not confirmed yet`
    case "too-short":
      return `it must be silent for ${reason.afterMs / 1000} s (--dead-node-after)`
    case "others-silent":
      return `${reason.others.join(", ")} ${reason.others.length === 1 ? "is" : "are"} silent too: the network may be cut`
    case "lease-renewed":
      return "its kubelet has renewed its Lease since"
    case "cordoned":
      return "it is cordoned: somebody is at work on it"
    case "kubernetes-knows":
      return "Kubernetes itself says that it is not ready"
    case "api-server-was-away":
      return "the API server was out of reach a moment ago, so reports may be old"
    case "too-many-dead":
      return `${reason.dead.join(", ") || "none"} already count as dead, and at most ${reason.most} may at a time`
  }
}
