import { Command, type ErrorOptions } from "commander"

const getCommandPath = (command: Command): string =>
  command.parent ? `${getCommandPath(command.parent)} ${command.name()}` : command.name()

/** Extends `Command` from the Commander.js library to handle help and errors as kubectl does. */
export class TroupeCommand extends Command {
  override createCommand(name?: string): TroupeCommand {
    return new TroupeCommand(name)
  }

  /** Returns the line that follows an error, such as `See 'troupe status bgp --help'.` */
  formatHelpHint(): string {
    return `See '${getCommandPath(this)} --help'.`
  }

  override error(message: string, options?: ErrorOptions): never {
    return super.error(`${message}\n${this.formatHelpHint()}`, options)
  }

  /** Prints the help and exits with 0, even if a command such as `troupe config` is called without its subcommand. */
  override help(): never {
    return super.help()
  }

  /** Adds text below the options. Paragraphs are rewrapped, except for indented lines. */
  notes(text: string): this {
    const lines = text
      .trim()
      .replaceAll(/(?<=\S)\n(?=\S)/g, " ")
      .split("\n")
    return this.addHelpText("after", () => {
      const width = Math.min(process.stdout.columns ?? 80, 100)
      return ["", ...lines.map((line) => (line.startsWith(" ") ? line : this.createHelp().boxWrap(line, width)))].join(
        "\n",
      )
    })
  }
}

/** Rewrites kubectl syntax that the Commander.js parser does not accept: `-o=json`, and `-n shop` before the subcommand. */
export function normalizeArguments(args: readonly string[]): string[] {
  const words = args.flatMap((word) => /^(-[nolfk])=(.*)$/s.exec(word)?.slice(1) ?? word)
  const leading: string[] = []
  for (;;) {
    const flag = /^(?:-n|--(?:namespace|troupe-namespace|kubeconfig|context|lab))(=|$)/.exec(words[0] ?? "")
    if (flag === null) return [...words, ...leading]
    leading.push(...words.splice(0, flag[1] === "=" ? 1 : 2))
  }
}
