import type { TroupeCommand } from "../command.ts"
import { daemonOptions, output, systemNamespace, whichDaemons } from "../connect-options.ts"

/** `troupe version` and `troupe completion`. */
export function addProgramCommands(program: TroupeCommand, exit: (code: number) => void): void {
  daemonOptions(program.command("version").description("the version of this program, and of the daemons that answer"))
    .addOption(systemNamespace())
    .option("--client", "of this program alone")
    .addOption(output())
    .notes(`${whichDaemons}

Exit code: 0 all have the same version; 2 they differ; 1 a cluster was found and its daemons do not answer.`)
    .action(async (options) => exit(await (await import("./version.ts")).versionCommand(options)))
  program
    .command("completion <shell>")
    .description("prints what makes the Tab key work, for bash, zsh or fish")
    .notes(`
For this shell, and to have it in each new one:

  source <(troupe completion bash)
  troupe completion bash > /etc/bash_completion.d/troupe
  troupe completion zsh > "\${fpath[1]}/_troupe"
  troupe completion fish > ~/.config/fish/completions/troupe.fish`)
    .action(async (shell: string) => exit((await import("./completion.ts")).completionCommand(shell)))
}
