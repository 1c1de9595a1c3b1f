import { Option } from "commander"
import type { CliCommand } from "../command.ts"

/** Adds `troupe lab`. */
export function addTestLabCommand(program: CliCommand, exit: (code: number) => void): void {
  program
    .command("lab")
    .description("Run a test cluster on this machine, without Kubernetes")
    .option(
      "--name <name>",
      "Name of this local test cluster. Test clusters with different names can run at the same time",
      "lab",
    )
    .option("--nodes <n>", "Number of nodes, 1 to 9", Number, 3)
    .addOption(
      new Option("--network <kind>", "Network between the nodes")
        .choices(["auto", "real", "simulated"])
        .default("auto"),
    )
    .option("--bgp <mode>", "BGP implementation: native, or frr (needs root)", "native")
    .option("--script <name>", "Run a scenario and exit. Available: demo")
    .notes(`
On Linux with iproute2 and curl, nodes are network namespaces and packets are real. Root is not needed if user namespaces are
allowed. BGP needs BIRD. Elsewhere the same speakers run on a simulated network, with ARP, NDP and gossip.

Exit code: 0 the lab was stopped, or every step of the script passed; 1 otherwise.`)
    .action(async (options) => exit(await (await import("../../lab/command.ts")).runTestLabCommand(options)))
}
