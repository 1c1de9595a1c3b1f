import { apiGroup } from "../../common/api-group.ts"
import type { TroupeCommand } from "../command.ts"
import { daemonOptions, output, systemNamespace } from "../connect-options.ts"

const codes =
  "Exit code: 0 done, or begun without --wait; 2 not done in time; 1 refused, or the speaker does not answer."

/** `troupe drain` and `troupe undrain`. */
export function addDrainCommands(program: TroupeCommand, exit: (code: number) => void): void {
  const common = (command: TroupeCommand): TroupeCommand =>
    daemonOptions(command)
      .addOption(systemNamespace())
      .option("--wait", "until nothing is announced from there (undrain: until it may announce again)")
      .option("--timeout <duration>", "how long --wait may take", "30s")
      .addOption(output())
  common(
    program
      .command("drain [node]")
      .description("moves the addresses and routes of a node to other nodes, until undrain"),
  )
    .option("--undo", "the same as undrain")
    .option("--force", "also where nobody else can announce an address: it is not reachable then")
    .option("--status", "say how it stands, and change nothing; without a node: on each")
    .notes(`
In a cluster the node gets the taint ${apiGroup}/drain (rights: get and patch nodes, list pods, create pods/portforward), and
stays drained until undrain takes the taint away. In a lab, and with --socket, the speaker takes the command itself, and
forgets it when its process ends.

Layer 2: the next node announces each address before this node falls silent. That takes a few hundred milliseconds, and at
most 2 s. BGP: routes get the community GRACEFUL_SHUTDOWN (RFC 8326) and are withdrawn 300 ms later; the sessions stay.

${codes}`)
    .action(async (node: string | undefined, options) =>
      exit(await (await import("./drain.ts")).drainCommand(node, options)),
    )
  common(program.command("undrain [node]").description("a drained node may announce again"))
    .notes(codes)
    .action(async (node: string | undefined, options) =>
      exit(await (await import("./drain.ts")).drainCommand(node, { ...options, undo: true })),
    )
}
