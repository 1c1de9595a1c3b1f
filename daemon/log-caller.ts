import fs from "node:fs"
import { getCallSites } from "node:util"

/**
 * The name of the file that maps the positions of log calls in the bundled program to source files and lines. It is generated
 * with `deploy/image/log-call-sites.ts`.
 */
export const callSitesFile = "log-call-sites.json"

/** Returns true for the source files of the logger and the actor runtime. They are skipped when finding a log line's `caller`. */
export const isLogWrapper = (file: string): boolean => /\/daemon\/log(ging|-caller)\.ts|\/supervision\//.test(file)

const bundledCallSites = import.meta.url.endsWith(".ts")
  ? undefined
  : (JSON.parse(fs.readFileSync(new URL(callSitesFile, import.meta.url), "utf8")) as Record<string, string>)

/** Returns the source position of the current log call, as in `announcer.ts:120`, or "troupe" if the actor runtime logs. */
export function findLogCaller(): string {
  for (const { scriptName, lineNumber, columnNumber } of getCallSites(6)) {
    const line = `${scriptName.slice(scriptName.lastIndexOf("/") + 1)}:${lineNumber}`
    if (bundledCallSites === undefined && (!scriptName.endsWith(".ts") || isLogWrapper(scriptName))) continue
    const source = bundledCallSites ? bundledCallSites[`${line}:${columnNumber}`] : line
    if (source !== undefined) return source
  }
  return "troupe"
}
