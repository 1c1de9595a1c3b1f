import { spawnSync } from "node:child_process"
import fs from "node:fs"
import path from "node:path"
import { fileURLToPath } from "node:url"
import { fetchDebianFiles } from "./debian.ts"
import { type LayerFile, buildLayerTar } from "./layer.ts"
import { fetchNpmFiles } from "./npm-package.ts"
import { type Platform, type PlatformImage, writeArchive } from "./oci.ts"
import { bundleProgram, entrypoint, fetchKoffiFiles, nodeArchitecture, buildLauncherFiles } from "./program.ts"
import { buildSbom, sbomFile } from "./sbom.ts"
import { release } from "../../common/release.ts"

const project = fileURLToPath(new URL("../..", import.meta.url)).replace(/\/$/, "")

/** The platforms for which the image can be built. */
export const platforms: readonly Platform[] = [
  { os: "linux", architecture: "amd64" },
  { os: "linux", architecture: "arm64" },
]

export interface BuiltImage {
  /** The archive: an OCI image layout as tar, as `ctr images import` and `skopeo` read it. */
  readonly file: string
  /** The image reference, as `<repository>:<version>`. */
  readonly name: string
  readonly digest: string
  /** The SBOM of all platforms together. */
  readonly sbom: string
}

/** Returns the image reference for the version in package.json. */
export function getImageName(repository = release.image): string {
  const { version } = JSON.parse(fs.readFileSync(path.join(project, "package.json"), "utf8")) as { version: string }
  return `${repository}:${version}`
}

interface ImageOptions {
  readonly name?: string
  /** The result of `bundleProgram`, if the caller has it already. */
  readonly bundle?: readonly LayerFile[]
  readonly onStep?: (step: string) => void
}

/** Builds the image and writes it to `file` as an OCI archive. The build is reproducible. */
export async function buildImage(
  file: string,
  targetPlatforms: readonly Platform[] = platforms,
  { name = getImageName(), bundle, onStep }: ImageOptions = {},
): Promise<BuiltImage> {
  const program = bundle ?? (await bundleProgram(project))
  const images: PlatformImage[] = []
  const platformFiles: LayerFile[] = []
  for (const platform of targetPlatforms) {
    onStep?.(`Fetching Node.js and Debian's libraries for ${platform.architecture}`)
    const { layers, fetched } = await buildLayers(platform, program)
    images.push({ platform, layers, entrypoint, environment: ["PATH=/bin:/", "NODE_ENV=production"] })
    platformFiles.push(...fetched)
  }

  onStep?.("Compressing the image")
  const digest = await writeArchive(file, name, images)
  return { file, name, digest, sbom: buildSbom([...program, ...platformFiles]) }
}

/** Writes each layer of the image into a folder of `directory`, for the Dockerfile. Only root may set file capabilities. */
export async function unpackImage(directory: string, platform: Platform): Promise<void> {
  const { layers } = await buildLayers(platform, await bundleProgram(project))
  for (const { description, tar } of layers) {
    const folder = path.join(directory, description)
    fs.mkdirSync(folder, { recursive: true })
    const args = ["--extract", "--preserve-permissions", "--xattrs", "--xattrs-include=security.capability"]
    const { status, stderr } = spawnSync("tar", args, { cwd: folder, input: tar, encoding: "utf8" })
    // tar only warns if it cannot set the capabilities, without which a speaker cannot answer ARP.
    if (status !== 0 || stderr !== "") throw new Error(`The layer ${description} cannot be unpacked: ${stderr}`)
  }
}

/** Returns the layers for one platform, and the files in them that differ between platforms. */
async function buildLayers(platform: Platform, bundle: readonly LayerFile[]) {
  const runtime = await buildRuntimeFiles(platform)
  const native = await fetchKoffiFiles(project, platform)
  const sbom = { path: sbomFile, content: Buffer.from(buildSbom([...runtime, ...bundle, ...native])) }
  const layers = [
    { description: "runtime", tar: await buildLayerTar(runtime) },
    { description: "troupe", tar: await buildLayerTar([...bundle, ...buildLauncherFiles(), ...native, sbom]) },
  ]
  return { layers, fetched: [...runtime, ...native] }
}

/** The Linux capabilities that the speaker can use for passive BGP, route import, packet sockets and real-time priority. */
const capabilities = { netBindService: 10, netAdmin: 12, netRaw: 13, sysNice: 23 }

/** Returns the files of the image layer that holds Node.js and its shared libraries. This layer seldom changes. */
async function buildRuntimeFiles({ architecture }: Platform): Promise<LayerFile[]> {
  const node = await fetchNpmFiles(
    path.join(import.meta.dirname, "node"),
    `node-linux-${nodeArchitecture[architecture]}`,
    ["bin/node", "LICENSE", "package.json"],
  )
  const text = (path: string, content: string): LayerFile => ({ path, content: Buffer.from(content) })
  return [
    {
      path: "bin/node",
      content: node.get("bin/node") ?? Buffer.alloc(0),
      isExecutable: true,
      capabilities: Object.values(capabilities),
    },
    { path: "usr/share/doc/node/LICENSE", content: node.get("LICENSE") ?? Buffer.alloc(0) },
    // Trivy knows Node.js only as the npm package that the binary comes from.
    { path: "usr/share/doc/node/package.json", content: node.get("package.json") ?? Buffer.alloc(0) },
    ...(await fetchDebianFiles(architecture)),
    text("etc/passwd", "root:x:0:0:root:/:/\ntroupe:x:60946:60946:troupe:/:/\nnobody:x:65534:65534:nobody:/:/\n"),
    text("etc/group", "root:x:0:\ntroupe:x:60946:\nnobody:x:65534:\n"),
    text("etc/nsswitch.conf", "hosts: files dns\n"),
    { path: "tmp", directoryMode: 0o1777 },
  ]
}
