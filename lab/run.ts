import { execFile } from "node:child_process"
import { UserError } from "../common/user-error.ts"

/** The exit code, standard output and standard error of a program. */
export interface RunResult {
  readonly code: number
  readonly out: string
  readonly error: string
}

/** Runs a program until it exits. Never throws: a missing or killed program gives the code 127. */
export function runProgram(
  command: string,
  args: readonly string[],
  options: { readonly timeoutMs?: number; readonly input?: string } = {},
): Promise<RunResult> {
  return new Promise((resolve) => {
    const child = execFile(
      command,
      [...args],
      { timeout: options.timeoutMs ?? 10_000, killSignal: "SIGKILL", encoding: "utf8", maxBuffer: 16 << 20 },
      (error, out, stderr) => {
        const code = error ? (typeof error.code === "number" ? error.code : 127) : 0
        resolve({ code, out, error: stderr || (error?.message ?? "") })
      },
    )
    child.stdin?.on("error", () => undefined)
    child.stdin?.end(options.input ?? "")
  })
}

/** Returns true if the program is on the PATH. */
export async function isInstalled(program: string): Promise<boolean> {
  return (await runProgram("sh", ["-c", `command -v ${program}`])).code === 0
}

/**
 * Runs commands with `ip -batch`.
 * @throws {UserError} at the first that fails.
 */
export async function runIpBatch(namespace: string, commands: readonly string[]): Promise<void> {
  const result = await runProgram("ip", ["-n", namespace, "-batch", "-"], { input: `${commands.join("\n")}\n` })
  if (result.code !== 0)
    throw new UserError(`cannot set up the network namespace ${namespace}: ${getFirstLine(result.error)}`)
}

/** Sends SIGKILL to a process, unless it has already exited. */
export function killProcess(pid: number): void {
  try {
    process.kill(pid, "SIGKILL")
  } catch {
    // The process has already exited.
  }
}

/** Returns a function that runs the cleanup steps once, in reverse order. Steps can be added until its first call. */
export function createCleanup(steps: readonly (() => Promise<void> | void)[]): () => Promise<void> {
  let running: Promise<void> | undefined
  async function runSteps(): Promise<void> {
    for (const step of steps.toReversed()) await step()
  }
  return () => (running ??= runSteps())
}

export const getFirstLine = (text: string): string => text.trim().split("\n")[0] ?? ""
