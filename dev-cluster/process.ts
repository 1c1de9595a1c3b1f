import { type ChildProcess, fork } from "node:child_process"
import type { Program } from "../lab/processes.ts"

/** A program that the kernel ends together with this process, even when this one is killed. Debian: util-linux. */
export const endsWithUs = (command: string, args: readonly string[]): Pick<Program, "command" | "args"> => ({
  command: "setpriv",
  args: ["--pdeathsig", "KILL", command, ...args],
})

/** A module as a process in a network namespace, which talks with this one by messages and ends with it. */
export const forkIn = (namespace: string, module: string, args: readonly string[] = []): ChildProcess =>
  fork(module, [...args], {
    execPath: "ip",
    execArgv: ["netns", "exec", namespace, process.execPath],
    stdio: ["ignore", "ignore", "inherit", "ipc"],
  })

/** Kills it and waits for its end. */
export async function killed(child: ChildProcess): Promise<void> {
  const ended = new Promise<void>((resolve) => child.once("close", () => resolve()))
  if (child.kill("SIGKILL")) await ended
}
