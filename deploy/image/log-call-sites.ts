import { SourceMap, type SourceMapPayload } from "node:module"
import path from "node:path"
import { isLogWrapper } from "../../daemon/log-caller.ts"

/** Matches `log.info(…)` and `log[level](…)`. Each match starts at the column that V8 stack traces report for the call. */
const logCall = /\b(?:debug|info|warn|error)\(|(?<=\])\(/g

const isCaller = (source: string) =>
  source.endsWith(".ts") && !source.includes("node_modules/") && !isLogWrapper(source)

/**
 * Maps the log calls in one bundled file to their sources, as in `["speaker.mjs:12:40", "announcer.ts:120"]`. A daemon loads
 * this table instead of the source maps, which take megabytes.
 */
export function findLogCallSites(file: string, code: string, sourceMap: string): [string, string][] {
  const payload = JSON.parse(sourceMap) as SourceMapPayload
  if (!payload.sources.some((source) => isCaller(source ?? ""))) return []
  const map = new SourceMap(payload)
  return code.split("\n").flatMap((text, line) =>
    [...text.matchAll(logCall)].flatMap(({ index }): [string, string][] => {
      const entry = map.findEntry(line, index)
      if (!("originalSource" in entry) || !isCaller(entry.originalSource ?? "")) return []
      const source = `${path.basename(entry.originalSource)}:${entry.originalLine + 1}`
      return [[`${path.basename(file)}:${line + 1}:${index + 1}`, source]]
    }),
  )
}
