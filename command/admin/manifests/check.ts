import { compileConfiguration } from "../../../config/compile.ts"
import type { ConfigResources } from "../../../config/objects.ts"
import type { ValidationError } from "../../../config/validation-error.ts"
import { type BgpMode, findModeWarnings } from "../../../config/modes.ts"
import { getObjectAt, asString } from "../../../common/json.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { listSources } from "../address-sources.ts"
import { dropEmptyFields } from "./apply.ts"
import { checkNamespace, checkObject } from "./check-object.ts"
import { withExampleNodes } from "./example-nodes.ts"
import { nameQuotedLookalike, withHint } from "./lookalikes.ts"
import { parseClusterObjects } from "./parse-objects.ts"
import { getObjectId, formatObjectId, isMetalLBResource, isService, toObjectKey, type ObjectId } from "./objects.ts"
import type { FileError, Manifest } from "./parse.ts"
import { findConfigWarnings } from "./warnings.ts"

/** An error or warning of `troupe config check`. */
export interface ManifestFinding {
  readonly severity: "error" | "unchecked" | "warning"
  /** The file that contains the object. Absent for an object from the cluster. */
  readonly file?: string
  readonly line?: number
  /** The affected object, such as `IPAddressPool metallb-system/blue`. */
  readonly object?: string
  readonly field?: string
  /** The error or warning message. If MetalLB has the same validation rule, the message is MetalLB's. */
  readonly text: string
}

/** The result of `troupe config check`. */
export interface ManifestReport {
  /** True if all was checked, and nothing is invalid. */
  readonly valid: boolean
  readonly mode: BgpMode
  /** How many resources of `metallb.io` were checked. */
  readonly resources: number
  /** The number of inputs that could not be checked, such as templates and empty files. */
  readonly unrendered: number
  /** The errors and warnings, in the order of files and lines. */
  readonly findings: readonly ManifestFinding[]
}

/** Options for validating Kubernetes manifests, including the settings of the Troupe installation that will use them. */
export interface ManifestCheckOptions {
  readonly mode: BgpMode
  /** The namespace of the installation. */
  readonly installNamespace: string
  /** True if the objects to validate include every object that MetalLB resources can refer to, such as Secrets. */
  readonly isComplete: boolean
  /** If any input could not be checked, references to missing objects are not reported. */
  readonly unchecked?: readonly FileError[]
  /** The warnings of the parser. */
  readonly warnings?: readonly FileError[]
}

/** An object with its source location. Objects from the cluster have no file. */
export type ObjectWithSource = Omit<Manifest, "file"> & { readonly file?: string }

/**
 * Validates each object as the API server would, and the whole configuration as the daemons would. The report includes
 * the parse errors.
 */
export function checkManifests(
  manifests: readonly ObjectWithSource[],
  errors: readonly FileError[],
  options: ManifestCheckOptions,
): ManifestReport {
  const { mode, installNamespace, unchecked = [], warnings = [] } = options
  const findings: ManifestFinding[] = [
    ...errors.map((error) => ({ severity: "error" as const, ...error })),
    ...unchecked.map((input) => ({ severity: "unchecked" as const, ...input })),
    ...warnings.map((warning) => ({ severity: "warning" as const, ...warning })),
  ]

  const known = new Map<string, ObjectWithSource>()
  const add = (severity: ManifestFinding["severity"], manifest: ObjectWithSource, field: string, text: string) =>
    findings.push(createFinding({ severity, manifest, path: field, text }, installNamespace))
  for (const manifest of manifests) {
    const key = toObjectKey(getObjectId(manifest.object, installNamespace))
    const { errors, warnings, isReadable } = checkObject(manifest.object, manifest.file === undefined)
    for (const { path, text } of errors) add("error", manifest, path, text)
    for (const { path, text } of warnings) add("warning", manifest, path, text)
    for (const { path, text } of checkNamespace(manifest, installNamespace)) add("error", manifest, path, text)

    const before = known.get(key)
    if (before !== undefined && isMetalLBResource(manifest.object)) {
      const location = before.file === undefined ? "" : `, first at ${before.file}:${before.findLine("")}`
      add("error", manifest, "", `defined twice${location}`)
    }
    // The configuration does not depend on Services.
    if (isReadable && !isService(manifest.object))
      known.set(key, { ...manifest, object: manifest.file ? dropEmptyFields(manifest.object) : manifest.object })
  }

  for (const finding of checkConfiguration(known, options)) findings.push(finding)

  for (const manifest of manifests)
    if (isOldConfiguration(manifest)) {
      const text =
        "Troupe does not read the ConfigMap format of MetalLB before 0.13. Convert it with MetalLB's tool configmaptocrs"
      add("warning", manifest, "", text)
    } else if (isBgpExtras(manifest, installNamespace) && mode !== "frr")
      add("warning", manifest, "data.extras", "this FRR configuration is ignored unless the BGP mode is frr")

  return {
    valid: findings.every(({ severity }) => severity === "warning"),
    mode,
    resources: manifests.filter(({ object }) => isMetalLBResource(object) && object["kind"] !== "ConfigurationState")
      .length,
    unrendered: unchecked.length,
    findings: findings.toSorted(compareByLocation),
  }
}

