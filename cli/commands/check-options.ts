import type { TroupeCommand } from "../command.ts"
import { clusterOptions, output } from "../connect-options.ts"

/** `troupe check --pre`. */
export function addCheckCommand(program: TroupeCommand, exit: (code: number) => void): void {
  clusterOptions(program.command("check").description("before an installation: would Troupe work in this cluster?"))
    .requiredOption("--pre", "before the installation; afterwards ask troupe status and troupe diagnose")
    .addOption(output())
    .notes(`
Looks at the versions of Kubernetes and of the nodes, your rights, ports that are taken, kube-proxy, other load balancers and
CNIs that speak BGP. Writes nothing.

Exit code: 0 nothing stands in the way; 2 something has to be done first; 1 the cluster could not be read.`)
    .action(async (options) => exit(await (await import("./check.ts")).checkCommand(options)))
}
