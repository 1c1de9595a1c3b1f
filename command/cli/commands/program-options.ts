import type { TroupeCommand } from "../command.ts"
import { addClusterScopedOptions, addDaemonOptions, outputOption, daemonSelectionHelp } from "../connect-options.ts"

/** Adds `troupe version` and `troupe completion`. */
export function addProgramCommands(program: TroupeCommand, exit: (code: number) => void): void {
  addClusterScopedOptions(addDaemonOptions(program.command("version"), (options) => "client" in options))
    .description("Show the versions and commits of this command and the daemons")
    .option("--client", "Show only the client version, without contacting the daemons")
    .addOption(outputOption())
    .notes(`${daemonSelectionHelp}

Exit code: 0 the versions match; 2 they differ; 1 a daemon did not respond.`)
    .action(async (options) => exit(await (await import("./version.ts")).runVersionCommand(options)))
  program
    .command("completion <shell>")
    .description("Print the completion script for bash, zsh or fish")
    .notes(`
Completes commands, flags, and the names of Services, namespaces, nodes, pools, peers and contexts. Load the script into the
current shell, or install it:

  source <(troupe completion bash)
  troupe completion bash > /etc/bash_completion.d/troupe
  troupe completion zsh > "\${fpath[1]}/_troupe"
  troupe completion fish > ~/.config/fish/completions/troupe.fish`)
    .action(async (shell: string) => exit((await import("./completion.ts")).runCompletionCommand(shell)))
}
