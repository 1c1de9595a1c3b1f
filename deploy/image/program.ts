import fs from "node:fs"
import { builtinModules } from "node:module"
import path from "node:path"
import { build, type BuildOptions, type Plugin } from "esbuild"
import { callSitesFile } from "../../daemon/log-caller.ts"
import { pageFilesFromSources } from "../../ui/web/page-files.ts"
import type { LayerFile } from "./layer.ts"
import { findLogCallSites } from "./log-call-sites.ts"
import { npmFiles } from "./npm-package.ts"
import type { Platform } from "./oci.ts"

/** Node's name of an architecture, which npm packages use. */
export const nodeArchitecture = { amd64: "x64", arm64: "arm64" }

/** Where the bundle lies in the image. */
const home = "app"
const mainFile = `/${home}/main.mjs`
/** The file of the bundle that holds our licence and those of the bundled libraries. */
export const licencesFile = "usr/share/doc/troupe/copyright"

/**
 * With this flag of V8 the young part of each heap is 1 MB at most: a speaker takes 6 MB less. `--optimize-for-size` would save
 * more, but not here: `io/unused-memory.ts` says why.
 *
 * A first line of a script takes one flag only, and variables with flags are ignored (see README.md, "Rights").
 */
const node = ["/bin/node", "--max-semi-space-size=1"] as const
/** What runs where a Pod names no command. */
export const entrypoint: readonly string[] = ["/start"]

/**
 * What is started by its file: the command, the daemons, the module of each thread, and the process that issues certificates.
 * They share no files. To read fifty small ones took a tenth of the time that a speaker needs to start.
 */
const entries = [
  "cli/main.ts",
  "daemon/programs/controller.ts",
  "daemon/programs/speaker.ts",
  "daemon/threads/address-probe.ts",
  "daemon/threads/layer2.ts",
  "daemon/threads/bgp.ts",
  "daemon/threads/bfd.ts",
  "daemon/threads/probe.ts",
  "daemon/threads/capture.ts",
  "daemon/threads/gossip.ts",
  "kubernetes/certificates/issue-process.ts",
]

/** Libraries in the older module format ask for these. */
const commonJs = `const require=process.getBuiltinModule("node:module").createRequire(import.meta.url),__filename=import.meta.filename,__dirname=import.meta.dirname;`

/**
 * Takes Node's own modules without `import`, which reads every export of theirs. One of `node:http` loads the client
 * behind `fetch`, others load as much: 8 MB and a tenth of a second for what nobody uses. So each module here reads only
 * the exports that somebody imports.
 */
const nodeModules: Plugin = {
  name: "node-modules",
  setup(build) {
    const names = new RegExp(`^(node:)?(${builtinModules.join("|")})$`)
    // What is imported while the program runs has to come as a module.
    build.onResolve({ filter: names }, ({ path, kind }) => {
      if (kind === "dynamic-import") return { path, external: true }
      return { path, namespace: kind === "require-call" ? "node-required" : "node-imported", sideEffects: false }
    })
    const taken = (path: string) => `process.getBuiltinModule("${path}")`
    build.onLoad({ filter: /.*/, namespace: "node-required" }, ({ path }) => ({
      contents: `module.exports = ${taken(path)}`,
    }))
    build.onLoad({ filter: /.*/, namespace: "node-imported" }, ({ path }) => {
      const names = Object.keys(process.getBuiltinModule(path) ?? {}).filter((name) => /^\w+$/.test(name))
      const lines = names.map((name) => `const $${name} = /* @__PURE__ */ (() => all.${name})()`)
      const exported = names.map((name) => `$${name} as ${name}`)
      const all = `const all = /* @__PURE__ */ ${taken(path)}\nexport default all`
      return { contents: [all, ...lines, `export { ${exported.join(", ")} }`].join("\n") }
    })
  },
}

/**
 * All of our code and its libraries as a few files. From the sources, Node would read some 800 files, strip types, and
 * keep 60 MB more. Names stay as they are, for stack traces.
 */