/** Checks the readable objects together, as the daemons would. */
function* checkConfiguration(
  known: ReadonlyMap<string, ObjectWithSource>,
  { mode, installNamespace, isComplete, unchecked = [] }: ManifestCheckOptions,
): Iterable<ManifestFinding> {
  const isPartial = unchecked.length > 0
  const resources = parseClusterObjects(
    new Map([...known].map(([key, { object }]) => [key, object])),
    installNamespace,
    true,
  ).configuration
  const withNodes = withExampleNodes(resources)
  const findManifest = (id: ObjectId) => known.get(toObjectKey(id))

  for (const error of compileErrors(withNodes, mode, installNamespace))
    if (!(isPartial && error.isTransient))
      yield toConfigurationFinding(error, findManifest, installNamespace, isComplete)

  const sources = listSources(
    [...known.values()].map(({ object }) => object),
    installNamespace,
  )
  const warnings = [...(isPartial ? [] : findConfigWarnings(resources, sources)), ...findModeWarnings(mode, withNodes)]
  for (const { object, field, text } of warnings) {
    const manifest = findManifest({ ...object, namespace: installNamespace })
    yield createFinding({ severity: "warning", manifest, object, path: toFieldPath(field), text }, installNamespace)
  }
}

function toConfigurationFinding(
  error: ValidationError,
  findManifest: (id: ObjectId) => ObjectWithSource | undefined,
  installNamespace: string,
  isComplete: boolean,
): ManifestFinding {
  const { object, field, text, isTransient = false, other } = error
  const isMissing = isTransient && !isComplete
  const hint = isMissing
    ? "\nThe referenced object is not in the checked files. Add --kubeconfig to include the cluster's objects."
    : ""
  // A missing Secret is only a warning, because users seldom keep Secrets in the same files as their manifests.
  const severity = isMissing && field === "passwordSecret" ? "warning" : "error"
  const path = toFieldPath(field)
  const manifest = findManifest({ ...object, namespace: installNamespace })
  if (other === undefined)
    return createFinding({ severity, manifest, object, path, text: `${text}${hint}` }, installNamespace)

  // If only one of two conflicting objects comes from a manifest file, report the error on that one, which the user can edit.
  const otherManifest = findManifest({ kind: object.kind, namespace: installNamespace, name: other })
  const isOnlyOtherEditable = manifest?.file === undefined && otherManifest?.file !== undefined
  const [reported, rival] = isOnlyOtherEditable ? [otherManifest, manifest] : [manifest, otherManifest]

  const rivalId = rival === undefined ? { ...object, name: other } : getObjectId(rival.object, installNamespace)
  const rivalLocation = rival?.file === undefined ? "in the cluster" : `${rival.file}:${rival.findLine(path)}`
  const conflict = `it conflicts with ${formatObjectId({ ...rivalId, namespace: installNamespace })}, ${rivalLocation}`
  return createFinding({ severity, manifest: reported, object, path, text: `${text}\n${conflict}` }, installNamespace)
}

/** Compiles the MetalLB resources and returns their validation errors, without duplicates. */
function compileErrors(resources: ConfigResources, mode: BgpMode, namespace: string): readonly ValidationError[] {
  const compiled = compileConfiguration(resources, { mode, namespace })
  const found = compiled.ok ? [] : compiled.error
  const seen = new Set<string>()
  return found.filter(({ object, text }) => {
    const key = `${object.kind} ${object.name} ${text}`
    const isNew = !seen.has(key)
    seen.add(key)
    return isNew
  })
}

function toFieldPath(field = ""): string {
  if (field === "name") return "metadata.name"
  return field === "" || field.startsWith("metadata.") ? field : `spec.${field}`
}

interface FindingFields extends Pick<ManifestFinding, "severity" | "text"> {
  readonly manifest: ObjectWithSource | undefined
  /** Names the object if there is no manifest. */
  readonly object?: Pick<ObjectId, "kind" | "name">
  /** The field, such as `spec.addresses[0]`. Empty for the whole object. */
  readonly path: string
}

function createFinding(
  { severity, manifest, object, path, text }: FindingFields,
  installNamespace: string,
): ManifestFinding {
  const id = manifest
    ? getObjectId(manifest.object, installNamespace)
    : object && { ...object, namespace: installNamespace }
  const file = manifest?.file
  const line = file === undefined ? undefined : (manifest?.findLine(path) ?? 1)
  const hint = severity === "error" && line !== undefined ? manifest?.findLookalike?.(line) : undefined
  return omitUndefined({
    severity,
    file,
    line,
    object: id && formatObjectId(id),
    field: path === "" ? undefined : path,
    text: withHint(text, hint ?? nameQuotedLookalike(text)),
  })
}

function isOldConfiguration({ object }: ObjectWithSource): boolean {
  const config = asString(getObjectAt(object, "data")["config"])
  return object["kind"] === "ConfigMap" && /^[ \t]*address-pools:/m.test(config)
}

/** Returns true for a non-empty ConfigMap `bgpextras`, which only FRR mode reads. */
function isBgpExtras({ object }: ObjectWithSource, installNamespace: string): boolean {
  const { kind, namespace, name } = getObjectId(object, installNamespace)
  if (kind !== "ConfigMap" || name !== "bgpextras" || namespace !== installNamespace) return false
  return asString(getObjectAt(object, "data")["extras"]).trim() !== ""
}

function compareByLocation(a: ManifestFinding, b: ManifestFinding): number {
  const fileA = a.file ?? ""
  const fileB = b.file ?? ""
  if (fileA === fileB) return (a.line ?? 0) - (b.line ?? 0)
  return fileA < fileB ? -1 : 1
}
