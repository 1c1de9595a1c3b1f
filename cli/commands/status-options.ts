import type { TroupeCommand } from "../command.ts"
import { daemonOptions, output, systemNamespace, waitOptions, whichDaemons } from "../connect-options.ts"

const codes = `
Exit code: 0 all is as it should be; 2 something is wrong, as a BGP session that is down; 1 a speaker did not answer.`

/** `troupe status …`: what speakers say of themselves. */
export function addStatusCommands(program: TroupeCommand, exit: (code: number) => void): void {
  const common = (command: TroupeCommand): TroupeCommand =>
    waitOptions(daemonOptions(command)).addOption(systemNamespace()).addOption(output())

  const status = common(program.command("status").description("what the speakers do, and what is wrong"))
    .notes(`${whichDaemons}
${codes}`)
    .action(async (options) => exit(await (await import("./status.ts")).statusCommand(options)))
  common(status.command("layer2").description("who answers for which address by ARP and NDP, and who comes next"))
    .notes(`${whichDaemons}
${codes}`)
    .action(async (_: unknown, command: TroupeCommand) =>
      exit(await (await import("./status.ts")).statusLayer2Command(command.optsWithGlobals())),
    )
  common(
    status
      .command("bgp [peer]")
      .description("the BGP sessions, or all about those with one peer (name of its BGPPeer)"),
  )
    .option("--routes", "with a peer: route by route what it has and should have")
    .option("--objects", "from the BGPSessionState objects that the speakers write, without asking them")
    .notes(`${whichDaemons}
${codes}`)
    .action(async (peer: string | undefined, _: unknown, command: TroupeCommand) =>
      exit(await (await import("./status.ts")).statusBgpCommand(peer, command.optsWithGlobals())),
    )
}
