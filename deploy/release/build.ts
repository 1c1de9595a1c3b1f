import fs from "node:fs"
import path from "node:path"
import { fileURLToPath } from "node:url"
import { Command } from "commander"
import { digestOf, writeAtomically } from "../image/cache.ts"
import { debianFiles } from "../image/debian.ts"
import { buildImage, imageName, platforms } from "../image/image.ts"
import { isQualifiedRepository, placeholderRepository } from "../image/repository.ts"
import { chartArchive, commandArchive, manifests, packageOf } from "./files.ts"
import { billOfMaterials } from "./sbom.ts"

// The entry point of `npm run release`.
const project = fileURLToPath(new URL("../..", import.meta.url)).replace(/\/$/, "")
const { version } = packageOf(project)
const command = new Command("npm run release --")
  .description(`Build all files of release ${version}`)
  .option("--output <directory>", "output directory; other files in it are kept", "dist")
  .option("--repository <name>", "image repository for the chart and the manifests", placeholderRepository)
  .showHelpAfterError()
  .parse()
const { output, repository } = command.opts<{ output: string; repository: string }>()

if (!isQualifiedRepository(repository)) {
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
await buildImage(path.join(output, image), platforms, imageName(repository))
const debian = [...(await debianFiles("amd64")), ...(await debianFiles("arm64"))]
const files = {
  [`troupe-${version}.tgz`]: await chartArchive(project, repository),
  [`troupe-${version}.yaml`]: manifests(project, repository),
  [`troupe-${version}-fence-dead-nodes.yaml`]: fs.readFileSync(path.join(project, "deploy/fence-dead-nodes.yaml")),
  [`troupe-command-${version}.tgz`]: await commandArchive(project),
  [`troupe-${version}.cdx.json`]: billOfMaterials(project, debian),
}
for (const [name, content] of Object.entries(files)) writeAtomically(path.join(output, name), Buffer.from(content))

const checksums = [image, ...Object.keys(files)]
  .sort()
  .map((name) => `${digestOf("sha256", fs.readFileSync(path.join(output, name)))}  ${name}\n`)
  .join("")
writeAtomically(path.join(output, "SHA256SUMS"), Buffer.from(checksums))
process.stdout.write(checksums)
if (repository === placeholderRepository) {
  console.error(`Nodes cannot pull ${imageName()}. Import ${image} on each node, or set --repository.`)
}
