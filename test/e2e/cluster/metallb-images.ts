import fs from "node:fs"
import { buildLayerTar, type LayerFile } from "../../../deploy/image/layer.ts"
import type { DevCluster } from "../../dev-cluster/cluster.ts"
import { buildFrrLayers } from "../../dev-cluster/frr-image.ts"
import { writeArchive } from "../../../deploy/image/oci.ts"

/**
 * Builds substitutes for the images that MetalLB's `manifest` names, and imports them on each node. `directory` holds the static
 * programs of MetalLB and frr-k8s (CONTRIBUTING.md).
 */
export async function importMetallbImages(cluster: DevCluster, manifest: string, directory: string): Promise<void> {
  const copy = (name: string, path = name) => ({
    path,
    content: fs.readFileSync(`${directory}/${name}`),
    isExecutable: true,
  })
  const toLayer = async (...files: LayerFile[]) => ({ description: "MetalLB", tar: await buildLayerTar(files) })
  const frr = [...(await buildFrrLayers()), await toLayer(...frrAccounts)]
  const frrK8s = await toLayer(
    copy("frr-k8s-controller", "frr-k8s"),
    copy("metrics", "frr-metrics"),
    copy("status", "frr-status"),
    copy("statuscleaner"),
    copy("frr-reloader.sh"),
  )
  const images = {
    controller: [await toLayer(copy("controller"))],
    speaker: [await toLayer(copy("speaker"))],
    frr,
    "frr-k8s": [...frr, frrK8s],
  }
  const platform = { os: "linux", architecture: process.arch === "arm64" ? "arm64" : "amd64" } as const
  for (const [name, layers] of Object.entries(images)) {
    const image = new RegExp(`image: (\\S+/${name}:\\S+)`).exec(manifest)?.[1]
    // The manifest of the native backend has no FRR.
    if (image === undefined && name.startsWith("frr")) continue
    if (image === undefined) throw new Error(`MetalLB's manifest has no image ${name}`)
    const file = `${cluster.layout.directory}/images/${name}.tar`
    await writeArchive(file, image, [{ platform, layers, entrypoint: [`/${name}`], environment: ["PATH=/usr/bin"] }])
    await Promise.all(
      cluster.layout.nodes.map(async (node) => {
        const { code, error } = await cluster.inNode(node.name, "ctr", ["--namespace=k8s.io", "images", "import", file])
        if (code !== 0) throw new Error(`${node.name} cannot import ${image}: ${error}`)
      }),
    )
  }
}

/** MetalLB's Pods expect FRR's user to be 100:101. */
const frrAccounts = [
  { path: "etc/passwd", content: Buffer.from("root:x:0:0::/:/bin/sh\nfrr:x:100:101::/:/bin/sh\n") },
  { path: "etc/group", content: Buffer.from("root:x:0:\nfrr:x:101:\nfrrvty:x:102:frr\n") },
]
