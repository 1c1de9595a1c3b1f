import type { ApiClient } from "../../../kubernetes/client/connection/api-client.ts"
import {
  type Collection,
  configMapCollection,
  metallbCollection,
  namespaceCollection,
  nodeCollection,
  defineCollection,
  crdCollection,
  daemonSetCollection,
  deploymentCollection,
  secretCollection,
} from "../../../kubernetes/client/connection/collections.ts"
import { getObjectAt, asString } from "../../../common/json.ts"
import { checkAdmission } from "../check/admission.ts"
import { checkBeforeInstall } from "../check/before-install.ts"
import { UserError } from "../../../common/user-error.ts"
import { exitCode } from "../../../common/exit-code.ts"
import { listCollection, requireCollection } from "../../admin/manifests/cluster.ts"
import { type MigrationFinding, createMigrationFinding, scopeMigrationFindings } from "../check/finding.ts"
import { print } from "../../../common/output.ts"
import { type ClusterOptions, withCluster } from "../../admin/connect/cluster.ts"
import type { OutputFormat } from "../connect-options.ts"
import { isStructuredOutput, printStructured } from "../output.ts"
import { requestObject } from "../../../kubernetes/client/connection/requests.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { release } from "../../../common/release.ts"
import { getName, getNamespace } from "../../../kubernetes/client/connection/metadata.ts"
import { type ApiObject, getPodTemplate } from "../../../kubernetes/objects.ts"
import { readCilium } from "../../admin/health/rivals.ts"
import { selectDaemonPods } from "../../admin/connect/pods.ts"
import { scopeCommand } from "../../admin/connect/scope.ts"
import { listInstallNamespaces } from "../../admin/connect/troupe-namespace.ts"
import { checkDataPlane } from "../check/data-plane.ts"
import { checkUpgrade, listNoteCollections } from "../check/upgrade.ts"
import { describeCheck } from "../check/text.ts"
import { listArchivedCollections } from "../collect/collections.ts"
import { checkMigration, type MigrationCheck } from "../check/metallb/check.ts"
import { findStorageNamespace, helmReleaseCollection } from "../check/metallb/flux.ts"
import { type DetectedInstallation, detectInstallation, listSpeakerSets } from "../check/installed.ts"
import { checkApiAddress, findInstalledApiIp, readApiCheck } from "../check/api-address.ts"
import { parseApiIp } from "../../../daemon/flags/api-address.ts"

