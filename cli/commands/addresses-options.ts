import type { CliCommand } from "../command.ts"
import { addNamespaceFlagsForKubectlCompatibility, addClusterAndNamespaceOptions } from "../connect-options.ts"

/** Adds `troupe addresses export` and `troupe addresses import`. */
export function addServiceIpExportImportCommands(program: CliCommand, exit: (code: number) => void): void {
  const addresses = program.command("addresses").description("Back up and restore the addresses of Services")
  addNamespaceFlagsForKubectlCompatibility(
    addClusterAndNamespaceOptions(
      addresses.command("export").description("Print the addresses of existing and recently deleted Services"),
    ),
    "refuse",
  )
    .notes(`
Also works in a cluster that runs MetalLB.

Exit code: 0 exported; 1 the cluster could not be read.`)
    .action(async (options) => exit(await (await import("./addresses.ts")).runExportServiceIpsCommand(options)))
  addNamespaceFlagsForKubectlCompatibility(
    addClusterAndNamespaceOptions(
      addresses.command("import").description("Read a backup file and reserve its addresses for their Services"),
    ),
    "refuse",
  )
    .requiredOption("-f, --filename <path>", "File written by `troupe addresses export`, or - for standard input")
    .notes(`
Import the backup file before you create the Services or the pools. A Service that already has an address keeps it.

Exit code: 0 all addresses were imported; 2 some addresses were skipped; 1 the file is invalid, or the cluster could
not be updated.`)
    .action(async (options) => exit(await (await import("./addresses.ts")).runImportServiceIpsCommand(options)))
}
