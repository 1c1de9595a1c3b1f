import { type BgpReason, describeBgp } from "../../../decisions/announcement/bgp.ts"
import type { Dropped } from "../../../decisions/announcement/candidates.ts"
import type { ServiceVerdict } from "../../../decisions/announcement/service.ts"
import type { Finding } from "../../diagnosis.ts"
import type { Known } from "../../known.ts"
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
  const said = (reason: BgpReason) => `by nobody: ${describeBgp(reason)}`
  if (find("advertised") !== undefined)
    return {
      cause: "no-bgp-peer",
      because: "there is no BGPPeer to tell",
      measured: "by nobody: no BGPPeer that the advertisement names is for a node that announces",
      fix: [
        { text: `create a BGPPeer in namespace ${home}, or correct its nodeSelectors and the advertisement's peers` },
      ],
    }
  const conflict = find("conflicting-local-pref", "conflicting-attribute")
  if (conflict !== undefined)
    return {
      cause: "advertisements-conflict",
      because: "two BGPAdvertisements contradict each other",
      measured: said(conflict),
      fix: [{ text: "give both the same value", run: edit }],
    }
  const faults = new Map(
    [...announced.verdicts].flatMap(([node, verdict]) =>
      bgpBecause(verdict).flatMap((reason): [string, Dropped][] =>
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
      because: `BGPAdvertisement ${list(advertisements)} is for other Services`,
      measured: said(others),
      fix: [{ text: "give the Service the labels that serviceSelectors wants, or change them", run: edit }],
    }
  return faults.size > 0 ? nodesDropped(known, faults, "bgpadvertisements") : undefined
}
