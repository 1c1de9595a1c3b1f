import { parseCommandTarget } from "../../admin/connect/target.ts"
import type { TroupeCommand } from "../command.ts"
import { addDaemonOptions, outputOption, addServiceOptions, daemonSelectionHelp } from "../connect-options.ts"

/** Adds `troupe history`. */
export function addHistoryCommand(program: TroupeCommand, exit: (code: number) => void): void {
  addServiceOptions(addDaemonOptions(program.command("history [target...]")))
    .description("Show past address assignments, failovers and BGP session changes")
    .option("--since <duration>", "Only entries newer than a duration (90s, 15m, 7d) or a time (see --at)", "24h")
    .option(
      "--at <time>",
      'Show the announcements at a past time, such as "2026-12-17 03:12" (local time unless you add a UTC offset)',
    )
    .option("--follow", "Keep printing new entries")
    .addOption(outputOption())
    .notes(`
TARGET is an address, a Service (web, svc/web, shop/web), a node or a BGPPeer. Without -n, a name matches in every namespace.
Without a target, -n and -l select among the Services that exist now.

Merges the histories of all daemons. Each keeps 10,000 entries by default, and loses them when its Pod is deleted.
For an address, a table first shows which Services have had it in up to 30 days. That outlives the Pods.
With rights only in a Service's namespace, the command shows the Service's Events instead.
${daemonSelectionHelp}

Exit code: 0 every daemon responded; 1 a daemon did not, you may not ask the daemons, or a speaker's records begin after --at.`)
    .action(async (words: string[], options) =>
      exit(
        await (await import("./history.ts")).runHistoryCommand(
          parseCommandTarget(words, ["service", "node", "peer"]),
          options,
        ),
      ),
    )
}
