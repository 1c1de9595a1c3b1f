import { UserError } from "../common/user-error.ts"
import { exitCode } from "../common/exit-code.ts"
import { printError } from "../common/output.ts"
import { type DaemonContext, initializeDaemon, type DaemonDefinition } from "./context.ts"
import { logFatalError } from "./fatal.ts"

export interface DaemonProgram extends DaemonDefinition {
  /** Runs until shutdown, and returns the exit code. */
  readonly run: (context: DaemonContext) => Promise<number>
}

/** Runs a daemon and then exits the process. Most of its code is loaded after the health port is open. */
export async function startDaemon(program: DaemonProgram, args: readonly string[]): Promise<never> {
  try {
    // Exits at once, because the termination grace period is short.
    process.exit(await logFatalError(runDaemon(program, args)))
  } catch (error) {
    if (!(error instanceof UserError)) throw error
    printError(`troupe: ${error.message}`)
    process.exit(exitCode.unknown)
  }
}

async function runDaemon({ run, ...daemon }: DaemonProgram, args: readonly string[]): Promise<number> {
  const context = initializeDaemon(daemon, args)
  if (context === undefined) return exitCode.ok
  const { ports, log, flags } = context
  try {
    const code = await run(context)
    log.info("done", { op: "shutdown" })
    return code
  } finally {
    await ports.close()
    // An open stdin would keep the process alive.
    if (flags.boolean("exit-with-stdin")) process.stdin.destroy()
  }
}
