// Installs the working tree as a newcomer does, outside the checkout. Needs a registry of npm.
import { execFile, spawn } from "node:child_process"
import { once } from "node:events"
import fs from "node:fs"
import path from "node:path"
import { promisify } from "node:util"
import type { ExecutionContext } from "ava"
import { getLabDirectory, getLabNamespace } from "../../../command/admin/connect/local-labs.ts"
import { runProgram } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { temporaryDirectory } from "../../support/kubernetes/client/fake-api.ts"
import { labTest, leftovers } from "../../support/lab/support.ts"

const test = labTest("git", "npm", "kubectl")
const work = temporaryDirectory()

// The user has the machine's own Node, and none of the settings of `npm test`.
const inherited = Object.entries(process.env).filter(([name]) => !/^(npm_|TROUPE_|NODE_COMPILE|INIT_CWD)/.test(name))
const folders = (process.env["PATH"] ?? "").split(":").filter((folder) => !folder.includes("node_modules"))
const env = { ...Object.fromEntries(inherited), PATH: folders.join(":") }

const type = async (script: string, cwd = work) =>
  (await promisify(execFile)("bash", ["-eo", "pipefail", "-c", script], { cwd, env })).stdout

let source: Promise<unknown> | undefined
/** Commits the working tree to the repository `source`. */
const createSource = () =>
  (source ??= type(
    `mkdir ${work}/source
    git ls-files -zco --exclude-standard | tar --null --ignore-failed-read -cT - | tar -xC ${work}/source
    cd ${work}/source; git init -q; git add .; git -c user.name=test -c user.email=test@example.org commit -qm all`,
    ".",
  ))

/** Starts the lab, and uses a Service, the dashboard, kubectl and the subcommands that start programs of their own. */
async function tryLab(t: ExecutionContext, troupe: string, name: string): Promise<void> {
  const lab = spawn(troupe, ["lab", "--name", name, "--nodes=2", "--network=real"], { cwd: work, env })
  const ended = once(lab, "close")
  let out = ""
  for (const stream of [lab.stdout, lab.stderr]) stream.on("data", (text: Buffer) => (out += text.toString()))
  try {
    const curl = [
      "netns",
      "exec",
      getLabNamespace(name, "client"),
      "curl",
      "-sm2",
      "--noproxy",
      "*",
      "http://192.0.2.200/",
    ]
    await pollUntil("waiting for the Service", 120_000, async () => {
      if (lab.exitCode !== null) throw new Error(out)
      return /^node-\d answers at/.test((await runProgram("ip", curl)).out)
    })
    const [, url = ""] = /Web page: (\S+)/.exec(out) ?? []
    t.regex(await (await fetch(url)).text(), /<title>Troupe/)

    const kubeconfig = `--kubeconfig=${getLabDirectory(name)}/kubeconfig`
    // kubectl sends this as Protobuf, whose schemas are a file of the package.
    t.regex(await type(`kubectl ${kubeconfig} create namespace shop`), /created/)
    t.regex(await type(`${troupe} diagnose 192.0.2.200 --lab ${name} || true`), /lab's client/)
  } finally {
    lab.kill("SIGINT")
    await ended
  }
  t.deepEqual(leftovers(name), [])
}

const listFiles = (folder: string) =>
  type("find . -name node_modules -prune -o -type f -print0 | sort -z | xargs -0 sha256sum", folder)

test("the result of `npm pack` runs in an empty project, and by npx", async (t) => {
  t.timeout(400_000)
  await createSource()
  await type(`git clone -q source clone; cp -a '${fs.realpathSync("node_modules")}' clone/; cd clone; npm pack`)
  await type("mv clone/*.tgz troupe.tgz; rm -r clone; mkdir project")
  await type("npm init -y; npm install --prefer-offline ../troupe.tgz", `${work}/project`)

  t.notRegex(await listFiles(`${work}/project/node_modules/troupe~command`), /\.ts$|test\//m)
  await tryLab(t, `${work}/project/node_modules/.bin/troupe`, `packed${process.pid}`)
  const example = path.resolve("examples/layer2.yaml")
  t.regex(await type(`npx --yes --cache=${work}/cache file:troupe.tgz config check -f '${example}'`), /valid/)
})

test("a global installation from a Git URL has the same files, and runs", async (t) => {
  t.timeout(400_000)
  await createSource()
  const install = `npm install --global --prefer-offline --allow-git=root --prefix=global git+file://${work}/source`
  t.notRegex(await type(`${install} 2>&1`), /TAR_ENTRY_ERROR|koffi/)

  const installed = await listFiles(`${work}/global/lib/node_modules/troupe~command`)
  t.is(installed, await listFiles(`${work}/project/node_modules/troupe~command`))
  await tryLab(t, `${work}/global/bin/troupe`, `cloned${process.pid}`)
})
