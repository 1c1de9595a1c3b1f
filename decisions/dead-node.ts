import type { NodeSilence } from "../cluster/node-watch/watch.ts"
import type { Verdict } from "./verdict.ts"

/** Everything that the controller considers when it decides whether to declare a node dead. */
export interface DeadNodeEvidence {
  readonly node: string
  /** The speakers' current reports of responsive and unresponsive nodes, by the name of the reporting node. */
  readonly reports: ReadonlyMap<string, NodeSilence>
  /**
   * The speakers that first reported the node only after it had already been unresponsive for over a second.
   * Such a report may be outdated, so it does not count toward declaring the node dead until the speaker repeats it.
   */
  readonly late: ReadonlySet<string>
  readonly nodes: ReadonlyMap<string, DeadNodeCandidate>
  /** The nodes that currently count as dead, which may include this one. */
  readonly dead: ReadonlySet<string>
  /** Whether the node answers the controller's own TCP probe. An answer overrides the speakers' reports, which may be stale. */
  readonly answersController: "yes" | "no" | "not-known-yet"
  /** True if the node's kubelet has renewed its Lease since the node was first reported as unresponsive. */
  readonly isLeaseRenewed: boolean
  /** How long this controller has been connected to the API server without a gap. */
  readonly connectedForMs: number
  readonly limits: DeadNodeLimits
}

/** The state of a Node according to Kubernetes, as far as it affects whether the node is declared dead. */
export interface DeadNodeCandidate {
  /** True if Kubernetes has marked the node as not ready or unreachable. */
  readonly isNotReady: boolean
  readonly isCordoned: boolean
}

/** The configured limits on declaring nodes dead: a minimum delay, and a maximum number of dead nodes. */
export interface DeadNodeLimits {
  /** How long a node must stay unresponsive before it is declared dead. The time counts from detection by the speakers. */
  readonly afterMs: number
  /**
   * The maximum number of nodes that can be declared dead at the same time.
   * The controller also never exceeds a third of all nodes.
   */
  readonly atOnce: number
}

/** One reason why the controller does or does not declare a node dead. */
export type DeadNodeReason =
  | { readonly rule: "unresponsive-to-speakers"; readonly to: readonly string[]; readonly forMs: number }
  | { readonly rule: "responds-to-speaker"; readonly to: string }
  | { readonly rule: "responds-to-controller" }
  | { readonly rule: "probe-pending" }
  | { readonly rule: "no-reports" }
  | { readonly rule: "single-report" }
  | { readonly rule: "reported-late"; readonly by: readonly string[] }
  | { readonly rule: "too-short"; readonly afterMs: number }
  | { readonly rule: "others-unresponsive"; readonly others: readonly string[] }
  | { readonly rule: "lease-renewed" }
  | { readonly rule: "cordoned" }
  | { readonly rule: "node-not-ready" }
  | { readonly rule: "recent-api-outage" }
  | { readonly rule: "too-many-dead"; readonly dead: readonly string[]; readonly max: number }

/** Whether a node is dead, with the reasons. The last reason is the deciding one. */
export type DeadNodeVerdict = Verdict<"dead" | "not-dead", DeadNodeReason>

/**
 * How long the controller waits after reconnecting to the API server before it declares a node dead. This gives the speakers'
 * delayed reports time to arrive.
 */
const minConnectedMs = 10_000

/**
 * Decides whether a node is dead. Any sign of life wins, because wrongly declaring a node dead removes healthy Pods. Missing a
 * dead node costs less, because Kubernetes detects it anyway after about 40 s.
 */
