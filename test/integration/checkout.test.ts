import { execFileSync } from "node:child_process"
import fs from "node:fs"
import { temporaryDirectory } from "../support/kubernetes/client/fake-api.ts"
import { requires } from "../support/requires.ts"

const test = requires("git")

test("a checkout with core.autocrlf=true, as is usual on Windows, changes no source, script or image", (t) => {
  const directory = temporaryDirectory()
  const git = (...args: readonly string[]) =>
    execFileSync("git", ["-c", "core.autocrlf=true", `--git-dir=${directory}/git`, "--work-tree=.", ...args])
  const files = ["common/result.ts", ".ci/run", "deploy/speaker.yaml", "docs/images/dashboard-map.png"]

  git("init", "--quiet")
  git("add", ...files)
  git("checkout-index", "--all", `--prefix=${directory}/`)
  for (const file of files) t.true(fs.readFileSync(`${directory}/${file}`).equals(fs.readFileSync(file)), file)
})
