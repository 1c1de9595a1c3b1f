import type { FetchedHistory, SourcedEntry } from "../actors/history/merge.ts"
import type { History } from "../actors/history/messages.ts"
import { UserError } from "../common/user-error.ts"
import { history, type HistoryQuestion } from "./connect/debug-client.ts"
import type { Daemon } from "./connect/daemons.ts"
import { isAbout } from "../actors/history/entry.ts"

export interface HeardHistory extends FetchedHistory {
  readonly daemon: Daemon
  readonly history: History
}

export interface Histories {
  readonly heard: readonly HeardHistory[]
  /** Who did not answer, each a sentence. */
  readonly silent: readonly string[]
}

// Each is a connection of its own through the API server.
const askedAtOnce = 16
/** With more names, the entries are filtered here: request headers have a size limit. */
const maxNamesInUrl = 40

/** What all of them have written down. */
export async function askAll(daemons: readonly Daemon[], question: HistoryQuestion): Promise<Histories> {
  const heard: HeardHistory[] = []
  const silent: string[] = []
  for (let from = 0; from < daemons.length; from += askedAtOnce) {
    const some = daemons.slice(from, from + askedAtOnce)
    for (const answer of await Promise.all(some.map((daemon) => askOne(daemon, question))))
      if (typeof answer === "string") silent.push(answer)
      else heard.push(answer)
  }
  return { heard, silent }
}

export async function askOne(daemon: Daemon, question: HistoryQuestion): Promise<HeardHistory | string> {
  try {
    if (question.about.length <= maxNamesInUrl) return { daemon, ...(await history(daemon.at, question)) }
    const all = await history(daemon.at, { ...question, about: [] })
    const entries = all.history.entries.filter((entry) => isAbout(entry, question.about))
    return { daemon, ...all, history: { ...all.history, entries } }
  } catch (thrown) {
    if (!(thrown instanceof UserError)) throw thrown
    return `${daemon.name || "the daemon"}: ${thrown.message}`
  }
}

/**
 * What happened on the wire names addresses, not Services. So who asks about a Service also has to ask about its addresses.
 */
export function addressesToo(name: string, told: readonly SourcedEntry[]): readonly string[] {
  const ips = told.flatMap((entry) =>
    "service" in entry && isService(entry.service, name) && "ips" in entry ? entry.ips : [],
  )
  return [...new Set([name, ...ips])]
}

/** Without what other Services do with the same address. */
export const ofService = (name: string, told: readonly SourcedEntry[]): readonly SourcedEntry[] =>
  told.filter((entry) => !("service" in entry) || isService(entry.service, name))

const isService = (key: string, name: string): boolean => key === name || key.endsWith(`/${name}`)
