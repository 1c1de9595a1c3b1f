import fs from "node:fs"
import { buildImage, platforms } from "../../deploy/image/image.ts"
import { buildLayerTar } from "../../deploy/image/layer.ts"
import { type Platform, writeArchive } from "../../deploy/image/oci.ts"
import { getProgramPath } from "./programs/build.ts"
import { writeFrrImage } from "./frr-image.ts"
import { writeNginxImage } from "./host-image.ts"

export interface ImageOptions {
  /** If true, the nodes import an FRR image that is built from this machine's Debian packages. */
  readonly frr?: boolean
  /** If true, they import an image of this machine's nginx. */
  readonly nginx?: boolean
  /** The path of an archive with Troupe's image. By default, it is `TROUPE_TEST_IMAGE`, or is built from the sources. */
  readonly image?: string
}

/** @throws {Error} if Troupe has no image for this machine's architecture. */
export function getHostPlatform(): Platform {
  const architecture = process.arch === "arm64" ? "arm64" : "amd64"
  const platform = platforms.find((known) => known.architecture === architecture)
  if (platform === undefined) throw new Error(`Troupe's image cannot be built for ${architecture}`)
  return platform
}

/** Writes the image archives that nodes import, because there is no registry. */
export async function writeImages(directory: string, options: ImageOptions): Promise<void> {
  const { frr, nginx, image = process.env["TROUPE_TEST_IMAGE"] } = options
  fs.mkdirSync(directory, { recursive: true })
  const platform = getHostPlatform()
  if (image === undefined) await buildImage(`${directory}/troupe.tar`, [platform])
  else fs.copyFileSync(image, `${directory}/troupe.tar`)
  if (frr) await writeFrrImage(`${directory}/frr.tar`, platform)
  if (nginx) await writeNginxImage(`${directory}/nginx.tar`, platform)
  const pause = { path: "pause", content: fs.readFileSync(await getProgramPath("pause")), isExecutable: true }
  await writeArchive(`${directory}/pause.tar`, "troupe.invalid/pause:1", [
    {
      platform,
      layers: [{ description: "pause", tar: await buildLayerTar([pause]) }],
      entrypoint: ["/pause"],
      environment: [],
    },
  ])
}
