import { spawn, spawnSync } from "node:child_process"
import { createHash } from "node:crypto"
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from "node:fs"
import { homedir } from "node:os"
import path from "node:path"
import { pathToFileURL } from "node:url"

/** Programs that a Go module builds, once a machine. They are kept in a cache. */
export interface GoModule {
  /** Where its go.mod is. */
  readonly directory: string
  /** Of its directory in the cache. */
  readonly name: string
  /** The files that make its programs what they are. Others of them have another directory in the cache. */
  readonly sources: readonly string[]
  readonly flags: readonly string[]
  /** Each gives a program, called by the last part of its name. */
  readonly packages: readonly string[]
  /** Puts more beside the programs. */
  readonly finish?: (directory: string) => void
}

export interface GoPrograms {
  /** Why there are no programs and none can be built; undefined: `directory` will give them. */
  readonly missing: () => string | undefined
  /** They are in the cache: `directory` answers at once. */
  readonly built: () => boolean
  /** Where they are. Builds them where they are not there yet, which takes minutes. */
  readonly directory: () => Promise<string>
}

// What is left out makes the build cheaper and changes no behaviour: symbols, DWARF, inlining.
export const cheapFlags = (stamps: readonly string[] = []): readonly string[] => [
  "-trimpath",
  `-ldflags=${["-s -w", ...stamps].join(" ")}`,
  "-gcflags=all=-l -dwarf=false",
]

export function goPrograms(module: GoModule): GoPrograms {
  const read = (file: string) => readFileSync(path.join(module.directory, file), "utf8")

  function target(): string {
    const hash = createHash("sha256")
    for (const file of module.sources) hash.update(read(file))
    hash.update(module.flags.join("\n"))
    const cache = process.env["XDG_CACHE_HOME"] || path.join(homedir(), ".cache")
    return path.join(cache, "troupe", `${module.name}-${hash.digest("hex").slice(0, 12)}`)
  }

  function missing(): string | undefined {
    if (existsSync(target())) return undefined
    const [, major = "1", minor = "0"] = /^go (\d+)\.(\d+)/m.exec(read("go.mod")) ?? []
    const version = spawnSync(go(), ["env", "GOVERSION"], { encoding: "utf8", env: goEnvironment() })
    if (version.status !== 0) return `needs Go ${major}.${minor}`
    const [, haveMajor = "0", haveMinor = "0"] = /^go(\d+)\.(\d+)/.exec(version.stdout) ?? []
    const enough = Number(haveMajor) * 1000 + Number(haveMinor) >= Number(major) * 1000 + Number(minor)
    return enough ? undefined : `needs Go ${major}.${minor}, here is ${version.stdout.trim()}`
  }

  /** Two at a time do twice the work and no harm. */
  async function directory(): Promise<string> {
    const there = target()
    if (existsSync(there)) return there
    mkdirSync(path.dirname(there), { recursive: true })
    const own = mkdtempSync(path.join(path.dirname(there), "build-"))
    try {
      await runGo(module.directory, ["build", ...module.flags, "-o", `${own}/`, ...module.packages])
      module.finish?.(own)
      try {
        renameSync(own, there)
      } catch (error) {
        if (!existsSync(there)) throw error
      }
      return there
    } finally {
      rmSync(own, { recursive: true, force: true })
    }
  }

  return { missing, built: () => existsSync(target()), directory }
}

/** For a file that is run by itself: builds, and prints the directory. */
export async function buildIfMain(url: string, what: string, { missing, directory }: GoPrograms): Promise<void> {
  if (url !== pathToFileURL(process.argv[1] ?? "").href) return
  const why = missing()
  if (why !== undefined) {
    console.error(`${what} cannot be built: ${why}`)
    process.exitCode = 1
  } else console.log(await directory())
}

export const go = (): string => process.env["GO"] || "go"
export const goEnvironment = () => ({
  ...process.env,
  CGO_ENABLED: "0",
  GOFLAGS: "-buildvcs=false",
  GOTOOLCHAIN: "local",
})

function runGo(directory: string, args: readonly string[]): Promise<void> {
  return new Promise((resolve, reject) => {
    const child = spawn(go(), args, { cwd: directory, env: goEnvironment(), stdio: ["ignore", "ignore", "pipe"] })
    let said = ""
    child.stderr.setEncoding("utf8")
    child.stderr.on("data", (text: string) => {
      said = (said + text).slice(-4_000)
    })
    child.on("error", reject)
    child.on("close", (code) => {
      if (code === 0) resolve()
      else reject(new Error(`go ${args.join(" ")} ended with ${code}:\n${said}`))
    })
  })
}
