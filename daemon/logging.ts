import fs from "node:fs"
import { plainText, shortened } from "../common/plain-text.ts"
import type { Log } from "../supervision/actor.ts"
import { findLogCaller } from "./log-caller.ts"

/** Each with how much it tells. */
const levels = { all: 0, debug: 0, info: 1, warn: 2, error: 3, none: 4 } as const
export type LogLevel = keyof typeof levels

export const isLogLevel = (text: string): text is LogLevel => Object.hasOwn(levels, text)

/** Of one text in a line, and of one list. What others wrote may be of any length. */
const longestText = 2_000
const longestList = 200

/**
 * One JSON object a line, in MetalLB's keys: `level`, `ts`, `caller`, then what the event has, and `msg`. Written
 * synchronously, so that the last line before an exit is not lost; each thread has a log of its own.
 */
export function jsonLog(level: LogLevel, fd = 1): Log {
  const line =
    (at: "debug" | "info" | "warn" | "error"): Log["info"] =>
    (message, fields) => {
      if (levels[at] < levels[level]) return
      const head = { level: at, ts: new Date().toISOString(), caller: findLogCaller() }
      write(fd, plainText(`${jsonText({ ...head, ...fields, msg: message })}\n`))
    }
  const debugs = levels.debug >= levels[level]
  return { debugs, debug: line("debug"), info: line("info"), warn: line("warn"), error: line("error") }
}

/** The same with no text and no list longer than a person reads. */
function cut<T>(value: T): T
function cut(value: unknown): unknown {
  if (typeof value === "string") return shortened(value, longestText)
  if (Array.isArray(value)) {
    const left = value.length - longestList
    return [...value.slice(0, longestList).map((item: unknown) => cut(item)), ...(left > 0 ? [`… ${left} more`] : [])]
  }
  // Others, as an Error, know themselves how they are written.
  if (value === null || typeof value !== "object" || Object.getPrototypeOf(value) !== Object.prototype) return value
  return Object.fromEntries(Object.entries(value).map(([key, member]) => [key, cut(member)]))
}

function jsonText(line: object): string {
  const plain = (_: string, value: unknown) => {
    if (value instanceof Error) return shortened(value.message, longestText)
    return typeof value === "bigint" ? String(value) : value
  }
  try {
    return JSON.stringify(cut(line), plain)
  } catch (error) {
    // Something in it contains itself. The rest is worth its line.
    const texts = Object.entries(line).filter(([, value]) => typeof value === "string")
    return JSON.stringify({ ...cut(Object.fromEntries(texts)), unreadable: String(error).split("\n")[0] })
  }
}

const clock = new Int32Array(new SharedArrayBuffer(4))
/** A reader that stands still for longer loses lines: a daemon has more to do than to write its log. */
const waits = { ms: 5, most: 20 }

/** All of the line or, where nobody reads any more, none of what is left. */
function write(fd: number, text: string): void {
  let rest = Buffer.from(text)
  for (let waited = 0; rest.length > 0 && waited < waits.most; ) {
    try {
      rest = rest.subarray(fs.writeSync(fd, rest))
    } catch (error) {
      // A full pipe is said to be so where it does not block.
      if ((error as NodeJS.ErrnoException).code !== "EAGAIN") return
      Atomics.wait(clock, 0, 0, waits.ms)
      waited++
    }
  }
}
