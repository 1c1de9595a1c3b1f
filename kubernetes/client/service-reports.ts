import type {
  ServiceProblemReason,
  ReceivedServiceProblemsReport,
  ServiceProblemsReport,
} from "../../config/cluster-api.ts"
import { validateValueAgainstSchema } from "../../config/resources/check.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { serviceProblemsReportSpecSchema } from "../resources/service-report.ts"
import { serviceProblemsReportCollection } from "./collections.ts"
import type { JsonObject } from "./json.ts"
import { createPerNodeCustomResourceWriter } from "./speaker-reports.ts"
import { formatMicroTimestamp } from "./time.ts"
import type { KubernetesObjectWriterDependencies } from "./writer.ts"

const maxMessageLength = 1024

/** Creates the writer of this node's ServiceReport, a custom resource that lists the problems found with Services. */
export const createServiceProblemsReportWriter = (context: KubernetesObjectWriterDependencies) =>
  createPerNodeCustomResourceWriter(serviceProblemsReportCollection(context.namespace), buildSpec, context)

function buildSpec({ nodeName, findings }: ServiceProblemsReport, wallMs: number): JsonObject {
  const named = findings.map(({ service, uid, reason, message, nodes }) => {
    const [namespace, name] = service.split("/")
    return omitUndefined({ namespace, name, uid, reason, message: message.slice(0, maxMessageLength), nodes })
  })
  return { node: nodeName, renewTime: formatMicroTimestamp(wallMs), findings: named }
}

/** Parses a ServiceReport. Returns undefined if it violates the schema. */
export function parseServiceProblemsReport(object: JsonObject): ReceivedServiceProblemsReport | undefined {
  const spec = validateValueAgainstSchema(serviceProblemsReportSpecSchema, object["spec"], "spec")
  if (!spec.ok) return undefined
  const { node, renewTime, findings } = spec.value
  return {
    nodeName: node,
    renewed: renewTime,
    findings: findings.map(({ namespace, name, uid, reason, message, nodes }) =>
      omitUndefined({ service: `${namespace}/${name}`, uid, reason: reason as ServiceProblemReason, message, nodes }),
    ),
  }
}
