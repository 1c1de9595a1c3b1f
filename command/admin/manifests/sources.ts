import fs from "node:fs"
import path from "node:path"
import { legacyHookDecode } from "@exodus/bytes/encoding-lite.js"
import { describeSystemError } from "../../../common/output.ts"
import { shell } from "../../../common/plain-text.ts"
import { UserError } from "../../../common/user-error.ts"
import { maxBytes } from "./documents.ts"
import { buildKustomization, kustomizationNames } from "./kustomize.ts"
import type { ManifestSource } from "./parse.ts"

const maxFiles = 10_000

const tooLarge = (name: string) => new UserError(`The input exceeds ${maxBytes / 2 ** 20} MiB (while reading ${name}).`)

/**
 * Reads files and directories as `kubectl -f` does, and then the builds of `kustomizations`. `-` is standard input.
 * @throws {UserError} if a path cannot be read, a build fails, or a limit is exceeded.
 */
export async function readManifestSources(
  paths: readonly string[],
  isRecursive: boolean,
  kustomizations: readonly string[] = [],
): Promise<ManifestSource[]> {
  const sources: ManifestSource[] = []
  let left = maxBytes
  const add = (name: string, bytes: Buffer, isFound = false) => {
    left -= bytes.length
    sources.push({ name, text: legacyHookDecode(bytes), isFound })
    if (sources.length > maxFiles) throw new UserError(`The input has more than ${maxFiles} files.`)
  }

  for (const argument of paths)
    if (argument === "-") add("standard input", await readBytes("standard input", process.stdin, left))
    else
      for (const file of listFiles(argument, isRecursive))
        add(file, await readBytes(file, fs.createReadStream(file), left), file !== argument)
  for (const folder of kustomizations) {
    const [command, output] = [shell`kubectl kustomize ${folder}`, await buildKustomization(folder, left)]
    if (output === undefined) throw tooLarge(command)
    add(command, output)
  }
  return sources
}

/** A pipe has no size that could be tested first. */
async function readBytes(name: string, stream: AsyncIterable<Buffer>, limitBytes: number): Promise<Buffer> {
  const chunks: Buffer[] = []
  let bytes = 0
  try {
    for await (const chunk of stream) {
      chunks.push(chunk)
      bytes += chunk.length
      if (bytes > limitBytes) break
    }
  } catch (thrown) {
    throw new UserError(`${name} cannot be read: ${describeSystemError(thrown)}`)
  }
  if (bytes > limitBytes) throw tooLarge(name)
  return Buffer.concat(chunks)
}

function listFiles(argument: string, isRecursive: boolean): readonly string[] {
  if (!readOrThrow(argument, () => fs.statSync(argument)).isDirectory()) return [argument]
  // Like kubectl, this follows links to files, but not to folders.
  const walk = (folder: string): readonly string[] =>
    readOrThrow(folder, () => fs.readdirSync(folder, { withFileTypes: true }))
      .sort((a, b) => (a.name < b.name ? -1 : 1))
      .flatMap((entry) => {
        const file = path.join(folder, entry.name)
        if (entry.isDirectory()) return isRecursive ? walk(file) : []
        return /\.(?:ya?ml|json)$/i.test(entry.name) || kustomizationNames.includes(entry.name) ? [file] : []
      })
  // A mounted ConfigMap has each file twice: in a subfolder, and as a link.
  const files = new Map(walk(argument).map((file) => [readOrThrow(file, () => fs.realpathSync(file)), file]))
  if (files.size === 0) throw new UserError(`The directory ${argument} contains no .yaml, .yml or .json file.`)
  return [...files.values()]
}

function readOrThrow<T>(name: string, read: () => T): T {
  try {
    return read()
  } catch (thrown) {
    throw new UserError(`${name} cannot be read: ${describeSystemError(thrown)}`)
  }
}
