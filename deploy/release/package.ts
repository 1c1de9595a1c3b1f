// Writes the program of the npm package into app/, for `prepare.mjs`. It is bundled, because Node runs no TypeScript under
// node_modules. koffi's addon differs between platforms, so npm installs it as a dependency.
import fs from "node:fs"
import path from "node:path"
import { bundleProgram, licensesFile } from "../image/program.ts"

const project = path.resolve(import.meta.dirname, "../..")
const directory = path.join(project, "app")
const bundle = await bundleProgram(project, ["main.ts", "lab/node-agent.ts", "lab/pass-trial.ts"])

fs.rmSync(directory, { recursive: true, force: true })
fs.mkdirSync(directory)
for (const file of bundle) {
  const name = file.path === licensesFile ? "THIRD-PARTY-LICENSES.txt" : path.basename(file.path)
  if ("content" in file) fs.writeFileSync(path.join(directory, name), file.content)
}
fs.copyFileSync(
  path.join(project, "lab/api-server/protobuf-messages.txt"),
  path.join(directory, "protobuf-messages.txt"),
)
