import type { TroupeCommand } from "../command.ts"
import { addInstallationOptions, classOption, addServiceOptions, clusterSelectionHelp } from "../connect-options.ts"

/** Adds `troupe top`. */
export function addTopCommand(program: TroupeCommand, exit: (code: number) => void): void {
  addServiceOptions(addInstallationOptions(program.command("top")))
    .description("Show problems, Services and events live in the terminal")
    .addOption(classOption())
    .notes(`${clusterSelectionHelp}

Shows the Services of all namespaces unless you use -n or -l. Press / to filter, p for problems only, ? for help, q to quit.

Needs the same permissions as troupe dashboard.`)
    .action(async (options) => exit(await (await import("./top.ts")).runTopCommand(options)))
}
