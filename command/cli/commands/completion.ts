import { UsageError } from "../../../common/user-error.ts"
import { exitCode } from "../../../common/exit-code.ts"
import { print } from "../../../common/output.ts"

/** The completion script of each shell. Each calls `troupe __complete`, and falls back to file names. */
const scripts: Readonly<Record<string, string>> = {
  bash: `_troupe() {
  local IFS=$'\\n'
  COMPREPLY=($(compgen -W "$(troupe __complete "\${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null)" -- "\${COMP_WORDS[COMP_CWORD]}"))
}
complete -o default -F _troupe troupe`,
  zsh: `#compdef troupe
_troupe() {
  local -a found
  found=("\${(@f)$(troupe __complete "\${(@)words[2,CURRENT]}" 2>/dev/null)}")
  if [[ -n "\${found[1]}" ]]; then compadd -a found; else _files; fi
}
compdef _troupe troupe`,
  fish: "complete -c troupe -a '(troupe __complete (commandline -opc)[2..] (commandline -ct) 2>/dev/null)'",
}

/**
 * Runs `troupe completion` and returns the exit code.
 * @throws {UsageError} if the shell is unknown.
 */
export function runCompletionCommand(shell: string): number {
  const script = Object.hasOwn(scripts, shell) ? scripts[shell] : undefined
  if (script === undefined)
    throw new UsageError(`Unknown shell "${shell}". Available: ${Object.keys(scripts).join(", ")}.`)
  print(script)
  return exitCode.ok
}
