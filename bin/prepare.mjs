// npm runs this before it packs the project: for `npm pack`, for a release, and for an installation from a Git URL.
// It also runs it after `npm ci`, `npm install` and `npm link` in a checkout, which needs no bundle.
import { execFileSync, execSync } from "node:child_process"
import { existsSync, realpathSync } from "node:fs"
import path from "node:path"

const { npm_command: command, INIT_CWD: startedIn = "." } = process.env
const isInCheckout = `${realpathSync(startedIn)}${path.sep}`.startsWith(`${process.cwd()}${path.sep}`)

if (command === "pack" || !isInCheckout) {
  // Standard output is npm's own, as for `npm pack --json`.
  const stdio = ["ignore", 2, 2]
  if (!existsSync("node_modules/esbuild"))
    execSync("npm ci --global=false --include=dev --include=optional --ignore-scripts --dry-run=false", { stdio })
  execFileSync(process.execPath, ["bin/with-node.mjs", "deploy/release/package.ts"], { stdio })
}
