// Starts the `troupe` command. This file is plain JavaScript, so that an older Node gets to the check of its version.
import { existsSync, statSync } from "node:fs"
import module from "node:module"
import { homedir } from "node:os"
import path from "node:path"
import { fileURLToPath, pathToFileURL } from "node:url"

if (Number.parseInt(process.versions.node, 10) < 26) {
  process.stderr.write(
    `Troupe needs Node 26 or newer, but this is Node ${process.versions.node}. Install it from https://nodejs.org.\n`,
  )
  process.exit(1)
}

const locate = (file) => fileURLToPath(new URL(file, import.meta.url))
const source = locate("../main.ts")

/** The program of `troupe`. A checkout runs its sources. The npm package has only their bundle. */
const main = existsSync(source) ? source : locate("../app/main.mjs")

if (!existsSync(main)) {
  console.error("Troupe was installed from Git without its script `prepare`, which builds it. Let npm run that script.")
  process.exit(1)
}

const heapFlags = ["--max-semi-space-size=16", "--heap-growing-percent=50"]
const maxYoungBytes = 16 * 2 ** 20

/**
 * By default, V8 lets garbage grow to three times the live objects, and gives the young heap 128 MiB. That doubles a command's
 * memory. The flags wait for a large heap, because with any of them Node compiles its own modules anew.
 */
function limitHeap() {
  const timer = setInterval(() => {
    const v8 = process.getBuiltinModule("node:v8")
    const young = v8.getHeapSpaceStatistics().find((space) => space.space_name === "new_space")
    if (young.space_size < maxYoungBytes) return
    clearInterval(timer)
    v8.setFlagsFromString("--semi-space-growth-factor=1 --heap-growing-percent=50")
  }, 50).unref()
}

/** Returns the folder for the compile cache, or undefined if this user has none. */
function findCache() {
  try {
    const cache = path.join(process.env.XDG_CACHE_HOME || path.join(homedir(), ".cache"), "troupe/compile")
    if (!path.isAbsolute(cache)) return undefined
    let existing = cache
    while (!existsSync(existing) && existing !== path.dirname(existing)) existing = path.dirname(existing)
    // Under `sudo -E`, root would leave folders in a user's home that the user cannot write.
    return process.getuid?.() === 0 && statSync(existing).uid !== 0 ? undefined : cache
  } catch {
    // A user without HOME and without an entry in /etc/passwd has no home.
    return undefined
  }
}

/**
 * Replaces this process by Node with these arguments: the same process id, so that each signal arrives there, and once. A
 * child process would get the signals of Ctrl-C and systemd twice: its own, and the one that its parent passes on.
 */
function becomeNode(scriptArgs) {
  // See common/debug-signal.ts.
  const args = ["--disable-sigusr1", ...scriptArgs]
  if (process.platform === "win32") {
    // Windows cannot replace a process. Its console sends Ctrl-C to the child too, so the parent only waits.
    process.on("SIGINT", () => undefined)
    const { spawnSync } = process.getBuiltinModule("node:child_process")
    const { status, error } = spawnSync(process.execPath, args, { stdio: "inherit" })
    if (error) throw error
    process.exit(status ?? 1)
  }
  // A child's `node` must be this one.
  const PATH = `${path.dirname(process.execPath)}${path.delimiter}${process.env.PATH ?? ""}`
  process.execve(process.execPath, [process.execPath, ...args], { ...process.env, PATH })
}

/** Runs `troupe` with these arguments. */
export async function launch(args) {
  // The cache saves a checkout from stripping types at each start. It has one entry for each source file and version of Node.
  const cache = main.endsWith(".ts") && !process.env.NODE_V8_COVERAGE ? findCache() : undefined
  if (cache !== undefined) process.env.NODE_COMPILE_CACHE ??= cache
  // These tune their own heaps, or start other programs that need this Node.
  if (["lab", "controller", "speaker"].includes(args[0])) return becomeNode([...heapFlags, main, ...args])

  // The program does this too, but only after it has loaded (common/debug-signal.ts).
  if (process.platform !== "win32") process.on("SIGUSR1", () => undefined)
  limitHeap()
  if (process.env.NODE_COMPILE_CACHE) module.enableCompileCache(process.env.NODE_COMPILE_CACHE)
  process.argv.splice(1, Infinity, main, ...args)
  await import(pathToFileURL(main).href)
}
