import type { BgpReason } from "../../../decisions/announcement/bgp.ts"
import type { Layer2Reason } from "../../../decisions/announcement/layer2-reasons.ts"
import type { AnnouncementVerdict } from "../../../decisions/announcement/service.ts"

/** Returns the reasons of a node's layer 2 decision. The list is empty if the Service was rejected before that. */
export const listLayer2Reasons = (verdict: AnnouncementVerdict | undefined): readonly Layer2Reason[] =>
  verdict?.decision.kind === "considered" ? verdict.decision.layer2.reasons : []
/** Returns the reasons of a node's BGP decision. The list is empty if the Service was rejected before that. */
export const listBgpReasons = (verdict: AnnouncementVerdict | undefined): readonly BgpReason[] =>
  verdict?.decision.kind === "considered" ? verdict.decision.bgp.reasons : []

/** Returns the candidates of the layer 2 election in fail-over order. */
export const listElectionCandidates = (verdict: AnnouncementVerdict | undefined): readonly string[] =>
  listLayer2Reasons(verdict).flatMap((reason) =>
    reason.rule === "election" ? reason.candidates.map(({ node }) => node) : [],
  )
