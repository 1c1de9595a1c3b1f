import {
  type Document,
  isMap,
  isScalar,
  isSeq,
  LineCounter,
  type Node,
  parseAllDocuments,
  parseDocument,
  type Tags,
  visit,
} from "yaml"
import { isObject, type JsonObject, parseJson } from "../../../common/json.ts"

/** The content of a file or of standard input. */
export interface ManifestSource {
  readonly name: string
  readonly text: string
}

/** One object of a file. Each item of a List is a separate manifest. */
export interface Manifest {
  readonly file: string
  readonly object: JsonObject
  /** Returns the line of a field such as `spec.addresses[0]`, or of its closest existing parent. */
  readonly findLine: (path: string) => number
}

/** An error at a line of a file. Lines start at 1. */
export interface FileError {
  readonly file: string
  readonly line: number
  readonly text: string
}

/** The objects that could be parsed, and the errors of the other documents. */
export interface ParsedManifests {
  readonly manifests: readonly Manifest[]
  readonly errors: readonly FileError[]
}

/** The error message for a document that is a kustomize patch instead of a complete object. */
export const patchDocumentMessage =
  "This is a kustomize patch. Render it with `kubectl kustomize`, and pass the output with `-f -`."

/** The error message for a document that contains template expressions (`{{ … }}`), as in Helm or Ansible. */
export const templateDocumentMessage =
  "This is a template. Render it, for example with `helm template`, and pass the output with `-f -`."

const maxObjects = 100_000

/** Parses YAML or JSON documents and flattens Lists. Returns errors with their line. Never throws. */
export function parseManifests(sources: readonly ManifestSource[]): ParsedManifests {
  const manifests: Manifest[] = []
  const errors: FileError[] = []
  for (const source of sources) parseSource(source, manifests, errors)
  return { manifests, errors }
}

type LineFinder = (path: string) => number

