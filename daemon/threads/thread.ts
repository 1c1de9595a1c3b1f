import path from "node:path"
import type { Log } from "../../common/log.ts"
import { createJsonLogger, type LogLevel } from "../logging.ts"

/** Configuration that every worker thread gets, because workers do not parse flags. */
export interface CommonThreadConfig {
  readonly logLevel: LogLevel
}

type Thread = "layer2" | "bgp" | "bfd" | "address-source" | "gossip" | "probe" | "capture"

/** Returns the URL of a thread's module: `.ts` in the sources, and `.mjs` in the image. */
export const getThreadModule = (name: Thread): string =>
  new URL(`./${name}${path.extname(import.meta.url)}`, import.meta.url).href

/** Creates a thread's logger, which writes to the standard output of the process. */
export const createThreadLog = ({ logLevel }: CommonThreadConfig): Log => createJsonLogger(logLevel)
