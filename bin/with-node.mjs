// Checks Node's version, and runs a script with Troupe's flags. This file is plain JavaScript, so that an older Node gets to the check.
import path from "node:path"
import { fileURLToPath } from "node:url"

if (Number.parseInt(process.versions.node, 10) < 26) {
  process.stderr.write(
    `Troupe needs Node 26 or newer, but this is Node ${process.versions.node}. Install it from https://nodejs.org.\n`,
  )
  process.exit(1)
}

/** Returns the environment with this Node first on the PATH, so that a child's `node` is the same. */
export const getNodeEnvironment = () => ({
  ...process.env,
  PATH: `${path.dirname(process.execPath)}${path.delimiter}${process.env.PATH ?? ""}`,
})

/**
 * Replaces this process by Node with these arguments: the same process id, so that each signal arrives there, and once. A
 * child process would get the signals of Ctrl-C and systemd twice: its own, and the one that its parent passes on.
 */
export function becomeNode(scriptArgs) {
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
  process.execve(process.execPath, [process.execPath, ...args], getNodeEnvironment())
}

if (process.argv[1] && fileURLToPath(import.meta.url) === path.resolve(process.argv[1])) {
  becomeNode(process.argv.slice(2))
}
