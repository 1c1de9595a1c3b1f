import type { Log } from "../supervision/actor.ts"
import type { FlagValues } from "./flags/parse.ts"

export interface Why {
  readonly reason: string
  /** The daemon itself could not go on. */
  readonly gaveUp: boolean
}

/** A shutdown ends sooner. One that does not hangs, and the next signal ends the process. */
const longestShutdownMs = 15_000

/**
 * The first signal begins the shutdown. Later ones change nothing while it lasts: Ctrl-C, systemd and whoever signals a
 * process group may send two, and the second must not cut the hand-over short.
 */
export function signalled(log: Log, flags: Pick<FlagValues, "boolean">): Promise<Why> {
  return new Promise((resolve) => {
    let firstMs: number | undefined
    for (const signal of ["SIGINT", "SIGQUIT", "SIGTERM"] as const) {
      process.on(signal, () => {
        if (firstMs === undefined) {
          firstMs = performance.now()
          resolve({ reason: signal, gaveUp: false })
        } else if (performance.now() - firstMs > longestShutdownMs) {
          log.error("the shutdown hangs; this process ends now", { op: "shutdown", reason: signal })
          process.exit(1)
        }
      })
    }
    if (!flags.boolean("exit-with-stdin")) return
    process.stdin.resume()
    process.stdin.once("end", () => resolve({ reason: "standard input ended", gaveUp: false }))
  })
}
