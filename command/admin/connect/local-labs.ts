import fs from "node:fs"
import os from "node:os"
import path from "node:path"

/** Returns true if the text is a valid lab name, which must be safe to use in file paths and network namespace names. */
export const isLabName = (text: string): boolean => /^[a-z][a-z0-9-]{0,30}$/.test(text)

/** The environment variable that overrides `getLabRoot`. */
export const labRootVariable = "TROUPE_LAB_ROOT"

/** Returns the parent of this user's lab directories: /run if it is writable, otherwise a temporary directory. */
export function getLabRoot(): string {
  const configured = process.env[labRootVariable]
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
export const isLabRootTrusted = (): boolean =>
  getLabRoot() === "/run" || fs.lstatSync(getLabRoot(), { throwIfNoEntry: false })?.uid === (process.getuid?.() ?? 0)

/** Returns the directory that holds the kubeconfig, sockets and logs of a local test cluster (`troupe lab`). */
export const getLabDirectory = (name: string): string => `${getLabRoot()}/troupe-${name}`

/** Returns the network namespace of a lab's host, such as `client` or `node-1`. */
export const getLabNamespace = (lab: string, host: string): string => `troupe-${lab}-${host}`

/** Returns the name of the lab that owns this kubeconfig, if any. */
export const findLabByKubeconfig = (file: string): string | undefined => {
  const name = path.basename(path.dirname(file)).replace(/^troupe-/, "")
  return isLabName(name) && path.resolve(file) === `${getLabDirectory(name)}/kubeconfig` ? name : undefined
}

/** Returns the path of a daemon's debug socket. */
export const getDebugSocketPath = (lab: { readonly directory: string }, process: string): string =>
  `${lab.directory}/${process}.debug.sock`
/** Returns the path of the Unix socket of a lab's API server. */
export const getApiSocketPath = (lab: { readonly directory: string }): string => `${lab.directory}/api.sock`

/** Returns the process ID of a running lab, or undefined. */
export function readLabProcessId(name: string): number | undefined {
  try {
    const [pid, start] = fs
      .readFileSync(`${getLabDirectory(name)}/pid`, "utf8")
      .trim()
      .split(" ")
      .map(Number)
    return pid !== undefined && start !== undefined && readProcessStartTicks(pid) === start ? pid : undefined
  } catch {
    return undefined
  }
}

/** Returns a process's start time in clock ticks, to detect a reused process ID. Throws if the process does not exist. */
export function readProcessStartTicks(pid: number): number {
  if (process.platform !== "linux") {
    // Without /proc, only check that the process exists.
    process.kill(pid, 0)
    return 0
  }
  const afterName = fs.readFileSync(`/proc/${pid}/stat`, "utf8").split(") ").at(-1) ?? ""
  return Number(afterName.split(" ")[19])
}

/** Returns the names of the labs (started by `troupe lab`) that are running on this machine. */
export function listRunningLabs(): string[] {
  return (isLabRootTrusted() ? fs.readdirSync(getLabRoot()) : [])
    .flatMap((entry) => /^troupe-(.+)$/.exec(entry)?.[1] ?? [])
    .filter((name) => readLabProcessId(name) !== undefined)
}

/** Returns the name of a local test cluster (lab) for titles and messages. */
export const formatLabTitle = (name: string): string => (name === "lab" ? "lab" : `lab ${name}`)
