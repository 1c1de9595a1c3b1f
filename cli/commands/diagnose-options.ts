import { Option } from "commander"
import type { TroupeCommand } from "../command.ts"
import { clusterOptions, output, waitOptions } from "../connect-options.ts"

/** `troupe diagnose`, and `troupe diagnose service NAME`. */
export function addDiagnoseCommand(program: TroupeCommand, exit: (code: number) => void): void {
  const common = (command: TroupeCommand): TroupeCommand =>
    waitOptions(clusterOptions(command))
      .option("-n, --namespace <namespace>", "the Service's; NAMESPACE/NAME works, too (default: as kubectl)")
      .option("--troupe-namespace <namespace>", "where Troupe and its resources live", "metallb-system")
      .addOption(new Option("--lb-class <class>", "the controller's --lb-class (default: as its Pod says)"))
      .option(
        "--from <ip>",
        "a client's address: can the nodes answer it? (default: the client that asked for the Service by ARP last)",
      )
      .option("--verbose", "the steps also where all is well")
      .addOption(output())
  const diagnose = common(
    program.command("diagnose").description("whether Services work, and if not, why and what to do"),
  )
    .notes(`
Looks at all LoadBalancer Services, and prints a line for each that does not work. With -n at those of one namespace.
${notes}`)
    .action(async (options) => exit(await (await import("./diagnose.ts")).diagnoseCommand(undefined, options)))
  common(diagnose.command("service <name>").alias("svc").description("one Service, step by step"))
    .notes(notes)
    .action(async (name: string, _: unknown, command: TroupeCommand) =>
      exit(await (await import("./diagnose.ts")).diagnoseCommand(name, command.optsWithGlobals())),
    )
}

const notes = `
Walks the way of a client's packet: address, announced, found by ARP, NDP or route, way in, endpoints, way back. The first
step that fails is the cause.

Reads the cluster's objects, and asks the speakers by port forwarding (rights: get and list services, endpointslices, nodes,
namespaces, pods, events and what is in metallb.io; create pods/portforward). What it may not look at, it names.

Exit code: 0 all works; 2 something does not; 1 it could not look.`
