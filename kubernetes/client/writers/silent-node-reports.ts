import type { SilentNodeReport } from "../../../config/cluster-api.ts"
import { silentNodeCollection } from "../connection/collections.ts"
import type { JsonObject } from "../../../common/json.ts"
import { createPerNodeWriter } from "./speaker-reports.ts"
import { formatMicroTimestamp } from "../connection/time.ts"
import type { WriterContext } from "./writer.ts"

/** Creates the writer of this node's SilentNodeReport, which reports to the controller which nodes do not answer probes. */
export const createSilentNodeWriter = (context: WriterContext) =>
  createPerNodeWriter(silentNodeCollection(context.namespace), buildSpec, context, {
    isUrgent: true,
  })

function buildSpec({ nodeName, silentForMs, answered, wallMs }: SilentNodeReport, nowMs: number): JsonObject {
  const sinceMs = Math.max(0, nowMs - wallMs)
  return {
    node: nodeName,
    renewTime: formatMicroTimestamp(nowMs),
    silent: [...silentForMs].map(([node, forMs]) => ({ node, forMilliseconds: Math.round(forMs + sinceMs) })),
    answered,
  }
}
