import fs from "node:fs"
import type { LabLayout } from "./layout.ts"
import { getRouterLogPath } from "./router.ts"

/** Route changes and session restarts in BIRD's log. */
export interface RouterEvents {
  /** BIRD's log lines about route changes for the prefixes that the caller selected. */
  readonly changes: readonly string[]
  /** Number of completed graceful restarts (RFC 4724). */
  readonly restarts: number
}

/** Starts watching the BIRD router's log. The returned function reads the events that were logged since the watch started. */
export function watchRouterLog(lab: LabLayout, prefixes: readonly string[]): () => RouterEvents {
  const file = getRouterLogPath(lab)
  const from = fs.statSync(file).size
  return () => parseRouterEvents(fs.readFileSync(file).subarray(from).toString("utf8"), prefixes)
}

/**
 * Parses lines of BIRD's log, such as `node1.ipv4 > added [best] 198.51.100.1/32`. `>` marks an imported route, and `<` an
 * exported one. Such a line counts as a route change unless its action is `ignored`, or `freeing`, with which BIRD 3 logs
 * that it releases the memory of an old copy.
 */
export function parseRouterEvents(text: string, prefixes: readonly string[]): RouterEvents {
  const changes: string[] = []
  let restarts = 0
  for (const line of text.split("\n")) {
    if (line.includes(": Neighbor graceful restart done")) restarts++
    const [, direction, word, prefix] = /<TRACE> (\S+ [<>]) (\w+) (?:\[\w+\] )?(\S+\/\d+) /.exec(line) ?? []
    if (prefix === undefined || word === "ignored" || word === "freeing" || !prefixes.includes(prefix)) continue
    changes.push(`${direction} ${word} ${prefix}`)
  }
  return { changes, restarts }
}
