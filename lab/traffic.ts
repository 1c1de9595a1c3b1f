import { fork } from "node:child_process"
import { fileURLToPath } from "node:url"
import { startTraffic, type Target, type TrafficReport, type TrafficStarter } from "../command/admin/chaos/traffic.ts"
import { UserError } from "../common/user-error.ts"
import type { LabClient } from "./client.ts"
import { noDebugSignalFlag } from "../common/debug-signal.ts"

const self = fileURLToPath(import.meta.url)

/** Runs the client of `command/admin/chaos/traffic.ts` in a network namespace, as a child process. */
export const trafficInNamespace =
  (namespace: string): TrafficStarter =>
  async (targets) => {
    const child = fork(self, [JSON.stringify(targets)], {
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

/** Runs the client on a simulated network. A request is an ARP or NDP lookup there, so no connection is open. */
export const simulatedTraffic =
  (client: LabClient): TrafficStarter =>
  (targets) =>
    startTraffic(targets, async ({ ip }, timeoutMs) => {
      const { ok, text } = await client.request(ip, timeoutMs / 1000)
      return ok ? { isOpen: false } : { isOpen: false, error: text }
    })

if (process.send !== undefined && process.argv[1] === self) {
  process.on("disconnect", () => process.exit())
  startTraffic(JSON.parse(process.argv[2] ?? "") as Target[]).then(
    (traffic) => {
      process.once("message", () => void traffic.stop().then((reports) => process.send?.(reports)))
      process.send?.({})
    },
    (error: Error) => process.send?.({ error: error.message }),
  )
}
