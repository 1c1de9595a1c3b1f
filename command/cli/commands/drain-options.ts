import { parseCommandTarget } from "../../admin/connect/target.ts"
import { apiGroup } from "../../../common/api-group.ts"
import type { TroupeCommand } from "../command.ts"
import { addClusterScopedOptions, addDaemonOptions, outputOption } from "../connect-options.ts"

const codes = `Exit code: 0 the drain or undrain has started (with --wait: is complete); 2 --wait timed out; 1 the request was
refused, or the speaker did not respond. If only the taint could be changed, it says so, and exits with 0, or with 1 after
--wait or -o.`

/** Returns the node name from the arguments `NAME`, `node NAME` or `node/NAME`. The word `node` alone is taken as the name. */
const parseNodeName = (words: readonly string[]): string | undefined =>
  parseCommandTarget(words, ["node"]).name ?? words[0]

/** Adds `troupe drain` and `troupe undrain`. */
export function addDrainCommands(program: TroupeCommand, exit: (code: number) => void): void {
  const addCommonOptions = (command: TroupeCommand): TroupeCommand =>
    addClusterScopedOptions(addDaemonOptions(command))
      .option("--wait", "Wait until the drain or undrain is complete")
      .option("--timeout <duration>", "Time limit for --wait", "30s")
      .addOption(outputOption())
  addCommonOptions(program.command("drain [node...]"))
    .description("Move a node's addresses and routes to other nodes")
    .option("--undo", "Same as undrain")
    .option("--force", "Drain even if an address becomes unreachable, or the node is down")
    .option("--status", "Only show the drain status of the node, or of all nodes")
    .notes(`
In a cluster, adds the taint ${apiGroup}/drain to the node until undrain removes it (permissions: get and patch nodes, list pods,
get and create pods/portforward). In a lab or with --socket, the speaker stays drained until undrain or its next restart.

Layer 2: the standby node announces each address before this node stops. This takes a few hundred milliseconds, and at most
2 s. BGP: routes get the community GRACEFUL_SHUTDOWN (RFC 8326) and are withdrawn 300 ms later. Sessions stay up.

Without --force, it refuses unless each Service has another node with a BGP session, or with a speaker that can answer in the
address's subnet. --wait ends when those nodes announce. With --socket, no other speaker is asked.

With connection draining, open connections still pass through the node. --wait also waits until they have ended.
Those that outlast the timeout make it fail only if connection draining was turned on explicitly.

${codes}`)
    .action(async (words: string[], options) =>
      exit(await (await import("./drain.ts")).runDrainCommand(parseNodeName(words), options)),
    )
  addCommonOptions(program.command("undrain [node...]"))
    .description("Let a drained node announce again")
    .notes(codes)
    .action(async (words: string[], options) =>
      exit(await (await import("./drain.ts")).runDrainCommand(parseNodeName(words), { ...options, undo: true })),
    )
}
