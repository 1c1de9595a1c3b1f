import { readFileSync } from "node:fs"
import path from "node:path"
import { asObjectArray, asString, getObjectAt, isObject, type JsonObject } from "../../../../common/json.ts"
import { err, ok, type Result } from "../../../../common/result.ts"
import { parseYaml } from "../../../parse-yaml.ts"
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

/** Windows PowerShell writes UTF-16 with a byte order mark. */
const decode = (bytes: Buffer): string => bytes.toString(bytes[0] === 0xff ? "utf16le" : "utf8")

/** kubectl reads no further. Comments and directives may precede the first `---`. */
function cutFirstDocument(text: string): string {
  const start = text.search(/^ *[^#%\s]/m)
  const length = text.slice(start).search(/\n(?:---|\.{3})(?:\s|$)/)
  return length < 0 ? text : text.slice(0, start + length + 1)
}

/** An error never quotes the file, because it contains credentials. */
function readFile(file: string): Result<JsonObject, string> {
  try {
    const parsed = parseYaml(cutFirstDocument(decode(readFileSync(file))))
    if ("reason" in parsed) return err(`is not YAML: line ${parsed.line + 1}: ${parsed.reason}`)
    const value = parsed.value ?? {}
    return isObject(value) ? ok(value) : err("is not a YAML mapping")
  } catch (thrown) {
    const { code } = thrown as NodeJS.ErrnoException
    if (code === "ENOENT") return err("does not exist")
    if (code === "EISDIR") return err("is a directory")
    return err(`cannot be read (${code})`)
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
