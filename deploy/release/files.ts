import fs from "node:fs"
import path from "node:path"
import { promisify } from "node:util"
import { gzip } from "node:zlib"
import { parse } from "yaml"
import { type LayerFile, buildLayerTar } from "../image/layer.ts"
import { licensesFile } from "../image/program.ts"
import { release } from "../../common/release.ts"
import { commandPackage } from "../published-passages.ts"

interface Package {
  readonly version: string
  readonly description: string
  readonly license: string
  readonly engines: Readonly<Record<string, string>>
  readonly bin: Readonly<Record<string, string>>
  readonly dependencies: Readonly<Record<string, string>>
  readonly optionalDependencies: Readonly<Record<string, string>>
}

export const readPackageJson = (project: string): Package =>
  JSON.parse(fs.readFileSync(path.join(project, "package.json"), "utf8")) as Package

/** Builds a reproducible .tgz archive. */
const buildArchive = async (files: readonly LayerFile[]): Promise<Buffer> =>
  promisify(gzip)(await buildLayerTar(files), { level: 9 })

/** Packages the chart as `helm package` does, with `repository` as its default image. */
export function buildChartArchive(project: string, repository = release.image): Promise<Buffer> {
  const chart = path.join(project, "deploy/chart")
  const files = fs
    .readdirSync(chart, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && !entry.name.startsWith("."))
    .map((entry) => path.join(entry.parentPath, entry.name))
  return buildArchive(
    files.map((file) => ({
      path: `troupe/${path.relative(chart, file)}`,
      content: Buffer.from(
        fs
          .readFileSync(file, "utf8")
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

/**
 * Builds the npm package of the command. The code is bundled, because Node does not run TypeScript under
 * node_modules. Node and the FFI library koffi are platform-specific, so npm installs them as dependencies.
 */
export async function buildCommandArchive(project: string, bundle: readonly LayerFile[]): Promise<Buffer> {
  const { version, description, license, engines, bin, dependencies, optionalDependencies } = readPackageJson(project)
  const programs = [...new Set(Object.values(bin)), "bin/with-node.mjs"]
  const readText = (file: string) => fs.readFileSync(path.join(project, file), "utf8")
  const described = {
    name: commandPackage,
    version,
    description,
    license,
    type: "module",
    engines,
    bin,
    dependencies: { koffi: dependencies["koffi"] },
    optionalDependencies,
  }

  const files = new Map<string, string>([
    ["package.json", `${JSON.stringify(described, null, 2)}\n`],
    ...["LICENSE", "README.md", "CHANGELOG.md"].map((file): [string, string] => [file, readText(file)]),
    ...programs.map((file): [string, string] => [
      file,
      readText(file).replaceAll("../command/cli/main.ts", "../app/main.mjs"),
    ]),
  ])

  return buildArchive([
    ...[...files].map(([file, content]) => ({
      path: `package/${file}`,
      content: Buffer.from(content),
      isExecutable: programs.includes(file),
    })),
    ...bundle.map((file) => ({
      ...file,
      path: `package/${file.path === licensesFile ? "THIRD-PARTY-LICENSES.txt" : file.path}`,
    })),
  ])
}
