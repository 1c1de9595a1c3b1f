import { serviceReachableCondition } from "../../decisions/service-conditions.ts"
import type { ServiceDiagnosticCheck } from "../diagnosis.ts"
import type { ServiceDiagnosisInput } from "../input.ts"
import type { DiagnosisProbePlan } from "../plan.ts"
import { buildFailedCheck, buildPassedCheck } from "../checks.ts"
import { listServiceAddresses, formatList, describeUnreachableAddresses, deduplicate } from "../text.ts"
import { findMissingL2AdvertisementInterface } from "./unannounced/layer2.ts"
import { explainUnannouncedService } from "./unannounced/explain.ts"
import { listLayer2LeaderAndStandbys } from "./unannounced/reasons.ts"
import { explainBgpSessionDownCondition, explainBgpSessionsDown } from "./sessions.ts"

/** Checks that the Service is announced. If it uses both layer 2 and BGP, both must work: they serve different clients. */
export function checkServiceAnnounced(
  input: ServiceDiagnosisInput,
  plan: DiagnosisProbePlan,
): readonly ServiceDiagnosticCheck[] {
  const { layer2, bgp, verdicts } = input.announced
  if (layer2 === undefined && bgp.length === 0) {
    const effect = describeUnreachableAddresses(input.service.key, listServiceAddresses(input))
    return [buildFailedCheck({}, { ...explainUnannouncedService(input), effect })]
  }
  const byBgp = bgp.length === 0 ? [] : [checkSessions(input, plan)]
  if (layer2 === undefined) {
    const missing = findMissingL2AdvertisementInterface(input)
    const effect = `${input.service.key} is announced by BGP, but not by layer 2`
    return missing === undefined ? byBgp : [buildFailedCheck({}, { ...missing, effect }), ...byBgp]
  }
  const { node } = layer2
  const standby = listLayer2LeaderAndStandbys(verdicts.get(node)).filter((other) => other !== node)
  return [
    buildPassedCheck(
      { node },
      `by ${node}${standby.length === 0 ? "" : ` (standby: ${standby.slice(0, 2).join(", ")})`}`,
    ),
    ...byBgp,
  ]
}

function checkSessions(input: ServiceDiagnosisInput, { nextHops }: DiagnosisProbePlan): ServiceDiagnosticCheck {
  const { sessions = [], service, announced } = input
  const [first] = sessions
  if (nextHops.length === 0 && first !== undefined) return buildFailedCheck({}, explainBgpSessionsDown(input, first))
  const condition = service.conditions?.[serviceReachableCondition.type]
  if (first === undefined && condition?.status === serviceReachableCondition.status && condition.reason === "NoSession")
    return buildFailedCheck({}, explainBgpSessionDownCondition(input, condition.message))
  const up = sessions.filter(({ state }) => state === "established")
  const peers = up.length > 0 ? up.map(({ peer }) => peer) : announced.bgp.flatMap((route) => route.peers)
  return buildPassedCheck({}, `by ${formatList(nextHops.map(({ node }) => node))} to ${formatList(deduplicate(peers))}`)
}
