import { reachable } from "../../decisions/service-conditions.ts"
import type { ServiceCheck } from "../diagnosis.ts"
import type { Known } from "../known.ts"
import type { ProbePlan } from "../plan.ts"
import { failed, passed } from "../seen.ts"
import { addressesOf, list, silentAt, unique } from "../words.ts"
import { interfaceMissing } from "./nobody/layer2.ts"
import { nobody } from "./nobody/nobody.ts"
import { orderIn } from "./nobody/reasons.ts"
import { saidBySpeakers, sessionsDown } from "./sessions.ts"

/** Checks that a node announces the Service. A working protocol does not make up for the other: they serve different clients. */
export function checkAnnounced(known: Known, plan: ProbePlan): readonly ServiceCheck[] {
  const { layer2, bgp, verdicts } = known.announced
  if (layer2 === undefined && bgp.length === 0)
    return [failed({}, { ...nobody(known), effect: silentAt(addressesOf(known)) })]
  const byBgp = bgp.length === 0 ? [] : [checkSessions(known, plan)]
  if (layer2 === undefined) {
    const missing = interfaceMissing(known)
    return missing === undefined ? byBgp : [failed({}, { ...missing, effect: "is announced by BGP only" }), ...byBgp]
  }
  const { node } = layer2
  const standby = orderIn(verdicts.get(node)).filter((other) => other !== node)
  return [
    passed({ node }, `by ${node}${standby.length === 0 ? "" : ` (standby: ${standby.slice(0, 2).join(", ")})`}`),
    ...byBgp,
  ]
}

function checkSessions(known: Known, { nextHops }: ProbePlan): ServiceCheck {
  const { sessions = [], service, announced } = known
  const [first] = sessions
  if (nextHops.length === 0 && first !== undefined) return failed({}, sessionsDown(known, first))
  const condition = service.conditions?.[reachable.type]
  if (first === undefined && condition?.status === reachable.status && condition.reason === "NoSession")
    return failed({}, saidBySpeakers(known, condition.message))
  const up = sessions.filter(({ state }) => state === "established")
  const peers = up.length > 0 ? up.map(({ peer }) => peer) : announced.bgp.flatMap((route) => route.peers)
  return passed({}, `by ${list(nextHops.map(({ node }) => node))} to ${list(unique(peers))}`)
}
