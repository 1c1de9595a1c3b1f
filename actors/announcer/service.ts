import type { ClusterApi } from "../../config/cluster-api.ts"
import type { EndpointFacts, ServiceFacts, ServiceKey } from "../../config/facts.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { Actor, Context } from "../../supervision/actor.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import { complaintsOf } from "./complaints.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import { successorIn } from "../../decisions/announcement/layer2.ts"
import { describePolicy, isPolicyReason } from "../../decisions/announcement/policies.ts"
import { decideService, type ServiceVerdict } from "../../decisions/announcement/service.ts"
import { type Standing, standingOf } from "../../decisions/announcement/standing.ts"
import { type Announcement, move, type Step } from "../../decisions/announcement/transition.ts"

/** Everything that the decision needs. Each message is complete: earlier ones do not matter. */
export interface Evaluate {
  readonly kind: "evaluate"
  readonly service: ServiceFacts | undefined
  readonly endpoints: EndpointFacts | undefined
  readonly view: ClusterView
  /**
   * What was announced by the last decision. Only an actor that has just started reads it, so that people are not told
   * the same again.
   */
  readonly announcement: Announcement | undefined
}

export type DecidedOn = Pick<Evaluate, "service" | "endpoints" | "view">

export interface Decided {
  readonly kind: "decided"
  readonly key: ServiceKey
  readonly announcement: Announcement | undefined
  readonly verdict: ServiceVerdict
  /**
   * Which nodes are ahead of this one. Absent: this node is no candidate, or speakers do not take addresses over on the
   * wire.
   */
  readonly standing?: Standing
  /** The facts that the decision was made from. */
  readonly on: DecidedOn
}

interface ServiceConfig {
  readonly key: ServiceKey
  readonly api: Pick<ClusterApi, "recordEvent">
  readonly announcer: ActorRef<Decided>
}

interface ServiceState {
  readonly config: ServiceConfig
  /** Undefined before the first decision. */
  readonly last?: { readonly announcement: Announcement | undefined; readonly complaints: ReadonlySet<string> }
}

/** One Service on this node: decides whether and how it is announced, tells people, and reports to the announcer. */
export const serviceActor: Actor<ServiceConfig, ServiceState, Evaluate> = {
  kind: "announced-service",
  start: (config) => ({ config }),
  receive({ config, last }, message, context) {
    const { service, endpoints, view } = message
    const verdict = decideService(service, endpoints, view)
    const before = last === undefined ? message.announcement : last.announcement
    const { after, steps } = move(before, verdict.decision)
    for (const step of steps) tell(step, config, message, policyWords(verdict), context)

    const complaints = new Set<string>()
    for (const complaint of complaintsOf(verdict)) {
      const text = JSON.stringify(complaint)
      complaints.add(text)
      if (last?.complaints.has(text)) continue
      context.log[complaint.level](complaint.message, { service: config.key, ...complaint.fields })
    }
    const standing = standingIn(verdict, message)
    context.send(config.announcer, {
      kind: "decided",
      key: config.key,
      announcement: after,
      verdict,
      ...(standing === undefined ? {} : { standing }),
      on: { service, endpoints, view },
    })
    return { config, last: { announcement: after, complaints } }
  },
}

function standingIn({ decision }: ServiceVerdict, { service, endpoints, view }: Evaluate): Standing | undefined {
  if (view.standings !== true || service === undefined || decision.kind !== "considered") return undefined
  const advertisements = view.snapshot.pools.values().find(({ name }) => name === decision.pool)?.l2Advertisements
  return advertisements && standingOf(service, decision, advertisements, endpoints, view)
}

/** The node that leads instead of this one, if this one can go on answering until the other has taken over. */
export const successorOf = (
  { verdict: { decision } }: Pick<Decided, "verdict">,
  nodeName: string,
): string | undefined => (decision.kind === "considered" ? successorIn(decision.layer2, nodeName) : undefined)

/** The reasons that election policies gave, for the log. */
const policyWords = ({ decision }: ServiceVerdict): readonly string[] =>
  decision.kind === "considered"
    ? decision.layer2.because.flatMap((reason) => (isPolicyReason(reason) ? [describePolicy(reason)] : []))
    : []

function tell(
  step: Step,
  { key, api }: ServiceConfig,
  { service, view: { nodeName } }: Evaluate,
  policies: readonly string[],
  { log }: Context<Evaluate>,
): void {
  const record = (type: "Normal" | "Warning", reason: string, message: string) => {
    if (service === undefined) return
    const component = "metallb-speaker"
    api.recordEvent({ key, uid: service.uid, type, reason, message, component, gatherOn: nodeName })
  }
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

/** The node that should answer ARP and NDP for the Service. Undefined: none. */
export const leaderOf = ({ verdict: { decision } }: Pick<Decided, "verdict">): string | undefined =>
  decision.kind === "considered"
    ? decision.layer2.because.find((reason) => reason.rule === "election")?.candidates[0]?.node
    : undefined

export function addressesOf({ announcement, standing, verdict: { decision } }: Decided): readonly Ip[] {
  if (announcement !== undefined) return announcement.ips
  if (standing !== undefined) return standing.ips
  return decision.kind === "considered" ? decision.ips : []
}
