import { hash } from "node:crypto"
import fs from "node:fs"
import path from "node:path"
import { fileURLToPath } from "node:url"
import { Command } from "commander"
import { writeAtomically } from "../image/cache.ts"
import { hasDebianApt } from "../image/debian.ts"
import { buildImage, getImageName } from "../image/image.ts"
import type { Platform } from "../image/oci.ts"
import { formatDockerHint, platformOption } from "../image/options.ts"
import { bundleProgram } from "../image/program.ts"
import { isQualifiedRepository } from "../image/repository.ts"
import { buildSbom } from "../image/sbom.ts"
import { buildChartArchive, chartNames, packCommand, renderManifests } from "./files.ts"
import { placeholderImage, release } from "../../common/release.ts"

interface Options {
  readonly output: string
  readonly repository: string
  readonly platform: readonly Platform[]
}

// The entry point of `npm run release`.
const project = fileURLToPath(new URL("../..", import.meta.url)).replace(/\/$/, "")
const { version } = release
const command = new Command("npm run release --")
  .description(`Build the files of release ${version}. The image is built only on Debian.`)
  .option("--output <directory>", "output directory; other files in it are kept", "dist")
  .option("--repository <name>", "image repository for the chart and the manifests", release.image)
  .addOption(platformOption)
  .showHelpAfterError()
  .parse()
const { output, repository, platform: platforms } = command.opts<Options>()

if (!isQualifiedRepository(repository)) {
  command.error(
    `--repository ${repository} must be a lowercase registry host and path without a tag, as in registry.example/troupe.`,
  )
}
if (!fs.readFileSync(path.join(project, "deploy/speaker.yaml"), "utf8").includes(`image: ${release.image}\n`))
  command.error("The generated files do not have the repository of package.json. Run: npm run generate")
try {
  fs.mkdirSync(output, { recursive: true })
} catch (error) {
  command.error(`--output ${output} cannot be used as a directory (${(error as NodeJS.ErrnoException).code}).`)
}

// Standard output has the checksums alone.
const showStep = (step: string) => console.error(`[${Math.round(process.uptime())} s] ${step} …`)
const written: string[] = []
function write(name: string, content: string | Buffer): void {
  writeAtomically(path.join(output, name), Buffer.from(content))
  written.push(name)
}

// These files come first, because they need no download.
showStep("Packing the chart and the manifests")
for (const name of chartNames) write(`${name}-${version}.tgz`, await buildChartArchive(project, repository, name))
write(`troupe-${version}.yaml`, renderManifests(project, repository))
for (const name of ["address-sources.yaml", "connection-draining.yaml", "fence-dead-nodes.yaml", "from-frr-k8s.yaml"]) {
  write(`troupe-${version}-${name}`, fs.readFileSync(path.join(project, "deploy", name)))
}
showStep("Bundling the program")
const bundle = await bundleProgram(project)
write(`troupe-command-${version}.tgz`, packCommand(project))

const image = `troupe-${version}-image.tar`
const hasImage = hasDebianApt()
const imageOptions = { name: getImageName(repository), bundle, onStep: showStep }
const built = hasImage ? await buildImage(path.join(output, image), platforms, imageOptions) : undefined
if (hasImage) written.push(image)
write(`troupe-${version}.cdx.json`, built?.sbom ?? buildSbom(bundle))

const checksums = written
  .sort()
  .map((name) => `${hash("sha256", fs.readFileSync(path.join(output, name)))}  ${name}\n`)
  .join("")
writeAtomically(path.join(output, "SHA256SUMS"), Buffer.from(checksums))
process.stdout.write(checksums)
if (!hasImage) {
  console.error(formatDockerHint(getImageName(repository), platforms))
} else if (repository === placeholderImage) {
  console.error(`Nodes cannot pull ${getImageName()}. Import ${image} on each node, or set --repository.`)
}
