// The Dockerfile runs this script. It writes Troupe's bundled program for this machine's architecture into a new directory.
import fs from "node:fs"
import path from "node:path"
import { bundleProgram, fetchKoffiFiles, buildLauncherFiles } from "./program.ts"

const [directory] = process.argv.slice(2)
if (directory === undefined || fs.existsSync(directory)) {
  console.error("Usage: node deploy/image/write-program.ts NEW-DIRECTORY")
  process.exit(1)
}

const project = path.resolve(import.meta.dirname, "../..")
const native = await fetchKoffiFiles(project, {
  os: "linux",
  architecture: process.arch === "arm64" ? "arm64" : "amd64",
})
for (const file of [...(await bundleProgram(project)), ...buildLauncherFiles(), ...native]) {
  if (!("content" in file)) throw new Error(`${file.path} is not a regular file`)
  const target = path.join(directory, file.path)
  fs.mkdirSync(path.dirname(target), { recursive: true })
  fs.writeFileSync(target, file.content, { mode: file.isExecutable ? 0o755 : 0o644 })
}
