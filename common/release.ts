import pkg from "../package.json" with { type: "json" }
import { UserError } from "./user-error.ts"

/** The default image of a checkout. The domain `.invalid` never resolves (RFC 6761 §6.4), so no node can pull an untrusted image. */
export const placeholderImage = "troupe.invalid/troupe"

/** Where users find one version. The locations are those to which `.github/workflows/release.yml` publishes. */
export interface Release {
  readonly version: string
  /** `OWNER/NAME` on GitHub. Absent until the owner sets it. The locations are then relative to a checkout or a download. */
  readonly repository?: string
  /** The image's repository, without a tag. */
  readonly image: string
  /** The chart, as Helm's commands take it. */
  readonly chart: string
  /** The prefix of a release file's name. */
  readonly files: string
  /** The prefix of a path in the repository. */
  readonly sources: string
}

/**
 * Derives the locations from the fields of package.json.
 * @throws {UserError} if `setting` is neither empty nor a repository on GitHub.
 */
export function locateRelease(setting: string, version: string): Release {
  if (setting === "")
    return { version, image: placeholderImage, chart: `troupe-${version}.tgz`, files: "", sources: "" }
  const [, owner, name] = /^(?:github:|https:\/\/github\.com\/)?([\w-]+)\/([\w.-]+?)(?:\.git)?\/?$/.exec(setting) ?? []
  if (owner === undefined) throw new UserError(`package.json: "repository" must be github:OWNER/NAME, not ${setting}.`)
  const repository = `${owner}/${name}`
  return {
    version,
    repository,
    image: `ghcr.io/${repository.toLowerCase()}`,
    chart: `oci://ghcr.io/${owner.toLowerCase()}/charts/troupe --version ${version}`,
    files: `https://github.com/${repository}/releases/download/v${version}/`,
    sources: `https://github.com/${repository}/blob/v${version}/`,
  }
}

/** This version's locations. */
export const release = locateRelease(pkg.repository, pkg.version)

/** Turns the path of a page, such as `docs/guides/bgp.md`, into a link that opens without a checkout. */
export const linkPage = (path: string): string => release.sources + path
