import { spawn, spawnSync } from "node:child_process"
import fs from "node:fs"
import { fileURLToPath } from "node:url"
import { namespaces } from "../prerequisites.ts"
import { requires } from "../requires.ts"

/** Returns a function that declares serial tests that need a lab and the given programs. */
export const labTest = (...programs: readonly string[]) => requires(namespaces, "curl", programs).serial

const entry = fileURLToPath(new URL("../../../bin/troupe.mjs", import.meta.url))

export interface Ended {
  readonly code: number | null
  readonly out: string
}

/** Starts `troupe`, optionally under a wrapper command. */
export function troupe(
  args: readonly string[],
  options: { readonly under?: readonly string[]; readonly path?: string } = {},
) {
  const [command = "", ...rest] = [...(options.under ?? []), process.execPath, entry, ...args]
  const env = { ...process.env, NO_COLOR: "1", ...(options.path === undefined ? {} : { PATH: options.path }) }
  const child = spawn(command, rest, { stdio: ["ignore", "pipe", "pipe"], env })
  let out = ""
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding("utf8")
    stream.on("data", (text: string) => {
      out += text
    })
  }
  return {
    child,
    output: () => out,
    ended: new Promise<Ended>((resolve) => child.on("close", (code) => resolve({ code, out }))),
  }
}

/** Lists the namespaces, files and processes that remain of a lab. */
export function leftovers(name: string): string[] {
  const namespaces = fs.existsSync("/run/netns") ? fs.readdirSync("/run/netns") : []
  const processes = spawnSync("ps", ["-eo", "args"], { encoding: "utf8" }).stdout.split("\n")
  return [
    ...namespaces.filter((namespace) => namespace.startsWith(`troupe-${name}-`)),
    ...(fs.existsSync(`/run/troupe-${name}`) ? [`/run/troupe-${name}`] : []),
    ...processes.filter((line) => line.includes(`/run/troupe-${name}/`) && !line.includes("ps -eo")),
  ]
}

/** Lab options for tests that move addresses by killing a speaker. */
export const withoutStandIn = { speakerFlags: ["--restart-time=0", "--detection-time=500ms"] }
