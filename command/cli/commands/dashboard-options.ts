import { Option } from "commander"
import { apiGroup } from "../../../common/api-group.ts"
import type { TroupeCommand } from "../command.ts"
import { addInstallationOptions, classOption, addServiceOptions, clusterSelectionHelp } from "../connect-options.ts"

/** Adds `troupe dashboard`. */
export function addDashboardCommand(program: TroupeCommand, exit: (code: number) => void): void {
  addServiceOptions(addInstallationOptions(program.command("dashboard")))
    .description("Show nodes, Services, pools and BGP sessions in a browser")
    .addOption(classOption())
    .addOption(new Option("--port <port>", "Port on 127.0.0.1").default("0", "any free port"))
    .notes(`${clusterSelectionHelp}

Serves a read-only page on this machine and prints its URL. The page uses your permissions, so keep the URL private. It shows the
Services of all namespaces unless you use -n or -l.

Permissions: list and watch services, endpointslices, nodes, namespaces, pods, and the resources of metallb.io and ${apiGroup}. The
timeline and the diagnosis also need get and create pods/portforward; without it, a failover appears about 5 s late. Probes need
create serviceaccounts/token. The page names
missing permissions.

Exit code: 0 stopped with Ctrl-C; 1 the cluster is unreachable, or the port is in use.`)
    .action(async (options) => exit(await (await import("./dashboard.ts")).runDashboardCommand(options)))
}
