import path from "node:path"
import type { Log } from "../../supervision/actor.ts"
import { jsonLog, type LogLevel } from "../logging.ts"

/** What every thread of a daemon is told beside its actor's own configuration: a worker has no flags. */
export interface ThreadCommon {
  readonly logLevel: LogLevel
}

type Thread = "layer2" | "bgp" | "bfd" | "address-probe" | "gossip" | "probe" | "capture"

/** The module of a thread. It lies beside this one and has the same extension: `.ts` in the sources, `.mjs` in the image. */
export const threadModule = (name: Thread): string =>
  new URL(`./${name}${path.extname(import.meta.url)}`, import.meta.url).href

/** Lines of the thread go to the process's standard output, in one write each. */
export const threadLog = ({ logLevel }: ThreadCommon): Log => jsonLog(logLevel)
