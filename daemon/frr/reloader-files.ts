import { readFileSync, renameSync, statSync, writeFileSync } from "node:fs"
import path from "node:path"
import { err, ok, type Result } from "../../common/result.ts"

/** The paths of the files that the speaker shares with FRR's reloader sidecar, named as in MetalLB's `frr-reloader.sh`. */
export interface FrrReloaderPaths {
  readonly configuration: string
  readonly pid: string
  readonly lock: string
  readonly status: string
  /** The path of the file with the last reload error. frr-k8s's reloader writes it, and MetalLB's does not. */
  readonly lastError: string
  /** The path of a copy of the last `frr.conf` that FRR has loaded. Only Troupe's reloader writes it. */
  readonly loaded: string
}

/** Returns the paths of the files in `directory` that the speaker shares with FRR's reloader sidecar. */
export const getFrrReloaderPaths = (directory: string): FrrReloaderPaths => ({
  configuration: path.join(directory, "frr.conf"),
  pid: path.join(directory, "reloader.pid"),
  lock: path.join(directory, "lock"),
  status: path.join(directory, ".status"),
  lastError: path.join(directory, "last-error"),
  loaded: path.join(directory, "loaded.conf"),
})

/** Sends SIGHUP to FRR's reloader, so that it reloads `frr.conf`. First checks that the PID still belongs to the reloader. */
export function signalReloader(pidFile: string): Result<void, string> {
  const text = readOptionalFile(pidFile)
  if (text === undefined) return err(`the FRR reloader is not running: ${pidFile} does not exist`)
  if (!/^[1-9]\d{0,9}\s*$/.test(text)) return err(`${pidFile} does not contain a PID`)
  const pid = Number(text)
  const command = readOptionalFile(`/proc/${pid}/cmdline`)
  if (command === undefined) return err(`the FRR reloader is not running: there is no process ${pid}`)
  if (!command.includes("frr-reloader"))
    return err(`the FRR reloader is not running: its PID ${pid} now belongs to another program`)
  try {
    process.kill(pid, "SIGHUP")
    return ok(undefined)
  } catch (thrown) {
    return err(`cannot send SIGHUP to the FRR reloader (process ${pid}): ${(thrown as Error).message}`)
  }
}

export interface ReloadStatus {
  /** An opaque value that changes each time that FRR's reload script writes its status file. */
  readonly written: string
  readonly outcome: "success" | "failure" | "unreadable"
}

/** Reads the time and result of the last FRR reload from the reloader's status file. Undefined before the first reload. */
export function readReloadStatus(file: string): ReloadStatus | undefined {
  const text = readOptionalFile(file)
  if (text === undefined) return undefined
  const [, seconds = "", outcome] = /^(\d+) (success|failure)\s*$/.exec(text) ?? []
  // The timestamp in the status file has only whole seconds. Add the file's mtime to tell two quick reloads apart.
  const written = `${seconds} ${getModifiedMs(file)}`
  return { written, outcome: outcome === "success" || outcome === "failure" ? outcome : "unreadable" }
}

/**
 * Returns a function that reads the outcome of the last reload, or undefined if it has returned that one before. It ignores
 * what the reloader has done before this call, which was for an earlier speaker.
 */
export function createOutcomeReader(files: FrrReloaderPaths) {
  const inheritedMs = getModifiedMs(files.loaded)
  let last = readReloadStatus(files.status)
  return () => {
    const status = readReloadStatus(files.status)
    if (status === undefined || status.written === last?.written) return undefined
    last = status
    const loaded = getModifiedMs(files.loaded) === inheritedMs ? undefined : readOptionalFile(files.loaded)
    return { outcome: status.outcome, loaded, reason: readOptionalFile(files.lastError)?.trim() }
  }
}

const getModifiedMs = (file: string): number => statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? 0

/** Returns a file's content, or undefined if it cannot be read. */
export function readOptionalFile(file: string): string | undefined {
  try {
    return readFileSync(file, "utf8")
  } catch {
    return undefined
  }
}

/** Replaces `frr.conf` in one step, because a reload may be reading it. Mode 0600 protects its passwords. */
export function writeFrrConfiguration(file: string, text: string): Result<void, string> {
  try {
    try {
      writeFileSync(`${file}.new`, text, { mode: 0o600 })
      renameSync(`${file}.new`, file)
    } catch (thrown) {
      // A bind-mounted file cannot be replaced. On a full disk, writing in place would leave half a file.
      if ((thrown as NodeJS.ErrnoException).code === "ENOSPC") throw thrown
      writeFileSync(file, text, { mode: 0o600 })
    }
    return ok(undefined)
  } catch (thrown) {
    return err((thrown as Error).message)
  }
}
