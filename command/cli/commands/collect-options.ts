import type { TroupeCommand } from "../command.ts"
import { addClusterScopedOptions, addInstallationOptions } from "../connect-options.ts"

/** Adds `troupe collect`. */
export function addCollectCommand(program: TroupeCommand, exit: (code: number) => void): void {
  addClusterScopedOptions(addInstallationOptions(program.command("collect")))
    .description("Create a support archive for a bug report")
    .option("--out <file>", "Output file, or - for standard output (default: troupe-collect-<time>.tar.gz)")
    .option("--since <duration>", "Collect only logs newer than this duration, such as 90m (default: all)")
    .option("--max-log-size <MiB>", "Size limit of each log file in the archive. The newest part is kept", "10")
    .option("--max-size <MiB>", "Size limit of the uncompressed archive", "500")
    .option("--socket <path...>", "Also collect status and metrics from the daemons at these debug sockets")
    .option(
      "--local",
      "Also collect the network state of the machine that runs this command, and query the Troupe process on it",
    )
    .notes(`
The archive holds the metallb.io resources; the Pods, workloads, ConfigMaps and Events of Troupe or MetalLB; their logs, metrics,
actor trees and status; the cluster's Services, EndpointSlices, Nodes and Namespaces; and an explanation of each Service. The
other objects of Troupe's namespace appear by name alone. errors.txt lists what could not be collected.

Querying the daemons needs get and create pods/portforward. For the controller, get pods/proxy is enough.

The data of Secrets and the passwords of BGP peers are removed. An annotation appears by its name alone, unless Troupe knows it
to be harmless. Look through the archive before you share it: it names your nodes, Services and addresses.

Exit code: 0 the archive was written; 1 it was not.`)
    .action(async (options) => exit(await (await import("./collect.ts")).runCollectCommand(options)))
}
