import { icmpReasons } from "../../protocols/tcp/answer.ts"
import type { DiagnosisFinding, ServiceCheck } from "../diagnosis.ts"
import type { DiagnosisInput } from "../input.ts"
import type { RouterObservation } from "../observations.ts"
import type { ProbePlan } from "../plan.ts"
import {
  failedCheck,
  isProbeInapplicable,
  notProbedCheck,
  passedCheck,
  getObservation,
  untestableCheck,
} from "../checks.ts"
import { listServiceAddresses, describeUnreachableAddresses, deduplicate, usesProtocol } from "../text.ts"

/** The probes of one address that went through one router. */
export interface RouterProbes {
  readonly address: string
  readonly peer: string
  readonly probes: readonly (RouterObservation & { readonly from: string })[]
}

const probersOf = ({ probeNames }: ProbePlan): readonly string[] =>
  [...probeNames].flatMap(([node, names]) => (names.includes("routers") ? node : []))

/** Groups the router probes by address and by each peer that should have a route to it. */
export function collectRouterProbes(input: DiagnosisInput, plan: ProbePlan): readonly RouterProbes[] {
  const { sessions = [], announced } = input
  const isDown = (node: string, peer: string) =>
    sessions.some((one) => one.node === node && one.peer === peer && one.state !== "established")
  const peers = deduplicate(announced.bgp.flatMap((route) => route.peers.filter((peer) => !isDown(route.node, peer))))
  const all = probersOf(plan).flatMap((from) =>
    (getObservation(input, from, "routers") ?? []).map((one) => ({ ...one, from })),
  )
  // Each family may have its own routers. If no session has the family, the probes show that the route is missing.
  function peersFor(address: string): readonly string[] {
    const family = address.includes(":") ? "ipv6" : "ipv4"
    const eligible = peers.filter((peer) =>
      sessions.some((one) => one.peer === peer && (one.families?.includes(family) ?? true)),
    )
    return eligible.length > 0 ? eligible : peers
  }
  return listServiceAddresses(input).flatMap((address) =>
    (usesProtocol(input, address, "bgp") ? peersFor(address) : []).map((peer) => ({
      address,
      peer,
      probes: all.filter((one) => one.address === address && one.peer === peer),
    })),
  )
}

/** Checks that each router has a route to each address. An established session does not prove that. */
export function checkRoutes(input: DiagnosisInput, plan: ProbePlan): readonly ServiceCheck[] {
  const missing = probersOf(plan)
    .filter(
      (node) => getObservation(input, node, "routers") === undefined && !isProbeInapplicable(input, node, "routers"),
    )
    .map((node) => notProbedCheck(input, node, "routers", {}))
  const checks = collectRouterProbes(input, plan).map(({ address, peer, probes }) => {
    if (probes.some(({ outcome }) => outcome === "accepted" || outcome === "looped-back"))
      return passedCheck({ address }, `${peer} forwards packets for ${address}`)
    const filtered: readonly string[] = [icmpReasons.portClosed, icmpReasons.prohibited]
    const rejected = probes.find(
      ({ unreachable }) => unreachable !== undefined && !filtered.includes(unreachable.reason),
    )
    if (rejected !== undefined) return failedCheck({ address }, noRoute(rejected))
    // The ingress checks fail if a probe should have been answered.
    return untestableCheck({ address }, `the route on ${peer}`, `no probe confirmed the route on ${peer}`)
  })
  return [...missing, ...checks]
}

function noRoute({ address, peer, router, unreachable }: RouterObservation): DiagnosisFinding {
  const isCertain = unreachable?.by === router && unreachable.reason === icmpReasons.noRoute
  return {
    cause: "router-has-no-route",
    certainty: isCertain ? "certain" : "probable",
    effect: describeUnreachableAddresses([address]),
    reasons: `${peer} ${isCertain ? "has no" : "probably has no working"} route to the address, although the BGP session is up`,
    measured: `${unreachable?.by} replies with an ICMP error (${unreachable?.reason})`,
    candidates: [
      {
        text: "The router rejects the route because of an import policy, a prefix limit or the next hop. Check its received routes",
      },
      {
        text: "The route is not sent, for example because the session lacks the address family",
        run: `troupe status bgp ${peer} --routes`,
      },
    ],
    fix: [],
  }
}
