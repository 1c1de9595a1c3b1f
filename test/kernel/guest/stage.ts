import { execFileSync } from "node:child_process"
import fs from "node:fs"
import path from "node:path"
import { transform } from "esbuild"
import { bundleProgram } from "../../../deploy/image/program.ts"

/**
 * Copies the project to `target` as JavaScript, because an emulated CPU needs minutes to strip the types.
 * In the copy, the `troupe` command is the bundle of the image.
 */
export async function stageProject(project: string, target: string): Promise<void> {
  const write = (file: string, content: string | Uint8Array) => {
    fs.mkdirSync(path.dirname(`${target}/${file}`), { recursive: true })
    fs.writeFileSync(`${target}/${file}`, content)
  }
  const files = execFileSync("git", ["ls-files", "-co", "--exclude-standard"], { cwd: project, encoding: "utf8" })
  for (const file of files.trim().split("\n")) {
    const source = `${project}/${file}`
    if (!fs.existsSync(source) || file.endsWith(".d.ts")) continue
    if (/\.(ts|mjs)$/.test(file)) {
      const { code } = await transform(fs.readFileSync(source), { loader: "ts" })
      write(stagedName(file), code.replaceAll(/\.ts(?=["`])/g, ".js"))
    } else fs.cpSync(source, `${target}/${file}`)
  }
  for (const file of await bundleProgram(project)) if ("content" in file) write(file.path, file.content)
  write("main.js", 'import "./app/main.mjs"')
  const manifest = JSON.parse(fs.readFileSync(`${project}/package.json`, "utf8")) as object
  const ava = { files: ["test/**/*.test.js"], workerThreads: false, concurrency: 1, timeout: "600m" }
  write("package.json", JSON.stringify({ ...manifest, ava }))
  fs.symlinkSync(`${project}/node_modules`, `${target}/node_modules`)
}

/** Returns the name of a source file in the staged copy. */
export const stagedName = (file: string): string => file.replace(/\.ts$/, ".js")
