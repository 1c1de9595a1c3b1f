import { execFile, spawn, spawnSync } from "node:child_process"
import fs from "node:fs"
import path from "node:path"
import { text as readText } from "node:stream/consumers"
import { fileURLToPath } from "node:url"
import { promisify } from "node:util"
import test from "ava"
import { parseAllDocuments } from "yaml"
import { buildChartArchive, renderManifests } from "../../../deploy/release/files.ts"
import { addresses, namespace, pool, service, stage } from "../../support/controller/processes.ts"
import { kubeconfig, temporaryDirectory } from "../../support/kubernetes/client/fake-api.ts"
import { linux } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"
import { until } from "../../support/until.ts"
import { readCommit } from "../../../common/commit.ts"
import { release } from "../../../common/release.ts"

const project = fileURLToPath(new URL("../../..", import.meta.url)).replace(/\/$/, "")
const { version } = release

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
  const text = renderManifests(project)
  t.deepEqual(objectsIn(text), objectsIn(kustomize.stdout))
  t.is(text.split(`image: ${release.image}:${version}\n`).length, 3)
})

test("the chart's archive has the version of the package, and the same bytes each time", async (t) => {
  const archive = await buildChartArchive(project)
  t.deepEqual(await buildChartArchive(project), archive)
  const directory = temporaryDirectory()
  await unpack(archive, directory)
  const chart = fs.readFileSync(path.join(directory, "troupe/Chart.yaml"), "utf8")
  t.regex(chart, new RegExp(`^version: ${version}$`, "m"))
})

test("the chart under MetalLB's name differs in nothing else", async (t) => {
  const directory = temporaryDirectory()
  await unpack(await buildChartArchive(project), directory)
  await unpack(await buildChartArchive(project, undefined, "metallb"), directory)
  const { stdout } = spawnSync("diff", ["--recursive", "troupe", "metallb"], { cwd: directory, encoding: "utf8" })
  t.deepEqual(stdout.match(/^[<>].*|^Only.*/gm), ["< name: troupe", "> name: metallb"])
})

test("without apt, a release has all but the image, and its command runs where npm installs it", async (t) => {
  t.timeout(300_000)
  const [directory, output, programs] = [temporaryDirectory(), temporaryDirectory(), temporaryDirectory()]
  fs.symlinkSync(process.execPath, path.join(programs, "node"))
  await promisify(execFile)("sh", ["-c", 'ln -s "$(command -v npm)" "$(command -v sh)" .'], { cwd: programs })
  const flags = [`--output=${output}`, "--platform=linux/arm64", "--repository=registry.example/troupe"]
  const { stderr } = await promisify(execFile)("npm", ["run", "release", "--", ...flags], {
    env: { ...process.env, PATH: programs },
  })
  t.true(stderr.endsWith(`docker build --platform linux/arm64 --tag registry.example/troupe:${version} .\n`), stderr)
  const checked = await promisify(execFile)("sha256sum", ["--check", "SHA256SUMS"], { cwd: output })
  t.regex(checked.stdout, /^metallb-\S+\.tgz: OK\n(troupe-\S+\.(tgz|yaml|json): OK\n){8}$/)

  const packageDirectory = path.join(directory, "lib/node_modules/troupe")
  await unpack(fs.readFileSync(path.join(output, `troupe-command-${version}.tgz`)), path.join(directory, "unpacked"))
  fs.mkdirSync(path.dirname(packageDirectory), { recursive: true })
  fs.renameSync(path.join(directory, "unpacked/package"), packageDirectory)
  const run = (program: string, ...args: readonly string[]) =>
    promisify(execFile)(process.execPath, [path.join(packageDirectory, "bin", program), ...args], { cwd: "/" })
  const commit = readCommit(project)
  t.is((await run("troupe.mjs", "version", "--client")).stdout, `troupe  ${version}${commit ? ` (${commit})` : ""}\n`)
  t.is((await run("kubectl_complete-troupe.mjs", "sta")).stdout, "status\n")
  t.regex((await run("troupe.mjs", "lab", "--help")).stdout, /^Usage: troupe lab/)
  const licenses = fs.readFileSync(path.join(packageDirectory, "app/THIRD-PARTY-LICENSES.txt"), "utf8")
  for (const name of ["commander", "nact", "preact", "re2js", "pprof-format", "@kubernetes/client-node"]) {
    t.regex(licenses, new RegExp(`^${name} \\d.*\\n-+\\n\\s*[^\\s-]`, "m"))
  }
})

requires(linux)("the bundled controller assigns an address, and its log names the source of each line", async (t) => {
  const root = process.env["TROUPE_BUNDLE"] ?? path.join(temporaryDirectory(), "root")
  await promisify(execFile)(process.execPath, ["test/support/bundled/write.ts", root])
  const scripts = fs.globSync(`${root}/app/*.mjs`).map((file) => fs.readFileSync(file, "utf8"))
  t.false(
    scripts.some((text) => /startTestLab|startEmbeddedApi/.test(text)),
    "the image holds no lab",
  )
  const { api, close } = await stage()
  t.teardown(close)
  api.objects.put(pool("p", "10.0.0.0/24"))
  api.objects.put(service("a"))
  const config = path.join(temporaryDirectory(), "kubeconfig")
  fs.writeFileSync(config, kubeconfig(api.url))
  const flags = [
    `--kubeconfig=${config}`,
    `--namespace=${namespace}`,
    "--port=0",
    "--health-probe-port=0",
    "--webhook-mode=disabled",
  ]
  const controller = spawn(process.execPath, [path.join(root, "app/main.mjs"), "controller", ...flags])
  t.teardown(() => controller.kill("SIGKILL"))
  const log = readText(controller.stdout)
  await until(() => addresses(api).get("a") === "10.0.0.0")
  controller.kill()

  const lines = (await log).trim().split("\n")
  t.true(lines.length > 2)
  for (const line of lines) {
    const [name, lineNumber] = (JSON.parse(line) as { caller: string }).caller.split(":")
    const sources = fs.globSync(`{actors,daemon,kubernetes}/**/${name}`)
    const candidates = sources.map((file) => fs.readFileSync(file, "utf8").split("\n")[Number(lineNumber) - 1])
    t.regex(candidates.join("\n"), /(info|warn|error|\])\(/, line)
  }
})

test("the build commands reject an unsafe output directory or repository", (t) => {
  const run = (...args: readonly string[]) => spawnSync(process.execPath, args, { encoding: "utf8" }).stderr
  const [file, link] = [path.join(temporaryDirectory(), "file"), path.join(temporaryDirectory(), "link")]
  fs.writeFileSync(file, "mine")
  fs.symlinkSync("/dev/null", link)
  t.regex(run("deploy/release/build.ts", "--output", file), /cannot be used as a directory/)
  t.is(fs.readFileSync(file, "utf8"), "mine")
  t.regex(run("deploy/release/build.ts", "--repository", "team/troupe"), /must be a lowercase registry host/)
  t.regex(run("deploy/release/build.ts", "--platform", "darwin/arm64"), /Available: linux\/amd64,linux\/arm64/)
  t.regex(run("deploy/image/build.ts", "--output", link), /is not a regular file/)
})
