import fs from "node:fs"
import os from "node:os"
import path from "node:path"

/** Returns true if the text is a valid lab name, which must be safe to use in file paths and network namespace names. */
export const isTestLabName = (text: string): boolean => /^[a-z][a-z0-9-]{0,30}$/.test(text)

/** The environment variable that overrides `getTestLabRootDirectory`. */
export const testLabRootDirectoryEnvVar = "TROUPE_LAB_ROOT"

/** Returns the parent of this user's lab directories: /run if it is writable, otherwise a temporary directory. */
export function getTestLabRootDirectory(): string {
  const configured = process.env[testLabRootDirectoryEnvVar]
  if (configured) return configured
  try {
    fs.accessSync("/run", fs.constants.W_OK)
    return "/run"
  } catch {
    return path.join(os.tmpdir(), `troupe-labs-${process.getuid?.()}`)
  }
}

/**
 * Returns true if the directory that holds the local test clusters (labs) exists and belongs to this user. Another owner could
 * put a malicious kubeconfig there.
 */
export const isTestLabRootOwnedByCurrentUser = (): boolean =>
  getTestLabRootDirectory() === "/run" ||
  fs.lstatSync(getTestLabRootDirectory(), { throwIfNoEntry: false })?.uid === (process.getuid?.() ?? 0)

/** Returns the directory that holds the kubeconfig, sockets and logs of a local test cluster (`troupe lab`). */
export const getTestLabDirectory = (name: string): string => `${getTestLabRootDirectory()}/troupe-${name}`

/** Returns the name of the lab that owns this kubeconfig, if any. */
export const findTestLabNameByKubeconfig = (file: string): string | undefined => {
  const name = path.basename(path.dirname(file)).replace(/^troupe-/, "")
  return isTestLabName(name) && path.resolve(file) === `${getTestLabDirectory(name)}/kubeconfig` ? name : undefined
}

/** Returns the path of a daemon's debug socket. */
export const getTestLabDebugSocketPath = (lab: { readonly directory: string }, process: string): string =>
  `${lab.directory}/${process}.debug.sock`
/** Returns the path of the Unix socket of a lab's API server. */
export const getTestLabApiSocketPath = (lab: { readonly directory: string }): string => `${lab.directory}/api.sock`

/** Returns the process ID of a running lab, or undefined. */
export function readTestLabProcessId(name: string): number | undefined {
  try {
    const [pid, start] = fs
      .readFileSync(`${getTestLabDirectory(name)}/pid`, "utf8")
      .trim()
      .split(" ")
      .map(Number)
    return pid !== undefined && start !== undefined && readProcessStartTimeTicks(pid) === start ? pid : undefined
  } catch {
    return undefined
  }
}

/** Returns a process's start time in clock ticks, to detect a reused process ID. Throws if the process does not exist. */
export function readProcessStartTimeTicks(pid: number): number {
  if (process.platform !== "linux") {
    // Without /proc, only check that the process exists.
    process.kill(pid, 0)
    return 0
  }
  const afterName = fs.readFileSync(`/proc/${pid}/stat`, "utf8").split(") ").at(-1) ?? ""
  return Number(afterName.split(" ")[19])
}

/** Returns the names of the labs (started by `troupe lab`) that are running on this machine. */
export function listRunningTestLabs(): string[] {
  return (isTestLabRootOwnedByCurrentUser() ? fs.readdirSync(getTestLabRootDirectory()) : [])
    .flatMap((entry) => /^troupe-(.+)$/.exec(entry)?.[1] ?? [])
    .filter((name) => readTestLabProcessId(name) !== undefined)
}

/** Returns the name of a local test cluster (lab) for titles and messages. */
export const formatTestLabDisplayName = (name: string): string => (name === "lab" ? "lab" : `lab ${name}`)
