import { getObjectId, formatObjectId, isMetalLBResource } from "../../../admin/manifests/objects.ts"
import { type JsonObject, getObjectAt } from "../../../../common/json.ts"
import { crds } from "../../../../kubernetes/resources/definitions.ts"
import { createMigrationFinding, type MigrationFinding } from "../finding.ts"
import type { HelmRelease } from "./release.ts"
import type { ApiObject } from "../../../../kubernetes/objects.ts"

const roles = /(:controller|:speaker|-controller|-pod-lister|-prometheus|-metrics-reader)$/

/** Matches the names of the objects that exist in both MetalLB's chart and Troupe's. A Helm upgrade to Troupe keeps them. */
const replacedNames: Readonly<Record<string, RegExp>> = {
  ClusterRole: roles,
  ClusterRoleBinding: roles,
  ConfigMap: /^metallb-excludel2$/,
  DaemonSet: /-speaker$/,
  Deployment: /-controller$/,
  NetworkPolicy: /^(controller|default-deny)$/,
  PodMonitor: /-(controller|speaker)$/,
  PrometheusRule: /./,
  Role: roles,
  RoleBinding: roles,
  Secret: /^metallb-webhook-cert$|-metrics-token$/,
  Service: /^metallb-webhook-service$|-(controller|speaker)-monitor-service$/,
  ServiceAccount: /./,
  ServiceMonitor: /-(controller|speaker)-monitor$/,
  ValidatingWebhookConfiguration: /^metallb-webhook-configuration$/,
}

/** Matches the templates of MetalLB's charts 0.13 to 0.16, and of Bitnami's. Any other template was added by the user. */
const upstreamTemplates =
  /^charts\/(crds|frr-k8s)\/|^templates\/(controller|crds|prometheus|speaker)\/|^templates\/(controller|exclude-l2-config|networkpolicy|podmonitor|prometheusrules|psp|rbac|service-accounts|servicemonitor|speaker|webhooks)\.yaml$/

/**
 * Lists the objects that Helm deletes when Troupe's chart replaces MetalLB's. `liveObjects` are checked for the annotation
 * `helm.sh/resource-policy: keep`.
 */
export function* checkDeletions(release: HelmRelease, liveObjects: readonly JsonObject[]): Iterable<MigrationFinding> {
  const { name, chart, subchartPath, objects, parentObjects } = release
  const kept = new Set(
    [...liveObjects, ...parentObjects, ...objects.map(({ object }) => object)].filter(hasKeepPolicy).map(describe),
  )
  const formatDeletable = (all: readonly JsonObject[]) =>
    all
      .map(describe)
      .filter((id) => !kept.has(id))
      .join(", ")

  if (subchartPath.length > 0) {
    const atRisk = formatDeletable(parentObjects)
    yield createMigrationFinding(
      "first",
      `Helm release ${name}`,
      `MetalLB is a subchart of the chart ${chart}. Replace that dependency with Troupe. Do not replace the whole chart. ` +
        `If you upgraded the release ${name} to Troupe's chart, Helm would drop your MetalLB values under "${subchartPath.join(".")}"${atRisk && ` and delete ${atRisk}`}.`,
    )
  }
  const { added = [], upstream = [] } = Object.groupBy(
    objects.filter((rendered) => !isReplaced(rendered, release)),
    ({ template, object }) => (upstreamTemplates.test(template) && !isMetalLBResource(object) ? "upstream" : "added"),
  )
  const [lost, obsolete] = [added, upstream].map((group) => formatDeletable(group.map(({ object }) => object)))
  if (lost)
    yield createMigrationFinding(
      "first",
      `Helm chart ${chart}`,
      `The Helm upgrade would delete these objects, because Troupe's chart does not contain them: ${lost}. To keep an object, annotate it with helm.sh/resource-policy=keep.`,
    )
  if (obsolete)
    yield createMigrationFinding(
      "different",
      "Helm upgrade",
      `The upgrade deletes these MetalLB objects, which Troupe does not need: ${obsolete}.`,
    )
}

function isReplaced({ template, object }: HelmRelease["objects"][number], { values }: HelmRelease): boolean {
  const { kind, name } = getObjectId(object, "")
  if (kind === "CustomResourceDefinition")
    return name.endsWith(".frrk8s.metallb.io") || crds.some(({ metadata }) => metadata.name === name)
  // Troupe's chart keeps the bundled frr-k8s.
  if (template.startsWith("charts/frr-k8s/")) return true
  if (template.startsWith("charts/") || !upstreamTemplates.test(template)) return false
  if (name.endsWith("-frr-startup")) return getObjectAt(values, "speaker", "frr")["enabled"] === true
  return replacedNames[kind]?.test(name) === true
}

export const hasKeepPolicy = (object: ApiObject): boolean =>
  object.metadata?.annotations?.["helm.sh/resource-policy"] === "keep"

const describe = (object: JsonObject): string => formatObjectId({ ...getObjectId(object, ""), namespace: "" })
