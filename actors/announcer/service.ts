import type { ClusterApi } from "../../config/cluster-api.ts"
import type { ServiceKey } from "../../config/facts.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { Actor, Context } from "../../supervision/actor.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import { complaintsOf } from "./complaints.ts"
import { successorIn } from "../../decisions/announcement/layer2.ts"
import { describePolicy, isPolicyReason } from "../../decisions/announcement/policies.ts"
import { decideService, type ServiceVerdict } from "../../decisions/announcement/service.ts"
import { type ElectionInput, type Shortlist, shortlistFor } from "../../decisions/announcement/shortlist.ts"
import { type Standing, standingOf } from "../../decisions/announcement/standing.ts"
import { type Announcement, move, type Step } from "../../decisions/announcement/transition.ts"
import { findServicePool } from "../../decisions/announcement/service-pool.ts"

/** Everything that the decision needs. Each message is complete: earlier ones do not matter. */
export interface Evaluate {
  readonly kind: "evaluate"
  readonly on: DecidedOn
  /**
   * What was announced by the last decision. Only an actor that has just started reads it, so that people are not told
   * the same again.
   */
  readonly announcement: Announcement | undefined
}

export type DecidedOn = ElectionInput

export interface Decided {
  readonly kind: "decided"
  readonly key: ServiceKey
  readonly outcome: Outcome
  readonly verdict: ServiceVerdict
  /** The facts that the decision was made from. */
  readonly on: DecidedOn
}

/** The part of a decision that the announcer keeps. Reasons are computed again when they are asked for. */
export interface Outcome {
  /** Empty if the Service has no valid address in a pool. */
  readonly ips: readonly Ip[]
  /** Those of `ips` that layer 2 applies to. They differ only for a Service with two pools. */
  readonly layer2Ips: readonly Ip[]
  /** Keeps its identity while it is unchanged. */
  readonly announcement: Announcement | undefined
  /** Undefined if this node is no candidate, or fast fail-over is off. */
  readonly standing: Standing | undefined
  /** The node that answers ARP and NDP. */
  readonly leader: string | undefined
  /** Another node leads, and this node can keep answering until that node takes over. */
  readonly canHandOver: boolean
  /** This node withholds the Service in layer 2 because its speaker is stopping. */
  readonly isStopping: boolean
  /** The decision was made before gossip had listed the living speakers. */
  readonly isProvisional: boolean
  readonly shortlist: Shortlist | undefined
}

interface ServiceConfig {
  readonly key: ServiceKey
  readonly api: Pick<ClusterApi, "recordEvent">
  readonly announcer: ActorRef<Decided>
}

interface ServiceState {
  readonly config: ServiceConfig
  /** Undefined before the first decision. */
  readonly last?: { readonly announcement: Announcement | undefined; readonly complaints: readonly string[] }
}

/** One Service on this node: decides whether and how it is announced, tells people, and reports to the announcer. */
export const serviceActor: Actor<ServiceConfig, ServiceState, Evaluate> = {
  kind: "announced-service",
  start: (config) => ({ config }),
  receive({ config, last }, message, context) {
    const { on } = message
    const shortlist = shortlistFor(on)
    const verdict = decideService(on.service, on.endpoints, on.view, { shared: on.shared, shortlist })
    const before = last === undefined ? message.announcement : last.announcement
    const { after, steps } = move(before, verdict.decision)
    for (const step of steps) tell(step, config, on, policyWords(verdict), context)

    const complaints = portWarnings(after, on)
    for (const message of complaints)
      if (!last?.complaints.includes(message)) recorderFor(config, on)("Warning", "announceFailed", message)
    for (const complaint of complaintsOf(verdict)) {
      const text = JSON.stringify(complaint)
      complaints.push(text)
      if (last?.complaints.includes(text)) continue
      context.log[complaint.level](complaint.message, { service: config.key, ...complaint.fields })
    }
    context.send(config.announcer, {
      kind: "decided",
      key: config.key,
      outcome: outcomeOf(verdict, after, shortlist, on),
      verdict,
      on,
    })
    return { config, last: { announcement: after, complaints } }
  },
}

function outcomeOf(
  { decision }: ServiceVerdict,
  announcement: Announcement | undefined,
  shortlist: Shortlist | undefined,
  { service, endpoints, view, shared }: DecidedOn,
): Outcome {
  const considered = decision.kind === "considered" ? decision : undefined
  const { ips = [], layer2Ips = ips, layer2 } = considered ?? {}
  const advertisements =
    view.standings === true && service
      ? findServicePool(ips, view.snapshot, service.labels)?.l2Advertisements
      : undefined
  return {
    ips,
    layer2Ips,
    announcement,
    standing:
      service &&
      considered &&
      advertisements &&
      standingOf(service, considered, advertisements, endpoints, view, { shared, shortlist }),
    leader: layer2?.because.find((reason) => reason.rule === "election")?.candidates[0]?.node,
    canHandOver: layer2 !== undefined && successorIn(layer2, view.nodeName) !== undefined,
    isStopping: layer2?.decision.kind === "withhold" && layer2.decision.reason === "speakerStopping",
    isProvisional: view.speakers === "unknown",
    shortlist,
  }
}

/** The reasons that election policies gave, for the log. */
const policyWords = ({ decision }: ServiceVerdict): readonly string[] =>
  decision.kind === "considered"
    ? decision.layer2.because.flatMap((reason) => (isPolicyReason(reason) ? [describePolicy(reason)] : []))
    : []

/** Describes the named interfaces that answer nothing because they are ports, unless their master is named too. */
function portWarnings(announcement: Announcement | undefined, { view }: DecidedOn): string[] {
  const names = announcement?.layer2?.interfaces ?? "all"
  if (names === "all") return []
  return [...(view.masters ?? [])]
    .filter(([port, master]) => names.includes(port) && !names.includes(master))
    .map(
      ([port, master]) =>
        `${port} on node "${view.nodeName}" is a port of ${master} and does not answer ARP or NDP. Name ${master} in the L2Advertisement.`,
    )
}

const recorderFor =
  ({ key, api }: ServiceConfig, { service, view }: DecidedOn) =>
  (type: "Normal" | "Warning", reason: string, message: string): void => {
    if (service === undefined) return
    api.recordEvent({
      key,
      uid: service.uid,
      type,
      reason,
      message,
      component: "metallb-speaker",
      gatherOn: view.nodeName,
    })
  }

function tell(
  step: Step,
  config: ServiceConfig,
  on: DecidedOn,
  policies: readonly string[],
  { log }: Context<Evaluate>,
): void {
  const { key } = config
  const { nodeName } = on.view
  const record = recorderFor(config, on)
  switch (step.kind) {
    case "announced": {
      const { protocol, announcement } = step
      const { ips, pool, bgp } = announcement
      if (protocol === "bgp") {
        const numAds = bgp?.routes.length
        log.info("making advertisements using BGP", {
          event: "updatedAdvertisements",
          service: key,
          ips,
          pool,
          protocol,
          numAds,
        })
      }
      const why = protocol === "layer2" && policies.length > 0 ? { because: policies } : {}
      log.info("service has IP, announcing", { event: "serviceAnnounced", service: key, ips, pool, protocol, ...why })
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
