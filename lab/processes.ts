import { spawn } from "node:child_process"
import fs from "node:fs"
import { formatTimestamp } from "../common/timestamp.ts"
import type { Termination } from "./objects.ts"
import { locateProgram } from "./programs.ts"

/** The exit code that a kubelet reports after SIGKILL. */
const killedExitCode = 137

const bundle = process.env["TROUPE_BUNDLE"]
/** The entry point of `troupe`: that of the bundle in the directory `TROUPE_BUNDLE`, or else this program's. */
export const troupeMain = bundle ? `${bundle}/app/main.mjs` : locateProgram("main")

/** A command that the lab supervises. */
export interface Program {
  /** A name that is unique in the lab, such as `node-1` or `controller`. */
  readonly name: string
  /** The network namespace to run in. Default: the machine's own. */
  readonly namespace?: string
  readonly command: string
  readonly args: readonly string[]
}

/** A program that runs inside the current process instead of a child process. */
interface InlineProgram {
  readonly name: string
  readonly start: (logFile: string) => ChildProcessHandle
}

/** A handle to a program of the local test cluster. A restart of the program creates a new handle. */
export interface ChildProcessHandle {
  readonly pid?: number | undefined
  /** Resolves when the program has ended, with its exit code or the name of the signal that killed it. */
  readonly ended: Promise<string>
  kill(signal: NodeJS.Signals): void
}

/** Returns the command that runs `troupe` with the Node.js binary of this process. */
export const buildTroupeCommand = (...args: readonly string[]): Pick<Program, "command" | "args"> => ({
  command: process.execPath,
  args: [troupeMain, ...args],
})

/** Starts, restarts and stops the lab's programs, which it identifies by name. */
export interface ProcessSupervisor {
  /** Starts the program, and restarts it whenever it exits. */
  start(program: Program | InlineProgram): void
  /** Sends SIGKILL or another signal, disables restarts, and waits for the exit. Returns false if the program was not running. */
  kill(name: string, signal?: NodeJS.Signals): Promise<boolean>
  isRunning(name: string): boolean
  pid(name: string): number | undefined
  restarts(name: string): number
  /** Sends SIGTERM to all programs, and SIGKILL after 3 s. */
  stopAll(): Promise<void>
}

interface Entry {
  readonly program: Program | InlineProgram
  child: ChildProcessHandle | undefined
  shouldRun: boolean
  restarts: number
  startedMs: number
  terminated?: Termination
}

/**
 * Supervises the programs of the local test cluster. Their output goes to `<directory>/<name>.log`. If this process dies, their
 * stdin closes, which tells some of them to exit.
 */
export function createProcessSupervisor(
  directory: string,
  callbacks: {
    exited(name: string, exitStatus: string): void
    /** Called each time a supervised process starts or exits. */
    changed?(name: string, isRunning: boolean, terminated: Termination | undefined): void
  },
): ProcessSupervisor {
  const entries = new Map<string, Entry>()

  function launch(entry: Entry): void {
    const { program } = entry
    const logFile = `${directory}/${program.name}.log`
    const child = "start" in program ? program.start(logFile) : spawnProgram(program, logFile)
    entry.child = child
    // Write a PID file. If the test cluster is killed, its next run uses the file to kill leftover processes.
    if (child.pid !== undefined) fs.writeFileSync(`${directory}/${program.name}.pid`, `${child.pid}\n`)
    entry.startedMs = performance.now()
    const startedAt = formatTimestamp(Date.now())
    callbacks.changed?.(program.name, true, entry.terminated)

    const ended = (exitStatus: string) => {
      if (entry.child !== child) return
      entry.child = undefined
      const exitCode = Number(/^exit code (\d+)$/.exec(exitStatus)?.[1] ?? killedExitCode)
      entry.terminated = { exitCode, startedAt, finishedAt: formatTimestamp(Date.now()) }
      callbacks.changed?.(program.name, false, entry.terminated)
      if (!entry.shouldRun) return
      callbacks.exited(program.name, exitStatus)
      // Delay the restart after an early exit, to avoid a hot loop.
      const delayMs = performance.now() - entry.startedMs > 5_000 ? 0 : 1_000
      setTimeout(() => {
        if (!entry.shouldRun || entry.child) return
        entry.restarts++
        launch(entry)
      }, delayMs)
    }
    void child.ended.then(ended)
  }

  const waitForExit = async (entry: Entry): Promise<unknown> => entry.child?.ended

  return {
    start(program) {
      const before = entries.get(program.name)
      if (before?.child) return
      const entry: Entry = { program, child: undefined, shouldRun: true, restarts: before?.restarts ?? 0, startedMs: 0 }
      entries.set(program.name, entry)
      launch(entry)
    },

    async kill(name, signal = "SIGKILL") {
      const entry = entries.get(name)
      if (!entry?.child) return false
      entry.shouldRun = false
      const done = waitForExit(entry)
      entry.child.kill(signal)
      await done
      return true
    },

    isRunning: (name) => entries.get(name)?.child !== undefined,
    pid: (name) => entries.get(name)?.child?.pid,
    restarts: (name) => entries.get(name)?.restarts ?? 0,

    async stopAll() {
      const all = [...entries.values()]
      for (const entry of all) {
        entry.shouldRun = false
        entry.child?.kill("SIGTERM")
      }

      const killTimer = setTimeout(() => {
        for (const entry of all) entry.child?.kill("SIGKILL")
      }, 3_000)
      await Promise.all(all.map(waitForExit))
      clearTimeout(killTimer)
    },
  }
}

function spawnProgram({ namespace, command, args }: Program, logFile: string): ChildProcessHandle {
  const log = fs.openSync(logFile, "a")
  const [file, words] =
    namespace === undefined ? [command, args] : ["ip", ["netns", "exec", namespace, command, ...args]]
  const child = spawn(file, [...words], { stdio: ["pipe", log, log], detached: true })
  fs.closeSync(log)
  child.stdin?.on("error", () => undefined)
  const ended = new Promise<string>((resolve) => {
    child.on("error", (error) => resolve(error.message))
    child.on("exit", (code, signal) => resolve(signal ?? `exit code ${code}`))
  })
  return { pid: child.pid, ended, kill: (signal) => void child.kill(signal) }
}
