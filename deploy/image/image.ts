import fs from "node:fs"
import path from "node:path"
import { fileURLToPath } from "node:url"
import { debianFiles } from "./debian.ts"
import { type LayerFile, layerTar } from "./layer.ts"
import { npmFiles } from "./npm-package.ts"
import { type Platform, type PlatformImage, writeArchive } from "./oci.ts"
import { bundle, entrypoint, koffi, nodeArchitecture, programs } from "./program.ts"
import { placeholderRepository } from "./repository.ts"

const project = fileURLToPath(new URL("../..", import.meta.url)).replace(/\/$/, "")

export const platforms: readonly Platform[] = [
  { os: "linux", architecture: "amd64" },
  { os: "linux", architecture: "arm64" },
]

export interface Built {
  /** The archive: an OCI image layout as tar, as `ctr images import` and `skopeo` read it. */
  readonly file: string
  /** `<repository>:<version>` */
  readonly name: string
  readonly digest: string
}

/** The name of the image of this version. */
export function imageName(repository = placeholderRepository): string {
  const { version } = JSON.parse(fs.readFileSync(path.join(project, "package.json"), "utf8")) as { version: string }
  return `${repository}:${version}`
}

/** Puts the image together for these platforms. The same sources give the same digest. */
export async function buildImage(
  file: string,
  wanted: readonly Platform[] = platforms,
  name = imageName(),
): Promise<Built> {
  const program = [...(await bundle(project)), ...programs()]
  const images: PlatformImage[] = []
  for (const platform of wanted) {
    images.push({
      platform,
      layers: [
        { what: "runtime", tar: await layerTar(await runtime(platform)) },
        { what: "troupe", tar: await layerTar([...program, ...(await koffi(project, platform))]) },
      ],
      entrypoint,
      environment: ["PATH=/bin:/", "NODE_ENV=production"],
    })
  }
  return { file, name, digest: await writeArchive(file, name, images) }
}

/**
 * What a Pod may allow the speaker beside its user: to open ports below 1024 (BGP that listens), to change routes (routes
 * from peers), packet sockets (ARP and NDP), and real-time priority.
 */
const capabilities = { netBindService: 10, netAdmin: 12, netRaw: 13, sysNice: 23 }

/** Node and the libraries that it needs: the layer that seldom changes. */
async function runtime({ architecture }: Platform): Promise<LayerFile[]> {
  const node = await npmFiles(project, `node-linux-${nodeArchitecture[architecture]}`, ["bin/node", "LICENSE"])
  const text = (path: string, content: string): LayerFile => ({ path, content: Buffer.from(content) })
  return [
    {
      path: "bin/node",
      content: node.get("bin/node") ?? Buffer.alloc(0),
      executable: true,
      capabilities: Object.values(capabilities),
    },
    { path: "usr/share/doc/node/LICENSE", content: node.get("LICENSE") ?? Buffer.alloc(0) },
    ...(await debianFiles(architecture)),
    text("etc/passwd", "root:x:0:0:root:/:/\nnobody:x:65534:65534:nobody:/:/\n"),
    text("etc/group", "root:x:0:\nnobody:x:65534:\n"),
    text("etc/nsswitch.conf", "hosts: files dns\n"),
    { path: "tmp", directoryMode: 0o1777 },
  ]
}
