import type { ParsedUnresponsiveNodesReport, UnresponsiveNodesReport } from "../../config/cluster-api.ts"
import { validateValueAgainstSchema } from "../../config/resources/check.ts"
import { unresponsiveNodesReportSpecSchema } from "../resources/silent-node-report.ts"
import { unresponsiveNodesReportCollection } from "./collections.ts"
import type { JsonObject } from "./json.ts"
import { createPerNodeCustomResourceWriter } from "./speaker-reports.ts"
import { formatMicroTimestamp } from "./time.ts"
import type { KubernetesObjectWriterDependencies } from "./writer.ts"

/** Creates the writer of this node's SilentNodeReport, which reports to the controller which nodes do not answer probes. */
export const createUnresponsiveNodesReportWriter = (context: KubernetesObjectWriterDependencies) =>
  createPerNodeCustomResourceWriter(unresponsiveNodesReportCollection(context.namespace), buildSpec, context, {
    isUrgent: true,
  })

function buildSpec({ nodeName, silentForMs, answered, wallMs }: UnresponsiveNodesReport, nowMs: number): JsonObject {
  const sinceMs = Math.max(0, nowMs - wallMs)
  return {
    node: nodeName,
    renewTime: formatMicroTimestamp(nowMs),
    silent: [...silentForMs].map(([node, forMs]) => ({ node, forMilliseconds: Math.round(forMs + sinceMs) })),
    answered,
  }
}

/** Parses a SilentNodeReport, in which a speaker lists unresponsive nodes. Returns undefined if it violates the schema. */
export function parseUnresponsiveNodesReport(object: JsonObject): ParsedUnresponsiveNodesReport | undefined {
  const spec = validateValueAgainstSchema(unresponsiveNodesReportSpecSchema, object["spec"], "spec")
  if (!spec.ok) return undefined
  const { node, renewTime, silent, answered } = spec.value
  const silentForMs = new Map(silent.map(({ node, forMilliseconds }) => [node, forMilliseconds]))
  return { nodeName: node, renewed: renewTime, silentForMs, answered }
}
