import { hash } from "node:crypto"
import fs from "node:fs"
import path from "node:path"
import { pipeline } from "node:stream/promises"
import { gzipSync } from "node:zlib"
import tar from "tar-stream"
import { getCacheDirectory, writeAtomically } from "./cache.ts"

/** A target platform, as in the OCI image specification. */
export interface Platform {
  readonly os: "linux"
  readonly architecture: "amd64" | "arm64"
}

/** The layers and configuration of the image for one platform. */
export interface PlatformImage {
  readonly platform: Platform
  /** The image layers, base layer first. Each has a description and an uncompressed tar archive. */
  readonly layers: readonly { readonly description: string; readonly tar: Uint8Array }[]
  readonly entrypoint: readonly string[]
  readonly environment: readonly string[]
}

interface Descriptor {
  readonly mediaType: string
  readonly digest: string
  readonly size: number
  readonly platform?: Platform
  readonly annotations?: Readonly<Record<string, string>>
}

const media = {
  index: "application/vnd.oci.image.index.v1+json",
  manifest: "application/vnd.oci.image.manifest.v1+json",
  config: "application/vnd.oci.image.config.v1+json",
  layer: "application/vnd.oci.image.layer.v1.tar+gzip",
}

/** Writes a multi-platform OCI image layout as a tar file. Returns the digest of its index. */
export async function writeArchive(file: string, name: string, images: readonly PlatformImage[]): Promise<string> {
  const blobs = new Map<string, Uint8Array>()
  const addBlob = (mediaType: string, bytes: Uint8Array): Descriptor => {
    const digest = `sha256:${hash("sha256", bytes)}`
    blobs.set(digest, bytes)
    return { mediaType, digest, size: bytes.length }
  }
  const addJson = (mediaType: string, value: object) => addBlob(mediaType, Buffer.from(JSON.stringify(value)))

  const manifests = images.map(({ platform, layers, entrypoint, environment }) => {
    const config = addJson(media.config, {
      ...platform,
      config: { Entrypoint: entrypoint, Env: environment, WorkingDir: "/" },
      rootfs: { type: "layers", diff_ids: layers.map((layer) => `sha256:${hash("sha256", layer.tar)}`) },
      history: layers.map(({ description }) => ({ created_by: description })),
    })
    const manifest = addJson(media.manifest, {
      schemaVersion: 2,
      mediaType: media.manifest,
      config,
      layers: layers.map((layer) => addBlob(media.layer, compressLayer(layer.tar))),
    })
    return { ...manifest, platform }
  })
  const index = addJson(media.index, { schemaVersion: 2, mediaType: media.index, manifests })
  const tag = name.slice(name.lastIndexOf(":") + 1)
  // containerd reads the image name from the first annotation. Other tools read the tag from the second.
  const annotations = { "io.containerd.image.name": name, "org.opencontainers.image.ref.name": tag }

  const pack = tar.pack()
  const put = (path: string, bytes: Uint8Array) =>
    pack.entry({ name: path, mtime: new Date(0), mode: 0o644 }, Buffer.from(bytes))
  put("oci-layout", Buffer.from(JSON.stringify({ imageLayoutVersion: "1.0.0" })))
  put("index.json", Buffer.from(JSON.stringify({ schemaVersion: 2, manifests: [{ ...index, annotations }] })))
  for (const [digest, bytes] of blobs) put(`blobs/${digest.replace(":", "/")}`, bytes)
  pack.finalize()
  fs.mkdirSync(path.dirname(path.resolve(file)), { recursive: true })
  const temporary = `${file}.${process.pid}`
  await pipeline(pack, fs.createWriteStream(temporary))
  fs.renameSync(temporary, file)
  return index.digest
}

/** Compresses a container image layer. The result is cached, because compressing the Node.js binary takes ten seconds. */
function compressLayer(tar: Uint8Array): Uint8Array {
  const cacheFile = path.join(getCacheDirectory("layers"), `${hash("sha256", tar)}.zlib-${process.versions.zlib}.gz`)
  if (fs.existsSync(cacheFile)) return fs.readFileSync(cacheFile)
  const bytes = gzipSync(tar, { level: 9 })
  writeAtomically(cacheFile, bytes)
  return bytes
}
