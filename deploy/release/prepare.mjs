// npm runs this before it packs the project: for `npm pack`, for a release, and for an installation from a Git URL.
// It also runs it after `npm ci` in a checkout, and when it links a folder. Neither needs a new bundle.
// The package has this file too, and Node runs no TypeScript under node_modules.
import { execFileSync, execSync } from "node:child_process"
import fs from "node:fs"
import path from "node:path"

const { npm_command: command, npm_config_cache: cache, npm_package_name: name, INIT_CWD: startedIn } = process.env
const project = fs.realpathSync(".")
// npm clones into its cache. There it first installs the dependencies with a second npm, which starts in the clone.
const isClone = cache !== undefined && fs.existsSync(cache) && project.startsWith(fs.realpathSync(cache) + path.sep)
// Standard output is npm's own, as for `npm pack --json`.
const stdio = ["ignore", 2, 2]

if (isClone ? fs.realpathSync(startedIn) !== project : command === "pack" && fs.existsSync("lab")) {
  const emptied = isClone ? unlinkClone() : undefined
  if (!fs.existsSync("node_modules/esbuild/package.json"))
    execSync("npm ci --global=false --include=dev --include=optional --ignore-scripts --dry-run=false", { stdio })
  execFileSync(process.execPath, ["deploy/release/package.ts"], { stdio })
  if (emptied !== undefined) copyDependencies(emptied)
}

/**
 * With `--global`, the second npm inherits that flag. It installs no dependency then, but replaces the half-filled package by a
 * link to the clone, which is about to be deleted. Returns the package's folder if that has happened.
 */
function unlinkClone() {
  const folder = path.join(execSync("npm root --global", { encoding: "utf8" }).trim(), name)
  if (!fs.existsSync(folder) || fs.realpathSync(folder) !== project) return undefined
  fs.unlinkSync(folder)
  fs.mkdirSync(folder, { recursive: true })
  return folder
}

function copyDependencies(folder) {
  const { packages } = JSON.parse(fs.readFileSync("package-lock.json", "utf8"))
  for (const [location, { dev }] of Object.entries(packages))
    if (location !== "" && !dev && fs.existsSync(location))
      fs.cpSync(location, path.join(folder, location), { recursive: true })
}
