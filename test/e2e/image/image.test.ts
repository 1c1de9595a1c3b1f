import { execFileSync, spawnSync } from "node:child_process"
import fs from "node:fs"
import { tmpdir } from "node:os"
import path from "node:path"
import test from "ava"
import { build } from "esbuild"
import { buildImage, unpackImage } from "../../../deploy/image/image.ts"
import { entrypoint } from "../../../deploy/image/program.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { namespaces } from "../../support/prerequisites.ts"
import { isNightly, requires } from "../../support/requires.ts"
import { describeFiles, unpack } from "./archive.ts"
import { runContainer } from "./container.ts"
import { release } from "../../../common/release.ts"

const live = requires(namespaces, "runc", "dpkg-deb", "apt-get", "qemu-aarch64-static", "getcap").serial

const directory = fs.mkdtempSync(path.join(tmpdir(), "troupe-image-"))
const archive = path.join(directory, "image.tar")
const roots = { amd64: path.join(directory, "amd64"), arm64: path.join(directory, "arm64") }
let digest = ""

test.before(async (t) => {
  t.timeout(600_000, "the first build on a machine fetches packages and compresses Node")
  digest = (await buildImage(archive)).digest
  for (const architecture of ["amd64", "arm64"] as const) unpack(archive, architecture, roots[architecture])
})
test.after.always(() => fs.rmSync(directory, { recursive: true, force: true }))

if (isNightly)
  live("two builds of the image are byte-identical", async (t) => {
    const again = path.join(directory, "again.tar")
    t.is((await buildImage(again)).digest, digest)
    t.true(fs.readFileSync(again).equals(fs.readFileSync(archive)))
  })

if (isNightly)
  live("a release names the given repository, and keeps other files in its output directory", (t) => {
    t.timeout(300_000)
    const output = path.join(directory, "release")
    fs.mkdirSync(output)
    fs.writeFileSync(path.join(output, "notes.txt"), "mine")
    fs.symlinkSync("notes.txt", path.join(output, "SHA256SUMS"))
    const repository = "registry.example:5000/lb/troupe"
    const built = spawnSync(
      process.execPath,
      ["deploy/release/build.ts", "--output", output, "--repository", repository],
      { encoding: "utf8" },
    )
    t.is(built.status, 0, built.stderr)
    t.regex(built.stderr, /^\[\d+ s\] Packing[^]* Bundling[^]* arm64 …/m, "it shows its progress")
    const shell = (script: string) => execFileSync("sh", ["-ec", script], { cwd: output, encoding: "utf8" })
    t.is(shell("cat notes.txt"), "mine")
    t.regex(shell("sha256sum --check SHA256SUMS"), /^((troupe|metallb)-\S+: OK\n){10}$/)
    for (const script of ["cat *.yaml", "tar xzOf troupe-[0-9]*.tgz", "tar xOf *-image.tar index.json"]) {
      t.true(shell(script).includes(repository), script)
      t.false(shell(script).includes(release.image), script)
    }
  })

const files = (root: string): string[] =>
  fs
    .readdirSync(root, { recursive: true, withFileTypes: true })
    .filter((entry) => !entry.isDirectory())
    .map((entry) => path.relative(root, path.join(entry.parentPath, entry.name)))
    .sort()

for (const [architecture, triplet, loader, node] of [
  ["amd64", "x86_64-linux-gnu", "lib64/ld-linux-x86-64.so.2", "x64"],
  ["arm64", "aarch64-linux-gnu", "lib/ld-linux-aarch64.so.1", "arm64"],
] as const) {
  live(`the image for ${architecture} has what it needs and nothing else`, (t) => {
    const root = roots[architecture]
    const native = `app/node_modules/@koromix/koffi-linux-${node}`
    const libraries = [
      "libatomic.so.1",
      "libc.so.6",
      "libdl.so.2",
      "libgcc_s.so.1",
      "libm.so.6",
      "libpthread.so.0",
      "libstdc++.so.6",
    ]
    const parts = /^app\/part-[0-9A-Z]{8}\.mjs$/
    t.deepEqual(
      files(root).filter((file) => !parts.test(file)),
      [
        ...["main", "controller", "speaker", "layer2", "bgp", "bfd", "gossip", "probe", "capture", "issue-process"].map(
          (name) => `app/${name}.mjs`,
        ),
        ...["index.js", "package.json", `linux_${node}/koffi.node`].map((file) => `${native}/${file}`),
        "app/connect-process.mjs",
        "app/traffic-process.mjs",
        "app/re2.mjs",
        "app/review-process.mjs",
        "app/address-source.mjs",
        "app/page.json",
        "app/libraries.json",
        "app/node.env",
        "app/log-call-sites.json",
        "bin/node",
        "controller",
        "speaker",
        "start",
        "troupe",
        loader,
        ...libraries.map((library) => `lib/${triplet}/${library}`),
        ...["debian_version", "group", "nsswitch.conf", "os-release", "passwd"].map((file) => `etc/${file}`),
        ...["libatomic1", "libc6", "libgcc-s1", "libstdc++6"].flatMap((name) => [
          `usr/share/doc/${name}/copyright`,
          `var/lib/dpkg/status.d/${name}`,
        ]),
        ...["node/LICENSE", "node/package.json", "troupe/copyright", "troupe/troupe.cdx.json"].map(
          (file) => `usr/share/doc/${file}`,
        ),
      ].sort(),
    )

    const setuid = files(root).filter((file) => (fs.lstatSync(path.join(root, file)).mode & 0o6000) !== 0)
    t.deepEqual(setuid, [])
  })
}

