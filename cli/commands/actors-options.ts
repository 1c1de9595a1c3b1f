import type { TroupeCommand } from "../command.ts"
import {
  addClusterScopedOptions,
  addDaemonOptions,
  createOutputOption,
  daemonSelectionHelp,
} from "../connect-options.ts"

/** Adds `troupe actors`. */
export function addActorsCommand(program: TroupeCommand, exit: (code: number) => void): void {
  const actors = addClusterScopedOptions(addDaemonOptions(program.command("actors")))
    .description("Show the actor tree of each daemon")
    .addOption(createOutputOption())
    .notes(`${daemonSelectionHelp}

Exit code: 0 every daemon responded; 1 a daemon did not.`)
    .action(async (options) => exit(await (await import("./actors.ts")).runActorsCommand(options)))
  addDaemonOptions(actors.command("kill <path>"))
    .description("Crash the actor PATH or PROCESS:PATH (labs and tests only)")
    .action(async (path: string, _: unknown, command: TroupeCommand) =>
      exit(await (await import("./actors.ts")).runKillCommand(path, command.optsWithGlobals())),
    )
}
