import { UserError } from "../common/user-error.ts"
import { exitCode } from "../common/exit-code.ts"
import { complain } from "../common/output.ts"
import { type Begun, begin, type Daemon } from "./begin.ts"
import { fatalInLog } from "./fatal.ts"

export interface Program extends Daemon {
  /** Runs until somebody wants the process to end, and gives the exit code. */
  readonly run: (begun: Begun) => Promise<number>
}

/** Is one of the daemons until it ends, and the process with it. Most of its code is loaded after the health port is open. */
export async function startDaemon(program: Program, args: readonly string[]): Promise<never> {
  try {
    // At once: all is closed, and a Pod that ends has little time.
    process.exit(await fatalInLog(runDaemon(program, args)))
  } catch (error) {
    if (!(error instanceof UserError)) throw error
    complain(`troupe: ${error.message}`)
    process.exit(exitCode.unknown)
  }
}

async function runDaemon({ run, ...daemon }: Program, args: readonly string[]): Promise<number> {
  const begun = begin(daemon, args)
  if (begun === undefined) return exitCode.fine
  const { ports, log, flags } = begun
  try {
    const code = await run(begun)
    log.info("done", { op: "shutdown" })
    return code
  } finally {
    await ports.close()
    // Nobody waits for it any more; open, it would keep the process.
    if (flags.boolean("exit-with-stdin")) process.stdin.destroy()
  }
}
