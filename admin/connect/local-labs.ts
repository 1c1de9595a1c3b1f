import fs from "node:fs"
import os from "node:os"
import path from "node:path"

/** Names that are safe in paths and namespace names. */
export const isLabName = (text: string): boolean => /^[a-z][a-z0-9-]{0,30}$/.test(text)

/** Overrides `labRoot`. */
export const labRootVariable = "TROUPE_LAB_ROOT"

/** Returns the parent of this user's lab directories: /run if it is writable, otherwise a temporary directory. */
export function labRoot(): string {
  const configured = process.env[labRootVariable]
  if (configured) return configured
  try {
    fs.accessSync("/run", fs.constants.W_OK)
    return "/run"
  } catch {
    return path.join(os.tmpdir(), `troupe-labs-${process.getuid?.()}`)
  }
}

/** Returns false if `labRoot` is missing or belongs to another user, who could plant a kubeconfig there. */
export const isLabRootTrusted = (): boolean =>
  labRoot() === "/run" || fs.lstatSync(labRoot(), { throwIfNoEntry: false })?.uid === (process.getuid?.() ?? 0)

/** Returns the directory with a lab's kubeconfig, sockets and logs. */
export const labDirectory = (name: string): string => `${labRoot()}/troupe-${name}`

/** The lab whose kubeconfig this is. */
export const labOfKubeconfig = (file: string): string | undefined => {
  const name = path.basename(path.dirname(file)).replace(/^troupe-/, "")
  return isLabName(name) && path.resolve(file) === `${labDirectory(name)}/kubeconfig` ? name : undefined
}

/** The Unix sockets that `troupe actors` and `troupe status` ask. */
export const debugSocket = (lab: { readonly directory: string }, process: string): string =>
  `${lab.directory}/${process}.debug.sock`
export const apiSocket = (lab: { readonly directory: string }): string => `${lab.directory}/api.sock`

/** The process that has the name, as long as it lives. */
export function ownerOf(name: string): number | undefined {
  try {
    const [pid, start] = fs
      .readFileSync(`${labDirectory(name)}/pid`, "utf8")
      .trim()
      .split(" ")
      .map(Number)
    return pid !== undefined && start !== undefined && startOf(pid) === start ? pid : undefined
  } catch {
    return undefined
  }
}

/** When the process was started, in the kernel's ticks: tells it from a later one that was given the same number. */
export function startOf(pid: number): number {
  if (process.platform !== "linux") {
    // Without /proc, only check that the process exists.
    process.kill(pid, 0)
    return 0
  }
  const afterName = fs.readFileSync(`/proc/${pid}/stat`, "utf8").split(") ").at(-1) ?? ""
  return Number(afterName.split(" ")[19])
}

/** Lists the names of the labs that run on this machine. */
export function runningLabs(): string[] {
  return (isLabRootTrusted() ? fs.readdirSync(labRoot()) : [])
    .flatMap((entry) => /^troupe-(.+)$/.exec(entry)?.[1] ?? [])
    .filter((name) => ownerOf(name) !== undefined)
}

/** Returns the name of a lab for titles and messages. */
export const labTitle = (name: string): string => (name === "lab" ? "lab" : `lab ${name}`)
