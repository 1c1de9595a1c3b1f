import type { TroupeCommand } from "../command.ts"
import { addClusterScopedOptions, addInstallationOptions, outputOption } from "../connect-options.ts"

/** Adds `troupe check`. */
export function addCheckCommand(program: TroupeCommand, exit: (code: number) => void): void {
  addClusterScopedOptions(addInstallationOptions(program.command("check")))
    .description("Check whether a cluster is ready for Troupe")
    .option("--api-server-address <ip>", "also check whether the API server can get this address")
    .addOption(outputOption())
    .notes(`
Checks the versions of Kubernetes and the nodes, your permissions, host ports in use, kube-proxy, other load balancers, CNIs
that use BGP and, by a dry run, admission policies. Changes nothing. After installing, use troupe status.

If MetalLB is installed, also shows what changes when Troupe replaces it, and prints the commands that replace it and go back. This
needs administrator permissions, because Helm keeps its values in a Secret. If a tool such as Flux manages MetalLB, says what to
change there instead.

Exit code: 0 ready; 2 action is needed first, or something would be lost; 1 the cluster could not be examined.`)
    .action(async (options) => exit(await (await import("./check.ts")).runCheckCommand(options)))
}
