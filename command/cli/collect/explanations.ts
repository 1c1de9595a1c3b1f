import type { JsonObject } from "../../../common/json.ts"
import { describeExplanation } from "../commands/explain.ts"
import { clearProgress, showProgress } from "../progress.ts"
import { createObjectSet } from "../../admin/manifests/objects.ts"
import { createExplainer, type ExplainOptions } from "../../admin/planning/explain.ts"
import { getServiceKey } from "../../admin/connect/select-services.ts"
import { indexByKind } from "../../../kubernetes/objects.ts"

/** Maximum number of Services to explain. */
const limit = 200

/** Returns the output of `troupe explain` for each LoadBalancer Service, starting with those without an address. */
export function explainAllServices(
  clusterObjects: readonly JsonObject[],
  options: ExplainOptions,
): {
  readonly files: readonly { readonly name: string; readonly content: string }[]
  readonly failures: readonly string[]
} {
  const listKind = indexByKind(clusterObjects)
  const services = listKind("Service")
    .filter(({ spec }) => spec?.type === "LoadBalancer")
    .map((service) => ({
      key: getServiceKey(service),
      hasAddress: Boolean(service.status?.loadBalancer?.ingress?.length),
    }))
    .sort((a, b) => Number(a.hasAddress) - Number(b.hasAddress) || (a.key < b.key ? -1 : 1))

  const files: { name: string; content: string }[] = []
  const failures: string[] = []
  if (services.length > limit)
    failures.push(
      `the output of \`troupe explain\` was collected for only the first ${limit} of ${services.length} Services`,
    )
  if (services.length === 0) return { files, failures }

  try {
    const explain = createExplainer(createObjectSet(clusterObjects, options.installNamespace), options)
    for (const [done, { key }] of services.slice(0, limit).entries()) {
      showProgress("Explaining Services", done, Math.min(limit, services.length))
      const explanation = explain(key)
      if (explanation) files.push({ name: `${key}.txt`, content: `${describeExplanation(explanation)}\n` })
    }
  } catch (error) {
    // Record the error and continue, so that invalid objects do not prevent the rest of the support archive from being written.
    failures.push(`explain: ${error instanceof Error ? error.message : "failed"}`)
  }
  clearProgress()
  return { files, failures }
}
