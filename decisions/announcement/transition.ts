import { omitUndefined } from "../../common/omit-undefined.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { AdvertisedRoute } from "./route.ts"
import type { ServiceDecision, ProtocolDecisions } from "./service.ts"
import type { WithdrawalReason } from "./withdrawal.ts"

/** How this node announces one Service. At least one protocol is present. */
export interface Announcement {
  readonly pool: string
  readonly ips: readonly Ip[]
  readonly bgp?: { readonly routes: readonly AdvertisedRoute[] }
  readonly layer2?: Layer2Announcement
}

interface Layer2Announcement {
  /** The subset of the Service's addresses that is announced by layer 2. Absent if layer 2 announces all of them. */
  readonly ips?: readonly Ip[]
  readonly interfaces: "all" | readonly string[]
  /** True if this node was elected but cannot answer ARP or NDP, because it has none of the L2Advertisements' interfaces. */
  readonly interfacesMissing: boolean
}

/** The protocol by which an address is announced, spelled as in MetalLB's logs and metrics. */
export type AnnouncementProtocol = "bgp" | "layer2"

/**
 * Returns the addresses of a Service that `protocol` announces, or undefined if it announces none.
 * If a dual-stack Service has addresses from two pools, `protocol` might announce only one of the addresses.
 */
export function listAnnouncedAddresses(
  announcement: Announcement | undefined,
  protocol: AnnouncementProtocol,
): readonly Ip[] | undefined {
  const { ips, bgp, layer2 } = announcement ?? {}
  if (protocol === "layer2") return layer2 && (layer2.ips ?? ips)
  return bgp && ips?.filter((ip) => bgp.routes.some(({ prefix }) => prefix.includes(":") === ip.includes(":")))
}

/** A change in this node's announcement of a Service, which the speaker logs or reports as a Kubernetes Event. */
export type AnnouncementStep =
  | {
      readonly kind: "announced"
      readonly protocol: AnnouncementProtocol
      readonly announcement: Announcement
    }
  | { readonly kind: "interfaces-missing"; readonly ips: readonly Ip[]; readonly interfaces: readonly string[] }
  /** The Service is no longer announced by either BGP or layer 2. */
  | {
      readonly kind: "withdrawn"
      readonly protocol: AnnouncementProtocol
      readonly announcement: Announcement
      readonly reason: WithdrawalReason
    }

interface Transition {
  /** How this node announces the Service after the change. If nothing has changed, this is the same object as `before`. */
  readonly after: Announcement | undefined
  readonly steps: readonly AnnouncementStep[]
}

/**
 * Applies the decision whether to announce a Service, first for BGP and then for layer 2. Returns the Service's new announcement
 * and the changes to report. Unlike in MetalLB, nothing is reported if the announcement is unchanged.
 */
export function applyDecision(before: Announcement | undefined, decision: ServiceDecision): Transition {
  switch (decision.kind) {
    case "ignored":
      return { after: undefined, steps: [] }
    case "stopped":
      return { after: undefined, steps: before === undefined ? [] : [buildWithdrawnStep(before, decision.reason)] }
    case "considered":
      return applyProtocolDecisions(before, decision)
  }
}

const buildWithdrawnStep = (announcement: Announcement, reason: WithdrawalReason): AnnouncementStep => ({
  kind: "withdrawn",
  protocol: announcement.layer2 === undefined ? "bgp" : "layer2",
  announcement,
  reason,
})

function applyProtocolDecisions(before: Announcement | undefined, decision: ProtocolDecisions): Transition {
  const { pool, ips, bgp, layer2 } = decision
  const steps: AnnouncementStep[] = []
  let held = before
  if (held !== undefined && !hasSameAddresses(held.ips, ips)) {
    steps.push(buildWithdrawnStep(held, "loadBalancerIPChanged"))
    held = undefined
  }

  if (bgp.decision.kind === "announce") {
    const next: Announcement = omitUndefined({
      pool,
      ips,
      layer2: held?.layer2,
      bgp: { routes: bgp.decision.routes },
    })
    if (!isSameJson(held?.bgp, next.bgp)) steps.push({ kind: "announced", protocol: "bgp", announcement: next })
    held = next
  } else held = dropProtocol("bgp", held, bgp.decision.reason, steps)

  if (layer2.decision.kind === "announce") {
    const { interfaces, interfacesMissing } = layer2.decision
    const announced: Layer2Announcement = omitUndefined({ interfaces, interfacesMissing, ips: decision.layer2Ips })
    const next: Announcement = omitUndefined({ pool, ips, bgp: held?.bgp, layer2: announced })
    if (!isSameJson(held?.layer2, next.layer2)) {
      steps.push({ kind: "announced", protocol: "layer2", announcement: next })
      if (interfacesMissing && interfaces !== "all") steps.push({ kind: "interfaces-missing", ips, interfaces })
    }
    held = next
  } else if (layer2.decision.kind === "withhold") held = dropProtocol("layer2", held, layer2.decision.reason, steps)

  return { after: isSameJson(before, held) ? before : held, steps }
}

function dropProtocol(
  protocol: AnnouncementProtocol,
  held: Announcement | undefined,
  reason: WithdrawalReason,
  steps: AnnouncementStep[],
): Announcement | undefined {
  if (held?.[protocol] === undefined) return held
  const { [protocol]: _, ...rest } = held
  if (held.bgp !== undefined && held.layer2 !== undefined) return rest
  steps.push(buildWithdrawnStep(held, reason))
  return undefined
}

/** Compares two lists of addresses, ignoring their order. */
const hasSameAddresses = (a: readonly Ip[], b: readonly Ip[]): boolean => isSameJson([...a].sort(), [...b].sort())

/** Compares as JSON. The key order is stable, because this file builds both values. */
const isSameJson = (a: unknown, b: unknown): boolean => JSON.stringify(a) === JSON.stringify(b)
