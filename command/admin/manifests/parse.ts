import { asString, getObjectAt, isObject, type JsonObject } from "../../../common/json.ts"
import { UserError } from "../../../common/user-error.ts"
import { createBudget, type Document, type LineFinder, readDocuments } from "./documents.ts"
import { findLookalike, withHint } from "./lookalikes.ts"

/** The content of a file, of standard input or of a build. */
export interface ManifestSource {
  readonly name: string
  readonly text: string
  /** True if the user has named only the file's folder, which may hold other files than manifests. */
  readonly isFound?: boolean
}

/** One object of a file. Each item of a List is a separate manifest. */
export interface Manifest {
  readonly file: string
  readonly object: JsonObject
  readonly findLine: LineFinder
  /** Names a pasted character that may have caused an error on this line. */
  readonly findLookalike?: (line: number) => string | undefined
  /** Set if the object's namespace is not written in its file. */
  readonly lacksNamespace?: true
}

/** A remark on a line of a file. Lines start at 1. */
export interface FileError {
  readonly file: string
  readonly line: number
  readonly text: string
}

/** The account of some sources. Each of their documents is in `manifests`, `errors` or `unchecked`, or its file is `skipped`. */
export interface ParsedManifests {
  readonly manifests: readonly Manifest[]
  /** What kubectl would refuse. */
  readonly errors: readonly FileError[]
  /** What cannot be checked as it is, with the remedy. */
  readonly unchecked: readonly FileError[]
  /** The files of a folder that are not meant for Kubernetes, such as Helm values. */
  readonly skipped: readonly string[]
  readonly warnings: readonly FileError[]
}

/** The remedies for a document that is not yet what the cluster would get. */
export const renderAdvice = {
  patch: "This is a patch, or other input for kustomize. Pass the folder of its kustomization with `-k`.",
  template: "This is a template. Render it, for example with `helm template`, and pass the output with `-f -`.",
  variable: "A variable has not been substituted. Render the file with `envsubst`, and pass the output with `-f -`.",
} as const

const maxObjects = 100_000

/** Parses YAML or JSON documents and flattens Lists. It stops at the first limit that is exceeded. Never throws. */
export function parseManifests(sources: readonly ManifestSource[]): ParsedManifests {
  const manifests: Manifest[] = []
  const errors: FileError[] = []
  const unchecked: FileError[] = []
  const warnings: FileError[] = []
  const skipped: string[] = []
  const budget = createBudget()

  function addObjects(file: string, value: unknown, findLine: LineFinder, document: Document): void {
    const findPasted = (line?: number) => findLookalike(document.text, document.line, line)
    const add = (list: FileError[], text: string) =>
      void list.push({ file, line: findLine(""), text: withHint(text, list === errors ? findPasted() : undefined) })
    if (manifests.length + errors.length >= maxObjects)
      throw new UserError(`the input has more than ${maxObjects} objects`)
    if (isPatch(value)) return add(unchecked, renderAdvice.patch)
    if (!isObject(value)) return add(errors, "the document is not a Kubernetes object")
    const { apiVersion, kind, items } = value
    if (typeof kind !== "string" || kind === "") return add(errors, "the object has no kind")
    if (typeof apiVersion !== "string" || apiVersion === "") return add(errors, `the ${kind} has no apiVersion`)
    if (!Array.isArray(items)) return void manifests.push({ file, object: value, findLine, findLookalike: findPasted })
    // kubectl would apply the items in place of the object, or refuse its kind.
    if (!kind.endsWith("List")) return add(errors, `the ${kind} has items, so its kind must be List`)

    for (const [index, item] of items.entries()) {
      // The items of a typed list, such as a ServiceList, may omit `kind` and `apiVersion`.
      const whole = isObject(item) && kind !== "List" ? { apiVersion, kind: kind.replace(/List$/, ""), ...item } : item
      addObjects(file, whole, (path) => findLine(`items[${index}].${path}`), document)
    }
  }

  function addDocument(file: string, document: Document): void {
    if ("error" in document) {
      const remedy = document.text.includes("{{") ? "template" : document.text.includes("${") ? "variable" : undefined
      const at = { file, line: document.findLine("") }
      const hint = findLookalike(document.text, document.line, at.line) ?? findLookalike(document.text, document.line)
      if (remedy === undefined) errors.push({ ...at, text: withHint(`not YAML: ${document.error}`, hint) })
      else unchecked.push({ ...at, text: `not YAML: ${document.error}\n${renderAdvice[remedy]}` })
      return
    }
    const { value, findLine, repeated } = document
    if (repeated)
      warnings.push({ file, line: repeated, text: "a map has this key twice, and only the last one counts" })
    addObjects(file, value, findLine, document)
  }

  const commented: string[] = []
  for (const { name: file, text, isFound } of sources)
    try {
      const documents: Document[] = []
      for (const document of readDocuments(text, budget)) {
        if (!("value" in document && document.value === null)) documents.push(document)
        if (documents.length > maxObjects) throw new UserError(`the input has more than ${maxObjects} objects`)
      }
      if (isFound && text.trim() !== "" && documents.every(isOtherData)) skipped.push(file)
      else if (documents.length === 0 && text.includes("#")) commented.push(file)
      else if (documents.length === 0) unchecked.push(toEmptyError(file))
      else for (const document of documents) addDocument(file, document)
    } catch (thrown) {
      if (!(thrown instanceof UserError)) throw thrown
      return {
        manifests: [],
        errors: [],
        warnings: [],
        skipped: [],
        unchecked: [{ file, line: 1, text: thrown.message }],
      }
    }
  // A failed build leaves no comment.
  if (manifests.length > 0) skipped.push(...commented)
  else unchecked.push(...commented.map(toEmptyError))
  return { manifests, errors, unchecked, skipped, warnings }
}

const toEmptyError = (file: string): FileError => ({
  file,
  line: 1,
  text: "This input is empty, as after a failed build.",
})

const isPatch = (value: unknown): boolean =>
  [value].flat().some((one) => isObject(one) && ("op" in one || "$patch" in one)) ||
  asString(getObjectAt(value)["apiVersion"]).startsWith("kustomize.config.k8s.io/")

/** A manifest that lacks one of these fields still has another. A Chart.yaml has an `apiVersion` too, but with a `name`. */
const isOtherData = (document: Document): boolean =>
  "value" in document &&
  [document.value]
    .flat()
    .every(
      (one) =>
        isObject(one) &&
        !["kind", "metadata", "spec", "op"].some((key) => key in one) &&
        (!("apiVersion" in one) || "name" in one),
    )
