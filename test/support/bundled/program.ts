import fs from "node:fs"
import path from "node:path"
import type * as imageProgram from "../../../deploy/image/program.ts"

export type Role = "speaker" | "controller"

/** A build of Troupe or MetalLB. */
export interface Program {
  readonly name: string
  readonly isTroupe: boolean
  /** The executable and its first arguments. */
  readonly command: (role: Role) => readonly string[]
}

async function writeBundle(project: string, directory: string): Promise<void> {
  const image = (await import(path.join(project, "deploy/image/program.ts"))) as typeof imageProgram
  for (const file of await image.bundleProgram(project)) {
    if (!("content" in file)) continue
    fs.mkdirSync(path.dirname(path.join(directory, file.path)), { recursive: true })
    fs.writeFileSync(path.join(directory, file.path), file.content)
  }
  fs.symlinkSync(path.join(project, "node_modules"), path.join(directory, "node_modules"))
  for (const file of image.buildLauncherFiles()) {
    if ("content" in file)
      fs.writeFileSync(
        path.join(directory, file.path),
        Buffer.from(file.content)
          .toString()
          .replaceAll(/(?<=["=])\/app/g, `${directory}/app`),
      )
  }
}

/** Bundles the checkout in `project` as for the image, unless `directory` has a bundle already. */
export async function bundledTroupe(name: string, project: string, directory: string): Promise<Program> {
  if (!fs.existsSync(directory)) await writeBundle(project, directory)
  const flags = fs.readFileSync(path.join(directory, "speaker"), "utf8").split("\n", 1).join().split(" ").slice(1)
  return { name, isTroupe: true, command: (role) => [process.execPath, ...flags, path.join(directory, role)] }
}
