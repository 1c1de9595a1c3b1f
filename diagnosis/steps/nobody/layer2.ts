import { describeLayer2, type Layer2Reason } from "../../../decisions/announcement/layer2-reasons.ts"
import type { ServiceVerdict } from "../../../decisions/announcement/service.ts"
import type { Finding } from "../../diagnosis.ts"
import type { Known } from "../../known.ts"
import { list } from "../../words.ts"
import { nodesDropped } from "./nodes.ts"
import { layer2Because } from "./reasons.ts"

/** The node that leads has none of the interfaces that it should answer on. */
export function interfaceMissing(known: Known): Omit<Finding, "effect"> | undefined {
  const found = [...known.announced.verdicts].flatMap(([node, verdict]) =>
    layer2Because(verdict).flatMap((reason) =>
      reason.rule === "interfaces-missing" ? [{ node, missing: reason.interfaces }] : [],
    ),
  )[0]
  if (found === undefined) return undefined
  const { node, missing } = found
  return {
    cause: "interface-missing",
    because: `${node} should announce it and has no interface ${list(missing)}`,
    measured: `by nobody: ${node} leads, and none of the interfaces ${missing.join(", ")} exists there`,
    fix: [{ text: "correct spec.interfaces", run: `kubectl -n ${known.home} edit l2advertisements` }],
    see: [{ text: `on ${node}`, run: `ip -br link` }],
  }
}

/** Why no node answers ARP and NDP for the Service. Undefined: the rules for layer 2 do not say why. */
export function layer2Nobody(known: Known, verdicts: readonly ServiceVerdict[]): Omit<Finding, "effect"> | undefined {
  const { home, pool } = known
  const reasons = verdicts.flatMap(layer2Because)
  const has = (rule: Layer2Reason["rule"]) => reasons.find((reason) => reason.rule === rule)
  const advertisements = pool?.l2Advertisements.map(({ name }) => name) ?? []
  const edit = `kubectl -n ${home} edit l2advertisement ${advertisements[0] ?? ""}`
  const said = (reason: Layer2Reason) => `by nobody: ${describeLayer2(reason)}`
  const shared = has("shared-ip-with-service-selector")
  if (shared !== undefined)
    return {
      cause: "shared-address-and-service-selectors",
      because: "it shares its address, and its L2Advertisement selects by Service",
      measured: said(shared),
      why: [
        "One node must announce all Services that share an address. With serviceSelectors it could be several nodes.",
      ],
      fix: [
        { text: "remove serviceSelectors", run: edit },
        { text: "or remove the annotation metallb.io/allow-shared-ip from the Service" },
      ],
    }
  const others = has("no-advertisement-selects-service")
  if (others !== undefined)
    return {
      cause: "advertisement-for-other-services",
      because: `L2Advertisement ${list(advertisements)} is for other Services`,
      measured: said(others),
      fix: [{ text: "give the Service the labels that serviceSelectors wants, or change them", run: edit }],
    }
  const dropped = new Map(
    reasons.flatMap((reason) => (reason.rule === "node-dropped" ? [[reason.node, reason.why] as const] : [])),
  )
  if (dropped.size > 0) return nodesDropped(known, dropped, "l2advertisements")
  const uncovered = has("no-advertisement-covers-node")
  if (uncovered !== undefined)
    return {
      cause: "advertisement-for-no-node",
      because: `L2Advertisement ${list(advertisements)} selects no node that has a speaker`,
      measured: said(uncovered),
      fix: [
        { text: "correct nodeSelectors", run: edit },
        { text: "these are the labels", run: "kubectl get nodes --show-labels" },
      ],
    }
  return undefined
}
