import type { ServiceReport } from "../../../config/cluster-api.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { serviceReportCollection } from "../connection/collections.ts"
import type { JsonObject } from "../../../common/json.ts"
import { createPerNodeWriter } from "./speaker-reports.ts"
import { formatMicroTimestamp } from "../connection/time.ts"
import type { WriterContext } from "./writer.ts"

const maxMessageLength = 1024

/** Creates the writer of this node's ServiceReport, a custom resource that lists the problems found with Services. */
export const createReportWriter = (context: WriterContext) =>
  createPerNodeWriter(serviceReportCollection(context.namespace), buildSpec, context)

function buildSpec({ nodeName, findings }: ServiceReport, wallMs: number): JsonObject {
  const named = findings.map(({ service, uid, reason, message, nodes }) => {
    const [namespace, name] = service.split("/")
    return omitUndefined({ namespace, name, uid, reason, message: message.slice(0, maxMessageLength), nodes })
  })
  return { node: nodeName, renewTime: formatMicroTimestamp(wallMs), findings: named }
}
