import type { TroupeCommand } from "../command.ts"
import { addClusterScopedOptions, addInstallationOptions } from "../connect-options.ts"

/** Adds `troupe addresses export` and `troupe addresses import`. */
export function addAddressesCommands(program: TroupeCommand, exit: (code: number) => void): void {
  const addresses = program.command("addresses").description("Back up and restore the addresses of Services")
  addClusterScopedOptions(
    addInstallationOptions(
      addresses.command("export").description("Print the addresses of existing and recently deleted Services"),
    ),
    "refuse",
  )
    .notes(`
Also works in a cluster that runs MetalLB.

Exit code: 0 exported; 1 the cluster could not be read.`)
    .action(async (options) => exit(await (await import("./addresses.ts")).runExportCommand(options)))
  addClusterScopedOptions(
    addInstallationOptions(
      addresses.command("import").description("Read a backup file and reserve its addresses for their Services"),
    ),
    "refuse",
  )
    .requiredOption("-f, --filename <path>", "File written by `troupe addresses export`, or - for standard input")
    .notes(`
Import the backup file before you create the Services or the pools. A Service that already has an address keeps it.

Exit code: 0 all addresses were imported; 2 some addresses were skipped; 1 the file is invalid, or the cluster could
not be updated.`)
    .action(async (options) => exit(await (await import("./addresses.ts")).runImportCommand(options)))
}
