import { execFileSync } from "node:child_process"
import { hash } from "node:crypto"
import fs from "node:fs"
import path from "node:path"
import { gunzipSync } from "node:zlib"
import tar from "tar-stream"
import { getCacheDirectory } from "./cache.ts"

interface Lockfile {
  readonly packages: Readonly<Record<string, { readonly version: string; readonly integrity: string }>>
}

/**
 * Downloads files of a locked npm package. Unlike `npm ci`, it works for packages of other platforms.
 * @throws {Error} if the package is not in the lockfile or its checksum differs.
 */
export async function fetchNpmFiles(
  project: string,
  packageName: string,
  filePaths: readonly string[],
): Promise<Map<string, Buffer>> {
  const lock = JSON.parse(fs.readFileSync(path.join(project, "package-lock.json"), "utf8")) as Lockfile
  const locked = lock.packages[`node_modules/${packageName}`]
  if (locked === undefined) throw new Error(`package-lock.json has no ${packageName}`)
  const { version, integrity } = locked
  const directory = getCacheDirectory("npm")
  const archive = path.join(directory, `${packageName.replace("@", "").replace("/", "-")}-${version}.tgz`)
  const isIntact = () =>
    fs.existsSync(archive) && `sha512-${hash("sha512", fs.readFileSync(archive), "base64")}` === integrity
  if (!isIntact()) {
    // Another build may be reading the archive, so it is replaced in one step.
    const temporary = fs.mkdtempSync(`${archive}-`)
    const args = ["pack", `${packageName}@${version}`, "--silent", "--prefer-offline", "--pack-destination", temporary]
    execFileSync("npm", args, { cwd: project, stdio: ["ignore", "ignore", "inherit"] })
    fs.renameSync(path.join(temporary, path.basename(archive)), archive)
    fs.rmdirSync(temporary)
    if (!isIntact())
      throw new Error(`the download of ${packageName}@${version} does not match the checksum in package-lock.json`)
  }
  return extractFromTar(gunzipSync(fs.readFileSync(archive)), (file) => file.replace(/^package\//, ""), filePaths)
}

/**
 * Extracts the named files from a tar archive and follows symbolic links.
 * @throws {Error} if a file is missing.
 */
export async function extractFromTar(
  archive: Uint8Array,
  normalizeName: (file: string) => string,
  filePaths: readonly string[],
): Promise<Map<string, Buffer>> {
  const files = new Map<string, Buffer>()
  const links = new Map<string, string>()
  const extract = tar.extract()
  extract.end(Buffer.from(archive))
  for await (const entry of extract) {
    const name = normalizeName(entry.header.name)
    const chunks: Buffer[] = []
    for await (const chunk of entry) chunks.push(chunk as Buffer)
    if (entry.header.type === "symlink") {
      links.set(name, path.posix.join(path.posix.dirname(name), entry.header.linkname ?? ""))
    } else files.set(name, Buffer.concat(chunks))
  }
  return new Map(
    filePaths.map((name) => {
      const content = files.get(links.get(name) ?? name)
      if (content === undefined) throw new Error(`the tar archive does not contain the file ${name}`)
      return [name, content]
    }),
  )
}
