import { reachable } from "../../decisions/service-conditions.ts"
import type { ServiceCheck } from "../diagnosis.ts"
import type { DiagnosisInput } from "../input.ts"
import type { ProbePlan } from "../plan.ts"
import { failed, passed } from "../checks.ts"
import { addressesOf, list, silentAt, unique } from "../words.ts"
import { interfaceMissing } from "./unannounced/layer2.ts"
import { explainUnannounced } from "./unannounced/explain.ts"
import { candidatesOf } from "./unannounced/reasons.ts"
import { explainCondition, sessionsDown } from "./sessions.ts"

/** Checks that a node announces the Service. Layer 2 and BGP must both work, because they serve different clients. */
export function checkAnnounced(input: DiagnosisInput, plan: ProbePlan): readonly ServiceCheck[] {
  const { layer2, bgp, verdicts } = input.announced
  if (layer2 === undefined && bgp.length === 0)
    return [failed({}, { ...explainUnannounced(input), effect: silentAt(addressesOf(input)) })]
  const byBgp = bgp.length === 0 ? [] : [checkSessions(input, plan)]
  if (layer2 === undefined) {
    const missing = interfaceMissing(input)
    return missing === undefined ? byBgp : [failed({}, { ...missing, effect: "is announced by BGP only" }), ...byBgp]
  }
  const { node } = layer2
  const standby = candidatesOf(verdicts.get(node)).filter((other) => other !== node)
  return [
    passed({ node }, `by ${node}${standby.length === 0 ? "" : ` (standby: ${standby.slice(0, 2).join(", ")})`}`),
    ...byBgp,
  ]
}

function checkSessions(input: DiagnosisInput, { nextHops }: ProbePlan): ServiceCheck {
  const { sessions = [], service, announced } = input
  const [first] = sessions
  if (nextHops.length === 0 && first !== undefined) return failed({}, sessionsDown(input, first))
  const condition = service.conditions?.[reachable.type]
  if (first === undefined && condition?.status === reachable.status && condition.reason === "NoSession")
    return failed({}, explainCondition(input, condition.message))
  const up = sessions.filter(({ state }) => state === "established")
  const peers = up.length > 0 ? up.map(({ peer }) => peer) : announced.bgp.flatMap((route) => route.peers)
  return passed({}, `by ${list(nextHops.map(({ node }) => node))} to ${list(unique(peers))}`)
}
