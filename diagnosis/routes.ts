// What the nodes' verdicts say about the attributes of a Service's routes.
import { describeConflict } from "../decisions/announcement/conflicts.ts"
import { isLastResortRoute } from "../decisions/announcement/route.ts"
import type { ServiceAnnouncers } from "./input.ts"
import { listBgpReasons } from "./steps/unannounced/reasons.ts"

/** Describes the conflicts between BGPAdvertisements despite which the Service is announced. */
export function listConflicts({ verdicts }: ServiceAnnouncers): readonly string[] {
  const found = new Set<string>()
  for (const verdict of new Set(verdicts.values()))
    for (const reason of listBgpReasons(verdict))
      if (reason.rule === "conflicting-attribute" && reason.sent !== undefined) found.add(describeConflict(reason))
  return [...found]
}

/** Names the router's filter as a suspect, if every route has the AS path of a last resort. */
export function suspectPathFilter({ bgp, verdicts }: ServiceAnnouncers): string | undefined {
  function hasLongPath({ node }: ServiceAnnouncers["bgp"][number]): boolean {
    const verdict = verdicts.get(node)
    const decision = verdict?.decision.kind === "considered" ? verdict.decision.bgp.decision : undefined
    const isUsual = listBgpReasons(verdict).some((reason) => reason.rule === "last-resort" && reason.hasUsualPath)
    return decision?.kind === "announce" && decision.routes.every(isLastResortRoute) && !isUsual
  }
  if (bgp.length === 0 || !bgp.every(hasLongPath)) return undefined
  return "Every node is a last resort, and repeats its AS number in the route. If the router's AS path filter accepts only an exact path, let it accept repetitions"
}
