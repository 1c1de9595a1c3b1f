import type { BgpReason } from "../../../decisions/announcement/bgp.ts"
import type { LastResortReason } from "../../../decisions/announcement/fitness.ts"
import type { Layer2Reason } from "../../../decisions/announcement/layer2-reasons.ts"
import type { ServiceVerdict } from "../../../decisions/announcement/service.ts"

/**
 * Returns the reasons why a node does or does not announce a Service by layer 2. The list is empty if the Service cannot be
 * announced at all, for example because it has no address.
 */
export const listLayer2Reasons = (verdict: ServiceVerdict | undefined): readonly Layer2Reason[] =>
  verdict?.decision.kind === "considered" ? verdict.decision.layer2.reasons : []
/**
 * Returns the reasons why a node does or does not announce a Service by BGP. The list is empty if the Service cannot be announced
 * at all, for example because it has no address.
 */
export const listBgpReasons = (verdict: ServiceVerdict | undefined): readonly BgpReason[] =>
  verdict?.decision.kind === "considered" ? verdict.decision.bgp.reasons : []

/** Returns the nodes that can announce the Service by layer 2. The elected node comes first, then the standbys in order. */
export const listCandidates = (verdict: ServiceVerdict | undefined): readonly string[] =>
  listLayer2Reasons(verdict).flatMap((reason) =>
    reason.rule === "election" ? reason.candidates.map(({ node }) => node) : [],
  )

/** Returns why a node advertises the Service's routes with the lowest preference. */
export const findBgpLastResort = (verdict: ServiceVerdict | undefined): LastResortReason | undefined =>
  listBgpReasons(verdict).find((reason) => reason.rule === "last-resort")?.reason
