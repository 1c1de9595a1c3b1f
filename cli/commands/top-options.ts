import type { CliCommand } from "../command.ts"
import {
  addClusterAndNamespaceOptions,
  createLoadBalancerClassCliFlag,
  addServiceFilterOptions,
  clusterSelectionHelpText,
} from "../connect-options.ts"

/** Adds `troupe top`. */
export function addTerminalUiCommand(program: CliCommand, exit: (code: number) => void): void {
  addServiceFilterOptions(addClusterAndNamespaceOptions(program.command("top")))
    .description("Show problems, Services and events live in the terminal")
    .addOption(createLoadBalancerClassCliFlag())
    .notes(`${clusterSelectionHelpText}

Shows the Services of all namespaces unless you use -n or -l. Press / to filter, p for problems only, ? for help, q to quit.

Needs the same permissions as troupe dashboard.`)
    .action(async (options) => exit(await (await import("./top.ts")).runTerminalUiCommand(options)))
}
