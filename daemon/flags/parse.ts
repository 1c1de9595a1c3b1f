import { wrapText } from "../../common/plain-text.ts"
import { err, ok, type Result } from "../../common/result.ts"

/** The definition of a daemon's command-line flag. */
export interface Flag {
  readonly name: string
  readonly kind: "text" | "number" | "boolean"
  readonly default: string
  /** Environment variable that replaces the default; the flag wins over it. */
  readonly env?: string
  /** A boolean with this also takes the value `auto`, which only `FlagValues.text` tells from false. */
  readonly allowsAuto?: boolean
  readonly help: string
}

/** A flag whose kind follows from its default. A flag without a default is text, and defaults to "". */
type FlagDefinition = Omit<Flag, "kind" | "default"> & { readonly default?: string | number | boolean }

type Defined<D extends FlagDefinition> = D extends unknown
  ? Flag & { readonly name: D["name"]; readonly kind: KindOf<D> }
  : never
type KindOf<D> = D extends { default: number } ? "number" : D extends { default: boolean } ? "boolean" : "text"

/** Completes the definitions. The result's type keeps each name and kind, so that a misspelled name does not compile. */
export const defineFlags = <const D extends FlagDefinition>(definitions: readonly D[]) =>
  definitions.map(
    ({ default: value = "", ...flag }: FlagDefinition): Flag => ({
      ...flag,
      kind: typeof value === "number" ? "number" : typeof value === "boolean" ? "boolean" : "text",
      default: String(value),
    }),
  ) as readonly Flag[] as readonly Defined<D>[]

/** The parsed values of the flags `F`. */
export interface FlagValues<F extends Flag> {
  readonly text: (name: (F & { kind: "text" | "boolean" })["name"]) => string
  readonly number: (name: (F & { kind: "number" })["name"]) => number
  readonly boolean: (name: (F & { kind: "boolean" })["name"]) => boolean
}

/**
 * Parses Go's flag syntax: `-x` equals `--x`, and a value follows `=` or is the next argument. A boolean takes a value only after
 * `=`. The error names the flag.
 */
export function parseFlags<F extends Flag>(
  flags: readonly F[],
  args: readonly string[],
  env: Readonly<Record<string, string | undefined>>,
): Result<FlagValues<F>, string> {
  const parsed = parseArguments(flags, args)
  if (!parsed.ok) return parsed
  const provided = parsed.value

  const values = new Map<string, string>()
  for (const flag of flags) {
    const fromEnv = flag.env === undefined ? undefined : env[flag.env]
    const value = provided.get(flag.name) ?? (fromEnv === "" ? undefined : fromEnv) ?? flag.default
    const source = provided.has(flag.name) ? `flag -${flag.name}` : `environment variable ${flag.env}`
    if (flag.kind === "number" && !/^\d{1,9}$/.test(value)) {
      return err(`invalid value ${JSON.stringify(value)} for ${source}: must be a whole number`)
    }
    if (flag.kind === "boolean" && parseBoolean(value) === undefined && !(flag.allowsAuto && value === "auto")) {
      const choices = flag.allowsAuto ? "true, false or auto" : "true or false"
      return err(`invalid value ${JSON.stringify(value)} for ${source}: must be ${choices}`)
    }
    values.set(flag.name, value)
  }

  const text = (name: string) => {
    const value = values.get(name)
    if (value === undefined) throw new Error(`no such flag: ${name}`)
    return value
  }
  return ok({
    text,
    number: (name) => Number(text(name)),
    boolean: (name) => parseBoolean(text(name)) ?? false,
  })
}

/** Returns the text of each flag on the command line, by the flag's name. */
function parseArguments(flags: readonly Flag[], args: readonly string[]): Result<ReadonlyMap<string, string>, string> {
  const byName = new Map(flags.map((flag) => [flag.name, flag]))
  const provided = new Map<string, string>()
  for (let i = 0; i < args.length; i++) {
    const arg = args[i] ?? ""
    const parts = /^--?([^-=][^=]*)(?:=(.*))?$/s.exec(arg)
    if (!parts) return err(`unexpected argument ${JSON.stringify(arg)}: flags begin with - or --`)
    const name = parts[1] ?? ""
    const flag = byName.get(name)
    if (!flag) return err(`flag provided but not defined: -${name}${suggestFlag(name, flags)}`)

    let value = parts[2]
    if (value === undefined && flag.kind !== "boolean") {
      value = args[++i]
      if (value === undefined) return err(`flag needs an argument: -${name}`)
    }
    provided.set(flag.name, value ?? "true")
  }
  return ok(provided)
}

function parseBoolean(text: string): boolean | undefined {
  if (["true", "TRUE", "True", "t", "T", "1"].includes(text)) return true
  if (["false", "FALSE", "False", "f", "F", "0"].includes(text)) return false
  return undefined
}

function suggestFlag(name: string, flags: readonly Flag[]): string {
  const similar = flags.find((flag) => flag.name.startsWith(name) || name.startsWith(flag.name))
  return similar ? ` (did you mean -${similar.name}?)` : ""
}

/** Formats the flags for `--help` in 80 columns, with defaults and environment variables. */
export function formatFlagHelp(flags: readonly Flag[]): string {
  const lines = flags.flatMap((flag) => {
    const kind = flag.kind === "boolean" ? "" : ` ${flag.kind}`
    const notes = [
      flag.default === "" ? undefined : `default ${flag.default}`,
      flag.env === undefined ? undefined : `environment ${flag.env}`,
    ].filter((note) => note !== undefined)
    const help = notes.length > 0 ? `${flag.help} (${notes.join("; ")})` : flag.help
    const indent = " ".repeat(8)
    return [`  --${flag.name}${kind}`, ...wrapText(help, 80, indent, indent)]
  })
  return lines.join("\n")
}
