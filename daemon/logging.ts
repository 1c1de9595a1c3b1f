import { isMainThread } from "node:worker_threads"
import type { Log } from "../common/log.ts"
import { escapeControlCharacters, truncateText } from "../common/plain-text.ts"
import { findLogCaller } from "./log-caller.ts"
import { LogOutput } from "./log-output.ts"

/** The rank of each log level. A message is logged if its rank is at least that of the configured level. */
const levels = { all: 0, debug: 0, info: 1, warn: 2, error: 3, none: 4 } as const
/** A value of `--log-level`. */
export type LogLevel = keyof typeof levels

export const isLogLevel = (text: string): text is LogLevel => Object.hasOwn(levels, text)

/** The maximum length of a logged string. Longer ones are truncated, because they can come from untrusted input. */
const maxTextLength = 2_000
const maxListLength = 200

/** Creates a logger that writes JSON lines with MetalLB's keys (`level`, `ts`, `caller`, `msg`). It never waits for a reader. */
export function createJsonLogger(level: LogLevel, fd = openStdout()): Log {
  const output = new LogOutput(fd)
  if (isMainThread) process.once("exit", () => output.drain())
  const createWriter =
    (at: "debug" | "info" | "warn" | "error"): Log["info"] =>
    (message, fields) => {
      if (levels[at] < levels[level]) return
      const head = { level: at, ts: new Date().toISOString(), caller: findLogCaller() }
      output.write(escapeControlCharacters(`${stringifyLine({ ...head, ...fields, msg: message })}\n`))
    }
  const isDebugEnabled = levels.debug >= levels[level]
  return {
    isDebugEnabled,
    debug: createWriter("debug"),
    info: createWriter("info"),
    warn: createWriter("warn"),
    error: createWriter("error"),
  }
}

/** A container's pipe starts in blocking mode. The first use of `process.stdout` ends that for all threads. */
const openStdout = (): number => (isMainThread ? process.stdout.fd : 1)

/** Truncates long strings and lists, recursively. */
function truncate<T>(value: T): T
function truncate(value: unknown): unknown {
  if (typeof value === "string") return truncateText(value, maxTextLength)
  if (Array.isArray(value)) {
    const left = value.length - maxListLength
    return [
      ...value.slice(0, maxListLength).map((item: unknown) => truncate(item)),
      ...(left > 0 ? [`… ${left} more`] : []),
    ]
  }
  // Only plain objects are truncated here. `stringifyLine` handles class instances such as errors.
  if (value === null || typeof value !== "object" || Object.getPrototypeOf(value) !== Object.prototype) return value
  return Object.fromEntries(Object.entries(value).map(([key, member]) => [key, truncate(member)]))
}

function stringifyLine(line: object): string {
  const replaceValue = (_: string, value: unknown) => {
    if (value instanceof Error) return truncateText(value.message, maxTextLength)
    return typeof value === "bigint" ? String(value) : value
  }
  try {
    return JSON.stringify(truncate(line), replaceValue)
  } catch (error) {
    // Serialization failed, for example because of a circular reference. Log only the string fields.
    const texts = Object.entries(line).filter(([, value]) => typeof value === "string")
    return JSON.stringify({ ...truncate(Object.fromEntries(texts)), unreadable: String(error).split("\n")[0] })
  }
}
