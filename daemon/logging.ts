import fs from "node:fs"
import type { Log } from "../common/log.ts"
import { escapeControlCharacters, truncateText } from "../common/plain-text.ts"
import { findLogCaller } from "./log-caller.ts"

/** The rank of each log level. A message is logged if its rank is at least that of the configured level. */
const levels = { all: 0, debug: 0, info: 1, warn: 2, error: 3, none: 4 } as const
/** A value of `--log-level`. */
export type LogLevel = keyof typeof levels

export const isLogLevel = (text: string): text is LogLevel => Object.hasOwn(levels, text)

/** The maximum length of a logged string. Longer ones are truncated, because they can come from untrusted input. */
const maxTextLength = 2_000
const maxListLength = 200

/**
 * Creates a logger that writes JSON lines with MetalLB's keys (`level`, `ts`, `caller`, `msg`). Writes are synchronous,
 * so the last line before an exit is not lost.
 */
export function createJsonLogger(level: LogLevel, fd = 1): Log {
  const createWriter =
    (at: "debug" | "info" | "warn" | "error"): Log["info"] =>
    (message, fields) => {
      if (levels[at] < levels[level]) return
      const head = { level: at, ts: new Date().toISOString(), caller: findLogCaller() }
      write(fd, escapeControlCharacters(`${stringifyLine({ ...head, ...fields, msg: message })}\n`))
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

const clock = new Int32Array(new SharedArrayBuffer(4))
/** While the log's pipe is full, a write is retried every `ms` milliseconds. After `max` waits, the line is dropped. */
const waits = { ms: 5, max: 20 }

/** Writes a log line to the file descriptor. If the pipe stays full or is closed, the unwritten part of the line is dropped. */
function write(fd: number, text: string): void {
  let rest = Buffer.from(text)
  for (let waited = 0; rest.length > 0 && waited < waits.max; ) {
    try {
      rest = rest.subarray(fs.writeSync(fd, rest))
    } catch (error) {
      // A full non-blocking pipe returns EAGAIN.
      if ((error as NodeJS.ErrnoException).code !== "EAGAIN") return
      Atomics.wait(clock, 0, 0, waits.ms)
      waited++
    }
  }
}
