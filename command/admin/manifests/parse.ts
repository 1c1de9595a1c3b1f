import {
  type Document,
  type ErrorCode,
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

const quoteAdvice = "Quote a value that starts with a symbol"

/** The library's own messages quote the text, which may be a password. So only the code of an error is used. */
const syntaxErrors: Readonly<Record<ErrorCode, string>> = {
  ALIAS_PROPS: "an alias has an anchor or a tag",
  BAD_ALIAS: `an alias or an anchor is invalid. ${quoteAdvice}`,
  BAD_COLLECTION_TYPE: "a tag does not fit its list or map",
  BAD_DIRECTIVE: "a directive is invalid",
  BAD_DQ_ESCAPE: "an escape sequence is invalid. Use single quotes around a backslash",
  BAD_INDENT: "the indentation is wrong, or a bracket is not closed",
  BAD_PROP_ORDER: "an anchor or a tag is in the wrong place",
  BAD_SCALAR_START: `a value starts with a reserved character. ${quoteAdvice}`,
  BLOCK_AS_IMPLICIT_KEY: "the indentation is wrong, or a value with a colon is not quoted",
  BLOCK_IN_FLOW: "an indented list, map or text is inside brackets",
  DUPLICATE_KEY: "a map has the same key twice",
  IMPOSSIBLE: "the text cannot be parsed",
  KEY_OVER_1024_CHARS: "a key has more than 1024 characters",
  MISSING_CHAR: "a quote, bracket, comma, colon, dash or space is missing",
  MULTILINE_IMPLICIT_KEY: "a key spans several lines. A colon or the space after it may be missing",
  MULTIPLE_ANCHORS: "a value has several anchors",
  MULTIPLE_DOCS: "the text has several documents",
  MULTIPLE_TAGS: "a value has several tags",
  NON_STRING_KEY: "a key is not a string",
  RESOURCE_EXHAUSTION: "the document is nested too deeply",
  TAB_AS_INDENT: "a line is indented with a tab",
  TAG_RESOLVE_FAILED: `a tag is invalid. ${quoteAdvice}`,
  UNEXPECTED_TOKEN: `some text is out of place. ${quoteAdvice}`,
}

/** Parses YAML or JSON documents and flattens Lists. Returns errors with their line. Never throws. */
export function parseManifests(sources: readonly ManifestSource[]): ParsedManifests {
  const manifests: Manifest[] = []
  const errors: FileError[] = []
  for (const { name: file, text } of sources)
    for (const document of readDocuments(text)) {
      if (manifests.length >= maxObjects) {
        const tooMany = `the input has more than ${maxObjects} objects, so the rest is ignored`
        errors.push({ file, line: document.findLine(""), text: tooMany })
        break
      }

      for (const entry of listObjects(file, document))
        if ("error" in entry) errors.push({ file, line: entry.findLine(""), text: entry.error })
        else manifests.push({ file, object: entry.value, findLine: entry.findLine })
    }
  return { manifests, errors }
}

type LineFinder = (path: string) => number

/** A document or an item of a List: its value, or why it has none. */
type Entry<Value> = { readonly findLine: LineFinder } & ({ readonly value: Value } | { readonly error: string })

/** Returns the documents of a JSON or YAML text, without the empty ones. */
function readDocuments(text: string): readonly Entry<unknown>[] {
  // Large JSON dumps are parsed natively. The slower YAML parser runs only when a line number is needed.
  const json = /^\s*[{[]/.test(text) ? parseJson(text) : undefined
  if (json !== undefined) {
    let findLine: LineFinder | undefined
    return [{ value: json, findLine: (path) => (findLine ??= createJsonLineFinder(text))(path) }]
  }

  // A template variable such as `${NAME}` can be a YAML syntax error, which `$(NAME)` is not.
  const asWritten = parseYaml(text)
  const withoutBraces = text.replaceAll(/\$\{(\w[^{}\n]{0,200})\}/g, (_, inner: string) => `$(${inner})`)
  const needsRetry = withoutBraces !== text && asWritten.documents.some(({ errors }) => errors.length > 0)
  const parsed = needsRetry ? parseYaml(withoutBraces) : asWritten
  return parsed.documents.flatMap((document) => readYamlDocument(document, parsed))
}

interface ParsedYaml {
  readonly text: string
  readonly counter: LineCounter
  readonly documents: readonly Document.Parsed[]
}

function parseYaml(text: string): ParsedYaml {
  const counter = new LineCounter()
  // The library prints its warnings, which quote the text, unless the log level is "error".
  const options = { lineCounter: counter, prettyErrors: false, logLevel: "error", merge: true, customTags } as const
  const documents = parseAllDocuments(text, options)
  return { text, counter, documents }
}

function readYamlDocument(document: Document.Parsed, { text, counter }: ParsedYaml): readonly Entry<unknown>[] {
  const failAt = (offset: number, error: string) => [{ error, findLine: () => counter.linePos(offset).line }]
  const [syntaxError] = document.errors
  const templateAt = text.indexOf("{{", document.range[0])
  if (templateAt >= 0 && templateAt < document.range[2] && (syntaxError || hasMapAsKey(document)))
    return failAt(templateAt, templateDocumentMessage)
  if (syntaxError) return failAt(syntaxError.pos[0], `not YAML: ${syntaxErrors[syntaxError.code]}`)

  const findLine = createLineFinder(document, counter)
  try {
    const value: unknown = document.toJS({ maxAliasCount: 1000 })
    return value === null || value === undefined ? [] : [{ value, findLine }]
  } catch {
    return [{ error: `a YAML alias is invalid, or there are too many. ${quoteAdvice}`, findLine }]
  }
}

/** Returns the Kubernetes objects of a document. */
function listObjects(file: string, document: Entry<unknown>): readonly Entry<JsonObject>[] {
  if ("error" in document) return [document]
  const { value, findLine } = document
  if (isJsonPatch(value)) return [{ error: patchDocumentMessage, findLine }]
  // A kustomization may omit its `apiVersion` and `kind`.
  if (isObject(value) && /(^|[/\\])kustomization\.ya?ml$/.test(file))
    return [{ value: { apiVersion: "kustomize.config.k8s.io/v1beta1", kind: "Kustomization", ...value }, findLine }]
  return flattenLists(value, findLine)
}

/** Returns true if a map has a map as a key. That is how YAML reads the template expression `{{ name }}`. */
function hasMapAsKey(document: Document): boolean {
  let isFound = false
  visit(document, { Pair: (_, { key }) => void (isFound ||= isMap(key)) })
  return isFound
}

const isJsonPatch = (value: unknown): boolean =>
  Array.isArray(value) && value.length > 0 && value.every((item) => isObject(item) && "op" in item && "path" in item)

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

function flattenLists(value: unknown, findLine: LineFinder): readonly Entry<JsonObject>[] {
  const fail = (error: string) => [{ error, findLine }]
  if (!isObject(value)) return fail("the document is not a Kubernetes object")
  const { apiVersion, kind, items } = value
  if (typeof kind !== "string" || kind === "") return fail("the object has no kind")
  if (typeof apiVersion !== "string" || apiVersion === "") return fail(`the ${kind} has no apiVersion`)
  if (!kind.endsWith("List") || !Array.isArray(items)) return [{ value, findLine }]

  return items.flatMap((item, index) => {
    // The items of a typed list, such as a ServiceList, may omit `kind` and `apiVersion`. Derive both from the list.
    const whole =
      isObject(item) && kind !== "List" ? { apiVersion, kind: kind.slice(0, -"List".length), ...item } : item
    return flattenLists(whole, (path) => findLine(`items[${index}]${path === "" ? "" : `.${path}`}`))
  })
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
