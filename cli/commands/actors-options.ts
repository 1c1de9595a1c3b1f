import type { CliCommand } from "../command.ts"
import {
  addNamespaceFlagsForKubectlCompatibility,
  addDaemonSelectionOptions,
  createOutputFormatCliFlag,
  daemonSelectionHelpText,
} from "../connect-options.ts"

/** Adds `troupe actors`. */
export function addShowActorTreeCommand(program: CliCommand, exit: (code: number) => void): void {
  const actors = addNamespaceFlagsForKubectlCompatibility(addDaemonSelectionOptions(program.command("actors")))
    .description("Show the actor tree of each daemon")
    .addOption(createOutputFormatCliFlag())
    .notes(`${daemonSelectionHelpText}

Exit code: 0 every daemon responded; 1 a daemon did not.`)
    .action(async (options) => exit(await (await import("./actors.ts")).runShowActorTreeCommand(options)))
  addDaemonSelectionOptions(actors.command("kill <path>"))
    .description("Crash an internal component (for testing only)")
    .notes(`
PATH identifies an actor, which is one part of a daemon, such as /speaker/layer2/eth0. To list the paths, run troupe actors.
If you select several daemons, put one daemon's name before the path: DAEMON:PATH.`)
    .action(async (path: string, _: unknown, command: CliCommand) =>
      exit(await (await import("./actors.ts")).runKillActorCommand(path, command.optsWithGlobals())),
    )
}
