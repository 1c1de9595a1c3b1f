import { type BgpReason, describeBgpReason } from "../../../decisions/announcement/bgp.ts"
import type { ExclusionReason } from "../../../decisions/announcement/candidates.ts"
import type { ServiceVerdict } from "../../../decisions/announcement/service.ts"
import type { Finding } from "../../diagnosis.ts"
import type { Known } from "../../known.ts"
import { misplacedResource } from "../../misplaced.ts"
import { list } from "../../words.ts"
import { nodesDropped } from "./nodes.ts"
import { bgpBecause } from "./reasons.ts"

/** Why no node announces the Service by BGP. Undefined: the rules for BGP do not say why. */
export function bgpNobody(known: Known, verdicts: readonly ServiceVerdict[]): Omit<Finding, "effect"> | undefined {
  const { home, pool, announced } = known
  const reasons = verdicts.flatMap(bgpBecause)
  const advertisements = pool?.bgpAdvertisements.map(({ name }) => name) ?? []
  const edit = `kubectl -n ${home} edit bgpadvertisement ${advertisements[0] ?? ""}`
  const find = (...rules: readonly BgpReason["rule"][]) => reasons.find(({ rule }) => rules.includes(rule))
  const said = (reason: BgpReason) => describeBgpReason(reason)
  if (find("advertised") !== undefined) return { ...noPeer(known), measured: "no node has a BGP peer for the route" }
  const conflict = find("conflicting-local-pref", "conflicting-attribute")
  if (conflict !== undefined)
    return {
      cause: "advertisements-conflict",
      because: "two BGPAdvertisements contradict each other",
      measured: said(conflict),
      fix: [{ text: "Give both the same value", run: edit }],
    }
  const faults = new Map(
    [...announced.verdicts].flatMap(([node, verdict]) =>
      bgpBecause(verdict).flatMap((reason): [string, ExclusionReason][] =>
        reason.rule === "node-fault"
          ? [[node, reason.fault]]
          : reason.rule === "no-local-endpoints"
            ? [[node, "no-local-endpoint"]]
            : reason.rule === "no-advertisement-covers-node" && advertisements.length > 0
              ? [[node, "not-covered"]]
              : [],
      ),
    ),
  )
  const others = find("no-advertisement-selects-service")
  if (others !== undefined)
    return {
      cause: "advertisement-for-other-services",
      because: `BGPAdvertisement ${list(advertisements)} does not select the Service`,
      measured: said(others),
      fix: [{ text: "Match the labels of the Service and serviceSelectors", run: edit }],
    }
  return faults.size > 0 ? nodesDropped(known, faults, "bgpadvertisements") : undefined
}

function noPeer(known: Known): Omit<Finding, "effect" | "measured"> {
  const { pool, peers, home } = known
  const [dangling] = (pool?.bgpAdvertisements ?? []).flatMap(({ name, peers: named }) =>
    named.filter((peer) => !peers.includes(peer)).map((peer) => ({ name, peer })),
  )
  if (dangling === undefined && peers.length > 0)
    return {
      cause: "no-bgp-peer",
      because: "no BGPPeer of the advertisement is active on an announcing node",
      fix: [{ text: "Check nodeSelectors", run: `kubectl -n ${home} edit bgppeers` }],
    }
  return (
    misplacedResource(known, ["BGPPeer"], dangling?.peer) ?? {
      cause: "no-bgp-peer",
      because:
        dangling === undefined
          ? "there is no BGPPeer"
          : `BGPAdvertisement ${dangling.name} names the peer ${dangling.peer}, which does not exist`,
      fix: [{ text: `Create the BGPPeer in namespace ${home}, or correct spec.peers of the BGPAdvertisement` }],
    }
  )
}
