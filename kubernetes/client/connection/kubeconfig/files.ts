import { readFileSync } from "node:fs"
import path from "node:path"
import { LineCounter, parseAllDocuments, type Tags } from "yaml"
import { asObjectArray, asString, getObjectAt, isObject, type JsonObject } from "../../../../common/json.ts"
import { err, ok, type Result } from "../../../../common/result.ts"
import { describeKubeconfig } from "../default-config.ts"

/** A cluster, user or context of a kubeconfig. */
export interface Entry {
  readonly name: string
  readonly fields: JsonObject
  /** The directory of its file, where relative paths start. */
  readonly directory: string
}

/** The merged content of one or more files. */
export interface Kubeconfig {
  readonly files: readonly string[]
  /** Empty if no file sets it. */
  readonly currentContext: string
  readonly clusters: readonly Entry[]
  readonly users: readonly Entry[]
  readonly contexts: readonly Entry[]
}

/** A context, and the entries that it refers to. */
export type Selection = Readonly<Record<"context" | "cluster" | "user", Entry>>

/** Reads and merges files as kubectl does: the first one that defines a name wins, and a file may be partial or empty. */
export function readKubeconfig(files: readonly string[]): Result<Kubeconfig, string> {
  const merged = { files, currentContext: "", clusters: [] as Entry[], users: [] as Entry[], contexts: [] as Entry[] }
  for (const file of files) {
    const content = readFile(file)
    if (!content.ok) return err(`kubeconfig ${file} ${content.error}`)
    merged.currentContext ||= asString(content.value["current-context"])
    const directory = path.resolve(path.dirname(file))
    for (const kind of ["cluster", "user", "context"] as const) {
      const names = new Set<string>()
      for (const entry of asObjectArray(content.value[`${kind}s`])) {
        const name = asString(entry["name"])
        if (names.has(name)) return err(`kubeconfig ${file} defines the ${kind} "${name}" twice`)
        names.add(name)
        if (findEntry(merged[`${kind}s`], name) === undefined)
          merged[`${kind}s`].push({ name, fields: getObjectAt(entry, kind), directory })
      }
    }
  }
  return ok(merged)
}

/** Go reads YAML 1.1, with `yes` and `<<`, but leaves dates and times as strings. The last of two equal keys wins. */
const goYaml = {
  version: "1.1",
  uniqueKeys: false,
  customTags: (tags: Tags) =>
    tags.filter((tag) => typeof tag === "string" || !(tag.format === "TIME" || tag.tag.endsWith(":timestamp"))),
} as const

/** Windows PowerShell writes UTF-16 with a byte order mark. */
const decode = (bytes: Buffer): string => bytes.toString(bytes[0] === 0xff ? "utf16le" : "utf8")

/** An error never quotes the file, because it contains credentials. */
function readFile(file: string): Result<JsonObject, string> {
  try {
    const lineCounter = new LineCounter()
    // The library prints its warnings, which quote the text, unless the log level is "error".
    const options = { ...goYaml, prettyErrors: false, logLevel: "error", lineCounter } as const
    const [document] = parseAllDocuments(decode(readFileSync(file)), options)
    const [syntaxError] = document?.errors ?? []
    if (syntaxError) return err(`is not YAML: line ${lineCounter.linePos(syntaxError.pos[0]).line}`)
    const value: unknown = document?.toJS() ?? {}
    return isObject(value) ? ok(value) : err("is not a YAML mapping")
  } catch (thrown) {
    const { code } = thrown as NodeJS.ErrnoException
    if (code === "ENOENT") return err("does not exist")
    if (code === "EISDIR") return err("is a directory")
    return err(code === undefined ? "has an invalid YAML alias" : `cannot be read (${code})`)
  }
}

/** Selects the named context, or else the current one. A context without a user gets an empty one. */
export function selectContext(config: Kubeconfig, name = config.currentContext): Result<Selection, string> {
  const from = describeKubeconfig(config.files)
  const context = findEntry(config.contexts, name)
  if (context === undefined) {
    const available = config.contexts.map((entry) => entry.name).join(", ") || "none"
    return err(`${from} has no ${name === "" ? "current context" : `context "${name}"`} (available: ${available})`)
  }
  const cluster = findEntry(config.clusters, asString(context.fields["cluster"]))
  if (cluster === undefined)
    return err(`${from} has no cluster "${asString(context.fields["cluster"])}", which context "${name}" refers to`)
  const userName = asString(context.fields["user"])
  const user = findEntry(config.users, userName) ?? { name: userName, fields: {}, directory: "" }
  return ok({ context, cluster, user })
}

const findEntry = (entries: readonly Entry[], name: string) => entries.find((entry) => entry.name === name)
