import { runTop, type TopOptions } from "../../ui/terminal/run.ts"
import { UserError } from "../../../common/user-error.ts"
import { exitCode } from "../../../common/exit-code.ts"
import { createStopSignal } from "../waiting.ts"

/**
 * Runs `troupe top` and returns the exit code.
 * @throws {UserError} if there is no terminal.
 */
export async function runTopCommand(options: TopOptions): Promise<number> {
  if (!process.stdin.isTTY || !process.stdout.isTTY)
    throw new UserError("This command needs a terminal. In scripts, use `troupe get` or `troupe status`.")
  await runTop(options, createStopSignal())
  return exitCode.ok
}
