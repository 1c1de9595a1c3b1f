import type { Command, Option } from "commander"
import { type ResourceType, parseResourceType, resourceTypeNames } from "../admin/connect/target.ts"
import { normalizeArguments } from "./command.ts"
import type { CompletionNameKind } from "./live-names.ts"

/** The resource types that each command takes as arguments. The first one is the default. */
const argumentTypes: Readonly<Record<string, readonly ResourceType[]>> = {
  diagnose: ["service"],
  explain: ["service", "node"],
  history: ["service", "node", "peer"],
  capture: ["service", "peer"],
  drain: ["node"],
  undrain: ["node"],
  bgp: ["peer"],
  get: ["service", "pool", "source", "peer", "node"],
}

const optionKinds: Readonly<Record<string, CompletionNameKind>> = {
  namespace: "namespace",
  troupeNamespace: "namespace",
  node: "node",
  context: "context",
  lab: "lab",
}

/** Returns the shell completions for the last word of a command line. If the list is empty, the shell completes file names. */
export async function listCompletions(program: Command, words: readonly string[]): Promise<readonly string[]> {
  const last = words.at(-1) ?? ""
  return (await listCandidates(parseLine(program, words.slice(0, -1)), last)).filter((word) => word.startsWith(last))
}

async function listCandidates({ command, pending, values, operands }: Line, last: string): Promise<readonly string[]> {
  const fetchNames = async (kind: CompletionNameKind | undefined) =>
    kind === undefined ? [] : (await import("./live-names.ts")).fetchCompletionNames(kind, values)
  if (pending !== undefined) return pending.argChoices ?? fetchNames(optionKinds[pending.attributeName()])
  if (last.startsWith("-"))
    return [...listOptions(command).flatMap(({ long, hidden }) => (hidden ? [] : (long ?? []))), "--help"]

  const types = argumentTypes[command.name()] ?? []
  const findType = (word: string) => types.find((type) => type === parseResourceType(word))
  if (operands.length > 0) return fetchNames(findType(operands.join(" ")))
  const [prefix = ""] = last.split("/")
  if (last.includes("/") && findType(prefix) !== undefined)
    return (await fetchNames(findType(prefix))).map((name) => `${prefix}/${name}`)

  if (command.name() === "get") return types.map((type) => resourceTypeNames[type][0])
  return [
    ...listSubcommands(command).map((subcommand) => subcommand.name()),
    ...(types.length > 1 ? types : []),
    ...(await fetchNames(types[0])),
  ]
}

/** A parsed command line, without the word that is being completed. */
interface Line {
  command: Command
  /** Set if the last complete word is a flag that takes a value. The word that is being completed is then that flag's value. */
  pending: Option | undefined
  readonly values: Record<string, string>
  readonly operands: string[]
}

function parseLine(program: Command, words: readonly string[]): Line {
  const line: Line = { command: program, pending: undefined, values: {}, operands: [] }
  // Bash passes the = of --flag=value as a separate word.
  for (const word of normalizeArguments(words.filter((text) => text !== "=")).flatMap(
    (text) => /^(--[^=]+)=(.*)$/.exec(text)?.slice(1) ?? text,
  )) {
    if (line.pending !== undefined) {
      line.values[line.pending.attributeName()] = word
      line.pending = undefined
    } else if (word.startsWith("-")) {
      line.pending = listOptions(line.command).find(
        ({ long, short, required }) => required && (long === word || short === word),
      )
    } else {
      const subcommand = listSubcommands(line.command).find((child) => child.name() === word)
      if (subcommand === undefined) line.operands.push(word)
      else line.command = subcommand
    }
  }
  return line
}

const listSubcommands = (command: Command): readonly Command[] => command.createHelp().visibleCommands(command)

/** Returns the options that a command accepts, including those of its parent commands. */
const listOptions = (command: Command): readonly Option[] => [
  ...new Map(
    [...(command.parent ? listOptions(command.parent) : []), ...command.options].map((option) => [option.long, option]),
  ).values(),
]
