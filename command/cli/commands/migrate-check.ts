import { release } from "../../../common/release.ts"
import {
  type Collection,
  configMapCollection,
  metallbCollection,
  defineCollection,
  crdCollection,
  daemonSetCollection,
  deploymentCollection,
} from "../../../kubernetes/client/connection/collections.ts"
import type { JsonObject } from "../../../common/json.ts"
import { listArchivedCollections } from "../collect/collections.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { UserError } from "../../../common/user-error.ts"
import { exitCode } from "../../../common/exit-code.ts"
import { listCollection } from "../../admin/manifests/cluster.ts"
import { type MigrationCheck, checkMigration } from "../migrate/check.ts"
import {
  type MigrationImpact,
  migrationImpacts,
  formatFindingSection,
  scopeMigrationFindings,
} from "../migrate/finding.ts"
import { detectInstallation } from "../migrate/installed.ts"
import { print } from "../../../common/output.ts"
import { type ClusterOptions, withCluster } from "../../admin/connect/cluster.ts"
import { scopeCommand } from "../../admin/connect/scope.ts"
import type { OutputFormat } from "../connect-options.ts"
import { isStructuredOutput, printStructured } from "../output.ts"

export interface MigrateCheckOptions extends ClusterOptions {
  readonly troupeNamespace: string
  readonly output: OutputFormat
}

/**
 * Runs `troupe migrate check` and returns the exit code.
 * @throws {UserError} if the cluster cannot be read.
 */
export function runMigrateCheckCommand(options: MigrateCheckOptions): Promise<number> {
  return withCluster(options, async (cluster) => {
    const objects: JsonObject[] = []
    const read = async (collections: readonly Collection[]) => {
      for (const found of await Promise.all(collections.map((collection) => listCollection(cluster, collection))))
        if ("failure" in found) throw new UserError(`cannot list ${found.resource}: ${found.failure}`)
        else objects.push(...found.objects)
    }
    // List workloads in all namespaces, because MetalLB may not run in the expected one.
    await read([
      daemonSetCollection,
      deploymentCollection,
      crdCollection,
      { ...configMapCollection("kube-system"), fieldSelector: "metadata.name=kube-proxy" },
    ])
    const namespace = detectInstallation(objects)?.namespace ?? options.troupeNamespace
    const known = new Set(["DaemonSet", "Deployment", "Event", "Lease", "ValidatingWebhookConfiguration"])
    await read(listArchivedCollections(namespace).filter(({ kind }) => !known.has(kind)))
    const unreadable: string[] = []
    for (const optional of [
      defineCollection("monitoring.coreos.com/v1", "prometheusrules", "PrometheusRule"),
      metallbCollection(namespace, "addresspools", "AddressPool"),
    ]) {
      const found = await listCollection(cluster, optional)
      if ("failure" in found) unreadable.push(`Cannot list ${found.resource}: ${found.failure}`)
      else objects.push(...found.objects)
    }
    const { findings, next, rollback, ...rest } = checkMigration(objects, namespace, release, unreadable)
    const check = omitUndefined<MigrationCheck>({
      ...rest,
      findings: scopeMigrationFindings(findings, options),
      next: scopeCommand(next, options),
      rollback: rollback && scopeCommand(rollback, options),
    })
    if (isStructuredOutput(options.output)) printStructured(options.output, check)
    else print(describeMigration(check))
    return check.ready ? exitCode.ok : exitCode.failed
  })
}

const titles: Readonly<Record<MigrationImpact, string>> = {
  first: "DO THIS FIRST",
  lost: "LOST",
  ignored: "IGNORED",
  different: "DIFFERENT",
  unknown: "NOT COMPARED",
  same: "THE SAME",
}

/** Formats the result of `troupe migrate check`. */
export function describeMigration({ installed, findings, ready, next, rollback }: MigrationCheck): string {
  const byImpact = Object.groupBy(findings, ({ impact }) => impact)
  return [
    describeInstallation(installed),
    ...migrationImpacts.flatMap((impact) => formatFindingSection(titles[impact], byImpact[impact] ?? [])),
    "",
    ready ? "Nothing was changed. Next step:" : "Nothing was changed. Resolve the findings above before this step:",
    next.replace(/^/gm, "  "),
    ...(rollback === undefined ? [] : ["To go back:", rollback.replace(/^/gm, "  ")]),
  ].join("\n")
}

const installMethods = {
  chart: "MetalLB's Helm chart was applied without a Helm release, for example by Argo CD.",
  operator: "MetalLB was installed by the MetalLB Operator.",
  manifests: "MetalLB was installed from plain YAML manifests.",
} as const

function describeInstallation(installed: MigrationCheck["installed"]): string {
  if (installed === undefined) return "There is no MetalLB in this cluster."
  const { version, namespace, by, bgp, isTroupe } = installed
  if (isTroupe) return `Troupe ${version} is already running in ${namespace}.`
  return [
    `MetalLB ${version} runs in namespace ${namespace}.`,
    typeof by === "object" ? `MetalLB was installed as the Helm release ${by.release}.` : installMethods[by],
    `MetalLB's BGP backend is ${bgp}.`,
  ].join("\n")
}
