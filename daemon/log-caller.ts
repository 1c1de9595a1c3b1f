import fs from "node:fs"

/** The file in the bundle that maps positions of log calls to their sources. `deploy/image/log-call-sites.ts` finds them. */
export const callSitesFile = "log-call-sites.json"

/** Returns true for source files that only pass log calls on. */
export const isLogWrapper = (file: string): boolean => /\/daemon\/log(ging|-caller)\.ts|\/supervision\//.test(file)

const bundledCallSites = import.meta.url.endsWith(".ts")
  ? undefined
  : (JSON.parse(fs.readFileSync(new URL(callSitesFile, import.meta.url), "utf8")) as Record<string, string>)

/** Returns the source position of the current log call, as in `announcer.ts:120`, or "troupe" if the actor runtime logs. */
export function findLogCaller(): string {
  const limit = Error.stackTraceLimit
  Error.stackTraceLimit = 8
  const stack = new Error().stack ?? ""
  Error.stackTraceLimit = limit
  for (const frame of stack.split("\n")) {
    const [, line, column] = /([^/\\]+\.(?:ts|mjs):\d+):(\d+)\)?$/.exec(frame) ?? []
    const source = bundledCallSites ? bundledCallSites[`${line}:${column}`] : line
    if (source !== undefined && !isLogWrapper(frame)) return source
  }
  return "troupe"
}
