import { type ChildProcess, fork } from "node:child_process"
import fs from "node:fs"
import type { Program } from "../../lab/processes.ts"

/** Wraps a command so that the kernel kills it when this process ends. Needs `setpriv` of util-linux. */
export const withParentDeathSignal = (command: string, args: readonly string[]): Pick<Program, "command" | "args"> => ({
  command: "setpriv",
  args: ["--pdeathsig", "KILL", command, ...args],
})

/** Returns the PID of the first child of a process. Returns undefined if the process is not running or has no children. */
export function findFirstChildPid(parentPid: number | undefined): number | undefined {
  try {
    const children = fs.readFileSync(`/proc/${parentPid}/task/${parentPid}/children`, "utf8").trim()
    return children === "" ? undefined : Number(children.split(" ")[0])
  } catch {
    return undefined
  }
}

/** Forks a module in a network namespace, with an IPC channel. */
export const forkInNamespace = (namespace: string, module: string, args: readonly string[] = []): ChildProcess =>
  fork(module, [...args], {
    execPath: "ip",
    execArgv: ["netns", "exec", namespace, process.execPath],
    stdio: ["ignore", "ignore", "inherit", "ipc"],
  })

/** Sends SIGKILL and waits for the exit. */
export async function killAndWait(child: ChildProcess): Promise<void> {
  const ended = new Promise<void>((resolve) => child.once("close", () => resolve()))
  if (child.kill("SIGKILL")) await ended
}
