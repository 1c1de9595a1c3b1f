import { omitUndefined } from "../../../../common/omit-undefined.ts"
import type { FindingReason, ParsedSilentNodeReport, ReceivedServiceReport } from "../../../../config/cluster-api.ts"
import { validateKnown } from "../../../../config/resources/check.ts"
import { serviceReportSpec } from "../../../resources/service-report.ts"
import { silentNodeReportSpec } from "../../../resources/silent-node-report.ts"
import type { ApiObject } from "../../../objects.ts"

/** Parses a ServiceReport. Returns undefined if it violates the schema. */
export function parseServiceReport(object: ApiObject): ReceivedServiceReport | undefined {
  const spec = validateKnown(serviceReportSpec, object.spec, "spec")
  if (!spec.ok) return undefined
  const { node, renewTime, findings } = spec.value
  return {
    nodeName: node,
    renewed: renewTime,
    findings: findings.map(({ namespace, name, uid, reason, message, nodes }) =>
      omitUndefined({ service: `${namespace}/${name}`, uid, reason: reason as FindingReason, message, nodes }),
    ),
  }
}

/** Parses a SilentNodeReport. Returns undefined if it violates the schema. */
export function parseSilentNodeReport(object: ApiObject): ParsedSilentNodeReport | undefined {
  const spec = validateKnown(silentNodeReportSpec, object.spec, "spec")
  if (!spec.ok) return undefined
  const { node, renewTime, silent, answered } = spec.value
  const silentForMs = new Map(silent.map(({ node, forMilliseconds }) => [node, forMilliseconds]))
  return { nodeName: node, renewed: renewTime, silentForMs, answered }
}
