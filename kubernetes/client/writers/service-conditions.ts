import { isDeepStrictEqual } from "node:util"
import type { Log } from "../../../common/log.ts"
import type { DesiredServiceConditions, WriteOutcome } from "../../../config/cluster-api.ts"
import type { ServiceCondition } from "../../../config/objects.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import type { JsonObject } from "../../../common/json.ts"
import { getUid } from "../connection/metadata.ts"
import { type ReconcileResult, startReconciler } from "./reconciler.ts"
import type { StatusWriter } from "./status-write.ts"
import type { Time } from "../connection/time.ts"
import { findCondition } from "../../objects.ts"

/**
 * Creates a reconciler that writes entries of `status.conditions` on Services. It skips a Service that is not in the cache, or
 * that was recreated with a new UID.
 */
export function createConditionWriter(writer: StatusWriter, log: Log, time: Time) {
  const reconciler = startReconciler({ description: "Service conditions", workers: 1, reconcile, log, time })
  /** The desired status conditions of Services, by condition type and then by Service. */
  const desired = new Map<string, DesiredServiceConditions["services"]>()

  async function reconcile(key: string): Promise<ReconcileResult> {
    const service = writer.getNewest(key)
    if (service === undefined) return { kind: "done", hasWritten: false }
    const changed: Record<string, ServiceCondition> = {}
    for (const [type, services] of desired) {
      const wanted = services.get(key)
      if (wanted === undefined || getUid(service) !== wanted.uid) continue
      const entry: JsonObject | undefined = findCondition(service, type)
      if (Object.entries(wanted.condition).some(([field, value]) => entry?.[field] !== value))
        changed[type] = wanted.condition
    }
    if (Object.keys(changed).length === 0) return { kind: "done", hasWritten: false }
    return fromWriteOutcome(await writer.writeConditions(key, service, changed))
  }

  return {
    reconciler,
    desire({ type, services }: DesiredServiceConditions): void {
      const before = desired.get(type)
      desired.set(type, services)
      for (const [key, wanted] of services) {
        if (!isDeepStrictEqual(before?.get(key), wanted)) reconciler.enqueue(key)
      }
    },
    forget(): void {
      desired.clear()
      reconciler.forget()
    },
  }
}

function fromWriteOutcome(outcome: WriteOutcome): ReconcileResult {
  if (outcome.kind === "conflict") return outcome
  if (outcome.kind !== "failed") return { kind: "done", hasWritten: outcome.kind === "written" }
  const { message, retryAfterMs } = outcome
  return omitUndefined({ kind: "failed", reason: message, isPermanent: false, retryAfterMs })
}
