import { fork } from "node:child_process"
import path from "node:path"
import { noDebugSignalFlag } from "../../../common/debug-signal.ts"
import { UserError } from "../../../common/user-error.ts"
import type { TrafficReport, TrafficStarter } from "./traffic.ts"

/** In the bundle, the extension differs. */
const program = path.join(import.meta.dirname, `traffic-process${path.extname(import.meta.filename)}`)

/** Runs the client of `traffic.ts` in a network namespace, as a child process. */
export const trafficInNamespace =
  (namespace: string): TrafficStarter =>
  async (targets) => {
    const child = fork(program, [JSON.stringify(targets)], {
      execPath: "ip",
      execArgv: ["netns", "exec", namespace, process.execPath, noDebugSignalFlag],
      stdio: ["ignore", "ignore", "inherit", "ipc"],
      // Ctrl-C must reach only the parent, which then asks for the reports.
      detached: true,
    })
    const ended = new Promise<never>((_, reject) => {
      const fail = () => reject(new UserError(`the client in the network namespace ${namespace} has ended`))
      child.on("error", fail).on("close", fail)
    })
    const receive = <T>() => Promise.race([new Promise<T>((resolve) => child.once("message", resolve)), ended])
    const { error } = await receive<{ error?: string }>()
    if (error !== undefined) {
      child.kill()
      throw new UserError(error)
    }
    return {
      stop() {
        child.send("stop")
        return receive<readonly TrafficReport[]>().finally(() => child.kill())
      },
    }
  }
