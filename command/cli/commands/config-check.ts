import { metallbApiGroup } from "../../../kubernetes/resources/kind.ts"
import { pluralize } from "../../../diagnosis/text.ts"
import type { BgpMode } from "../../../config/modes.ts"
import {
  type ObjectWithSource,
  checkManifests,
  type ManifestReport,
  type ManifestFinding,
} from "../../admin/manifests/check.ts"
import { asString } from "../../../common/json.ts"
import { UserError } from "../../../common/user-error.ts"
import { exitCode } from "../../../common/exit-code.ts"
import { getObjectId, isMetalLBResource, toObjectKey } from "../../admin/manifests/objects.ts"
import type { Manifest } from "../../admin/manifests/parse.ts"
import { describeSkipped, loadManifests } from "../../admin/manifests/sources.ts"
import { printError, print } from "../../../common/output.ts"
import type { ClusterOptions } from "../../admin/connect/cluster.ts"
import type { OutputFormat } from "../connect-options.ts"
import { isStructuredOutput, printStructured } from "../output.ts"
import { defaultInstallNamespace, findInstallNamespace } from "../../admin/connect/troupe-namespace.ts"

export interface ConfigCheckOptions extends ClusterOptions {
  readonly filename?: readonly string[]
  readonly recursive?: boolean
  readonly troupeNamespace?: string
  readonly mode: BgpMode
  readonly output: OutputFormat
}

/**
 * Runs `troupe config check` and returns the exit code.
 * @throws {UserError} if the input cannot be read or contains nothing to check.
 */
export async function runConfigCheckCommand(options: ConfigCheckOptions): Promise<number> {
  const { filename = [], recursive = false, mode, output, kubeconfig, context, lab } = options
  const parsed = await loadManifests(filename, recursive)
  for (const line of describeSkipped(parsed)) printError(line)
  const { unrendered, namespace: fileNamespace = defaultInstallNamespace } = parsed

  // If no files are given, check the cluster's configuration. If both files and a cluster are given, check the configuration that
  // applying the files would produce.
  const usesCluster = filename.length === 0 || [kubeconfig, context, lab].some((option) => option !== undefined)
  const installNamespace =
    options.troupeNamespace ?? (usesCluster ? await findInstallNamespace(options, fileNamespace) : fileNamespace)
  const cluster = usesCluster
    ? await (await import("../../admin/manifests/cluster.ts")).readCluster(options, installNamespace, "configuration")
    : undefined

  const written = new Set(parsed.manifests.map(({ object }) => toObjectKey(getObjectId(object, installNamespace))))
  const present: readonly ObjectWithSource[] = (cluster?.objects ?? [])
    .filter((object) => !written.has(toObjectKey(getObjectId(object, installNamespace))))
    .map((object) => ({ object, findLine: () => 1 }))
  const isComplete = cluster !== undefined && cluster.listErrors.size === 0
  const report = checkManifests([...present, ...parsed.manifests], parsed.errors, {
    mode,
    installNamespace,
    isComplete,
    unrendered,
  })

  const warnings: readonly ManifestFinding[] = [...(cluster?.listErrors.values() ?? [])].map((text) => ({
    severity: "warning",
    text,
  }))
  const whole = { ...report, findings: [...warnings, ...report.findings] }

  const checked =
    filename.length === 0 ? report.resources : parsed.manifests.filter(({ object }) => isMetalLBResource(object)).length
  if (checked + unrendered.length === 0 && report.valid) {
    for (const finding of whole.findings) printError(describeFinding(finding))
    throw new UserError(
      filename.length === 0
        ? `No ${metallbApiGroup} resources found in namespace ${installNamespace}. Use --troupe-namespace for another namespace.`
        : `No ${metallbApiGroup} resources found in ${filename.join(", ")}${describeKinds(parsed.manifests)}.`,
    )
  }

  if (isStructuredOutput(output)) printStructured(output, whole)
  else print(describeReport(whole))
  return report.valid ? exitCode.ok : exitCode.failed
}

/** Lists the Kubernetes kinds in the manifests for an error message, so that users notice if they passed the wrong file. */
function describeKinds(manifests: readonly Manifest[]): string {
  const kinds = [...new Set(manifests.map(({ object }) => asString(object["kind"])))].sort()
  const more = kinds.length > 5 ? ", …" : ""
  return kinds.length === 0 ? "" : ` (only ${kinds.slice(0, 5).join(", ")}${more})`
}

function describeReport({ valid, mode, resources, unrendered, findings }: ManifestReport): string {
  const errors = findings.filter(({ severity }) => severity === "error").length
  const counted = [pluralize(errors, "error"), pluralize(findings.length - errors, "warning")]
  const success = unrendered === 0 ? "valid" : "partly checked"
  const summary = `${pluralize(resources, "resource")}, mode ${mode}: ${valid ? success : "INVALID"}`
  const counts = findings.length === 0 ? "" : ` (${counted.join(", ")})`
  const lines = [...findings.map(describeFinding), `${summary}${counts}`]
  if (valid && unrendered > 0)
    lines.push(
      `Found patches, templates or variables in ${pluralize(unrendered, "YAML document")}. For a full check, render the files first, for example with kustomize or Helm.`,
    )
  return lines.join("\n")
}

function describeFinding({ severity, file, line, object, field, text }: ManifestFinding): string {
  const location = file === undefined ? "" : `${file}:${line}: `
  const noun = [object, field].filter((part) => part !== undefined).join(", ")
  const label = severity === "warning" ? "warning: " : ""
  return `${location}${label}${noun === "" ? "" : `${noun}: `}${text.replaceAll("\n", "\n    ")}`
}
