import { metallbApiGroup } from "../../../kubernetes/resources/kind.ts"
import path from "node:path"
import { apiGroup } from "../../../common/api-group.ts"
import { isObject, type JsonObject, asArray, getObjectAt, asString, asStringArray } from "../../../common/json.ts"
import { checkObject, type ObjectError } from "./check-object.ts"
import { isMetalLBResource, inferInstallNamespace } from "./objects.ts"
import {
  type FileError,
  type Manifest,
  type ParsedManifests,
  patchDocumentMessage,
  templateDocumentMessage,
} from "./parse.ts"

/** A document that cannot be applied as is, such as a kustomize patch or a template. `text` explains how to render it. */
export interface UnrenderedDocument extends FileError {
  /** The schema errors in this document that would remain even after a tool such as kustomize has rendered it. */
  readonly errors: readonly FileError[]
}

/** Parsed manifests. Documents that are not complete objects yet, such as templates and kustomize patches, are listed apart. */
export interface ClassifiedManifests extends ParsedManifests {
  readonly unrendered: readonly UnrenderedDocument[]
  /** The namespace of the MetalLB resources. Undefined if no file names one. */
  readonly namespace: string | undefined
}

/** Matches `${NAME}`, `$(NAME)` and `$NAME`. */
const variablePattern = /\$(?:[{(]|(?=[A-Z]))(\w+)/

const needsRendering = ({ text }: FileError): boolean =>
  text === patchDocumentMessage || text === templateDocumentMessage

/** Separates complete Kubernetes objects from incomplete documents, such as kustomize patches and templates. */
export function classifyManifests(
  parsed: ParsedManifests,
  /** The kustomization files near the manifests. They list which manifest files are patches. */
  kustomizationFiles: readonly Manifest[] = [],
): ClassifiedManifests {
  const { manifests, errors: parseErrors } = parsed
  const kustomizations = [...manifests, ...kustomizationFiles].filter(isKustomization)
  const patchFiles = new Set(
    kustomizations.flatMap((kustomization) => listReferencedFiles(kustomization, "patches", "patchesStrategicMerge")),
  )

  const complete: Manifest[] = []
  const unrendered: UnrenderedDocument[] = parseErrors.filter(needsRendering).map((patch) => ({ ...patch, errors: [] }))
  for (const manifest of manifests) {
    const document = findUnrendered(manifest, patchFiles)
    if (document !== undefined) unrendered.push(document)
    else if (!isKustomization(manifest)) complete.push(withKustomizedNamespace(manifest, kustomizations))
  }

  const namespace = inferInstallNamespace(complete.map(({ object }) => object))
  return { manifests: complete, errors: parseErrors.filter((error) => !needsRendering(error)), unrendered, namespace }
}

/** Says why a manifest needs rendering, or returns undefined if it needs none. */
function findUnrendered(manifest: Manifest, patchFiles: ReadonlySet<string>): UnrenderedDocument | undefined {
  const { file, object, findLine } = manifest
  const schemaErrors = checkObject(object).errors
  const describe = (field: string, text: string, isRepaired: (error: ObjectError) => boolean) => {
    const errors = schemaErrors
      .filter((error) => !isRepaired(error))
      .map((error) => ({ file, line: findLine(error.path), text: `${error.path}: ${error.text}` }))
    return { file, line: findLine(field), text, errors }
  }

  if (isKustomization(manifest)) {
    const hasInlinePatch = asArray(object["patches"]).some((patch) => "patch" in getObjectAt(patch))
    return hasInlinePatch ? describe("patches", patchDocumentMessage, () => true) : undefined
  }

  const isPatch =
    patchFiles.has(path.resolve(file)) ||
    "$patch" in object ||
    (/patch/i.test(path.basename(file)) && schemaErrors.some(({ text }) => text.startsWith("Required value")))
  if (isPatch)
    return describe("", patchDocumentMessage, ({ text }) => !text.startsWith("unknown field") || text.includes("$"))

  const variables = findVariables(object)
  const [first] = variables
  if (first === undefined) return undefined
  const text =
    first.name === undefined
      ? templateDocumentMessage
      : `The variable \${${first.name}} has not been substituted. Render the manifest, for example with envsubst, and pass the output with \`-f -\`.`
  return describe(first.field, text, (error) => variables.some(({ field }) => field.startsWith(error.path)))
}

const isKustomization = ({ object }: Manifest): boolean =>
  asString(object["apiVersion"]).startsWith("kustomize.config.k8s.io/")

/** Returns the absolute paths of the files that a kustomization lists in the given fields, such as `patches`. */
const listReferencedFiles = ({ file, object }: Manifest, ...lists: readonly string[]): readonly string[] =>
  asStringArray(
    lists.flatMap((list) => asArray(object[list])).map((item) => (isObject(item) ? item["path"] : item)),
  ).map((name) => path.resolve(path.dirname(file), name))

/** Applies the namespace of the manifest's kustomization, which overrides the manifest's own. */
function withKustomizedNamespace(manifest: Manifest, kustomizations: readonly Manifest[]): Manifest {
  const parent = kustomizations.find((kustomization) =>
    listReferencedFiles(kustomization, "resources").includes(path.resolve(manifest.file)),
  )
  const namespace = asString(parent?.object["namespace"])
  if (namespace === "" || variablePattern.test(namespace)) return manifest
  return {
    ...manifest,
    object: { ...manifest.object, metadata: { ...getObjectAt(manifest.object, "metadata"), namespace } },
  }
}

/**
 * Finds unexpanded placeholders (`${NAME}` or `{{`) in the fields that the load balancer reads. For a variable, the result
 * includes its name. Skips `spec.password`, because a password may contain any characters.
 */
function findVariables(object: JsonObject): readonly { readonly field: string; readonly name?: string }[] {
  if (!isMetalLBResource(object) && getObjectAt(object, "spec")["type"] !== "LoadBalancer") return []

  const { name, namespace, annotations } = getObjectAt(object, "metadata")
  const prefixes = [apiGroup, metallbApiGroup, "metallb.universe.tf"]
  const ownAnnotations = Object.entries(getObjectAt(annotations)).filter(([key]) =>
    prefixes.some((prefix) => key.startsWith(prefix)),
  )

  function search(value: unknown, field: string): ReturnType<typeof findVariables> {
    if (field === "spec.password") return []
    if (Array.isArray(value)) return value.flatMap((item, index) => search(item, `${field}[${index}]`))
    if (isObject(value)) return Object.entries(value).flatMap(([key, inner]) => search(inner, `${field}.${key}`))
    const variable = variablePattern.exec(asString(value))?.[1]
    if (variable !== undefined) return [{ field, name: variable }]
    return asString(value).includes("{{") ? [{ field }] : []
  }

  return [
    ...search({ name, namespace, annotations: Object.fromEntries(ownAnnotations) }, "metadata"),
    ...search(object["spec"], "spec"),
  ]
}
