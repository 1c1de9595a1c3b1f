import { describeBgpReason } from "../../decisions/announcement/bgp.ts"
import { describeLayer2Reason } from "../../decisions/announcement/layer2-reasons.ts"
import { describeServiceReason, type ServiceVerdict } from "../../decisions/announcement/service.ts"
import {
  describeIneligibleReason,
  isReasonIgnoredByMetallb,
  type IneligibleReason,
} from "../../decisions/announcement/node-eligibility.ts"

/** A log entry for a verdict that needs an operator's attention. The messages are MetalLB's where it has one. */
export interface VerdictWarning {
  readonly level: "warn" | "error"
  readonly message: string
  readonly fields: Readonly<Record<string, string>>
}

/** Returns the warnings and errors to log for a verdict. */
export function findVerdictWarnings({ decision, reasons }: ServiceVerdict): readonly VerdictWarning[] {
  const warnings: VerdictWarning[] = []
  const addWarning = (level: VerdictWarning["level"], message: string, fields: VerdictWarning["fields"]) =>
    void warnings.push({ level, message, fields })
  for (const reason of reasons) {
    if (reason.rule === "invalid-address") {
      addWarning("error", "invalid IP allocated by controller", { error: describeServiceReason(reason) })
    } else if (reason.rule === "address-not-allowed") {
      addWarning("error", "IP allocated by controller not allowed by config", { error: describeServiceReason(reason) })
    }
  }
  if (decision.kind !== "considered") return warnings
  for (const reason of decision.bgp.reasons) {
    if (reason.rule === "conflicting-local-pref") {
      addWarning("error", describeBgpReason(reason), { event: "skipping should announce bgp" })
    } else if (reason.rule === "node-ineligible" && !isReasonIgnoredByMetallb(reason.reason)) {
      // Only reasons that MetalLB knows cause a warning. A drain is intended, and its withdrawal is logged anyway.
      const message = `speaker's node may not announce: ${describeIneligibleReason(reason.reason)}`
      addWarning("warn", message, {
        event: "skipping should announce bgp",
        reason: metallbReasons[reason.reason] ?? "",
      })
    }
  }
  for (const reason of decision.layer2.reasons) {
    if (reason.rule === "leader-lacks-endpoint") {
      addWarning("warn", describeLayer2Reason(reason), { event: "skipping should announce l2" })
    } else if (reason.rule === "shared-ip-with-service-selector") {
      addWarning("warn", describeLayer2Reason(reason), {
        event: "skipping should announce l2",
        reason: "allow-shared-ip is incompatible with serviceSelectors on L2 advertisements",
      })
    }
  }
  return warnings
}

const metallbReasons: Readonly<Partial<Record<IneligibleReason, string>>> = {
  "network-unavailable": "speaker's node has NodeNetworkUnavailable condition",
  "exclude-label": "speaker's node has labeled 'node.kubernetes.io/exclude-from-external-load-balancers'",
}
