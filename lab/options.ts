import { Option } from "commander"
import type { TroupeCommand } from "../command/cli/command.ts"

/** Adds `troupe lab`. */
export function addLabCommand(program: TroupeCommand, exit: (code: number) => void): void {
  program
    .command("lab")
    .description("Run Troupe in a test lab on this machine, without Kubernetes")
    .option("--name <name>", "Name of this test lab. Test labs with different names can run at the same time", "lab")
    .option("--nodes <n>", "Number of nodes, 1 to 9", Number, 3)
    .addOption(
      new Option("--network <kind>", "Whether the nodes use network namespaces (real) or a simulated network")
        .choices(["auto", "real", "simulated"])
        .default("auto"),
    )
    .option("--bgp <mode>", "BGP implementation: native, or frr (needs root)", "native")
    .option("--dhcp", "Run a DHCP server (dnsmasq) on the router, for an AddressSource")
    .option("--script <name>", "Run a scenario and exit. Available: demo, chaos")
    .option("--seed <number>", "Repeat the kills of an earlier --script chaos (default: random)", Number)
    .option("--detection-time <duration>", "How long a node may be silent before it is replaced (default: 1.5s)")
    .option("--restart-time <duration>", "How long a node keeps its clients in an upgrade (default: 60s)")
    .option("--heartbeats-bypass-tc", "Send the heartbeats around the nodes' tc programs")
    .notes(`
The test lab runs Troupe on several virtual nodes. On Linux with iproute2 and curl, each node is a network namespace
and sends real packets. You do not need root if user namespaces are allowed. To test BGP, install BIRD.

On other systems, the nodes use a simulated network that carries ARP, NDP and gossip. On Windows, use WSL 2.

Exit code: 0 the test lab was stopped, or every step of the --script scenario passed; 2 the verdict of --script chaos
is FAILED; 1 otherwise.`)
    .action(async (options) => exit(await (await import("./command.ts")).runLabCommand(options)))
}
