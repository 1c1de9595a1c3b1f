import { once } from "node:events"
import { stringify } from "yaml"
import { toChunks } from "../../common/collections.ts"
import { escapeControlCharacters } from "../../common/plain-text.ts"
import type { OutputFormat } from "./connect-options.ts"

/** Returns true if the output format is JSON or YAML. */
export const isStructuredOutput = (output: OutputFormat): output is "json" | "yaml" =>
  output === "json" || output === "yaml"

/** Prints a value as JSON or YAML, with the same fields in both. */
export function printStructured(format: "json" | "yaml", value: unknown): void {
  process.stdout.write(
    format === "json" ? `${escapeControlCharacters(JSON.stringify(value, null, 2))}\n` : toYaml(value),
  )
}

/** Prints what `printStructured` prints for a list, in parts. */
export async function printStructuredList(format: "json" | "yaml", items: Iterable<unknown>): Promise<void> {
  let isEmpty = true
  for (const part of toChunks(items, partItems)) {
    if (format === "yaml") process.stdout.write(toYaml(part))
    else
      process.stdout.write((isEmpty ? "[" : ",") + escapeControlCharacters(JSON.stringify(part, null, 2)).slice(1, -2))
    isEmpty = false
    await waitForReader()
  }
  if (isEmpty) printStructured(format, [])
  else if (format === "json") process.stdout.write("\n]\n")
}

const partItems = 500

/** Node would keep in memory all that a pipe's reader has not taken yet. */
export async function waitForReader(): Promise<void> {
  if (process.stdout.writableNeedDrain) await once(process.stdout, "drain")
}

/** Prints one item of a stream: a line of JSON, or a YAML document. */
export function printStreamItem(format: "json" | "yaml", value: unknown): void {
  process.stdout.write(
    format === "json" ? `${escapeControlCharacters(JSON.stringify(value))}\n` : `---\n${toYaml(value)}`,
  )
}

/** Formats a value as YAML. Kubernetes' tools read YAML 1.1, in which `no` and `12:30` need quotes. */
const toYaml = (value: unknown): string =>
  escapeControlCharacters(stringify(JSON.parse(JSON.stringify(value)), { lineWidth: 0, version: "1.1" }))

/** Returns the number of columns at which to wrap prose. `pipeWidth` applies if the output is not a terminal. */
export const getTextWidth = (pipeWidth = 100): number => Math.min(process.stdout.columns ?? pipeWidth, 120)
