import path from "node:path"
import { exitCode } from "../../../common/exit-code.ts"
import { asString, asStringArray, getObjectAt, type JsonObject } from "../../../common/json.ts"
import { shell } from "../../../common/plain-text.ts"
import { formatList, inflect, pluralize } from "../../../diagnosis/text.ts"
import { adviseOnBuild, kustomizationNames } from "./kustomize.ts"
import { isMetalLBResource, isService } from "./objects.ts"
import { type FileError, type ManifestSource, type ParsedManifests, parseManifests, renderAdvice } from "./parse.ts"
import { parseYaml } from "../../../kubernetes/parse-yaml.ts"

/**
 * Accounts for the manifests that a user wants to apply. What kustomize, Helm or envsubst has yet to render is `unchecked`.
 * @param isWhole True if it matters which objects are absent.
 */
export function readInput(sources: readonly ManifestSource[], isWhole = false): ParsedManifests {
  const isKustomization = ({ name }: ManifestSource) => kustomizationNames.includes(path.basename(name))
  const unbuilt = sources.filter((source) => isKustomization(source) && (isWhole || !isPlainList(source, sources)))
  const isIn = ({ name }: ManifestSource, kustomization: ManifestSource) =>
    path.resolve(name).startsWith(path.resolve(kustomization.name, "..") + path.sep)
  const builds = unbuilt
    .filter((one) => !unbuilt.some((other) => other !== one && isIn(one, other)))
    .map(({ name, text }) => {
      const advice =
        adviseOnBuild(path.dirname(name), text) ??
        shell`In place of -f, pass -k with the folder that you sync (an overlay, not its base), such as: -k ${path.dirname(name)}`
      return { file: name, line: 1, text: `Only kubectl kustomize knows what this folder holds. ${advice}` }
    })

  const parsed = parseManifests(sources.filter((one) => !isKustomization(one) && !unbuilt.some((at) => isIn(one, at))))
  const unchecked = [...builds, ...parsed.unchecked]
  const withSymbols = new Set(sources.flatMap(({ name, text }) => (/\$|\{\{/.test(text) ? name : [])))
  const manifests = parsed.manifests.filter(({ file, object, findLine }) => {
    const isSuspect = withSymbols.has(file) && (isMetalLBResource(object) || isService(object))
    const found = isSuspect ? findPlaceholder(selectUsedFields(object)) : undefined
    if (found)
      unchecked.push({ file, line: findLine(found.field), text: `${found.field}: ${renderAdvice[found.kind]}` })
    return found === undefined
  })
  return { ...parsed, manifests, unchecked }
}

/** Returns true for a kustomization that changes nothing, and lists exactly the sources in its folder. */
function isPlainList({ name, text }: ManifestSource, sources: readonly ManifestSource[]): boolean {
  const { apiVersion: _, kind: __, resources, ...rest } = getObjectAt(parseYaml(text), "value")
  const read = new Set(sources.map((one) => path.resolve(one.name)))
  const isRead = (file: string) => read.has(file) || kustomizationNames.some((one) => read.has(path.join(file, one)))
  const files = asStringArray(resources).map((file) => path.resolve(name, "..", file))
  const own = path.resolve(name)
  const isListed = (file: string) =>
    file === own || files.some((one) => `${file}${path.sep}`.startsWith(one + path.sep))
  const inside = [...read].filter((file) => file.startsWith(path.dirname(own) + path.sep))
  return Object.keys(rest).length === 0 && files.length > 0 && files.every(isRead) && inside.every(isListed)
}

/** A password may have any characters, and the annotations of others do not matter. */
function selectUsedFields({ metadata, spec }: JsonObject): JsonObject {
  const { name, namespace, labels, annotations } = getObjectAt(metadata)
  const own = Object.entries(getObjectAt(annotations)).filter(([key]) => /^(?:metallb|troupe)\./.test(key))
  return {
    metadata: { name, namespace, labels, annotations: Object.fromEntries(own) },
    spec: { ...getObjectAt(spec), password: undefined },
  }
}

/** Finds the first field with `${NAME}`, `$(NAME)`, `$NAME` or `{{`. */
export function findPlaceholder(
  value: unknown,
  field = "",
): { readonly field: string; readonly kind: "variable" | "template" } | undefined {
  if (/\$[{(A-Z]/.test(asString(value))) return { field, kind: "variable" }
  if (asString(value).includes("{{")) return { field, kind: "template" }
  for (const [key, inner] of typeof value === "object" ? Object.entries(value ?? {}) : []) {
    const found = findPlaceholder(inner, Array.isArray(value) ? `${field}[${key}]` : field ? `${field}.${key}` : key)
    if (found) return found
  }
  return undefined
}

export const formatFileError = ({ file, line, text }: FileError): string =>
  `${file}:${line}: ${text.replaceAll("\n", "\n    ")}`

/** Returns the sentence about the skipped files, if there are any. */
export const describeSkipped = ({ skipped }: ParsedManifests): readonly string[] =>
  skipped.length === 0
    ? []
    : [`Skipped ${formatList(skipped)}, which ${inflect(skipped, "is no manifest", "are no manifests")}.`]

/** Returns a command's exit code, and the words for its last line. A fault outweighs what was not checked. */
export function conclude(isValid: boolean, unchecked: number): { readonly code: number; readonly text: string } {
  if (!isValid) return { code: exitCode.failed, text: "INVALID" }
  if (unchecked > 0) return { code: exitCode.unknown, text: `INCOMPLETE, ${pluralize(unchecked, "input")} not checked` }
  return { code: exitCode.ok, text: "valid" }
}
