import { apiGroup } from "../../common/api-group.ts"
import type { TroupeCommand } from "../command.ts"
import { clusterOptions, systemNamespace } from "../connect-options.ts"

export function addCleanupCommand(program: TroupeCommand, exit: (code: number) => void): void {
  clusterOptions(
    program.command("cleanup").description("lists what Troupe has left in a cluster that it does not run in any more"),
  )
    .addOption(systemNamespace())
    .option("--yes", "remove it")
    .notes(`
For who has gone back to MetalLB. Removes conditions of Services and taints of nodes whose names begin with ${apiGroup}/, the
Lease of the controllers, and the kinds of the group ${apiGroup} with their objects. Addresses, MetalLB's resources, Secrets and
roles stay, and so do the annotations that you wrote.

Exit code: 0 nothing is left; 2 something is; 1 the cluster could not be read, or Troupe's controller still runs.`)
    .action(async (options) => exit(await (await import("./cleanup.ts")).cleanupCommand(options)))
}
