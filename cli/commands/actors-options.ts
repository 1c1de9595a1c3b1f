import type { CliCommand } from "../command.ts"
import {
  addKubectlCompatNamespaceFlags,
  addDaemonSelectionOptions,
  createOutputOption,
  daemonSelectionHelpText,
} from "../connect-options.ts"

/** Adds `troupe actors`. */
export function addShowActorTreeCommand(program: CliCommand, exit: (code: number) => void): void {
  const actors = addKubectlCompatNamespaceFlags(addDaemonSelectionOptions(program.command("actors")))
    .description("Show the actor tree of each daemon")
    .addOption(createOutputOption())
    .notes(`${daemonSelectionHelpText}

Exit code: 0 every daemon responded; 1 a daemon did not.`)
    .action(async (options) => exit(await (await import("./actors.ts")).runShowActorTreeCommand(options)))
  addDaemonSelectionOptions(actors.command("kill <path>"))
    .description("Crash the actor at [PROCESS:]PATH (labs and tests only)")
    .action(async (path: string, _: unknown, command: CliCommand) =>
      exit(await (await import("./actors.ts")).runKillActorCommand(path, command.optsWithGlobals())),
    )
}
