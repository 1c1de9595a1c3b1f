import type { TroupeCommand } from "../command.ts"
import { addClusterScopedOptions, addDaemonOptions, outputOption, daemonSelectionHelp } from "../connect-options.ts"

/** Adds `troupe actors`. */
export function addActorsCommand(program: TroupeCommand, exit: (code: number) => void): void {
  const actors = addClusterScopedOptions(addDaemonOptions(program.command("actors")))
    .description("Show the actors and topics of each daemon")
    .addOption(outputOption())
    .notes(`${daemonSelectionHelp}

A topic is state that one actor publishes and others follow. Its publisher is shown while the topic has a value.

Exit code: 0 every daemon responded; 1 a daemon did not.`)
    .action(async (options) => exit(await (await import("./actors.ts")).runActorsCommand(options)))
  addDaemonOptions(actors.command("kill <path>"))
    .description("Crash an actor (for testing only)")
    .notes(`
PATH identifies an actor, which is one part of a daemon, such as /speaker/layer2/eth0. To list the paths, run troupe actors.
If you select several daemons, put one daemon's name before the path: DAEMON:PATH.`)
    .action(async (path: string, _: unknown, command: TroupeCommand) =>
      exit(await (await import("./actors.ts")).runKillCommand(path, command.optsWithGlobals())),
    )
}
