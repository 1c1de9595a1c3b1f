// A copy of the checkout in which the owner has named the repository and set a version, as deploy/release/README.md tells.
import { spawn } from "node:child_process"
import { once } from "node:events"
import fs from "node:fs"
import os from "node:os"
import { locateRelease } from "../../../common/release.ts"
import { findCommands } from "./commands.ts"

/** The version differs from the checkout's, and is long, so that no test may depend on it. */
export const named = locateRelease("github:Some-Owner/lb", "10.20.0-rc.1")

/** Runs a shell script, and shows its output. Rejects if a command fails. */
export async function runScript(script: string, cwd: string, env = process.env): Promise<void> {
  const [code] = await once(spawn("bash", ["-exo", "pipefail", "-c", script], { cwd, env, stdio: "inherit" }), "close")
  if (code !== 0) throw new Error(`This ended with ${code}: ${script}`)
}

/** Returns a temporary folder with the copy in `copy`, and its release in `files`. It is removed when the process exits. */
export async function createNamedCopy(): Promise<string> {
  const work = fs.mkdtempSync(`${os.tmpdir()}/troupe-release-`)
  process.on("exit", () => fs.rmSync(work, { recursive: true }))
  const copy = `${work}/copy`
  await runScript(`mkdir ${copy}; git ls-files -z | xargs -0 cp --parents -t ${copy}; cp -aH node_modules ${copy}`, ".")
  await runScript(`npm pkg set repository=github:${named.repository}`, copy)
  await runScript(`npm version ${named.version} --no-git-tag-version; npm run generate`, copy)
  await runScript("npm run release -- --output ../files --platform linux/amd64", copy)
  return work
}

/** Lists the commands that match `start` in the pages of the copy, each once. */
export function findInCopy(work: string, start: RegExp): readonly string[] {
  const pages = fs.globSync(["README.md", "docs/**/*.md"].map((pattern) => `${work}/copy/${pattern}`))
  return [...new Set(pages.flatMap((page) => findCommands(fs.readFileSync(page, "utf8"), start)))]
}

/** Lists the commands with which the pages install the `troupe` command. They write to `work` in place of the home folder. */
export const findInstalls = (work: string): readonly string[] =>
  findInCopy(work, /npm install (?=--prefix|--global)/).map((command) => command.replace(" ~/", ` ${work}/`))
