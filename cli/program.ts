import pkg from "../package.json" with { type: "json" }
import { CliCommand } from "./command.ts"
import { addShowActorTreeCommand } from "./commands/actors-options.ts"
import { addServiceIpExportImportCommands } from "./commands/addresses-options.ts"
import { addCaptureCommand } from "./commands/capture-options.ts"
import { addPreInstallCheckCommand } from "./commands/check-options.ts"
import { addCleanupAfterUninstallCommand } from "./commands/cleanup-options.ts"
import { addCollectSupportArchiveCommand } from "./commands/collect-options.ts"
import { addDashboardCommand } from "./commands/dashboard-options.ts"
import { addDiagnoseCommand } from "./commands/diagnose-options.ts"
import { addDrainCommands } from "./commands/drain-options.ts"
import { addServeFrrMetricsCommand } from "./commands/frr-metrics-options.ts"
import { addGetCommand } from "./commands/get-options.ts"
import { addEventHistoryCommand } from "./commands/history-options.ts"
import { addTestLabCommand } from "./commands/lab-options.ts"
import { addDryRunCommands } from "./commands/planning-options.ts"
import { addVersionAndCompletionCommands } from "./commands/program-options.ts"
import { addStatusCommands } from "./commands/status-options.ts"
import { addTerminalUiCommand } from "./commands/top-options.ts"

/** Builds the command tree. Each command passes its exit code to `exit`. */
export function createCliCommandTree(exit: (code: number) => void): CliCommand {
  const program = new CliCommand("troupe")
    .description("LoadBalancer Services for bare-metal Kubernetes, by ARP/NDP or BGP")
    .version(pkg.version, "-V, --version", "Show the version")
    .helpOption("-h, --help", "Show this help")
  program.commandsGroup("Inspect a cluster:")
  addStatusCommands(program, exit)
  addGetCommand(program, exit)
  addDashboardCommand(program, exit)
  addDiagnoseCommand(program, exit)
  addTerminalUiCommand(program, exit)
  addEventHistoryCommand(program, exit)
  addCaptureCommand(program, exit)
  addDryRunCommands(program, exit)
  addCollectSupportArchiveCommand(program, exit)
  addShowActorTreeCommand(program, exit)
  addPreInstallCheckCommand(program, exit)
  program.commandsGroup("Change a cluster:")
  addDrainCommands(program, exit)
  addServiceIpExportImportCommands(program, exit)
  addCleanupAfterUninstallCommand(program, exit)
  program.commandsGroup("Run Troupe:")
  addTestLabCommand(program, exit)
  program.command("controller").description("Run the controller, which assigns addresses")
  program.command("speaker").description("Run the speaker, which announces addresses")
  addServeFrrMetricsCommand(program, exit)
  program.commandsGroup("Other commands:")
  addVersionAndCompletionCommands(program, exit)
  program.helpCommand("help [command]", "Show the help of a command")
  return program
}
