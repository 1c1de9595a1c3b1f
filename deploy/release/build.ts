import { hash } from "node:crypto"
import fs from "node:fs"
import path from "node:path"
import { fileURLToPath } from "node:url"
import { Command } from "commander"
import { writeAtomically } from "../image/cache.ts"
import { fetchDebianFiles } from "../image/debian.ts"
import { buildImage, getImageName, platforms } from "../image/image.ts"
import { isQualifiedRepository, placeholderRepository } from "../image/repository.ts"
import { buildChartArchive, buildCommandArchive, renderManifests, readPackageJson } from "./files.ts"
import { buildSbom } from "./sbom.ts"

// The entry point of `npm run release`.
const project = fileURLToPath(new URL("../..", import.meta.url)).replace(/\/$/, "")
const { version } = readPackageJson(project)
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

// Standard output has the checksums alone.
const showStep = (step: string) => console.error(`[${Math.round(process.uptime())} s] ${step} …`)
const image = `troupe-${version}-image.tar`
await buildImage(path.join(output, image), platforms, getImageName(repository), showStep)
showStep("Packing the chart, the manifests, the command and the SBOM")
const debian = [...(await fetchDebianFiles("amd64")), ...(await fetchDebianFiles("arm64"))]
const files = {
  [`troupe-${version}.tgz`]: await buildChartArchive(project, repository),
  [`troupe-${version}.yaml`]: renderManifests(project, repository),
  [`troupe-${version}-address-sources.yaml`]: fs.readFileSync(path.join(project, "deploy/address-sources.yaml")),
  [`troupe-${version}-fence-dead-nodes.yaml`]: fs.readFileSync(path.join(project, "deploy/fence-dead-nodes.yaml")),
  [`troupe-command-${version}.tgz`]: await buildCommandArchive(project),
  [`troupe-${version}.cdx.json`]: buildSbom(project, debian),
}
for (const [name, content] of Object.entries(files)) writeAtomically(path.join(output, name), Buffer.from(content))

const checksums = [image, ...Object.keys(files)]
  .sort()
  .map((name) => `${hash("sha256", fs.readFileSync(path.join(output, name)))}  ${name}\n`)
  .join("")
writeAtomically(path.join(output, "SHA256SUMS"), Buffer.from(checksums))
process.stdout.write(checksums)
if (repository === placeholderRepository) {
  console.error(`Nodes cannot pull ${getImageName()}. Import ${image} on each node, or set --repository.`)
}
