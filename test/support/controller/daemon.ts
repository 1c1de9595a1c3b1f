import { type ChildProcess, spawn } from "node:child_process"
import path from "node:path"
import { troupeMain } from "../../../lab/processes.ts"
import { childEnvironment } from "../child-environment.ts"
import { get } from "../cli/get.ts"

export interface Daemon {
  readonly child: ChildProcess
  readonly ended: Promise<number | null>
  readonly lines: () => readonly Readonly<Record<string, unknown>>[]
  /** Sends a GET to the debug socket. Returns undefined if the daemon does not respond. */
  readonly debugGet: (path: string) => Promise<string | undefined>
}

export interface DaemonOptions {
  /** The directory of the debug socket, which is named after the daemon. */
  readonly directory: string
  readonly name: string
  readonly program: "controller" | "speaker"
  /** The network namespace to run in. Defaults to the current one. */
  readonly networkNamespace?: string
  readonly args: readonly string[]
  /** The executable and its first arguments. Defaults to `troupeMain`. */
  readonly launcher?: readonly string[] | undefined
}

/** Starts the real daemon as a Pod would. The caller must stop it. */
export function startDaemon({ directory, name, program, networkNamespace, args, launcher }: DaemonOptions): Daemon {
  const socketPath = path.join(directory, `${name}.sock`)
  const own = ["--port=0", "--health-probe-port=0", `--debug-socket=${socketPath}`]
  const line = [...(launcher ?? [process.execPath, troupeMain, program]), ...own, ...args]
  const inside = networkNamespace === undefined ? [] : ["ip", "netns", "exec", networkNamespace]
  const [command = "", ...rest] = [...inside, ...line]
  const child = spawn(command, rest, { stdio: ["ignore", "pipe", "pipe"], env: childEnvironment })
  // Not inherited: after a timeout, ava would wait for the orphaned daemon to close it.
  child.stderr.on("data", (data: Buffer) => process.stderr.write(data))
  let out = ""
  child.stdout.on("data", (data) => {
    out += String(data)
  })
  return {
    child,
    ended: new Promise((resolve) => child.on("close", (code) => resolve(code))),
    lines: () =>
      out
        .split("\n")
        .slice(0, -1)
        .map((text) => JSON.parse(text) as Record<string, unknown>),
    async debugGet(path) {
      const answer = await get({ socketPath }, path).catch(() => undefined)
      return answer?.body
    },
  }
}
