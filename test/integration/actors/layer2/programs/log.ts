import { writeSync } from "node:fs"
import type { Log } from "../../../../../common/log.ts"

/** Writes one JSON line to standard output synchronously, because a worker's stream would wait for the main thread. */
export const print = (line: Readonly<Record<string, unknown>>): void => {
  writeSync(1, `${JSON.stringify(line)}\n`)
}

const logged = (level: string) => (msg: string, fields?: Readonly<Record<string, unknown>>) => {
  print({ ...fields, kind: "log", level, msg })
}
export const log: Log = {
  debug: logged("debug"),
  info: logged("info"),
  warn: logged("warn"),
  error: logged("error"),
}
