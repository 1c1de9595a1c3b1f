import { apiGroup } from "../../../common/api-group.ts"
import type { TroupeCommand } from "../command.ts"
import { addClusterScopedOptions, addInstallationOptions } from "../connect-options.ts"

/** Adds `troupe cleanup`. */
export function addCleanupCommand(program: TroupeCommand, exit: (code: number) => void): void {
  addClusterScopedOptions(addInstallationOptions(program.command("cleanup")), "refuse")
    .description("List or remove what an uninstalled Troupe left behind")
    .option("--yes", "Remove it")
    .notes(`
Use this command after going back to MetalLB. With --yes, it removes:
  - Troupe's conditions and annotation on Services
  - the node taint ${apiGroup}/drain
  - the controllers' Lease and ConfigMaps
  - Troupe's own CRDs, with their objects

Run it before going back, too. It lists the Services that MetalLB would refuse.

Addresses, MetalLB's resources, Secrets, roles and your annotations are kept.

Exit code: 0 nothing is left; 2 something is left; 1 the cluster could not be read, or Troupe is still running.`)
    .action(async (options) => exit(await (await import("./cleanup.ts")).runCleanupCommand(options)))
}
