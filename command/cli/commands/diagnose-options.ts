import type { TroupeCommand } from "../command.ts"
import {
  serviceNamingHelp,
  addInstallationOptions,
  classOption,
  outputOption,
  addServiceOptions,
} from "../connect-options.ts"

/** Adds `troupe diagnose`. */
export function addDiagnoseCommand(program: TroupeCommand, exit: (code: number) => void): void {
  addServiceOptions(addInstallationOptions(program.command("diagnose [service...]")))
    .description("Test Services, and show the cause and fix of each failure")
    .addOption(classOption())
    .option(
      "--from <here|nodes|ip>",
      "here (default): also connect from this machine. nodes: test from the nodes only. An IP address: also check their routes back to that client",
    )
    .option("--no-probe", "Check only the cluster's state, and send no test packets")
    .option("--wait", "Repeat the checks until all pass")
    .option("--timeout <duration>", "Time limit for all checks. If unset, --wait retries for up to 5m.")
    .option("--verbose", "Also show the checks that passed (same as -o wide)")
    .addOption(outputOption())
    .notes(`${serviceNamingHelp}
Without a name, tests the LoadBalancer Services of all namespaces, or those that -n and -l select. Without any
selection, the findings of "troupe status" count too.

Checks Troupe itself, and then follows a client's packet: address, announcement, ARP, NDP or route, ingress, endpoints, return path.
It also opens several connections to each TCP port while the nodes watch. UDP ports get an empty datagram, or a DNS query.

Permissions: list services, endpointslices, nodes, namespaces, pods and the resources of metallb.io; get and create
pods/portforward; create serviceaccounts/token. The output names missing permissions. With rights only in the Service's
namespace, the command uses its conditions, Events and EndpointSlices, and a connection, and never exits with 0.

In a cluster that runs MetalLB, the command only reads, and connects only from this machine.

Exit code: 0 all checks passed; 2 a check failed; 1 a check could not be completed, this machine does not reach
the Service, or no port of a named Service has answered.`)
    .action(async (words: string[], options) => {
      const { resolveDiagnoseTarget } = await import("./diagnose-target.ts")
      const target = await resolveDiagnoseTarget(words, options).catch(async (thrown: unknown) =>
        (await import("./api-address.ts")).explainApiAddress(words.join(" "), options, thrown),
      )
      if (typeof target === "number") return exit(target)
      const { name, ...selection } = target
      const verbose = options.verbose === true || options.output === "wide"
      exit(await (await import("./diagnose.ts")).runDiagnoseCommand(name, { ...options, ...selection, verbose }))
    })
}
