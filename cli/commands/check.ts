import type { ApiServerClient } from "../../kubernetes/client/cluster.ts"
import {
  type ApiResourceCollection,
  configMapCollection,
  namespaceCollection,
  nodeCollection,
  defineApiCollection,
  crdCollection,
  daemonSetCollection,
  deploymentCollection,
} from "../../kubernetes/client/collections.ts"
import { getObjectAt, asString } from "../../kubernetes/client/json.ts"
import { checkBeforeInstall } from "../check/before-install.ts"
import { UserError } from "../../common/user-error.ts"
import { exitCode } from "../../common/exit-code.ts"
import { listApiCollection } from "../../admin/manifests/cluster.ts"
import { type MetallbMigrationFinding, formatMigrationFindingSection } from "../migrate/finding.ts"
import { print } from "../../common/output.ts"
import { type ClusterSelectionOptions, withClusterClient } from "../../admin/connect/cluster.ts"
import type { CliOutputFormat } from "../connect-options.ts"
import { isStructuredOutput, printJsonOrYaml } from "../output.ts"

export interface PreInstallCheckOptions extends ClusterSelectionOptions {
  readonly output: CliOutputFormat
}

const wanted: readonly ApiResourceCollection[] = [
  nodeCollection,
  namespaceCollection,
  defineApiCollection("v1", "pods", "Pod"),
  daemonSetCollection,
  deploymentCollection,
  crdCollection,
  { ...configMapCollection("kube-system"), fieldSelector: "metadata.name=kube-proxy" },
]

/** Installing Troupe requires the `create` permission for these [API group, resource] pairs. */
const created = [
  ["", "namespaces"],
  ["apps", "daemonsets"],
  ["apiextensions.k8s.io", "customresourcedefinitions"],
  ["rbac.authorization.k8s.io", "clusterroles"],
  ["admissionregistration.k8s.io", "validatingwebhookconfigurations"],
] as const

/**
 * Runs `troupe check --pre` and returns the exit code.
 * @throws {UserError} if the cluster cannot be read.
 */
export function runPreInstallCheckCommand(options: PreInstallCheckOptions): Promise<number> {
  return withClusterClient(options, async (cluster) => {
    const [version, lists, denied] = await Promise.all([
      cluster.request({ verb: "get", path: "/version", resource: "version" }),
      Promise.all(wanted.map((collection) => listApiCollection(cluster, collection))),
      Promise.all(created.map(([group, resource]) => isDenied(cluster, group, resource))),
    ])
    if (!version.ok) throw new UserError(version.error.message)
    const objects = lists.flatMap((found) => {
      if ("failure" in found) throw new UserError(`cannot list ${found.resource}: ${found.failure}`)
      return found.objects
    })
    const { major, minor } = getObjectAt(version.value)
    const findings = [
      ...checkBeforeInstall({
        objects,
        version: { major: Number.parseInt(asString(major), 10), minor: Number.parseInt(asString(minor), 10) },
        forbidden: created.flatMap(([, resource], i) => (denied[i] === true ? [`create ${resource}`] : [])),
      }),
    ]
    const isReady = findings.every(({ impact }) => impact !== "first")
    if (isStructuredOutput(options.output)) printJsonOrYaml(options.output, { ready: isReady, findings })
    else print(formatPreInstallCheckReport(findings))
    return isReady ? exitCode.ok : exitCode.failed
  })
}

/** Returns true only if a SelfSubjectAccessReview explicitly denies the user this RBAC permission. */
async function isDenied(cluster: ApiServerClient, group: string, resource: string): Promise<boolean> {
  const answer = await cluster.request({
    verb: "create",
    path: "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews",
    resource: "selfsubjectaccessreviews",
    body: {
      apiVersion: "authorization.k8s.io/v1",
      kind: "SelfSubjectAccessReview",
      spec: { resourceAttributes: { verb: "create", group, resource } },
    },
  })
  return answer.ok && getObjectAt(answer.value, "status")["allowed"] === false
}

/** Formats the result of `troupe check --pre`. */
export function formatPreInstallCheckReport(findings: readonly MetallbMigrationFinding[]): string {
  const { first = [], others = [] } = Object.groupBy(findings, ({ impact }) => (impact === "first" ? impact : "others"))
  const verdict =
    first.length === 0 ? "Troupe would work in this cluster" : "Troupe would not work in this cluster as it is"
  const sections = [
    formatMigrationFindingSection("DO THIS FIRST", first),
    formatMigrationFindingSection("GOOD TO KNOW", others),
  ]
  return [verdict, ...sections.flat()].join("\n")
}
