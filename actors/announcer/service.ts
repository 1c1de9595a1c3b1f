import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ClusterApi } from "../../config/cluster-api.ts"
import type { ServiceKey } from "../../config/objects.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { Actor, ActorContext } from "../../supervision/actor.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { AnnouncementChanged } from "../history/messages.ts"
import { formatPartKey, matchParts, type PartKey } from "../../decisions/announcement/parts.ts"
import { conflictEvent, findWarnings } from "./warnings.ts"
import { findSuccessor, findLayer2Leader } from "../../decisions/announcement/layer2.ts"
import { describePolicy, isPolicyReason } from "../../decisions/announcement/policies.ts"
import { decideService, retiredVerdict, type ServiceVerdict } from "../../decisions/announcement/service.ts"
import { type ElectionInput, type ElectionShortlist, buildShortlist } from "../../decisions/announcement/shortlist.ts"
import { type FailoverRank, computeFailoverRank } from "../../decisions/announcement/failover-rank.ts"
import { type Announcement, applyDecision, type AnnouncementStep } from "../../decisions/announcement/transition.ts"
import { findServicePool } from "../../decisions/announcement/service-pool.ts"

/** Holds all inputs of a decision. */
export interface DecisionRequest {
  readonly kind: "evaluate"
  /** One for each part of the Service (`decisions/announcement/parts.ts`). */
  readonly inputs: DecisionInputs
  /** This node's current announcement of each part. A restarted Service actor uses them to avoid repeating Events and logs. */
  readonly announcements: readonly (Announcement | undefined)[]
}

export type DecisionInputs = readonly [ElectionInput, ...ElectionInput[]]

export interface DecisionResult {
  readonly kind: "decided"
  readonly key: ServiceKey
  readonly outcomes: readonly AnnouncementOutcome[]
  readonly changes: readonly Pick<AnnouncementChanged, "before" | "after" | "verdict">[]
  readonly inputs: DecisionInputs
}

/** Whether and how this node announces a part of a Service. The reasons are not stored; they are recomputed for status requests. */
export interface AnnouncementOutcome {
  readonly key: PartKey
  /** The part's addresses. Empty if it has no valid address in a pool. */
  readonly ips: readonly Ip[]
  /** The addresses in `ips` that use layer 2. A dual-stack Service may have one address from a pool that does not use layer 2. */
  readonly layer2Ips: readonly Ip[]
  /** How this node announces the Service, if it does. The same object is reused until the announcement changes. */
  readonly announcement: Announcement | undefined
  /** Undefined if the node is not a candidate, or if heartbeats are off. */
  readonly failoverRank: FailoverRank | undefined
  /** The node that answers ARP and NDP for the Service. */
  readonly leader: string | undefined
  /** The candidate that ranks after the leader. */
  readonly standby: string | undefined
  /** True if another node has won the election, and this node can keep answering ARP and NDP until that node takes over. */
  readonly canHandOver: boolean
  /** True if this node does not announce the Service in layer 2 because its speaker is stopping. */
  readonly isStopping: boolean
  /** True if this announcement decision was made before gossip reported which speakers are alive. */
  readonly isProvisional: boolean
  readonly shortlist: ElectionShortlist | undefined
}

interface ServiceConfig {
  readonly key: ServiceKey
  readonly api: Pick<ClusterApi, "recordEvent">
  readonly announcer: ActorRef<DecisionResult>
}

interface ServiceState {
  readonly config: ServiceConfig
  /** Absent before the first decision. */
  readonly last?: {
    readonly announcements: readonly (Announcement | undefined)[]
    readonly warnings: readonly string[]
  }
}

/** Decides whether this node announces one Service, emits the Events and log lines, and reports to the parent announcer actor. */
export const serviceAnnouncerActor: Actor<ServiceConfig, ServiceState, DecisionRequest> = {
  kind: "announced-service",
  start: (config) => ({ config }),
  receive({ config, last }, message, context) {
    const { inputs } = message
    const { matched, ended } = matchParts(
      (last ?? message).announcements,
      inputs.map(({ service }) => service),
    )
    const changes: DecisionResult["changes"][number][] = []
    function apply(before: Announcement | undefined, verdict: ServiceVerdict, input: ElectionInput) {
      const { after, steps } = applyDecision(before, verdict.decision)
      for (const step of steps) reportStep(step, config, input, describePolicyReasons(verdict), context)
      if (after !== before) changes.push({ before, after, verdict })
      return after
    }

    const warnings = new Set<string>()
    function isNew(text: string): boolean {
      const isKnown = warnings.has(text) || last?.warnings.includes(text)
      warnings.add(text)
      return !isKnown
    }
    const outcomes = inputs.map((input, index) => {
      const shortlist = buildShortlist(input)
      const verdict = decideService(input.service, input.endpoints, input.view, { shared: input.shared, shortlist })
      // A former pair of main addresses goes on as two parts, and neither is withdrawn.
      const address = input.service?.additional?.address
      const before = matched[index]
      const after = apply(address && before?.ips[1] ? { ...before, ips: [address] } : before, verdict, input)
      for (const message of listPortWarnings(after, input))
        if (isNew(message)) createEventRecorder(config, input)("Warning", "announceFailed", message)
      for (const warning of findWarnings(verdict)) {
        if (!isNew(JSON.stringify(warning))) continue
        const { level, message, fields } = warning
        context.log[level](message, { service: config.key, ...fields })
        if (fields["event"] === conflictEvent) createEventRecorder(config, input)("Warning", conflictEvent, message)
      }
      return buildOutcome(config.key, verdict, after, shortlist, input)
    })
    for (const before of ended) apply(before, retiredVerdict, inputs[0])

    context.send(config.announcer, { kind: "decided", key: config.key, outcomes, changes, inputs })
    return {
      config,
      last: { announcements: outcomes.map(({ announcement }) => announcement), warnings: [...warnings] },
    }
  },
}

