import { shell } from "../../common/plain-text.ts"
import { icmpReasons } from "../../protocols/tcp/answer.ts"
import type { DiagnosisFinding, ServiceCheck } from "../diagnosis.ts"
import type { DiagnosisInput } from "../input.ts"
import type { RouterObservation } from "../observations.ts"
import type { ProbePlan } from "../plan.ts"
import { suspectPathFilter } from "../routes.ts"
import {
  buildFailedCheck,
  isProbeInapplicable,
  buildUnprobedCheck,
  buildPassedCheck,
  getObservation,
  buildUntestableCheck,
} from "../checks.ts"
import { listServiceAddresses, describeUnreachable, deduplicate, usesProtocol } from "../text.ts"
import { findFamilyBlock } from "./sessions.ts"

/** The results of probing the ports of one Service address through one BGP router. */
interface RouterProbes {
  readonly address: string
  readonly peer: string
  readonly probes: readonly (RouterObservation & { readonly from: string })[]
}

const listRouterProbers = ({ listProbes }: ProbePlan): readonly string[] =>
  [...listProbes()].flatMap(([node, names]) => (names.includes("routers") ? node : []))

/** Collects the results of the probes that were sent through BGP routers, grouped by Service address and router. */
export function collectRouterProbes(input: DiagnosisInput, plan: ProbePlan): readonly RouterProbes[] {
  const { sessions = [], announced } = input
  const isDown = (node: string, peer: string) =>
    sessions.some((session) => session.node === node && session.peer === peer && session.state !== "established")
  const peers = deduplicate(announced.bgp.flatMap((route) => route.peers.filter((peer) => !isDown(route.node, peer))))

  const all = listRouterProbers(plan).flatMap((from) =>
    (getObservation(input, from, "routers") ?? []).map((probe) => ({ ...probe, from })),
  )
  const selectPeers = (address: string) =>
    peers.filter((peer) => {
      const known = sessions.filter((session) => session.peer === peer && session.state === "established")
      return known.length === 0 || known.some((session) => findFamilyBlock(session, address) === undefined)
    })

  return listServiceAddresses(input).flatMap((address) =>
    (usesProtocol(input, address, "bgp") ? selectPeers(address) : []).map((peer) => ({
      address,
      peer,
      probes: all.filter((probe) => probe.address === address && probe.peer === peer),
    })),
  )
}

/** Checks that each router has a route to each address. An established session does not prove that. */
export function checkRoutes(input: DiagnosisInput, plan: ProbePlan): readonly ServiceCheck[] {
  const missing = listRouterProbers(plan)
    .filter(
      (node) => getObservation(input, node, "routers") === undefined && !isProbeInapplicable(input, node, "routers"),
    )
    .map((node) => buildUnprobedCheck(input, node, "routers", {}))

  const checks = collectRouterProbes(input, plan).map(({ address, peer, probes }) => {
    if (probes.some(({ outcome }) => outcome === "accepted" || outcome === "looped-back"))
      return buildPassedCheck({ address, peer }, `${peer} forwards packets for ${address}`)

    const filtered: readonly string[] = [icmpReasons.portClosed, icmpReasons.prohibited]
    const rejected = probes.find(
      ({ unreachable }) => unreachable !== undefined && !filtered.includes(unreachable.reason),
    )
    if (rejected !== undefined) return buildFailedCheck({ address, peer }, explainMissingRoute(input, rejected))

    // Silence proves nothing about the route. `checkIngress` decides what it means for each port.
    return buildUntestableCheck(
      { address, peer },
      ["path", `through ${peer}`],
      `the nodes could not confirm that ${peer} has a route to ${address}`,
    )
  })
  return [...missing, ...checks]
}

function explainMissingRoute(
  { service, announced }: DiagnosisInput,
  { address, peer, router, unreachable }: RouterObservation,
): DiagnosisFinding {
  const isCertain = unreachable?.by === router && unreachable.reason === icmpReasons.noRoute
  const filter = suspectPathFilter(announced)
  return {
    cause: "router-has-no-route",
    certainty: isCertain ? "certain" : "probable",
    effect: describeUnreachable(service.key, [address]),
    reason: isCertain
      ? `${peer} has no route to the address, although the BGP session is up`
      : `${peer} probably has no working route to the address, although the BGP session is up`,
    measured: `${unreachable?.by} replies with an ICMP error (${unreachable?.reason})`,
    candidates: [
      ...(filter === undefined ? [] : [{ text: filter }]),
      {
        text: "The router rejects the route because of an import policy, a prefix limit or the next hop. Check its received routes",
      },
      { text: "The speaker has not sent the route", run: shell`troupe status bgp ${peer} --routes` },
    ],
    fix: [],
  }
}
