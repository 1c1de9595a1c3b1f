import { execFileSync } from "node:child_process"
import fs from "node:fs"

interface Descriptor {
  readonly digest: string
  readonly platform?: { readonly architecture: string }
}
interface Index {
  readonly manifests: readonly Descriptor[]
}
interface Manifest {
  readonly config: Descriptor
  readonly layers: readonly Descriptor[]
}
/** The manifest.json of `docker save`. */
type DockerManifest = readonly { readonly Config: string; readonly Layers: readonly string[] }[]

/** What a container runtime reads from an image's configuration. */
export interface ImageSettings {
  readonly architecture: string
  readonly config: Readonly<Record<string, unknown>>
}

const readJson = (file: string): unknown => JSON.parse(fs.readFileSync(file, "utf8"))

/** Returns the files with the configuration and the layers of one platform. An archive of `docker save` has only one. */
function findParts(layout: string, architecture: string): { config: string; layers: readonly string[] } {
  if (fs.existsSync(`${layout}/manifest.json`)) {
    const [image] = readJson(`${layout}/manifest.json`) as DockerManifest
    return { config: `${layout}/${image?.Config}`, layers: image?.Layers.map((file) => `${layout}/${file}`) ?? [] }
  }
  const getBlob = (descriptor?: Descriptor) => `${layout}/blobs/${descriptor?.digest.replace(":", "/")}`
  const index = readJson(getBlob((readJson(`${layout}/index.json`) as Index).manifests[0])) as Index
  const found = index.manifests.find(({ platform }) => platform?.architecture === architecture)
  if (found === undefined) throw new Error(`the image is not for ${architecture}`)
  const { config, layers } = readJson(getBlob(found)) as Manifest
  return { config: getBlob(config), layers: layers.map(getBlob) }
}

/** Unpacks the layers of one platform into `root`, with tools that are independent of the image's writer. */
export function unpack(archive: string, architecture: string, root: string): ImageSettings {
  const layout = fs.mkdtempSync(`${root}.layout-`)
  try {
    execFileSync("tar", ["-xf", archive, "-C", layout])
    const { config, layers } = findParts(layout, architecture)
    fs.mkdirSync(root, { recursive: true })
    for (const layer of layers)
      execFileSync("tar", ["--xattrs", "--xattrs-include=security.capability", "-xpf", layer, "-C", root])
    return readJson(config) as ImageSettings
  } finally {
    fs.rmSync(layout, { recursive: true })
  }
}

/** Returns lines with the type, mode, owner, checksum and capabilities of everything below `root`. */
export function describeFiles(root: string): readonly string[] {
  const script = `find . -mindepth 1 -printf '%p %y %m %U:%G\\n'; find . -type f -exec sha256sum {} +; getcap -r .`
  return execFileSync("sh", ["-ec", script], { cwd: root, encoding: "utf8" }).trim().split("\n").sort()
}
