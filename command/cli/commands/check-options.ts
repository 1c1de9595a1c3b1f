import type { TroupeCommand } from "../command.ts"
import { addClusterOptions, outputOption } from "../connect-options.ts"

/** Adds `troupe check --pre`. */
export function addCheckCommand(program: TroupeCommand, exit: (code: number) => void): void {
  addClusterOptions(program.command("check"))
    .description("Check whether a cluster is ready for Troupe")
    .requiredOption("--pre", "Run the pre-installation checks. After installing, use troupe status")
    .addOption(outputOption())
    .notes(`
Checks the versions of Kubernetes and the nodes, your permissions, host ports in use, kube-proxy, other load balancers, and CNIs
that use BGP. Changes nothing.

Exit code: 0 ready; 2 action is needed first; 1 the cluster could not be read.`)
    .action(async (options) => exit(await (await import("./check.ts")).runCheckCommand(options)))
}