export async function bundle(project: string): Promise<LayerFile[]> {
  const options = {
    absWorkingDir: project,
    outdir: home,
    bundle: true,
    splitting: true,
    format: "esm",
    platform: "node",
    target: "node24",
    outExtension: { ".js": ".mjs" },
    entryNames: "[name]",
    chunkNames: "part-[hash]",
    external: ["@koromix/*"],
    plugins: [nodeModules],
    minifySyntax: true,
    minifyWhitespace: true,
    lineLimit: 160,
    legalComments: "none",
    banner: { js: commonJs },
    logLevel: "warning",
    metafile: true,
    sourcemap: "external",
    sourcesContent: false,
    write: false,
  } as const satisfies BuildOptions
  const built = await Promise.all(entries.map((entry) => build({ ...options, entryPoints: [entry] })))
  // The name of a part tells its content: what two entries have in common can be the same file.
  const files = new Map(built.flatMap(({ outputFiles }) => outputFiles.map((file) => [file.path, file])))
  const scripts = [...files.values()].filter((file) => !file.path.endsWith(".map"))
  const callSites = scripts.flatMap((file) =>
    findLogCallSites(file.path, file.text, files.get(`${file.path}.map`)?.text ?? ""),
  )
  const inputs = built.flatMap(({ metafile }) => Object.keys(metafile.inputs))
  return [
    ...scripts.map((file) => ({ path: path.relative(project, file.path), content: file.contents })),
    { path: `${home}/${callSitesFile}`, content: Buffer.from(JSON.stringify(Object.fromEntries(callSites))) },
    { path: `${home}/page.json`, content: Buffer.from(JSON.stringify(pageFilesFromSources())) },
    {
      path: licencesFile,
      content: licences(project, [...inputs, "node_modules/preact/", "node_modules/htm/"]),
    },
  ]
}

/** Our licence and those of the libraries in the bundle, which ask to be passed on. */
function licences(project: string, inputs: readonly string[]): Buffer {
  const packages = new Set<string>()
  for (const input of inputs) {
    const found = /^(?:.*\/)?node_modules\/(?:@[^/]+\/)?[^/]+/.exec(input)
    if (found) packages.add(found[0])
  }
  const texts = [fs.readFileSync(path.join(project, "LICENSE"), "utf8")]
  for (const name of [...packages].sort()) {
    const { version, license } = JSON.parse(fs.readFileSync(path.join(project, name, "package.json"), "utf8")) as {
      readonly version: string
      readonly license?: string
    }
    const title = `${name.slice(name.lastIndexOf("node_modules/") + 13)} ${version} (${license ?? "see below"})`
    const file = fs.readdirSync(path.join(project, name)).find((file) => /^(licen[cs]e|copying)/i.test(file))
    const text = file === undefined ? "" : fs.readFileSync(path.join(project, name, file), "utf8")
    texts.push(`${"-".repeat(title.length)}\n${title}\n${"-".repeat(title.length)}\n\n${text}`)
  }
  return Buffer.from(texts.join("\n"))
}

/** The native part of koffi, which makes system calls. Its JavaScript is in the bundle. */
export async function koffi(project: string, { architecture }: Platform): Promise<LayerFile[]> {
  const arch = nodeArchitecture[architecture]
  const name = `@koromix/koffi-linux-${arch}`
  const files = await npmFiles(project, name, ["package.json", "index.js", `linux_${arch}/koffi.node`])
  return [...files].map(([file, content]) => ({ path: `${home}/node_modules/${name}/${file}`, content }))
}

/** `/speaker` and `/controller` are what MetalLB's chart and operator start; `/troupe` is for people. */
export function programs(): LayerFile[] {
  const program = (name: string, script: string): LayerFile => ({
    path: name,
    executable: true,
    content: Buffer.from(`#!${node.join(" ")}\n${script}\n`),
  })
  const daemon = (name: string) => `import("/${home}/${name}.mjs").then(({ start }) => start(process.argv.slice(2)))`
  const command = `import("${mainFile}")`
  // MetalLB has an image for each daemon, so its operator starts the controller with flags and without a command. Which
  // daemon a Pod is for, its variables say.
  const start = `const { METALLB_NODE_NAME, METALLB_DEPLOYMENT } = process.env
if (!process.argv[2]?.startsWith("-")) ${command}
else if (METALLB_NODE_NAME) ${daemon("speaker")}
else if (METALLB_DEPLOYMENT) ${daemon("controller")}
else ${command}`
  return [
    program("controller", daemon("controller")),
    program("speaker", daemon("speaker")),
    program("troupe", command),
    program("start", start),
  ]
}
