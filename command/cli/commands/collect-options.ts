import type { TroupeCommand } from "../command.ts"
import { addClusterScopedOptions, addInstallationOptions } from "../connect-options.ts"

/** Adds `troupe collect`. */
export function addCollectCommand(program: TroupeCommand, exit: (code: number) => void): void {
  addClusterScopedOptions(addInstallationOptions(program.command("collect")))
    .description("Create a support archive, without secrets")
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
The archive contains the metallb.io resources, Services, EndpointSlices, Nodes and Namespaces; the Pods, workloads, ConfigMaps,
Leases and Events of Troupe's namespace; the daemons' current and previous logs, metrics, actor trees and status; and an
explanation of each Service. errors.txt lists what could not be collected.

Querying the daemons needs get and create pods/portforward. For the controller, get pods/proxy is enough.

Secret data, passwords, tokens, private keys, and environment variables with sensitive names are removed wherever they
occur, also in base64. An annotation appears by its name alone, unless Troupe knows it to be harmless. Review the archive
before you share it: it names your nodes, Services and addresses.

Exit code: 0 the archive was written; 1 it was not.`)
    .action(async (options) => exit(await (await import("./collect.ts")).runCollectCommand(options)))
}
