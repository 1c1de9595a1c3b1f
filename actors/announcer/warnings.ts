import { describeBgpReason } from "../../decisions/announcement/bgp.ts"
import { describeLayer2Reason } from "../../decisions/announcement/layer2-reasons.ts"
import { describeServiceReason, type ServiceVerdict } from "../../decisions/announcement/service.ts"
import { describeUnfit, type IneligibleReason, isDrainReason } from "../../decisions/announcement/fitness.ts"

/** A warning or error to log about a Service's announcement decision. Where MetalLB logs the same problem, its text is used. */
export interface AnnouncementWarning {
  readonly level: "warn" | "error"
  readonly message: string
  readonly fields: Readonly<Record<string, string>>
}

/** A warning with this `event` is also an Event on the Service. */
export const conflictEvent = "conflictingAdvertisements"

export function findWarnings({ decision, reasons }: ServiceVerdict): readonly AnnouncementWarning[] {
  const warnings: AnnouncementWarning[] = []
  const addWarning = (level: AnnouncementWarning["level"], message: string, fields: AnnouncementWarning["fields"]) =>
    void warnings.push({ level, message, fields })

  for (const reason of reasons) {
    if (reason.rule === "invalid-address") {
      addWarning("error", "invalid IP allocated by controller", { error: describeServiceReason(reason) })
    } else if (reason.rule === "address-not-allowed") {
      addWarning("error", "IP allocated by controller not allowed by config", {
        error: describeServiceReason(reason),
      })
    }
  }
  if (decision.kind !== "considered") return warnings

  for (const reason of decision.bgp.reasons) {
    if (reason.rule === "conflicting-attribute") {
      addWarning("warn", describeBgpReason(reason), { event: conflictEvent })
    } else if (reason.rule === "node-ineligible" && !isDrainReason(reason.reason)) {
      // A drained node gets no warning, because an operator drained it on purpose.
      const message = `this node may not announce Services because ${describeUnfit(reason.reason)}`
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
