import { Readable } from "node:stream"
import type { Daemon } from "./daemons.ts"

/** The maximum number of daemons to query at once. Each query needs its own connection through the API server. */
const concurrency = 16

/** Yields the answer of each daemon, in their order. The others are asked while a silent one runs into its timeout. */
export function askEach<Answer extends object | string>(
  daemons: readonly Daemon[],
  ask: (daemon: Daemon) => Promise<Answer>,
): AsyncIterable<Answer> {
  const limits = { concurrency, highWaterMark: daemons.length }
  return Readable.from(daemons).map(ask, limits)
}
