import fs from "node:fs"
import path from "node:path"
import { UserError } from "../../../common/user-error.ts"
import { describeSystemError } from "../../../common/output.ts"
import { formatList, inflect } from "../../../diagnosis/text.ts"
import { parseManifests, type ManifestSource } from "./parse.ts"
import { type ClassifiedManifests, classifyManifests } from "./unrendered.ts"

const maxBytes = 64 * 1024 * 1024
const maxFiles = 10_000

/**
 * Reads files and directories as `kubectl -f` does. `-` is standard input.
 * @throws {UserError} if a path cannot be read or a size limit is exceeded.
 */
export async function readManifestSources(paths: readonly string[], isRecursive: boolean): Promise<ManifestSource[]> {
  const sources: ManifestSource[] = []
  let left = maxBytes
  for (const file of paths.flatMap((argument) => listFiles(argument, isRecursive))) {
    const name = file === "-" ? "standard input" : file
    const text = file === "-" ? await readStandardInput(left) : readOrThrow(name, () => fs.readFileSync(file, "utf8"))
    left -= Buffer.byteLength(text)
    if (left < 0) throw new UserError(`The manifests exceed ${maxBytes / 1024 / 1024} MiB (while reading ${name}).`)
    sources.push({ name, text })
    if (sources.length > maxFiles) throw new UserError(`The input has more than ${maxFiles} files.`)
  }
  return sources
}

export interface LoadedManifests extends ClassifiedManifests {
  /** The files of a directory that are no manifests, such as Helm values. A file that is named itself is never skipped. */
  readonly skipped: readonly string[]
  /** The outermost folder whose kustomization is among the files, if there is one. */
  readonly kustomizeRoot: string | undefined
}

/** Returns the sentence about the skipped files, if there are any. */
export const describeSkipped = ({ skipped }: LoadedManifests): readonly string[] =>
  skipped.length === 0
    ? []
    : [`Skipped ${formatList(skipped)}, which ${inflect(skipped, "is no manifest", "are no manifests")}.`]

/**
 * Reads, parses and classifies manifests. Also reads nearby kustomization files to find out which manifests are patches.
 * @throws {UserError} if a file cannot be read.
 */
export async function loadManifests(paths: readonly string[], isRecursive: boolean): Promise<LoadedManifests> {
  const read = await readManifestSources(paths, isRecursive)
  const { sources = [], skipped = [] } = Object.groupBy(read, (source) =>
    source.name === "standard input" || paths.includes(source.name) || isManifest(source) ? "sources" : "skipped",
  )
  const candidates = sources.flatMap(({ name }) =>
    ["kustomization.yaml", "kustomization.yml", "../kustomization.yaml"].map((file) =>
      path.join(path.dirname(name), file),
    ),
  )
  const nearby = await readManifestSources(
    [...new Set(candidates)].filter((file) => fs.existsSync(file)),
    false,
  )
  const classified = classifyManifests(parseManifests(sources), parseManifests(nearby).manifests)
  const [kustomizeRoot] = sources
    .flatMap(({ name }) => (isKustomizationFile(name) ? path.dirname(name) : []))
    .sort((a, b) => path.resolve(a).length - path.resolve(b).length)
  return { ...classified, skipped: skipped.map(({ name }) => name), kustomizeRoot }
}

const isKustomizationFile = (name: string): boolean => /^kustomization\.ya?ml$/.test(path.basename(name))

/** Goes by the text, so that a manifest with a syntax error, a missing field or a template expression still counts. */
function isManifest({ name, text }: ManifestSource): boolean {
  if (isKustomizationFile(name)) return true
  if (path.basename(name) === "Chart.yaml") return false
  if (/^(?:apiVersion|kind|spec):|metallb\.io\/v1/m.test(text)) return true
  // Under another key, an object is one of Helm's values.
  return !/^[\w-]+:/m.test(text) && /[-{,]\s*"?(?:apiVersion|op)"?\s*:/.test(text)
}

/**
 * Reads standard input as a stream, because a synchronous read of an empty pipe fails with EAGAIN. Stops soon after
 * `limitBytes`.
 */
async function readStandardInput(limitBytes: number): Promise<string> {
  const chunks: Buffer[] = []
  let bytes = 0
  try {
    for await (const chunk of process.stdin as AsyncIterable<Buffer>) {
      chunks.push(chunk)
      bytes += chunk.length
      if (bytes > limitBytes) break
    }
  } catch (thrown) {
    throw new UserError(`standard input cannot be read: ${describeSystemError(thrown)}`)
  }
  return Buffer.concat(chunks).toString("utf8")
}

function listFiles(argument: string, isRecursive: boolean): readonly string[] {
  if (argument === "-") return [argument]
  if (!readOrThrow(argument, () => fs.statSync(argument)).isDirectory()) return [argument]
  const inside = readOrThrow(argument, () => fs.readdirSync(argument, { withFileTypes: true, recursive: isRecursive }))
  const files = inside
    .filter((entry) => entry.isFile() && /\.(?:ya?ml|json)$/i.test(entry.name))
    .map((entry) => path.join(entry.parentPath, entry.name))
    .sort()
  if (files.length === 0) throw new UserError(`The directory ${argument} contains no .yaml, .yml or .json file.`)
  return files
}

function readOrThrow<T>(name: string, read: () => T): T {
  try {
    return read()
  } catch (thrown) {
    throw new UserError(`${name} cannot be read: ${describeSystemError(thrown)}`)
  }
}
