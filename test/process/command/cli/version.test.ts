import { execFile } from "node:child_process"
import fs from "node:fs"
import path from "node:path"
import { fileURLToPath } from "node:url"
import { promisify } from "node:util"
import test from "ava"
import { describeProgress } from "../../../../command/cli/commands/version.ts"
import { readCommit } from "../../../../common/commit.ts"
import { release } from "../../../../common/release.ts"
import { temporaryDirectory } from "../../../support/kubernetes/client/fake-api.ts"

const main = fileURLToPath(new URL("../../../../command/cli/main.ts", import.meta.url))

test("the command prints its own version although it cannot choose a cluster", async (t) => {
  const env = { ...process.env, KUBECONFIG: "", HOME: temporaryDirectory() }
  const [code, stdout, stderr] = await new Promise<unknown[]>((resolve) =>
    execFile(process.execPath, [main, "version", "--lab=missing"], { env }, (error, ...output) =>
      resolve([error?.code, ...output]),
    ),
  )
  t.is(code, 1)
  t.is(String(stdout).split(/\s+/, 2).join(" "), `troupe ${release.version}`)
  t.regex(String(stderr), /lab not found/)
})

test("an upgrade's progress counts the daemons of the highest version", (t) => {
  const runs = (component: string, version: string, count: number, commit?: string) => ({
    component,
    version,
    commit,
    locations: Array.from({ length: count }, String),
  })
  const controllers = runs("controller", "0.10.0", 2, "abc")
  t.is(describeProgress([controllers, runs("speaker", "0.10.0", 3, "abc")]), undefined)
  t.is(
    describeProgress([controllers, runs("speaker", "0.9.0", 3), runs("speaker", "0.10.0", 1, "abc")]),
    "An upgrade or a rollback is not complete: 2 of 2 controllers and 1 of 4 speakers run 0.10.0 (abc).",
  )
})

test("the commit is that of a branch, a packed branch or a detached head", (t) => {
  const project = temporaryDirectory()
  const write = (name: string, text: string) => {
    const file = path.join(project, ".git", name)
    fs.mkdirSync(path.dirname(file), { recursive: true })
    fs.writeFileSync(file, `${text}\n`)
    return readCommit(project)
  }
  t.is(readCommit(project), undefined)
  t.is(write("HEAD", "ref: refs/heads/main"), undefined)
  t.is(write("packed-refs", `${"1".repeat(40)} refs/heads/old/main\n${"2".repeat(40)} refs/heads/main`), "222222222")
  t.is(write("refs/heads/main", "3".repeat(40)), "333333333")
  t.is(write("HEAD", "4".repeat(40)), "444444444")
})

test("the help, a completion and the client's version load nothing that talks to a cluster", async (t) => {
  const hook = `import { registerHooks } from "node:module"
    registerHooks({ load: (url, context, next) => (console.error(url), next(url, context)) })`
  for (const args of [["--help"], ["__complete", "sta"], ["version", "--client"]]) {
    const flags = ["--import", `data:text/javascript,${encodeURIComponent(hook)}`, "bin/troupe.mjs"]
    const { stderr } = await promisify(execFile)(process.execPath, [...flags, ...args])
    t.regex(stderr, /command\/cli\/run\.ts/, "the launcher has not started a second Node")
    t.notRegex(stderr, /\/(kubernetes|protocols|decisions)\/\S+\.ts|node_modules\/yaml/, args[0])
  }
})
