import { hash } from "node:crypto"
import fs from "node:fs"
import path from "node:path"
import { fileURLToPath } from "node:url"
import { Command } from "commander"
import { writeFileAtomically } from "../image/cache.ts"
import { fetchDebianFiles } from "../image/debian.ts"
import { buildContainerImage, getImageName, supportedImagePlatforms } from "../image/image.ts"
import { isQualifiedImageRepository, placeholderImageRepository } from "../image/repository.ts"
import { buildChartArchive, buildCliNpmPackage, renderManifests, readPackageJson } from "./files.ts"
import { buildSbom } from "./sbom.ts"

// The entry point of `npm run release`.
const project = fileURLToPath(new URL("../..", import.meta.url)).replace(/\/$/, "")
const { version } = readPackageJson(project)
const command = new Command("npm run release --")
  .description(`Build all files of release ${version}`)
  .option("--output <directory>", "output directory; other files in it are kept", "dist")
  .option("--repository <name>", "image repository for the chart and the manifests", placeholderImageRepository)
  .showHelpAfterError()
  .parse()
const { output, repository } = command.opts<{ output: string; repository: string }>()

if (!isQualifiedImageRepository(repository)) {
  command.error(
    `--repository ${repository} must be a lowercase registry host and path without a tag, as in registry.example/troupe.`,
  )
}
try {
  fs.mkdirSync(output, { recursive: true })
} catch (error) {
  command.error(`--output ${output} cannot be used as a directory (${(error as NodeJS.ErrnoException).code}).`)
}

const image = `troupe-${version}-image.tar`
await buildContainerImage(path.join(output, image), supportedImagePlatforms, getImageName(repository))
const debian = [...(await fetchDebianFiles("amd64")), ...(await fetchDebianFiles("arm64"))]
const files = {
  [`troupe-${version}.tgz`]: await buildChartArchive(project, repository),
  [`troupe-${version}.yaml`]: renderManifests(project, repository),
  [`troupe-${version}-fence-dead-nodes.yaml`]: fs.readFileSync(path.join(project, "deploy/fence-dead-nodes.yaml")),
  [`troupe-command-${version}.tgz`]: await buildCliNpmPackage(project),
  [`troupe-${version}.cdx.json`]: buildSbom(project, debian),
}
for (const [name, content] of Object.entries(files)) writeFileAtomically(path.join(output, name), Buffer.from(content))

const checksums = [image, ...Object.keys(files)]
  .sort()
  .map((name) => `${hash("sha256", fs.readFileSync(path.join(output, name)))}  ${name}\n`)
  .join("")
writeFileAtomically(path.join(output, "SHA256SUMS"), Buffer.from(checksums))
process.stdout.write(checksums)
if (repository === placeholderImageRepository) {
  console.error(`Nodes cannot pull ${getImageName()}. Import ${image} on each node, or set --repository.`)
}
