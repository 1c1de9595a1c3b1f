import type { TroupeCommand } from "../command.ts"
import { daemonOptions, output, systemNamespace, whichDaemons } from "../connect-options.ts"

/** `troupe actors`. */
export function addActorsCommand(program: TroupeCommand, exit: (code: number) => void): void {
  const actors = program
    .command("actors")
    .description("the live tree of actors in each daemon, for who develops Troupe")
  daemonOptions(actors)
    .addOption(systemNamespace())
    .addOption(output())
    .notes(`${whichDaemons}

Exit code: 0 every daemon answered; 1 one did not.`)
    .action(async (options) => exit(await (await import("./actors.ts")).actorsCommand(options)))
  daemonOptions(
    actors.command("kill <path>").description("crash one actor, as PATH or PROCESS:PATH; in labs and tests only"),
  ).action(async (path: string, _: unknown, command: TroupeCommand) =>
    exit(await (await import("./actors.ts")).killCommand(path, command.optsWithGlobals())),
  )
}