export interface CheckOptions extends ClusterOptions {
  readonly troupeNamespace: string
  readonly apiServerAddress?: string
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
 * Runs `troupe check` and returns the exit code.
 * @throws {UserError} if the cluster cannot be read.
 */
export function runCheckCommand(options: CheckOptions): Promise<number> {
  const wantedApiIp = parseApiIp(options.apiServerAddress ?? "")
  return withCluster(options, async (cluster) => {
    const { troupeNamespace: installNamespace } = options
    const [version, common, denied, installations] = await Promise.all([
      cluster.request({ verb: "get", path: "/version", resource: "version" }),
      requireAll(cluster, wanted),
      Promise.all(created.map(([group, resource]) => isDenied(cluster, group, resource))),
      listInstallNamespaces(cluster),
    ])
    if (!version.ok) throw new UserError(version.error.message)
    refuseUnclear(common, installNamespace)
    const hasCilium = common.some((one) => one.kind === "DaemonSet" && getName(one) === "cilium")
    const cilium = await readCilium(cluster, hasCilium)
    const installed = detectInstallation(common, installNamespace)
    const { objects = [], gaps = [] } =
      installed?.isTroupe === false ? await readMetallb(cluster, installed, common) : {}

    const { major, minor } = getObjectAt(version.value)
    const general = checkBeforeInstall({
      objects: [...common, ...objects],
      installNamespace,
      installations,
      version: { major: Number.parseInt(asString(major), 10), minor: Number.parseInt(asString(minor), 10) },
      forbidden: created.flatMap(([, resource], i) => (denied[i] === true ? [`create ${resource}`] : [])),
    })
    // A tenant's Pod must not pass for a speaker. kube-vip may run as a static Pod.
    const trusted = common.filter(
      (one) => one.kind !== "Pod" || [installNamespace, "kube-system"].includes(getNamespace(one)),
    )
    const admission = await checkAdmission(cluster, [...common, ...objects], installNamespace, installed)
    const upgrade = installed?.isTroupe ? await readUpgrade(cluster, installed) : []
    const ip = wantedApiIp ?? findInstalledApiIp(common, installNamespace)
    const api = ip
      ? checkApiAddress(await readApiCheck(cluster, { ip, objects: common, namespace: installNamespace }))
      : []
    const own = [...upgrade, ...admission, ...api, ...checkDataPlane([...common, ...cilium], installNamespace)]
    const found = checkMigration([...trusted, ...objects, ...cilium], installNamespace, release, [...general, ...gaps])

    const check = omitUndefined<MigrationCheck>({
      ...found,
      findings: scopeMigrationFindings([...own, ...found.findings], options),
      ready: found.ready && own.every(({ impact }) => impact !== "first"),
      next: scopeCommand(found.next, options),
      rollback: found.rollback && scopeCommand(found.rollback, options),
    })
    if (isStructuredOutput(options.output)) printStructured(options.output, check)
    else print(describeCheck(check))
    return check.ready ? exitCode.ok : exitCode.failed
  })
}

const requireAll = async (cluster: ApiClient, collections: readonly Collection[]): Promise<readonly ApiObject[]> =>
  (await Promise.all(collections.map((collection) => requireCollection(cluster, collection)))).flat()

/** @throws {UserError} unless the namespace has one whole installation or none, because the next step would be a guess. */
function refuseUnclear(objects: readonly ApiObject[], namespace: string): void {
  const speakers = listSpeakerSets(objects, namespace).map(getName)
  if (speakers.length > 1)
    throw new UserError(
      `Namespace ${namespace} has several speaker DaemonSets: ${speakers.join(", ")}. This command can examine only an installation with one.`,
    )
  const deployments = objects.filter((one) => one.kind === "Deployment" && getNamespace(one) === namespace)
  const [controller] = selectDaemonPods(deployments.map(getPodTemplate))
  if (speakers.length === 0 && controller !== undefined)
    throw new UserError(
      `Namespace ${namespace} has ${controller.isMetallb ? "MetalLB" : "Troupe"}'s controller, but no speaker. This command can examine only an installation with both.`,
    )
}

async function readUpgrade(cluster: ApiClient, installed: DetectedInstallation): Promise<readonly MigrationFinding[]> {
  const isCurrent = installed.version === release.version
  const lists = await Promise.all(
    (isCurrent ? [] : listNoteCollections(installed.namespace)).map((one) => listCollection(cluster, one)),
  )
  const objects = lists.flatMap((list) => ("objects" in list ? list.objects : []))
  return [...checkUpgrade(installed, objects), ...lists.flatMap((list) => ("objects" in list ? [] : reportGap(list)))]
}

const reportGap = ({ resource, failure }: { readonly resource: string; readonly failure: string }): MigrationFinding =>
  createMigrationFinding("unknown", "Cluster", `Cannot list ${resource}: ${failure}`)

/** Reads what a migration depends on, beyond `wanted`. `gaps` names the optional objects that could not be read. */
async function readMetallb(cluster: ApiClient, installed: DetectedInstallation, common: readonly ApiObject[]) {
  const { namespace, tool, by } = installed
  const needless = ["Event", "Lease", "ValidatingWebhookConfiguration"]
  const missing = listArchivedCollections(namespace).filter(
    ({ kind }) => !needless.includes(kind) && !wanted.some((one) => one.kind === kind && !one.fieldSelector),
  )
  const objects = [...(await requireAll(cluster, missing))]

  const gaps: MigrationFinding[] = []
  async function readOptional(optional: Collection): Promise<void> {
    const found = await listCollection(cluster, optional)
    if ("objects" in found) objects.push(...found.objects)
    else gaps.push(reportGap(found))
  }
  await readOptional(defineCollection("monitoring.coreos.com/v1", "prometheusrules", "PrometheusRule"))
  await readOptional(metallbCollection(namespace, "addresspools", "AddressPool"))

  if (tool?.helmRelease !== undefined) await readOptional(helmReleaseCollection(common, tool.helmRelease.namespace))
  const storage = findStorageNamespace(objects, installed)
  if (storage !== namespace && typeof by === "object")
    await readOptional({ ...secretCollection(storage), labelSelector: `owner=helm,name=${by.release}` })
  return { objects, gaps }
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
