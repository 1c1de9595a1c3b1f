import { Option } from "commander"
import { modes } from "../../config/modes.ts"
import type { TroupeCommand } from "../command.ts"
import { clusterOptions, output, systemNamespace, whichCluster } from "../connect-options.ts"

const files = (what: string) => new Option("-f, --filename <path...>", what)
const recursive = () => new Option("-R, --recursive", "files in directories below too")
const state = () =>
  new Option("--state <path...>", "instead of a cluster: its objects in files, as of `kubectl get -o yaml`")
const lbClass = () => new Option("--lb-class <class>", "the controller's --lb-class (default: as its Pod says)")

/** Commands that compute from resources; `exit` hears the code. Each is loaded only when it runs. */
export function addPlanningCommands(program: TroupeCommand, exit: (code: number) => void): void {
  const config = program.command("config").description("checks the configuration")
  clusterOptions(config.command("check").description("checks manifests, or the resources of a cluster; writes nothing"))
    .addOption(files("files or directories, - for standard input; none: what is in the cluster"))
    .addOption(recursive())
    .addOption(systemNamespace())
    .addOption(new Option("--mode <mode>", "who is to speak BGP").choices(modes).default("native"))
    .addOption(output())
    .notes(`
Looks for: files that are no YAML, fields that no schema knows, values that a schema or CEL rule refuses, and what is
wrong with the configuration as a whole. Files together with --kubeconfig, --context or --lab: what that cluster would have
after an apply.

Modes: native (Troupe's own BGP), frr and frr-k8s (MetalLB's rules for FRR), metallb-native (what MetalLB's native mode
refuses, for a cluster where both run).

Exit code: 0 valid, with or without warnings; 2 not valid; 1 something could not be read, or there was nothing to check.`)
    .action(async (options) => exit(await (await import("./config-check.ts")).configCheckCommand(options)))

  clusterOptions(
    program.command("plan").description("what applying manifests would change, Service by Service; writes nothing"),
  )
    .addOption(files("files or directories, - for standard input").makeOptionMandatory())
    .addOption(recursive())
    .addOption(systemNamespace())
    .addOption(state())
    .addOption(lbClass())
    .option("--exit-code", "exit with 2 when a Service would change, too")
    .addOption(output())
    .notes(`${whichCluster}

Objects count one after the other, in the order of the files, as kubectl applies them; the controller settles in between.
Where all at once would end differently, the plan says so. Nothing is deleted.

Exit code: 0 the plan is made; 2 its configuration is not valid or, with --exit-code, a Service would change; 1 something
could not be read.`)
    .action(async (options) => exit(await (await import("./plan.ts")).planCommand(options)))

  const explain = program.command("explain").description("says why something is as it is")
  clusterOptions(
    explain
      .command("service <name>")
      .alias("svc")
      .description("why a Service has its addresses or none, and who announces them"),
  )
    .option("-n, --namespace <namespace>", "the Service's; NAMESPACE/NAME works, too (default: as kubectl)")
    .option("--troupe-namespace <namespace>", "where Troupe and its resources live", "metallb-system")
    .addOption(state())
    .addOption(lbClass())
    .option("--socket <path...>", "debug sockets of speakers, to add what they say of themselves")
    .addOption(output())
    .notes(`${whichCluster}

Computed from the cluster's objects by the functions that the daemons decide with. In a lab the speakers are asked, too. Who
is alive is taken from the speaker Pods; without any, every node counts.

Exit code: 0 the Service has what it asks for; 2 it waits for an address, or nobody announces the one it has; 1 there is no
such Service, or something could not be read.`)
    .action(async (name: string, options) =>
      exit(await (await import("./explain.ts")).explainServiceCommand(name, options)),
    )

  clusterOptions(
    explain
      .command("node <name>")
      .description("whether a node counts as dead, by what the speakers of other nodes say"),
  )
    .addOption(systemNamespace())
    .addOption(output())
    .notes(`${whichCluster}

Asks the controller. Exit code: 0 the node does not count as dead; 2 it does; 1 there is no such Node, or no controller answers.`)
    .action(async (name: string, options) =>
      exit(await (await import("./explain-node.ts")).explainNodeCommand(name, options)),
    )

  const migrate = program.command("migrate").description("helps to come from MetalLB")
  clusterOptions(
    migrate.command("check").description("what becomes of an installed MetalLB when Troupe takes over; writes nothing"),
  )
    .addOption(systemNamespace())
    .addOption(output())
    .notes(`
Reads MetalLB's workloads, the values of its Helm release, its configuration and what else serves Services (k3s ServiceLB,
kube-vip), and says what will be the same, different, ignored or lost. Needs the rights of an administrator: the values are in
a Secret.

Exit code: 0 nothing stands in the way; 2 something has to be done first, or would be lost; 1 the cluster could not be read.`)
    .action(async (options) => exit(await (await import("./migrate-check.ts")).migrateCheckCommand(options)))
  migrate
    .command("configmap")
    .description("converts MetalLB's ConfigMap of before 0.13 to resources, on standard output")
    .addOption(new Option("-f, --filename <path>", "the ConfigMap; - for standard input").makeOptionMandatory())
    .option("--only-data", "the file is the inner YAML alone")
    .option("--out <file>", "write there instead")
    .notes(`
What is changed or left out on the way is said on standard error: names that Kubernetes does not take, keys that mean
nothing.

Exit code: 0 converted, and the result is valid; 1 not, and nothing is written.`)
    .action(async (options) => exit(await (await import("./migrate.ts")).migrateConfigMapCommand(options)))
}
