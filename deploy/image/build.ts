import fs from "node:fs"
import { Command } from "commander"
import { hasDebianApt } from "./debian.ts"
import { buildImage, getImageName, unpackImage } from "./image.ts"
import type { Platform } from "./oci.ts"
import { formatDockerHint, formatPlatforms, platformOption } from "./options.ts"

// The entry point of `npm run image`.
const {
  platform: wanted,
  output,
  unpack,
} = new Command("npm run image --")
  .description(`Build the image ${getImageName()} as an OCI archive`)
  .addOption(platformOption)
  .option("--output <file>", "path of the archive", "troupe-image.tar")
  .option("--unpack <directory>", "write the layers of one platform into folders instead, as the Dockerfile does")
  .showHelpAfterError()
  .parse()
  .opts<{ platform: readonly Platform[]; output: string; unpack?: string }>()

// Accept only a regular file. The finished archive is renamed to the output path, which would replace a device such as /dev/null
// or a link such as /dev/stdout.
if (fs.lstatSync(output, { throwIfNoEntry: false })?.isFile() === false) {
  console.error(`--output ${output} exists and is not a regular file.`)
  process.exit(1)
}
if (!hasDebianApt()) {
  console.error(formatDockerHint(getImageName(), wanted))
  process.exit(1)
}

if (unpack === undefined) {
  const { name, digest, file } = await buildImage(output, wanted)
  const size = `${(fs.statSync(file).size / 1e6).toFixed(1)} MB`
  console.log(`${name}@${digest}\n${file}: ${size}, for ${formatPlatforms(wanted)}`)
} else if (wanted[0] !== undefined && wanted.length === 1) {
  await unpackImage(unpack, wanted[0])
} else {
  console.error("--unpack needs --platform with one platform.")
  process.exit(1)
}
