import type { TroupeCommand } from "../command.ts"
import { addInstallationOptions, classOption, outputOption, addServiceOptions } from "../connect-options.ts"

/** Adds `troupe get`. */
export function addGetCommand(program: TroupeCommand, exit: (code: number) => void): void {
  addServiceOptions(addInstallationOptions(program.command("get <type> [name]")))
    .description("List services, pools, address sources, peers or nodes")
    .addOption(classOption())
    .option("--no-headers", "Omit the header line")
    .option("--resolved", "Print peers that differ by node as plain BGPPeers, which MetalLB understands")
    .addOption(outputOption())
    .notes(`
  troupe get services -A -l team=payments
  troupe get svc/web -n shop -o yaml
  troupe get 192.0.2.200
  troupe get peers -o wide
  troupe get peers --resolved -o yaml

As in kubectl, Services are those of the current namespace unless you use -n or -A. Reads the cluster's objects. While a
speaker is down, it may also ask the others whether they stand in. A value that your permissions do not allow is <unknown>,
and a warning names the missing permission.

Exit code: 0 the list was printed; 1 it could not be read, or the name was not found.`)
    .action(async (type: string, name: string | undefined, options) =>
      exit(await (await import("./get.ts")).runGetCommand(name === undefined ? [type] : [type, name], options)),
    )
}
