import { execFileSync } from "node:child_process"
import fs from "node:fs"
import path from "node:path"
import { getCacheDirectory } from "../../../deploy/image/cache.ts"
import { getImageName } from "../../../deploy/image/image.ts"
import { getHostPlatform } from "../../dev-cluster/images.ts"

const baseImage = "localhost/troupe-test-node"

function run(command: string, ...args: readonly string[]): void {
  execFileSync(command, args, { stdio: "inherit" })
}

/** Builds a substitute for Node's official image, so that no registry is needed: a minimal Debian with our Node and npm. */
function buildBaseImage(): void {
  const root = path.join(getCacheDirectory(), "bookworm")
  if (!fs.existsSync(root)) {
    fs.rmSync(`${root}.partial`, { recursive: true, force: true })
    // An interrupted debootstrap would leave its mounts behind.
    run("unshare", "--mount", "debootstrap", "--variant=minbase", "--include=libatomic1", "bookworm", `${root}.partial`)
    fs.renameSync(`${root}.partial`, root)
  }
  const npm = fs.realpathSync(execFileSync("sh", ["-c", "command -v npm"], { encoding: "utf8" }).trim())
  fs.cpSync(process.execPath, `${root}/usr/local/bin/node`)
  fs.cpSync(path.resolve(npm, "../.."), `${root}/usr/local/lib/node_modules/npm`, { recursive: true })
  // npm trusts what this machine trusts, which matters behind a proxy.
  fs.cpSync("/etc/ssl/certs/ca-certificates.crt", `${root}/usr/local/etc/ca.crt`, { dereference: true })
  fs.writeFileSync(`${root}/usr/local/etc/npmrc`, "cafile=/usr/local/etc/ca.crt\n")
  run("ln", "-sf", "../lib/node_modules/npm/bin/npm-cli.js", `${root}/usr/local/bin/npm`)
  // debootstrap leaves out the source of Debian's security updates, which Node's image and this machine have.
  fs.rmSync(`${root}/etc/apt/sources.list`, { force: true })
  for (const file of fs.globSync("/etc/apt/{sources.list,sources.list.d/debian.sources}"))
    fs.cpSync(file, `${root}${file}`)
  fs.rmSync(`${root}/var/cache/apt`, { recursive: true, force: true })
  fs.writeFileSync(`${root}.Dockerfile`, "FROM scratch\nCOPY . /\n")
  run("buildah", "build", `--file=${root}.Dockerfile`, `--tag=${baseImage}`, root)
}

/**
 * Runs a `docker build …` command line with buildah, and saves the chart's default image to `archive` as `docker save` does.
 * @throws {Error} if the build fails, or if it gives the image another name.
 */
export function buildDockerfile(commandLine: string, archive: string): void {
  const args = commandLine.split(/\s+/).slice(2)
  buildBaseImage()
  // Debian's buildah does not set this variable, and rejects the Dockerfile's default.
  args.unshift(`--build-arg=BUILDPLATFORM=linux/${getHostPlatform().architecture}`)
  run("buildah", "build", "--isolation=chroot", "--pull-never", `--from=${baseImage}`, ...args)
  run("buildah", "push", getImageName(), `docker-archive:${archive}:${getImageName()}`)
  run("buildah", "rmi", getImageName(), baseImage)
}