if (isNightly)
  live("the Dockerfile's build stage writes the files, modes and capabilities of the release", async (t) => {
    const [layers, root] = [path.join(directory, "layers"), path.join(directory, "copied")]
    await unpackImage(layers, { os: "linux", architecture: "arm64" })
    // `compare.ts` checks a real build in the same way, which needs a container engine.
    const lastStage = fs.readFileSync("Dockerfile", "utf8").split("\nFROM scratch\n")[1] ?? ""
    for (const [, layer] of lastStage.matchAll(/^COPY --from=build \/layers\/(\w+) \/$/gm))
      execFileSync("cp", ["--archive", `${layers}/${layer}/.`, root])
    t.deepEqual(describeFiles(root), describeFiles(roots.arm64))
  })

live(
  "the SBOM has Debian with its source packages, Node.js with its CPE, and every library of the license file",
  (t) => {
    const read = (file: string) => fs.readFileSync(path.join(roots.amd64, file), "utf8")
    const { components } = JSON.parse(read("usr/share/doc/troupe/troupe.cdx.json")) as {
      readonly components: readonly Readonly<Record<string, string>>[]
    }
    const find = (wanted: string) => components.find(({ name }) => name === wanted)
    t.like(find("debian"), { type: "operating-system", version: read("etc/debian_version").trim() })
    t.regex(find("libc6")?.["purl"] ?? "", /^pkg:deb\/debian\/libc6@.*upstream=glibc$/)
    const node = runContainer({ root: roots.amd64, args: ["/bin/node", "--print", "process.versions.node"] }).output
    t.is(find("node")?.["cpe"], `cpe:2.3:a:nodejs:node.js:${node.trim()}:*:*:*:*:*:*:*`)

    const listed = new Set(components.map(({ name, version }) => `${name} ${version}`))
    const licensed = read("usr/share/doc/troupe/copyright").match(/(?<=^-{8,}\n)\S+ \d\S*(?= \(.*\)\n-{8,}$)/gm) ?? []
    t.true(licensed.length > 50)
    t.deepEqual(
      licensed.filter((library) => !listed.has(library)),
      [],
    )
  },
)

live("no signal opens a debugger in a launcher, even before its code has loaded", (t) => {
  const program = path.join(directory, "signal.mjs")
  fs.writeFileSync(
    program,
    `process.kill(process.pid, "SIGUSR1")
await new Promise((resolve) => setTimeout(resolve, 300))
console.log(process.getBuiltinModule("node:inspector").url() ?? "closed")
export const main = () => undefined`,
  )
  const bundles = { speaker: "speaker", controller: "controller", troupe: "main", start: "main" }
  for (const [launcher, bundle] of Object.entries(bundles)) {
    const mount = { from: program, at: `/app/${bundle}.mjs` }
    const ended = runContainer({ root: roots.amd64, args: [`/${launcher}`], allowed: ["NET_RAW"], mount })
    t.deepEqual(ended, { code: 0, output: "closed\n" }, launcher)
  }
})

live("a thread opens packet sockets as uid 60946 only if the Pod allows NET_RAW", async (t) => {
  const program = path.join(directory, "packet-socket.mjs")
  await build({
    entryPoints: ["test/e2e/image/programs/packet-socket.ts"],
    outfile: program,
    bundle: true,
    format: "esm",
    platform: "node",
    external: ["@koromix/*"],
  })
  const run = (...allowed: readonly string[]) =>
    runContainer({
      root: roots.amd64,
      args: ["/bin/node", "/app/issue-process.mjs"],
      allowed,
      // Mount it next to the image's libraries. The root is read-only, so the mount point must exist.
      mount: { from: program, at: "/app/issue-process.mjs" },
    })
  t.deepEqual(run("NET_RAW"), { code: 0, output: "opened\n" })
  t.deepEqual(run(), { code: 0, output: "EPERM\n" })
})

live("the programs in the manifests start without privileges", (t) => {
  const run = (...args: readonly string[]) => runContainer({ root: roots.amd64, args })
  const { version } = JSON.parse(fs.readFileSync("package.json", "utf8")) as { version: string }
  t.deepEqual(run("/troupe", "--version"), { code: 0, output: `${version}\n` })
  for (const role of ["controller", "speaker"]) {
    for (const args of [[`/${role}`], ["/bin/node", "/app/main.mjs", role]]) {
      const { code, output } = run(...args, "--help")
      t.is(code, 0, output)
      t.regex(output, new RegExp(`^troupe ${role}: `))
    }
  }
  // As MetalLB's operator starts them: with flags, and without a command.
  const inPod = (variable?: string) =>
    runContainer(omitUndefined({ root: roots.amd64, args: [...entrypoint, "--help"], variable })).output
  t.regex(inPod("METALLB_DEPLOYMENT=controller"), /^troupe controller: /)
  t.regex(inPod("METALLB_NODE_NAME=node-1"), /^troupe speaker: /)
  t.regex(inPod(), /^Usage: troupe /)
  const webhookServer = [...entrypoint, "--webhook-mode=onlywebhook", "--help"]
  t.regex(run(...webhookServer).output, /^troupe controller: /)
})

live("the arm64 image starts and makes system calls", (t) => {
  const root = roots.arm64
  const script = `const { default: koffi } = await import("${root}/app/node_modules/@koromix/koffi-linux-arm64/index.js")
console.log(process.arch, koffi.load(null).func("int getpid()")() === process.pid)`
  const args = ["-L", root, `${root}/bin/node`, "--input-type=module", "--eval", script]
  t.is(execFileSync("qemu-aarch64-static", args, { encoding: "utf8" }), "arm64 true\n")
})
