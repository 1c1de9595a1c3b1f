import type { TroupeCommand } from "../command.ts"
import { daemonOptions, output, systemNamespace, whichDaemons } from "../connect-options.ts"

/** `troupe history [ADDRESS | SERVICE | NODE | PEER]` and `troupe history replay [FILE…]`. */
export function addHistoryCommand(program: TroupeCommand, exit: (code: number) => void): void {
  const history = daemonOptions(
    program.command("history [name]").description("what happened, and why: addresses, who answers, sessions"),
  )
    .addOption(systemNamespace())
    .option("--since <duration>", "only what is newer: 90s, 15m, 24h, 7d, or a time as --at takes it", "24h")
    .option("--at <time>", 'who announced what at that moment: "2026-12-17 03:12", local time, or with Z or an offset')
    .option("--follow", "go on, and print what happens")
    .addOption(output())
    .notes(`
NAME is an address, a Service (NAME or NAMESPACE/NAME), a node, or a BGPPeer. Without it: everything.

Each controller and each speaker remembers what it did, 10,000 entries by default. This puts them together, in order. When a
Pod is deleted, its part of the history is gone.
${whichDaemons}

Exit code: 0 all have answered; 1 one did not.`)
    .action(async (name: string | undefined, options) =>
      exit(await (await import("./history.ts")).historyCommand(name, options)),
    )
  daemonOptions(
    history
      .command("replay [files...]")
      .description("makes all past decisions again, from the same facts, and shows which come out differently"),
  )
    .addOption(systemNamespace())
    .addOption(output())
    .notes(`
Each controller and each speaker also writes down the facts that it decides from. This command makes the decisions again from
these facts: which address a Service gets, and which node announces it. It does not ask the pools again, but uses the answers
that they gave then.

FILE: from --history-dir, or history.json of a daemon in an archive of troupe collect. Without a file the cluster is asked, as
for troupe history.

Exit code: 0 all decisions come out as they did; 2 some do not; 1 a daemon did not answer, or there is nothing to decide.`)
    .action(async (files: readonly string[], _: unknown, command: TroupeCommand) =>
      exit(await (await import("./history-replay.ts")).historyReplayCommand(files, command.optsWithGlobals())),
    )
}
