import { execFile, spawnSync } from "node:child_process"
import fs from "node:fs"
import path from "node:path"
import { fileURLToPath } from "node:url"
import { promisify } from "node:util"
import test from "ava"
import { parseAllDocuments } from "yaml"
import { chartArchive, commandArchive, manifests, packageOf } from "../../../deploy/release/files.ts"
import { temporaryDirectory } from "../../support/kubernetes/client/fake-api.ts"
import { requires } from "../../support/requires.ts"

const project = fileURLToPath(new URL("../../..", import.meta.url)).replace(/\/$/, "")
const { version } = packageOf(project)

const unpack = async (archive: Buffer, directory: string): Promise<void> => {
  const file = path.join(temporaryDirectory(), "archive.tgz")
  fs.writeFileSync(file, archive)
  fs.mkdirSync(directory, { recursive: true })
  await promisify(execFile)("tar", ["xzf", file, "-C", directory])
}

const objectsIn = (text: string): readonly string[] =>
  parseAllDocuments(text)
    .map((document) => JSON.stringify(sorted(document.toJS())))
    .sort()

const sorted = (value: unknown): unknown =>
  Array.isArray(value)
    ? value.map(sorted)
    : typeof value === "object" && value !== null
      ? Object.fromEntries(
          Object.entries(value)
            .sort(([a], [b]) => (a < b ? -1 : 1))
            .map(([key, one]) => [key, sorted(one)]),
        )
      : value

const kustomize = spawnSync("kubectl", ["kustomize", path.join(project, "deploy")], { encoding: "utf8" })
const withKubectl = requires("kubectl")

withKubectl("the manifests in one file are what `kubectl apply -k deploy` applies", (t) => {
  const text = manifests(project)
  t.deepEqual(objectsIn(text), objectsIn(kustomize.stdout))
  t.is(text.split(`image: troupe.invalid/troupe:${version}\n`).length, 3)
})

test("the chart's archive has the version of the package, and the same bytes each time", async (t) => {
  const archive = await chartArchive(project)
  t.deepEqual(await chartArchive(project), archive)
  const directory = temporaryDirectory()
  await unpack(archive, directory)
  const chart = fs.readFileSync(path.join(directory, "troupe/Chart.yaml"), "utf8")
  t.regex(chart, new RegExp(`^version: ${version}$`, "m"))
})

test("the command runs where npm installs it, from any directory", async (t) => {
  const directory = temporaryDirectory()
  const home = path.join(directory, "lib/node_modules/troupe")
  await unpack(await commandArchive(project), path.join(directory, "unpacked"))
  fs.mkdirSync(path.dirname(home), { recursive: true })
  fs.renameSync(path.join(directory, "unpacked/package"), home)
  const run = (program: string, ...args: readonly string[]) =>
    promisify(execFile)(process.execPath, [path.join(home, "bin", program), ...args], { cwd: "/" })
  t.is((await run("troupe.mjs", "version", "--client")).stdout, `troupe  ${version}\n`)
  t.is((await run("kubectl_complete-troupe.mjs", "sta")).stdout, "status\n")
})