function buildOutcome(
  key: ServiceKey,
  { decision }: ServiceVerdict,
  announcement: Announcement | undefined,
  shortlist: ElectionShortlist | undefined,
  { service, endpoints, view, shared }: ElectionInput,
): AnnouncementOutcome {
  const considered = decision.kind === "considered" ? decision : undefined
  const { ips = [], layer2Ips = ips, layer2 } = considered ?? {}
  const advertisements =
    view.hasFailoverRanks === true && service
      ? findServicePool(ips, view.snapshot, service)?.l2Advertisements
      : undefined
  return {
    key: formatPartKey(key, service?.additional?.address),
    ips,
    layer2Ips,
    announcement,
    failoverRank:
      service &&
      considered &&
      advertisements &&
      computeFailoverRank(service, considered, advertisements, endpoints, view, { shared, shortlist }),
    leader: layer2 && findLayer2Leader(layer2),
    standby: layer2?.reasons.find((reason) => reason.rule === "election")?.candidates[1]?.node,
    canHandOver: layer2 !== undefined && findSuccessor(layer2, view.nodeName) !== undefined,
    isStopping: layer2?.decision.kind === "withhold" && layer2.decision.reason === "speakerStopping",
    isProvisional: view.speakers === "unknown",
    shortlist,
  }
}

const describePolicyReasons = ({ decision }: ServiceVerdict): readonly string[] =>
  decision.kind === "considered"
    ? decision.layer2.reasons.flatMap((reason) => (isPolicyReason(reason) ? [describePolicy(reason)] : []))
    : []

/**
 * Returns a warning for each interface in the L2Advertisements that is a port of a bridge or bond, unless that bridge or bond
 * is listed too.
 */
function listPortWarnings(announcement: Announcement | undefined, { view }: ElectionInput): string[] {
  const names = announcement?.layer2?.interfaces ?? "all"
  if (names === "all") return []
  return [...(view.masters ?? [])]
    .filter(([port, master]) => names.includes(port) && !names.includes(master))
    .map(
      ([port, master]) =>
        `Interface ${port} on node "${view.nodeName}" does not answer ARP or NDP because it has the master interface ${master}. Add ${master} to the L2Advertisement's interfaces.`,
    )
}

const createEventRecorder =
  ({ key, api }: ServiceConfig, { service, view }: ElectionInput) =>
  (type: "Normal" | "Warning", reason: string, message: string): void => {
    if (service === undefined) return
    api.recordEvent({
      key,
      uid: service.uid,
      type,
      reason,
      message,
      component: "metallb-speaker",
      summaryNode: view.nodeName,
    })
  }

function reportStep(
  step: AnnouncementStep,
  config: ServiceConfig,
  input: ElectionInput,
  policies: readonly string[],
  { log }: ActorContext<DecisionRequest>,
): void {
  const { key } = config
  const { nodeName } = input.view
  const record = createEventRecorder(config, input)

  switch (step.kind) {
    case "announced": {
      const { protocol, announcement } = step
      const { ips, pool, bgp } = announcement
      const fields = { service: key, ips, pool, protocol }
      if (protocol === "bgp") {
        const numAds = bgp?.routes.length
        log.info("making advertisements using BGP", { event: "updatedAdvertisements", ...fields, numAds })
      }
      const reasons = protocol === "layer2" && policies.length > 0 ? policies : undefined
      log.info("service has IP, announcing", omitUndefined({ event: "serviceAnnounced", ...fields, reasons }))
      record("Normal", "nodeAssigned", `announcing from node "${nodeName}" with protocol "${protocol}"`)
      return
    }
    case "interfaces-missing": {
      const { ips, interfaces } = step
      for (const ip of ips) {
        log.warn("the specified interfaces used to announce LB IP don't exist", { service: key, ip, interfaces })
        record(
          "Warning",
          "announceFailed",
          `the interfaces specified by LB IP "${ip}" doesn't exist in assigned node "${nodeName}" with protocol "layer2"`,
        )
      }
      return
    }
    case "withdrawn": {
      const { announcement, protocol, reason } = step
      const { ips, pool } = announcement
      const event = { event: "serviceWithdrawn", service: key, ip: ips, ips, pool, protocol, reason }
      log.info("withdrawing service announcement", event)
    }
  }
}
