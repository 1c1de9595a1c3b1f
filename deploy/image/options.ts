import { InvalidArgumentError, Option } from "commander"
import { platforms } from "./image.ts"
import type { Platform } from "./oci.ts"

/** Formats platforms as `--platform` takes them: `linux/amd64,linux/arm64`. */
export const formatPlatforms = (list: readonly Platform[]): string =>
  list.map(({ os, architecture }) => `${os}/${architecture}`).join(",")

/** The option `--platform` of `npm run image` and `npm run release`. Its value is a list of `Platform`. */
export const platformOption = new Option("--platform <list>", "comma-separated platforms of the nodes")
  .default(platforms, formatPlatforms(platforms))
  .argParser((text) => {
    const names = new Set(text.split(",").map((name) => name.trim()))
    const wanted = platforms.filter((platform) => names.has(formatPlatforms([platform])))
    if (wanted.length < names.size) throw new InvalidArgumentError(`Available: ${formatPlatforms(platforms)}.`)
    return wanted
  })

/** Says in one line how to build the image on a system other than Debian. */
export function formatDockerHint(imageName: string, wanted: readonly Platform[]): string {
  // Docker's classic image store holds only one platform.
  const flag = wanted.length === 1 ? ` --platform ${formatPlatforms(wanted)}` : ""
  return `The image was not built, because that needs Debian's apt. Run: docker build${flag} --tag ${imageName} .`
}
