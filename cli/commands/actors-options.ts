import type { CliCommand } from "../command.ts"
import {
  addKubectlCompatNamespaceFlags,
  addDaemonSelectionOptions,
  createOutputFormatCliFlag,
  daemonSelectionHelpText,
} from "../connect-options.ts"

/** Adds `troupe actors`. */
export function addShowActorTreeCommand(program: CliCommand, exit: (code: number) => void): void {
  const actors = addKubectlCompatNamespaceFlags(addDaemonSelectionOptions(program.command("actors")))
    .description("Show the actor tree of each daemon")
    .addOption(createOutputFormatCliFlag())
    .notes(`${daemonSelectionHelpText}

Exit code: 0 every daemon responded; 1 a daemon did not.`)
    .action(async (options) => exit(await (await import("./actors.ts")).runShowActorTreeCommand(options)))
  addDaemonSelectionOptions(actors.command("kill <path>"))
    .description("Crash an internal component (for testing only)")
    .notes(`
PATH is the component's path in the tree that troupe actors prints, such as /speaker/layer2/eth0. If several daemons are
selected, write PROCESS:PATH, where PROCESS is the name of one of them.`)
    .action(async (path: string, _: unknown, command: CliCommand) =>
      exit(await (await import("./actors.ts")).runKillActorCommand(path, command.optsWithGlobals())),
    )
}
