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
import {
  getObjectId,
  inferInstallNamespace,
  isMetalLBResource,
  isService,
  toObjectKey,
} from "../../admin/manifests/objects.ts"
import { withNamespace } from "../../admin/manifests/default-namespace.ts"
import type { Manifest } from "../../admin/manifests/parse.ts"
import { conclude, describeSkipped, readInput } from "../../admin/manifests/input.ts"
import { readManifestSources } from "../../admin/manifests/sources.ts"
import { printError, print } from "../../../common/output.ts"
import type { ClusterOptions } from "../../admin/connect/cluster.ts"
import type { OutputFormat } from "../connect-options.ts"
import { isStructuredOutput, printStructured } from "../output.ts"
import { defaultInstallNamespace } from "../../admin/connect/default-namespace.ts"
import { findInstallNamespace } from "../../admin/connect/troupe-namespace.ts"

export interface ConfigCheckOptions extends ClusterOptions {
  readonly filename?: readonly string[]
  readonly kustomize?: readonly string[]
  readonly recursive?: boolean
  readonly troupeNamespace?: string
  readonly assumeTroupeNamespace?: boolean
  readonly mode: BgpMode
  readonly output: OutputFormat
}

/**
 * Runs `troupe config check` and returns the exit code.
 * @throws {UserError} if the input cannot be read or contains nothing to check.
 */
export async function runConfigCheckCommand(options: ConfigCheckOptions): Promise<number> {
  const { filename = [], kustomize = [], recursive = false, mode, output, kubeconfig, context, lab } = options
  const inputs = [...filename, ...kustomize]
  const parsed = readInput(await readManifestSources(filename, recursive, kustomize))
  for (const line of describeSkipped(parsed)) printError(line)
  const objects = parsed.manifests.map(({ object }) => object)
  const fileNamespace = inferInstallNamespace(objects) ?? defaultInstallNamespace

  // If no files are given, check the cluster's configuration. If both files and a cluster are given, check the configuration that
  // applying the files would produce.
  const usesCluster = inputs.length === 0 || [kubeconfig, context, lab].some((option) => option !== undefined)
  const installNamespace =
    options.troupeNamespace ?? (usesCluster ? await findInstallNamespace(options, fileNamespace) : fileNamespace)
  const cluster = usesCluster
    ? await (await import("../../admin/manifests/cluster.ts")).readCluster(options, installNamespace, "configuration")
    : undefined

  const defaults = cluster && { ...options, namespace: cluster.namespace, installNamespace }
  const manifests = parsed.manifests.map((manifest) => (defaults ? withNamespace(manifest, defaults) : manifest))
  const written = new Set(manifests.map(({ object }) => toObjectKey(getObjectId(object, installNamespace))))
  const present: readonly ObjectWithSource[] = (cluster?.objects ?? [])
    .filter((object) => !written.has(toObjectKey(getObjectId(object, installNamespace))))
    .map((object) => ({ object, findLine: () => 1 }))
  const isComplete = cluster !== undefined && cluster.listErrors.size === 0
  const report = checkManifests([...present, ...manifests], parsed.errors, {
    mode,
    installNamespace,
    isComplete,
    unchecked: parsed.unchecked,
    warnings: parsed.warnings,
  })

  const warnings: readonly ManifestFinding[] = [...(cluster?.listErrors.values() ?? [])].map((text) => ({
    severity: "warning",
    text,
  }))
  const whole = { ...report, findings: [...warnings, ...report.findings] }

  const checked = inputs.length === 0 ? report.resources : objects.filter(isMetalLBResource).length
  if (checked === 0 && report.valid) {
    for (const finding of whole.findings) printError(describeFinding(finding))
    throw new UserError(
      inputs.length === 0
        ? `No ${metallbApiGroup} resources found in namespace ${installNamespace}. Use --troupe-namespace for another namespace.`
        : `No ${metallbApiGroup} resources found in ${inputs.join(", ")}${describeKinds(parsed.manifests)}.`,
    )
  }

  const { code, text } = conclude(!report.findings.some(({ severity }) => severity === "error"), report.unrendered)
  if (isStructuredOutput(output)) printStructured(output, whole)
  else print(describeReport(whole, text, objects.some(isService)))
  return code
}

/** Lists the Kubernetes kinds in the manifests for an error message, so that users notice if they passed the wrong file. */
function describeKinds(manifests: readonly Manifest[]): string {
  const kinds = [...new Set(manifests.map(({ object }) => asString(object["kind"])))].sort()
  const more = kinds.length > 5 ? ", …" : ""
  return kinds.length === 0 ? "" : ` (only ${kinds.slice(0, 5).join(", ")}${more})`
}

function describeReport(
  { mode, resources, findings }: ManifestReport,
  conclusion: string,
  hasServices: boolean,
): string {
  const { error = [], warning = [] } = Object.groupBy(findings, ({ severity }) => severity)
  const counted = `${pluralize(error.length, "error")}, ${pluralize(warning.length, "warning")}`
  const counts = error.length + warning.length === 0 ? "" : ` (${counted})`
  const note =
    "note: only the cluster can tell whether it admits a Service, and has its ports and addresses. See troupe plan"
  return [
    ...findings.map(describeFinding),
    ...(hasServices ? [note] : []),
    `${pluralize(resources, "resource")}, mode ${mode}: ${conclusion}${counts}`,
  ].join("\n")
}

function describeFinding({ severity, file, line, object, field, text }: ManifestFinding): string {
  const location = file === undefined ? "" : `${file}:${line}: `
  const noun = [object, field].filter((part) => part !== undefined).join(", ")
  const label = { error: "", unchecked: "not checked: ", warning: "warning: " }[severity]
  return `${location}${label}${noun === "" ? "" : `${noun}: `}${text.replaceAll("\n", "\n    ")}`
}
