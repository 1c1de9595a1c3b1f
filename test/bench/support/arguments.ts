// Parses the command line of benchmarks. An unknown or invalid argument ends the process before anything is measured.
import path from "node:path"
import { parseArgs } from "node:util"

type Default = number | boolean | string | readonly number[] | readonly string[]
type OptionValue<D> = D extends number
  ? number
  : D extends boolean
    ? boolean
    : D extends string
      ? string
      : D extends readonly number[]
        ? readonly number[]
        : readonly string[]

/**
 * Parses options such as `--runs 5 --nodes 3,5 --realtime`. Each default determines the type. Numbers must not be
 * negative, and a list of words must be a subset of its default.
 */
export function parseBenchOptions<const D extends Readonly<Record<string, Default>>>(
  defaults: D,
): { readonly [K in keyof D]: OptionValue<D[K]> } {
  const types = Object.entries(defaults).map(([name, value]) => {
    const type = typeof value === "boolean" ? ("boolean" as const) : ("string" as const)
    return [name, { type }] as const
  })
  const { values } = parsed(() => parseArgs({ options: Object.fromEntries(types) }))
  const entries = Object.entries(defaults).map(([name, value]) => {
    const text = values[name]
    return [name, typeof text === "string" ? valueOf(`--${name}`, text, value) : (text ?? value)] as const
  })
  return Object.fromEntries(entries) as { readonly [K in keyof D]: OptionValue<D[K]> }
}

/** Parses `short`, or a limited count of positive numbers. */
export function parseNumbers(maxCount: number): { readonly short: boolean; readonly numbers: readonly number[] } {
  const { positionals } = parsed(() => parseArgs({ options: {}, allowPositionals: true }))
  return shortOrNumbers(positionals, maxCount)
}

/** Parses `short` or positive numbers, and one option: `short --rounds=3`. */
export function parseNumbersAndOption(option: string): {
  readonly short: boolean
  readonly numbers: readonly number[]
  readonly option: number | undefined
} {
  const options = { [option]: { type: "string" } } as const
  const { positionals, values } = parsed(() => parseArgs({ options, allowPositionals: true }))
  const text = values[option]
  const numbers = shortOrNumbers(positionals, Number.POSITIVE_INFINITY)
  return { ...numbers, option: text === undefined ? undefined : above0(`--${option}`, text) }
}

function shortOrNumbers(words: readonly string[], maxCount: number) {
  const texts = words.filter((word) => word !== "short")
  if (texts.length > maxCount) exitWithUsageError(`too many arguments: ${texts.slice(maxCount).join(" ")}`)
  return { short: texts.length < words.length, numbers: texts.map((text) => above0("argument", text)) }
}

function valueOf(what: string, text: string, value: Default): Default {
  if (typeof value === "string") return text
  if (!Array.isArray(value)) return number(what, text)
  const items = text.split(",").filter((item) => item !== "")
  if (value.every((item) => typeof item === "number")) return items.map((item) => number(what, item))
  const unknown = items.find((item) => !value.includes(item))
  if (unknown !== undefined) exitWithUsageError(`${what}: not one of ${value.join(", ")}: ${unknown}`)
  return items
}

function number(what: string, text: string): number {
  const value = text.trim() === "" ? Number.NaN : Number(text)
  return Number.isFinite(value) && value >= 0 ? value : exitWithUsageError(`${what}: not a number: ${text}`)
}

const above0 = (what: string, text: string): number =>
  number(what, text) || exitWithUsageError(`${what}: not a number above 0: ${text}`)

function parsed<T>(parse: () => T): T {
  try {
    return parse()
  } catch (error) {
    return exitWithUsageError(error instanceof Error ? error.message : String(error))
  }
}

/** Prints a usage error and exits. */
export function exitWithUsageError(reason: string): never {
  console.error(`test/bench/${path.basename(process.argv[1] ?? "")}: ${reason}`)
  process.exit(2)
}
