import { execFile } from "node:child_process"
import fs from "node:fs"
import path from "node:path"
import { legacyHookDecode } from "@exodus/bytes/encoding-lite.js"
import { describeSystemError } from "../../../common/output.ts"
import { shell, truncateText } from "../../../common/plain-text.ts"
import { UserError } from "../../../common/user-error.ts"
import { maxBytes } from "./documents.ts"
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
  for (const folder of kustomizations) add(shell`kubectl kustomize ${folder}`, await build(folder, left))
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

const build = (folder: string, maxBuffer: number): Promise<Buffer> =>
  new Promise((resolve, reject) =>
    execFile("kubectl", ["kustomize", "--", folder], { encoding: "buffer", maxBuffer }, (error, output, errors) => {
      const command = shell`kubectl kustomize ${folder}`
      if (error === null) return resolve(output)
      if (error.code === "ERR_CHILD_PROCESS_STDIO_MAXBUFFER") return reject(tooLarge(command))
      if (error.code === "ENOENT")
        return reject(new UserError("The option -k needs kubectl, which is not on the PATH."))
      // Warnings start with #. The lines after the error's first can quote a Secret.
      const [reason = "Run it to see why."] = /^[^#\n].*/m.exec(errors.toString()) ?? []
      reject(new UserError(`${command} has failed. ${truncateText(reason, 600)}`))
    }),
  )

function listFiles(argument: string, isRecursive: boolean): readonly string[] {
  if (!readOrThrow(argument, () => fs.statSync(argument)).isDirectory()) return [argument]
  // Like kubectl, this follows links to files, but not to folders.
  const walk = (folder: string): readonly string[] =>
    readOrThrow(folder, () => fs.readdirSync(folder, { withFileTypes: true }))
      .sort((a, b) => (a.name < b.name ? -1 : 1))
      .flatMap((entry) => {
        const file = path.join(folder, entry.name)
        if (entry.isDirectory()) return isRecursive ? walk(file) : []
        return /\.(?:ya?ml|json)$/i.test(entry.name) ? [file] : []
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
