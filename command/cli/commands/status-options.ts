import type { TroupeCommand } from "../command.ts"
import {
  addClusterScopedOptions,
  addDaemonOptions,
  outputOption,
  addWaitOptions,
  daemonSelectionHelp,
} from "../connect-options.ts"

const codes = `
Exit code: 0 all checks passed; 2 a check failed; 1 there is a warning, a check could not be completed, or you may not
ask any speaker.`

/** Adds `troupe status` and its subcommands. */
export function addStatusCommands(program: TroupeCommand, exit: (code: number) => void): void {
  const addCommonOptions = (command: TroupeCommand): TroupeCommand =>
    addWaitOptions(addDaemonOptions(command)).addOption(outputOption())

  const status = addClusterScopedOptions(addCommonOptions(program.command("status")))
    .description("Show the health of the installation")
    .notes(`${daemonSelectionHelp}
${codes}`)
    .action(async (options) => exit(await (await import("./status.ts")).runStatusCommand(options)))
  addCommonOptions(status.command("layer2").description("Show the announcing and standby nodes of each address"))
    .notes(`${daemonSelectionHelp}
${codes}`)
    .action(async (_: unknown, command: TroupeCommand) =>
      exit(await (await import("./status.ts")).runStatusLayer2Command(command.optsWithGlobals())),
    )
  addCommonOptions(status.command("bgp [peer]").description("Show all BGP sessions, or the details for one BGPPeer"))
    .option("--routes", "Compare the desired and the advertised routes of the peer")
    .notes(`${daemonSelectionHelp}
${codes}`)
    .action(async (peer: string | undefined, _: unknown, command: TroupeCommand) =>
      exit(await (await import("./status.ts")).runStatusBgpCommand(peer, command.optsWithGlobals())),
    )
}
