import { Option } from "commander"
import { apiGroup } from "../../common/api-group.ts"
import type { TroupeCommand } from "../command.ts"
import { clusterOptions, systemNamespace, whichCluster } from "../connect-options.ts"

/** `troupe dashboard`. */
export function addDashboardCommand(program: TroupeCommand, exit: (code: number) => void): void {
  clusterOptions(program.command("dashboard").description("a web page: which node has which address, and why"))
    .addOption(systemNamespace())
    .addOption(new Option("--lb-class <class>", "the controller's --lb-class (default: as its Pod says)"))
    .addOption(new Option("--port <port>", "on 127.0.0.1").default("0", "any that is free"))
    .notes(`${whichCluster}

Serves the page on this machine, and prints its address. Whoever has that address sees what you may see: the page reads the
cluster with your rights. It writes nothing, and opens no port in the cluster. Ctrl-C ends it.

Rights: get, list and watch services, endpointslices, nodes, namespaces, pods and what is in metallb.io and ${apiGroup}. With
create pods/portforward it also asks controllers and speakers: for the timeline, to diagnose a Service, and to show a fail-over
at once instead of 5 s later. What it may not read, it names.

Exit code: 0 it was ended with Ctrl-C; 1 the cluster does not answer, or the port is taken.`)
    .action(async (options) => exit(await (await import("./dashboard.ts")).dashboardCommand(options)))
}
