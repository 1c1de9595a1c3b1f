import type { ApiClient } from "../../../kubernetes/client/connection/api-client.ts"
import {
  type Collection,
  configMapCollection,
  namespaceCollection,
  nodeCollection,
  defineCollection,
  crdCollection,
  daemonSetCollection,
  deploymentCollection,
} from "../../../kubernetes/client/connection/collections.ts"
import { getObjectAt, asString } from "../../../common/json.ts"
import { checkBeforeInstall } from "../check/before-install.ts"
import { UserError } from "../../../common/user-error.ts"
import { exitCode } from "../../../common/exit-code.ts"
import { listCollection } from "../../admin/manifests/cluster.ts"
import { type MigrationFinding, formatFindingSection, scopeMigrationFindings } from "../migrate/finding.ts"
import { print } from "../../../common/output.ts"
import { type ClusterOptions, withCluster } from "../../admin/connect/cluster.ts"
import type { OutputFormat } from "../connect-options.ts"
import { isStructuredOutput, printStructured } from "../output.ts"
import { requestObject } from "../../../kubernetes/client/connection/requests.ts"

export interface CheckOptions extends ClusterOptions {
  readonly output: OutputFormat
}

const wanted: readonly Collection[] = [
  nodeCollection,
  namespaceCollection,
  defineCollection("v1", "pods", "Pod"),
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
export function runCheckCommand(options: CheckOptions): Promise<number> {
  return withCluster(options, async (cluster) => {
    const [version, lists, denied] = await Promise.all([
      cluster.request({ verb: "get", path: "/version", resource: "version" }),
      Promise.all(wanted.map((collection) => listCollection(cluster, collection))),
      Promise.all(created.map(([group, resource]) => isDenied(cluster, group, resource))),
    ])
    if (!version.ok) throw new UserError(version.error.message)
    const objects = lists.flatMap((list) => {
      if ("failure" in list) throw new UserError(`cannot list ${list.resource}: ${list.failure}`)
      return list.objects
    })
    const { major, minor } = getObjectAt(version.value)
    const found = [
      ...checkBeforeInstall({
        objects,
        version: { major: Number.parseInt(asString(major), 10), minor: Number.parseInt(asString(minor), 10) },
        forbidden: created.flatMap(([, resource], i) => (denied[i] === true ? [`create ${resource}`] : [])),
      }),
    ]
    const findings = scopeMigrationFindings(found, options)
    const isReady = findings.every(({ impact }) => impact !== "first")
    if (isStructuredOutput(options.output)) printStructured(options.output, { ready: isReady, findings })
    else print(describeFindings(findings))
    return isReady ? exitCode.ok : exitCode.failed
  })
}

/** Returns true only if a SelfSubjectAccessReview explicitly denies the user this RBAC permission. */
async function isDenied(cluster: ApiClient, group: string, resource: string): Promise<boolean> {
  const reviews = defineCollection("authorization.k8s.io/v1", "selfsubjectaccessreviews", "SelfSubjectAccessReview")
  const answer = await requestObject(cluster, reviews, {
    verb: "create",
    body: {
      apiVersion: "authorization.k8s.io/v1",
      kind: "SelfSubjectAccessReview",
      spec: { resourceAttributes: { verb: "create", group, resource } },
    },
  })
  return answer.ok && answer.value.status?.allowed === false
}

/** Formats the result of `troupe check --pre`. */
export function describeFindings(findings: readonly MigrationFinding[]): string {
  const { first = [], others = [] } = Object.groupBy(findings, ({ impact }) => (impact === "first" ? impact : "others"))
  const verdict =
    first.length === 0 ? "Troupe would work in this cluster" : "Troupe would not work in this cluster as it is"
  const sections = [formatFindingSection("DO THIS FIRST", first), formatFindingSection("GOOD TO KNOW", others)]
  return [verdict, ...sections.flat()].join("\n")
}
