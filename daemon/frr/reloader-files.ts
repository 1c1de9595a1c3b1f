import { readFileSync, statSync, writeFileSync } from "node:fs"
import path from "node:path"
import { err, ok, type Result } from "../../common/result.ts"

/** Names in the directory that speaker and reloader share, as MetalLB's `frr-reloader.sh` has them. */
export interface ReloaderFiles {
  readonly configuration: string
  readonly pid: string
  readonly lock: string
  readonly status: string
  /** Why the last reload has failed. MetalLB's reloader does not write it, that of frr-k8s does. */
  readonly lastError: string
}

export const reloaderFiles = (directory: string): ReloaderFiles => ({
  configuration: path.join(directory, "frr.conf"),
  pid: path.join(directory, "reloader.pid"),
  lock: path.join(directory, "lock"),
  status: path.join(directory, ".status"),
  lastError: path.join(directory, "last-error"),
})

/** Has the reloader read the file again. The number may belong to another process by now, which a SIGHUP could end. */
export function signalReloader(pidFile: string, processes = "/proc"): Result<void, string> {
  const text = readText(pidFile)
  if (text === undefined) return err(`the reloader is not there: no file ${pidFile}`)
  if (!/^[1-9]\d{0,9}\s*$/.test(text)) return err(`${pidFile} holds no process number`)
  const pid = Number(text)
  const command = readText(`${processes}/${pid}/cmdline`)
  if (command === undefined) return err(`the reloader is gone: there is no process ${pid}`)
  if (!command.includes("frr-reloader")) return err(`the reloader is gone: process ${pid} is another program`)
  try {
    process.kill(pid, "SIGHUP")
    return ok(undefined)
  } catch (thrown) {
    return err(`cannot signal the reloader, process ${pid}: ${(thrown as Error).message}`)
  }
}

export interface ReloadStatus {
  /** Another one for each reload: two of them may end in the same second. */
  readonly written: string
  readonly outcome: "success" | "failure" | "unreadable"
}

/** `<epoch seconds> success` or `… failure`. Undefined: nothing was reloaded yet. */
export function reloadStatus(file: string): ReloadStatus | undefined {
  const text = readText(file)
  if (text === undefined) return undefined
  const [, seconds = "", outcome] = /^(\d+) (success|failure)\s*$/.exec(text) ?? []
  const written = `${seconds} ${statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? 0}`
  return { written, outcome: outcome === "success" || outcome === "failure" ? outcome : "unreadable" }
}

export function readText(file: string): string | undefined {
  try {
    return readFileSync(file, "utf8")
  } catch {
    return undefined
  }
}

/** In place: a volume may be shared by the file's inode. Passwords are in it. */
export function writeConfiguration(file: string, text: string): Result<void, string> {
  try {
    writeFileSync(file, text, { mode: 0o600 })
    return ok(undefined)
  } catch (thrown) {
    return err((thrown as Error).message)
  }
}
