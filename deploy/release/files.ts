import { execFileSync } from "node:child_process"
import fs from "node:fs"
import { tmpdir } from "node:os"
import path from "node:path"
import { promisify } from "node:util"
import { gzip } from "node:zlib"
import { parse } from "yaml"
import { type LayerFile, buildLayerTar } from "../image/layer.ts"
import { release } from "../../common/release.ts"

/** Builds a reproducible .tgz archive. */
const buildArchive = async (files: readonly LayerFile[]): Promise<Buffer> =>
  promisify(gzip)(await buildLayerTar(files), { level: 9 })

/** The chart's names. Flux uninstalls a release whose chart gets another name, so one of them is MetalLB's. */
export const chartNames = ["troupe", "metallb"] as const

/** Packages the chart as `helm package` does, with `repository` as its default image. */
export function buildChartArchive(
  project: string,
  repository = release.image,
  name: string = chartNames[0],
): Promise<Buffer> {
  const chart = path.join(project, "deploy/chart")
  const files = fs
    .readdirSync(chart, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && !entry.name.startsWith("."))
    .map((entry) => path.join(entry.parentPath, entry.name))
  return buildArchive(
    files.map((file) => ({
      path: `${name}/${path.relative(chart, file)}`,
      content: Buffer.from(
        fs
          .readFileSync(file, "utf8")
          .replace(/^name: troupe$/m, `name: ${name}`)
          .replaceAll(release.image, repository)
          .replace(/(?<=helm upgrade .*) deploy\/chart /g, ` ${release.chart} `),
      ),
    })),
  )
}

/** Returns the manifests of `kubectl apply -k deploy` as one file, with `repository` as the image. */
export function renderManifests(project: string, repository = release.image): string {
  const directory = path.join(project, "deploy")
  const kustomization = parse(fs.readFileSync(path.join(directory, "kustomization.yaml"), "utf8")) as {
    readonly images: readonly { readonly name: string; readonly newTag: string }[]
    readonly resources: readonly string[]
  }
  const documents = kustomization.resources.map((file) => {
    const text = fs
      .readFileSync(path.join(directory, file), "utf8")
      .replace(/^---\n/, "")
      .trimEnd()
    return kustomization.images.reduce(
      (changed, { name, newTag }) => changed.replaceAll(`image: ${name}\n`, `image: ${repository}:${newTag}\n`),
      `${text}\n`,
    )
  })
  return documents.join("---\n")
}

/** Returns the npm package of the command, as `npm pack` makes it. */
export function packCommand(project: string): Buffer {
  const directory = fs.mkdtempSync(path.join(tmpdir(), "troupe-pack-"))
  try {
    const args = ["pack", "--silent", "--ignore-scripts=false", "--pack-destination", directory]
    const name = execFileSync("npm", args, { cwd: project, encoding: "utf8", stdio: ["ignore", "pipe", "inherit"] })
    return fs.readFileSync(path.join(directory, name.trim()))
  } finally {
    fs.rmSync(directory, { recursive: true })
  }
}
