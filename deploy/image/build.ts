import fs from "node:fs"
import { Command } from "commander"
import { buildImage, getImageName, platforms } from "./image.ts"

// The entry point of `npm run image`.
const { platform, output } = new Command("npm run image --")
  .description(`Build the image ${getImageName()} as an OCI archive`)
  .option("--platform <list>", "comma-separated target platforms", platforms.map(formatPlatform).join(","))
  .option("--output <file>", "path of the archive", "troupe-image.tar")
  .showHelpAfterError()
  .parse()
  .opts<{ platform: string; output: string }>()

function formatPlatform({ os, architecture }: (typeof platforms)[number]): string {
  return `${os}/${architecture}`
}

const wanted = platform.split(",").map((name) => {
  const found = platforms.find((known) => formatPlatform(known) === name.trim())
  if (found) return found
  process.stderr.write(`Unknown platform "${name}". Available: ${platforms.map(formatPlatform).join(", ")}.\n`)
  process.exit(1)
})

// Accept only a regular file. The finished archive is renamed to the output path, which would replace a device such as /dev/null
// or a link such as /dev/stdout.
if (fs.lstatSync(output, { throwIfNoEntry: false })?.isFile() === false) {
  console.error(`--output ${output} exists and is not a regular file.`)
  process.exit(1)
}

const { name, digest, file } = await buildImage(output, wanted)
console.log(
  `${name}@${digest}\n${file}: ${(fs.statSync(file).size / 1e6).toFixed(1)} MB, for ${wanted.map(formatPlatform).join(", ")}`,
)
