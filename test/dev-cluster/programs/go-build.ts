import { spawn, spawnSync } from "node:child_process"
import { createHash } from "node:crypto"
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from "node:fs"
import { homedir } from "node:os"
import path from "node:path"
import { pathToFileURL } from "node:url"

/** A Go module whose binaries are built once and cached. */
export interface GoModule {
  /** The directory with go.mod. */
  readonly directory: string
  /** The name of the directory in which the built binaries are cached. */
  readonly name: string
  /** The Go module's files to hash. If one of them changes, the cached binaries are rebuilt. */
  readonly sources: readonly string[]
  readonly flags: readonly string[]
  /** The Go `main` packages to build. Each binary is named after the last element of its package's path. */
  readonly packages: readonly string[]
  /** Adds files to the output directory after the build. */
  readonly finish?: (directory: string) => void
}

export interface GoPrograms {
  /** Returns what this machine lacks to build the binaries, or undefined if they are cached or can be built. */
  readonly findMissingPrerequisite: () => string | undefined
  /** Returns true if the Go module's binaries are already in the build cache. */
  readonly isBuilt: () => boolean
  /** Returns the directory of the Go module's binaries. If they are not cached, it first builds them, which takes minutes. */
  readonly directory: () => Promise<string>
}

/** Returns `go build` flags that speed up the build by omitting symbols, debug information and inlining. */
export const getFastBuildFlags = (extraLinkerFlags: readonly string[] = []): readonly string[] => [
  "-trimpath",
  `-ldflags=${["-s -w", ...extraLinkerFlags].join(" ")}`,
  "-gcflags=all=-l -dwarf=false",
]

/** Returns functions that build a Go module's binaries on demand and check the build cache. This call builds nothing. */
export function defineGoPrograms(module: GoModule): GoPrograms {
  const read = (file: string) => readFileSync(path.join(module.directory, file), "utf8")

  function getCachePath(): string {
    const hash = createHash("sha256")
    for (const file of module.sources) hash.update(read(file))
    hash.update(module.flags.join("\n"))
    const cache = process.env["XDG_CACHE_HOME"] || path.join(homedir(), ".cache")
    return path.join(cache, "troupe", `${module.name}-${hash.digest("hex").slice(0, 12)}`)
  }

  function findMissingPrerequisite(): string | undefined {
    if (existsSync(getCachePath())) return undefined
    const [, major = "1", minor = "0"] = /^go (\d+)\.(\d+)/m.exec(read("go.mod")) ?? []
    const version = spawnSync(findGoBinary(), ["env", "GOVERSION"], {
      encoding: "utf8",
      env: getGoEnvironment(),
    })
    if (version.status !== 0) return `needs Go ${major}.${minor}`
    const [, haveMajor = "0", haveMinor = "0"] = /^go(\d+)\.(\d+)/.exec(version.stdout) ?? []
    const isRecentEnough = Number(haveMajor) * 1000 + Number(haveMinor) >= Number(major) * 1000 + Number(minor)
    return isRecentEnough ? undefined : `needs Go ${major}.${minor}, found ${version.stdout.trim()}`
  }

  /** Builds the Go module's binaries if needed, and returns their directory. An atomic rename makes concurrent builds safe. */
  async function directory(): Promise<string> {
    const cached = getCachePath()
    if (existsSync(cached)) return cached
    mkdirSync(path.dirname(cached), { recursive: true })
    const temporary = mkdtempSync(path.join(path.dirname(cached), "build-"))
    try {
      await runGo(module.directory, ["build", ...module.flags, "-o", `${temporary}/`, ...module.packages])
      module.finish?.(temporary)
      try {
        renameSync(temporary, cached)
      } catch (error) {
        if (!existsSync(cached)) throw error
      }
      return cached
    } finally {
      rmSync(temporary, { recursive: true, force: true })
    }
  }

  return { findMissingPrerequisite, isBuilt: () => existsSync(getCachePath()), directory }
}

/** Builds the Go binaries and prints their directory, but only if `moduleUrl` is the script that Node.js was started with. */
export async function buildIfMain(
  moduleUrl: string,
  description: string,
  { findMissingPrerequisite, directory }: GoPrograms,
): Promise<void> {
  if (moduleUrl !== pathToFileURL(process.argv[1] ?? "").href) return
  const reason = findMissingPrerequisite()
  if (reason !== undefined) {
    console.error(`${description} cannot be built: ${reason}`)
    process.exitCode = 1
  } else console.log(await directory())
}

/** Returns the Go command: `$GO`, or `go`. */
export const findGoBinary = (): string => process.env["GO"] || "go"
/** Returns the environment for static builds with the installed toolchain. */
export const getGoEnvironment = () => ({
  ...process.env,
  CGO_ENABLED: "0",
  GOFLAGS: "-buildvcs=false",
  GOTOOLCHAIN: "local",
})

function runGo(directory: string, args: readonly string[]): Promise<void> {
  return new Promise((resolve, reject) => {
    const child = spawn(findGoBinary(), args, {
      cwd: directory,
      env: getGoEnvironment(),
      stdio: ["ignore", "ignore", "pipe"],
    })
    let stderr = ""
    child.stderr.setEncoding("utf8")
    child.stderr.on("data", (text: string) => {
      stderr = (stderr + text).slice(-4_000)
    })
    child.on("error", reject)
    child.on("close", (code) => {
      if (code === 0) resolve()
      else reject(new Error(`go ${args.join(" ")} ended with ${code}:\n${stderr}`))
    })
  })
}
