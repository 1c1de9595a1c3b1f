import { Option } from "commander"
import type { TroupeCommand } from "../command.ts"
import { addInstallationOptions, clusterSelectionHelp, outputOption } from "../connect-options.ts"

/** Adds `troupe chaos`. */
export function addChaosCommand(program: TroupeCommand, exit: (code: number) => void): void {
  addInstallationOptions(program.command("chaos <service...>"))
    .description("Crash random actors, and check that no client notices")
    .option("-n, --namespace <name>", "Namespace of the Services")
    .option("--port <port>", "Port at which the Services answer HTTP (default: their first TCP port)")
    .option("--duration <duration>", "How long to kill actors, up to 1h", "30s")
    .option("--interval <duration>", "Time between two kills, at least 100ms", "1s")
    .option("--seed <number>", "Repeat the kills of an earlier run (default: random)")
    .option("--node <name>", "Kill only in the speaker on this node")
    .addOption(new Option("--kill <scope>", "What to kill").choices(["all", "threads"]).default("all"))
    .addOption(outputOption())
    .notes(`
Meanwhile this machine sends GET / to each address of the Services: on 20 new connections a second, and on 12 that stay
open. The kills can disturb every Service of the cluster.

  troupe chaos web shop/cart --duration 2m
  troupe chaos web --node node-2 --kill threads --seed 7
${clusterSelectionHelp}

A cluster needs the chart value chaos.enabled=true, and you need the permissions of the Role troupe-chaos, and to list
Services.

Exit code: 0 no client noticed; 2 a request failed, a connection broke, an address changed, or a session or an actor did not
come back; 1 the test could not run.`)
    .action(async (services: string[], options) =>
      exit(await (await import("./chaos.ts")).runChaosCommand(services, options)),
    )
}