function parseSource({ name: file, text }: ManifestSource, manifests: Manifest[], errors: FileError[]): void {
  const add = (value: unknown, findLine: LineFinder) => {
    if (isJsonPatch(value)) errors.push({ file, line: findLine(""), text: patchDocumentMessage })
    else if (isObject(value) && /(^|[/\\])kustomization\.ya?ml$/.test(file))
      manifests.push({
        file,
        object: { apiVersion: "kustomize.config.k8s.io/v1beta1", kind: "Kustomization", ...value },
        findLine,
      })
    else if (manifests.length < maxObjects) addObject(file, value, findLine, manifests, errors)
    else if (manifests.length === maxObjects && errors.at(-1)?.file !== file)
      errors.push({
        file,
        line: findLine(""),
        text: `the input has more than ${maxObjects} objects, so the rest is ignored`,
      })
  }

  // Large JSON dumps are parsed natively. The slower YAML parser runs only when a line number is needed.
  const json = /^\s*[{[]/.test(text) ? parseJson(text) : undefined
  if (json !== undefined) {
    let findLine: LineFinder | undefined
    return add(json, (path) => (findLine ??= createJsonLineFinder(text))(path))
  }

  const counter = new LineCounter()
  // Omit source excerpts from errors, because they may contain a password.
  const documents = parseAllDocuments(text, { lineCounter: counter, prettyErrors: false, merge: true, customTags })
  // A template variable such as `${NAME}` can be a YAML syntax error. Prepare a copy that uses `$(NAME)` instead.
  const withoutBraces = text.replaceAll(/\$\{(\w[^{}\n]{0,200})\}/g, (_, inner: string) => `$(${inner})`)
  if (withoutBraces !== text && documents.some(({ errors }) => errors.length > 0))
    return parseSource({ name: file, text: withoutBraces }, manifests, errors)

  for (const document of Array.isArray(documents) ? documents : []) {
    const [syntaxError] = document.errors
    const templateAt = text.indexOf("{{", document.range[0])
    if (templateAt >= 0 && templateAt < document.range[2] && (syntaxError || hasMapAsKey(document))) {
      errors.push({ file, line: counter.linePos(templateAt).line, text: templateDocumentMessage })
      continue
    }

    if (syntaxError) {
      errors.push({
        file,
        line: counter.linePos(syntaxError.pos[0]).line,
        text: `not YAML: ${getFirstLine(syntaxError.message)}`,
      })
      continue
    }

    const findLine = createLineFinder(document, counter)
    try {
      const value: unknown = document.toJS({ maxAliasCount: 1000 })
      if (value !== null && value !== undefined) add(value, findLine)
    } catch {
      errors.push({ file, line: findLine(""), text: "too many YAML aliases" })
    }
  }
}

/** Returns true if a map has a map as a key. That is how YAML reads the template expression `{{ name }}`. */
function hasMapAsKey(document: Document): boolean {
  let isFound = false
  visit(document, { Pair: (_, { key }) => void (isFound ||= isMap(key)) })
  return isFound
}

const isJsonPatch = (value: unknown): boolean =>
  Array.isArray(value) && value.length > 0 && value.every((item) => isObject(item) && "op" in item && "path" in item)

const getFirstLine = (message: string): string => message.split("\n")[0] ?? message

/** Reads `yes`, `no`, `on` and `off` as booleans, as kubectl does (YAML 1.1). */
const customTags = (tags: Tags): Tags => [
  {
    tag: "tag:yaml.org,2002:bool",
    default: true,
    test: /^(?:yes|Yes|YES|on|On|ON|no|No|NO|off|Off|OFF)$/,
    resolve: (text: string) => /^(?:y|on$)/i.test(text),
  },
  ...tags,
]

function addObject(
  file: string,
  value: unknown,
  findLine: LineFinder,
  manifests: Manifest[],
  errors: FileError[],
): void {
  const addError = (text: string) => void errors.push({ file, line: findLine(""), text })
  if (!isObject(value)) return addError("the document is not a Kubernetes object")
  const { apiVersion, kind, items } = value
  if (typeof kind !== "string" || kind === "") return addError("the object has no kind")
  if (typeof apiVersion !== "string" || apiVersion === "") return addError(`the ${kind} has no apiVersion`)

  if (kind.endsWith("List") && Array.isArray(items)) {
    for (const [index, item] of items.entries()) {
      // The items of a typed list, such as a ServiceList, may omit `kind` and `apiVersion`. Derive both from the list.
      const whole =
        isObject(item) && kind !== "List" ? { apiVersion, kind: kind.slice(0, -"List".length), ...item } : item
      addObject(file, whole, (path) => findLine(`items[${index}]${path === "" ? "" : `.${path}`}`), manifests, errors)
    }
    return
  }
  manifests.push({ file, object: value, findLine })
}

function createJsonLineFinder(text: string): LineFinder {
  const lineCounter = new LineCounter()
  return createLineFinder(parseDocument(text, { lineCounter, prettyErrors: false }), lineCounter)
}

function createLineFinder({ contents, range }: Document.Parsed, counter: LineCounter): LineFinder {
  return (path) => Math.max(1, counter.linePos(findOffset(contents, path) ?? range[0]).line)
}

/** Returns the position in the YAML text of a field such as `spec.addresses[0]`, or of its closest parent that exists. */
function findOffset(node: Node | null, path: string): number | undefined {
  if (path === "") return node?.range?.[0]

  if (isSeq(node)) {
    const [step, index] = /^\[(\d+)\]\.?/.exec(path) ?? []
    const item = node.items[Number(index)] as Node | null | undefined
    if (step === undefined || item === undefined) return undefined
    return findOffset(item, path.slice(step.length)) ?? item?.range?.[0]
  }

  if (!isMap(node)) return undefined
  for (const { key, value } of node.items) {
    if (!isScalar(key)) continue
    // Compare the whole YAML key with the start of the field path. Splitting the path at dots would not work, because
    // keys such as label names contain dots.
    const name = String(key.value)
    const rest = path.slice(name.length)
    if (!path.startsWith(name) || !/^(?:$|\.|\[)/.test(rest)) continue
    const below = rest.replace(/^\./, "")
    return (below === "" ? undefined : findOffset(value as Node | null, below)) ?? key.range?.[0]
  }
  return undefined
}