export function decideDeadNode(evidence: DeadNodeEvidence): DeadNodeVerdict {
  const { node, nodes, dead, limits } = evidence
  const decideNotDead = (...reasons: readonly DeadNodeReason[]): DeadNodeVerdict => ({
    decision: "not-dead",
    reasons,
  })

  const known = nodes.get(node)
  // Once Kubernetes marks a node as not ready, Kubernetes handles the failure, and Troupe no longer tracks the node as
  // dead.
  if (known === undefined || known.isNotReady) return decideNotDead({ rule: "node-not-ready" })
  if (evidence.isLeaseRenewed) return decideNotDead({ rule: "lease-renewed" })
  if (evidence.answersController === "yes") return decideNotDead({ rule: "responds-to-controller" })

  const reports = [...evidence.reports].filter(([speaker]) => speaker !== node)
  for (const [speaker, { answered }] of reports)
    if (answered.includes(node)) return decideNotDead({ rule: "responds-to-speaker", to: speaker })

  // If no node answers a speaker's probes, that speaker's own link is probably down. Ignore its report of unresponsive nodes.
  const connected = reports.filter(([, { answered }]) => answered.length > 0)
  const silences = connected.flatMap(([to, { silentForMs }]) => {
    const forMs = silentForMs.get(node)
    return forMs === undefined ? [] : [{ to, forMs }]
  })
  const forMs = Math.min(...silences.map(({ forMs }) => forMs))
  const silent: DeadNodeReason = {
    rule: "unresponsive-to-speakers",
    to: silences.map(({ to }) => to).toSorted(),
    forMs,
  }

  // A node that was declared dead stays dead without new reports, because reports can expire while speakers restart.
  if (dead.has(node)) return { decision: "dead", reasons: silences.length > 0 ? [silent] : [] }
  if (silences.length === 0) return decideNotDead({ rule: "no-reports" })

  const late = silences.filter(({ to }) => evidence.late.has(to)).map(({ to }) => to)
  if (silences.length - late.length < 2)
    return decideNotDead(
      silent,
      late.length > 0 ? { rule: "reported-late", by: late.toSorted() } : { rule: "single-report" },
    )

  if (known.isCordoned) return decideNotDead(silent, { rule: "cordoned" })
  if (forMs < limits.afterMs) return decideNotDead(silent, { rule: "too-short", afterMs: limits.afterMs })
  if (evidence.connectedForMs < minConnectedMs) return decideNotDead(silent, { rule: "recent-api-outage" })

  const others = new Set(reports.flatMap(([, { silentForMs }]) => [...silentForMs.keys()]))
  const lost = [...others].filter(
    (other) => other !== node && !dead.has(other) && nodes.get(other)?.isNotReady === false,
  )
  if (lost.length > 0) return decideNotDead(silent, { rule: "others-unresponsive", others: lost.toSorted() })
  const max = Math.min(limits.atOnce, Math.floor(nodes.size / 3))
  if (dead.size >= max) return decideNotDead(silent, { rule: "too-many-dead", dead: [...dead].toSorted(), max })

  if (evidence.answersController === "not-known-yet") return decideNotDead(silent, { rule: "probe-pending" })
  return { decision: "dead", reasons: [silent] }
}

/** Describes why a node is or is not declared dead, for logs, Events and `troupe explain node`. */
export function describeDeadNodeReason(reason: DeadNodeReason): string {
  switch (reason.rule) {
    case "unresponsive-to-speakers":
      return `the node has not answered reachability probes from ${reason.to.length === 1 ? "node" : "nodes"} ${reason.to.join(", ")} for ${(reason.forMs / 1000).toFixed(1)} s beyond the detection time`
    case "responds-to-speaker":
      return `the node is alive, because it answers reachability probes from the speaker on ${reason.to}`
    case "responds-to-controller":
      return "the node is alive, because it answers the controller's TCP probe"
    case "probe-pending":
      return "the controller is waiting for the result of its own TCP probe before it declares the node dead"
    case "no-reports":
      return "no speaker reports the node as unresponsive"
    case "single-report":
      return "only one speaker reports the node as unresponsive, and two are required to declare it dead"
    case "reported-late":
      return `${reason.by.join(", ")} reported the node as unresponsive, but the information arrived late and may be outdated. The controller needs current reports from two speakers to declare the node dead`
    case "too-short":
      return `a node counts as dead only after it has been unresponsive for ${reason.afterMs / 1000} s (--dead-node-after)`
    case "others-unresponsive":
      return `other nodes are also unresponsive (${reason.others.join(", ")}), so the cause may be a network partition and not a dead node`
    case "lease-renewed":
      return "the node's kubelet is still renewing its Lease, so the node is alive"
    case "cordoned":
      return "the node is cordoned for maintenance"
    case "node-not-ready":
      return "Kubernetes has already marked the node as not ready"
    case "recent-api-outage":
      return "the API server was recently unreachable, so the speakers' reports of unresponsive nodes may be stale"
    case "too-many-dead":
      return `no more nodes may be declared dead (limit: ${reason.max}, currently dead: ${reason.dead.join(", ") || "none"}). The limit is --dead-node-limit or a third of all nodes, whichever is lower`
  }
}
