import pkg from "../../package.json" with { type: "json" }
import { TroupeCommand } from "./command.ts"
import { addActorsCommand } from "./commands/actors-options.ts"
import { addAddressesCommands } from "./commands/addresses-options.ts"
import { addCaptureCommand } from "./commands/capture-options.ts"
import { addChaosCommand } from "./commands/chaos-options.ts"
import { addCheckCommand } from "./commands/check-options.ts"
import { addCleanupCommand } from "./commands/cleanup-options.ts"
import { addCollectCommand } from "./commands/collect-options.ts"
import { addDashboardCommand } from "./commands/dashboard-options.ts"
import { addDiagnoseCommand } from "./commands/diagnose-options.ts"
import { addDrainCommands } from "./commands/drain-options.ts"
import { addFrrMetricsCommand } from "./commands/frr-metrics-options.ts"
import { addGetCommand } from "./commands/get-options.ts"
import { addHistoryCommand } from "./commands/history-options.ts"
import { addPlanningCommands } from "./commands/planning-options.ts"
import { addProgramCommands } from "./commands/program-options.ts"
import { addStatusCommands } from "./commands/status-options.ts"
import { addTopCommand } from "./commands/top-options.ts"

export type CommandAdder = (program: TroupeCommand, exit: (code: number) => void) => void

/** Builds the command tree. Each command passes its exit code to `exit`. */
export function createTroupeProgram(exit: (code: number) => void, addLab?: CommandAdder): TroupeCommand {
  const program = new TroupeCommand("troupe")
    .description("LoadBalancer Services for bare-metal Kubernetes, by ARP/NDP or BGP")
    .version(pkg.version, "-V, --version", "Show the version")
    .helpOption("-h, --help", "Show this help")

  program.commandsGroup("Inspect a cluster:")
  addStatusCommands(program, exit)
  addGetCommand(program, exit)
  addDashboardCommand(program, exit)
  addDiagnoseCommand(program, exit)
  addTopCommand(program, exit)
  addHistoryCommand(program, exit)
  addCaptureCommand(program, exit)
  addPlanningCommands(program, exit)
  addCollectCommand(program, exit)
  addActorsCommand(program, exit)
  addCheckCommand(program, exit)

  program.commandsGroup("Change a cluster:")
  addDrainCommands(program, exit)
  addAddressesCommands(program, exit)
  addCleanupCommand(program, exit)
  addChaosCommand(program, exit)

  program.commandsGroup("Run Troupe:")
  addLab?.(program, exit)
  program.command("controller").description("Run the controller, which assigns addresses")
  program.command("speaker").description("Run the speaker, which announces addresses")
  addFrrMetricsCommand(program, exit)

  program.commandsGroup("Other commands:")
  addProgramCommands(program, exit)
  program.helpCommand("help [command]", "Show the help of a command")
  return program
}
