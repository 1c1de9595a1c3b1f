import { UsageError, UserError } from "../../common/user-error.ts"
import { listCompletions } from "./complete.ts"
import { exitCode } from "../../common/exit-code.ts"
import { printError, exitOnOutputError, print } from "../../common/output.ts"
import { type CommandAdder, createTroupeProgram } from "./program.ts"
import { normalizeArguments, type TroupeCommand } from "./command.ts"
import { ignoreDebugSignal } from "../../common/debug-signal.ts"

const completionTimeoutMs = 5_000

let running: TroupeCommand | undefined

/** Runs the command that the arguments name, and returns its exit code. */
async function runCommand(args: readonly string[], addLab?: CommandAdder): Promise<number> {
  // The daemons take MetalLB's flags, in Go's syntax, so they have their own parser.
  if (args[0] === "controller") return (await import("../../daemon/programs/controller.ts")).main(args.slice(1))
  if (args[0] === "speaker") return (await import("../../daemon/programs/speaker.ts")).main(args.slice(1))

  exitOnOutputError()
  let code: number = exitCode.ok
  const program = createTroupeProgram((result) => {
    code = result
  }, addLab)
  // The scripts of `troupe completion` call this.
  if (args[0] === "__complete") {
    // Exit after a timeout, so that an unreachable cluster does not block tab completion in the shell.
    setTimeout(() => process.exit(), completionTimeoutMs).unref()
    for (const word of await listCompletions(program, args.slice(1))) print(word)
    return exitCode.ok
  }
  program.hook("preAction", (_, action) => {
    running = action as TroupeCommand
  })
  await program.parseAsync(normalizeArguments(args), { from: "user" })
  return code
}

/** Runs `troupe` with the arguments of this process, and sets its exit code. */
export async function runTroupe(addLab?: CommandAdder): Promise<void> {
  ignoreDebugSignal()
  try {
    process.exitCode = await runCommand(process.argv.slice(2), addLab)
  } catch (error) {
    if (!(error instanceof UserError)) throw error
    printError(`troupe: ${error.message}`)
    // Print "See 'troupe ... --help'." after a usage error. An error whose message starts with a flag counts as a usage error.
    if (running !== undefined && (error instanceof UsageError || error.message.startsWith("-")))
      printError(running.formatHelpHint())
    process.exitCode = exitCode.unknown
  }
}
