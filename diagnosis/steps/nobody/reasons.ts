import type { BgpReason } from "../../../decisions/announcement/bgp.ts"
import type { Layer2Reason } from "../../../decisions/announcement/layer2-reasons.ts"
import type { ServiceVerdict } from "../../../decisions/announcement/service.ts"

export const layer2Because = (verdict: ServiceVerdict | undefined): readonly Layer2Reason[] =>
  verdict?.decision.kind === "considered" ? verdict.decision.layer2.because : []
export const bgpBecause = (verdict: ServiceVerdict | undefined): readonly BgpReason[] =>
  verdict?.decision.kind === "considered" ? verdict.decision.bgp.because : []

/** The nodes that could announce it by layer 2, the leader first. */
export const orderIn = (verdict: ServiceVerdict | undefined): readonly string[] =>
  layer2Because(verdict).flatMap((reason) =>
    reason.rule === "election" ? reason.candidates.map(({ node }) => node) : [],
  )
