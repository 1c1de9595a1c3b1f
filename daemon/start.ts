import { UserError } from "../common/user-error.ts"
import { exitCode } from "../common/exit-code.ts"
import { printError } from "../common/output.ts"
import { keepHeapCompact, tuneV8 } from "../io/small-heap.ts"
import { type DaemonContext, initializeDaemon, type DaemonDefinition } from "./context.ts"
import { logFatalError } from "./fatal.ts"
import type { Flag, FlagValues } from "./flags/parse.ts"
import { ignoreDebugSignal } from "../common/debug-signal.ts"

export interface DaemonProgram<F extends Flag> extends DaemonDefinition<F> {
  /** Runs until shutdown, and returns the exit code. */
  readonly run: (context: DaemonContext<FlagValues<F>>) => Promise<number>
}

/** Runs the controller or the speaker, and then exits the process. The health port opens before most code is loaded. */
export async function startDaemon<F extends Flag>(program: DaemonProgram<F>, args: readonly string[]): Promise<never> {
  ignoreDebugSignal()
  tuneV8()
  try {
    // Exit without waiting for open handles to close, because the Pod's termination grace period is short.
    process.exit(await logFatalError(runDaemon(program, args)))
  } catch (error) {
    if (!(error instanceof UserError)) throw error
    printError(`troupe: ${error.message}`)
    process.exit(exitCode.unknown)
  }
}

async function runDaemon<F extends Flag>(
  { run, ...daemon }: DaemonProgram<F>,
  args: readonly string[],
): Promise<number> {
  const context = initializeDaemon(daemon, args)
  if (context === undefined) return exitCode.ok
  const { ports, log, flags } = context
  try {
    if (process.platform === "linux") await saveMemory()
    const code = await run(context)
    log.info("done", { op: "shutdown" })
    return code
  } finally {
    await ports.close()
    // An open stdin would keep the process alive.
    if (flags.boolean("exit-with-stdin")) process.stdin.destroy()
  }
}

async function saveMemory(): Promise<void> {
  // The import is late, because it loads a native library.
  const { disableHugePages, releaseUnusedMemory } = await import("../io/unused-memory.ts")
  disableHugePages()
  keepHeapCompact()
  releaseUnusedMemory()
}
