import { shell } from "../../../common/plain-text.ts"
import { describeLayer2Reason, type Layer2Reason } from "../../../decisions/announcement/layer2-reasons.ts"
import type { ServiceVerdict } from "../../../decisions/announcement/service.ts"
import type { DiagnosisFinding } from "../../diagnosis.ts"
import type { DiagnosisInput } from "../../input.ts"
import { formatList } from "../../text.ts"
import { describeMissingInterface } from "../interfaces.ts"
import { explainIneligibleNodes } from "./nodes.ts"
import { listLayer2Reasons } from "./reasons.ts"

/** Detects that the layer 2 leader has none of the interfaces named in the L2Advertisements. Returns an explanation if so. */
export function explainMissingInterface(input: DiagnosisInput): Omit<DiagnosisFinding, "effect"> | undefined {
  const found = [...input.announced.verdicts].flatMap(([node, verdict]) =>
    listLayer2Reasons(verdict).flatMap((reason) =>
      reason.rule === "interfaces-missing" ? [{ node, missing: reason.interfaces }] : [],
    ),
  )[0]
  if (found === undefined) return undefined
  const { node, missing } = found
  return {
    ...describeMissingInterface(input, node, missing),
    measured: `${node} is elected but cannot answer ARP or NDP requests`,
  }
}

/** Explains why no node announces the Service by layer 2. Returns undefined if the speakers' decisions show no cause. */
export function explainNoLayer2(
  input: DiagnosisInput,
  verdicts: readonly ServiceVerdict[],
): Omit<DiagnosisFinding, "effect"> | undefined {
  const { installNamespace, pool } = input
  const reasons = verdicts.flatMap(listLayer2Reasons)
  const findReason = (rule: Layer2Reason["rule"]) => reasons.find((reason) => reason.rule === rule)
  const advertisements = pool?.l2Advertisements.map(({ name }) => name) ?? []
  const edit = shell`kubectl -n ${installNamespace} edit l2advertisement ${advertisements[0] ?? ""}`

  const shared = findReason("shared-ip-with-service-selector")
  if (shared !== undefined)
    return {
      cause: "shared-address-and-service-selectors",
      reason:
        "the Service's allow-shared-ip annotation cannot be combined with the serviceSelectors of its L2Advertisement",
      measured: describeLayer2Reason(shared),
      evidence: [
        "With serviceSelectors, Services that share an address could be announced by different nodes, causing an address conflict.",
      ],
      fix: [
        { text: "Remove serviceSelectors from the L2Advertisement", run: edit },
        {
          text: `Alternatively, stop sharing the address: remove the annotation ${input.balancer.annotationPrefix}/allow-shared-ip from the Service`,
        },
      ],
    }

  const lacking = reasons.find((reason) => reason.rule === "leader-lacks-endpoint")
  if (lacking !== undefined)
    return {
      cause: "no-local-endpoint",
      reason: `this Service has no endpoint on ${lacking.leader}, which announces the address for all Services that share it`,
      measured: describeLayer2Reason(lacking),
      fix: [
        {
          text: `Run this Service's Pods on the same nodes as the Pods of ${formatList(lacking.services)}, or use separate addresses`,
        },
      ],
    }

  const others = findReason("no-advertisement-selects-service")
  if (others !== undefined)
    return {
      cause: "advertisement-for-other-services",
      reason: `L2Advertisement ${formatList(advertisements)} does not select the Service`,
      measured: describeLayer2Reason(others),
      fix: [{ text: "Make the L2Advertisement's serviceSelectors match the Service's labels", run: edit }],
    }

  // If a node is elected, the exclusion of the others explains nothing. Its speaker may have just started.
  if (findReason("election") !== undefined) return undefined
  const dropped = new Map(
    reasons.flatMap((reason) => (reason.rule === "candidate-excluded" ? [[reason.node, reason.reason] as const] : [])),
  )
  if (dropped.size > 0) return explainIneligibleNodes(input, dropped, "l2advertisements")

  const uncovered = findReason("no-advertisement-covers-node")
  if (uncovered !== undefined && findReason("members-unknown") === undefined)
    return {
      cause: "advertisement-for-no-node",
      reason: `L2Advertisement ${formatList(advertisements)} selects no node that has a speaker`,
      measured: describeLayer2Reason(uncovered),
      fix: [
        { text: "Correct nodeSelectors", run: edit },
        { text: "Show the labels of the nodes", run: "kubectl get nodes --show-labels" },
      ],
    }
  return undefined
}
