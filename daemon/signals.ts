import type { Log } from "../common/log.ts"
import type { SharedFlags } from "./flags/daemon.ts"

/** The cause of a shutdown. */
export interface ShutdownCause {
  readonly reason: string
  /** True if the daemon failed, and false after a request to stop. */
  readonly hasFailed: boolean
}

/** Once a shutdown has taken this long, another termination signal ends the process immediately. */
const shutdownTimeoutMs = 15_000

/** Resolves on the first termination signal. Further signals are ignored for 15 s, to protect the graceful shutdown. */
export function waitForSignal(log: Log, flags: Pick<SharedFlags, "boolean">): Promise<ShutdownCause> {
  return new Promise((resolve) => {
    let firstMs: number | undefined
    for (const signal of ["SIGINT", "SIGQUIT", "SIGTERM"] as const) {
      process.on(signal, () => {
        if (firstMs === undefined) {
          firstMs = performance.now()
          resolve({ reason: signal, hasFailed: false })
        } else if (performance.now() - firstMs > shutdownTimeoutMs) {
          log.error("the shutdown timed out; exiting now", { op: "shutdown", reason: signal })
          process.exit(1)
        }
      })
    }
    if (!flags.boolean("exit-with-stdin")) return
    process.stdin.resume()
    process.stdin.once("end", () => resolve({ reason: "standard input ended", hasFailed: false }))
  })
}
