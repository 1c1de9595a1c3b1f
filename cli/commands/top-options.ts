import { Option } from "commander"
import type { TroupeCommand } from "../command.ts"
import { clusterOptions, systemNamespace, whichCluster } from "../connect-options.ts"

/** `troupe top`. */
export function addTopCommand(program: TroupeCommand, exit: (code: number) => void): void {
  clusterOptions(program.command("top").description("a live screen: which node has which address, and what happens"))
    .addOption(systemNamespace())
    .addOption(new Option("--lb-class <class>", "the controller's --lb-class (default: as its Pod says)"))
    .notes(`${whichCluster}

/ shows only what has a text, p only Services that clients do not reach, ? the other keys, q ends it.

Rights: those of \`troupe dashboard\`; to see what happens also create pods/portforward.`)
    .action(async (options) => exit(await (await import("./top.ts")).topCommand(options)))
}
