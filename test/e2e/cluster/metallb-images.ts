import fs from "node:fs"
import { resolve } from "node:path"
import { buildLayerTar, type LayerFile } from "../../../deploy/image/layer.ts"
import type { DevCluster } from "../../dev-cluster/cluster.ts"
import { buildFrrLayers, getFrrImage, setFrrImage } from "../../dev-cluster/frr-image.ts"
import { getHostPlatform } from "../../dev-cluster/images.ts"
import { type PlatformImage, writeArchive } from "../../../deploy/image/oci.ts"

/** Puts the image of this machine's FRR into a manifest of MetalLB. */
export const withOwnFrr = (manifest: string): string => manifest.replaceAll(/\S+\/frrouting\/frr:\S+/g, getFrrImage())

/** Returns the option that does the same for MetalLB's chart. */
export const setOwnFrr = (backend: "frr" | "frr-k8s"): string =>
  setFrrImage(backend === "frr" ? "speaker.frr.image" : "frr-k8s.frrk8s.frr.image")

/**
 * Builds substitutes for the images that MetalLB's `manifest` names, and imports them on each node. `programs` holds the static
 * programs of MetalLB and frr-k8s (test/README.md). Only the FRR sidecar needs the `source`, for its reloader.
 */
export async function importMetallbImages(
  cluster: DevCluster,
  manifest: string,
  metallb: { readonly programs: string; readonly source?: string },
): Promise<void> {
  const copy = (file: string, path = file) => ({
    path,
    content: fs.readFileSync(resolve(metallb.programs, file)),
    isExecutable: true,
  })
  const toLayer = async (...files: LayerFile[]) => ({ description: "MetalLB", tar: await buildLayerTar(files) })

  // The sidecar's start script needs a shell that knows [[.
  const frr = [...(await buildFrrLayers()), await toLayer(...frrAccounts, copy("/bin/bash", "bin/sh"))]
  const listSidecarTools = () => [
    copy("metrics", "frr-metrics"),
    copy(`${metallb.source}/frr-tools/reloader/frr-reloader.sh`, "frr-reloader.sh"),
    ...(manifest.includes("/cp-tool") ? [copy("cp-tool")] : []),
  ]

  const images = {
    controller: async () => [await toLayer(copy("controller"))],
    // Without cp-tool, the Pod copies these tools with a shell. FRR's layers have one.
    speaker: async () =>
      manifest.includes("value: frr\n")
        ? [...frr, await toLayer(copy("speaker"), ...listSidecarTools())]
        : [await toLayer(copy("speaker"))],
    frr: async () => frr,
    "frr-k8s": async () => [
      ...frr,
      await toLayer(
        copy("frr-k8s-controller", "frr-k8s"),
        copy("metrics", "frr-metrics"),
        copy("status", "frr-status"),
        copy("statuscleaner"),
        copy("frr-reloader.sh"),
      ),
    ],
  }

  for (const [name, buildLayers] of Object.entries(images)) {
    const image = new RegExp(`image: (\\S+[/-]${name}:\\S+)`).exec(manifest)?.[1]
    // The manifest of the native backend has no FRR.
    if (image === undefined && name.startsWith("frr")) continue
    if (image === undefined) throw new Error(`MetalLB's manifest has no image ${name}`)
    await importImage(cluster, name === "frr" ? getFrrImage() : image, name, await buildLayers())
  }
}

/** Imports an image on each node. Its entry point is `program`, in the root folder. */
export async function importImage(
  cluster: DevCluster,
  image: string,
  program: string,
  layers: PlatformImage["layers"],
): Promise<void> {
  const file = `${cluster.layout.directory}/images/${program}.tar`
  const platform = getHostPlatform()
  await writeArchive(file, image, [{ platform, layers, entrypoint: [`/${program}`], environment: ["PATH=/usr/bin"] }])
  await Promise.all(
    cluster.layout.nodes.map(async (node) => {
      const { code, error } = await cluster.inNode(node.name, "ctr", ["--namespace=k8s.io", "images", "import", file])
      if (code !== 0) throw new Error(`${node.name} cannot import ${image}: ${error}`)
    }),
  )
}

/** MetalLB's Pods expect FRR's user to be 100:101. */
const frrAccounts = [
  { path: "etc/passwd", content: Buffer.from("root:x:0:0::/:/bin/sh\nfrr:x:100:101::/:/bin/sh\n") },
  { path: "etc/group", content: Buffer.from("root:x:0:\nfrr:x:101:\nfrrvty:x:102:frr\n") },
]
