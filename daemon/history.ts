import os from "node:os"
import { charactersPerEntry } from "../actors/history/entry-list.ts"
import { type HistoryConfig, historyActor, historyMailbox, historyRef } from "../actors/history/history.ts"
import type { HistoryCommand, HistoryMetrics, HistoryPage, HistoryQuery } from "../actors/history/messages.ts"
import { omitUndefined } from "../common/omit-undefined.ts"
import { parsePrefix } from "../protocols/prefix.ts"
import pkg from "../package.json" with { type: "json" }
import type { ActorRef } from "../supervision/reference.ts"
import type { System } from "../supervision/system.ts"
import { UserError } from "../common/user-error.ts"
import type { Begun } from "./begin.ts"
import type { Exporter } from "./metrics/exporter.ts"
import { EntryFiles } from "./history-files.ts"
import { type Answer, type Handler, text } from "./http/serve.ts"

const answerWithinMs = 2_000
const longestWaitSeconds = 20
/** A Pod that ends has little time. */
const stoppingWithinMs = 200

/** What a daemon has to do with its history. */
export interface DaemonHistory {
  /** For those who tell what happened. Absent: nobody writes it down. */
  readonly ref?: ActorRef<HistoryCommand>
  readonly handler: Handler
  readonly metrics: (to: Exporter) => Promise<void>
  readonly crashed: (actor: string, because: string) => void
  /** The last thing to do before the actors stop. */
  readonly stopping: () => Promise<void>
}

interface Self {
  readonly component: "controller" | "speaker"
  /** Of the node, or of the controller's Pod. */
  readonly name: string
}

/** Starts writing down what happens. */
export function startHistory(system: System, { flags, log }: Pick<Begun, "flags" | "log">, self: Self): DaemonHistory {
  const { component, name } = self
  const mostEntries = flags.number("history-entries")
  if (mostEntries > 1_000_000) throw new UserError(`history-entries: ${mostEntries} is more than 1000000`)
  if (mostEntries === 0) {
    const off: Handler = ({ path }) => (path === "/debug/history" ? text("--history-entries is 0", 404) : undefined)
    return { handler: off, metrics: async () => undefined, crashed: () => undefined, stopping: async () => undefined }
  }
  const directory = flags.text("history-dir")
  const files =
    directory === ""
      ? undefined
      : new EntryFiles(`${directory}/${component}.jsonl`, mostEntries * charactersPerEntry, log)
  const config = omitUndefined<HistoryConfig>({
    maxEntries: mostEntries,
    files,
  })
  system.spawn({ id: "history", actor: historyActor, config, mailbox: historyMailbox })
  // Told here, since the actor may start again while the process goes on.
  const started = { atMs: Date.now(), what: "started", version: pkg.version } as const
  system.send(historyRef, { kind: "entry", entry: started })

  async function answer(query: URLSearchParams): Promise<Answer> {
    const asked = questionIn(query, name)
    if (typeof asked === "string") return text(asked, 400)
    const { waitMs, ...question } = asked
    const make = (replyTo: ActorRef<HistoryPage>): HistoryCommand => ({
      kind: "read",
      query: question,
      waitMs,
      replyTo,
    })
    const page = await system.ask<HistoryCommand, HistoryPage>(historyRef, make, waitMs + answerWithinMs)
    if (!page.ok) return text("the history did not answer in time", 503)
    const { lines, ...rest } = page.value
    const about = JSON.stringify({ component, name, nowMs: Date.now(), subnets: subnets(), ...rest })
    // The lines are JSON already: ten thousand of them need not be read and written again.
    return { status: 200, type: "application/json", body: `${about.slice(0, -1)},"entries":[${lines.join(",")}]}\n` }
  }

  return {
    ref: historyRef,
    handler: ({ path, query }) => (path === "/debug/history" ? answer(query) : undefined),
    async metrics(to) {
      const make = (replyTo: ActorRef<HistoryMetrics>): HistoryCommand => ({ kind: "metrics", replyTo })
      const counts = await system.ask<HistoryCommand, HistoryMetrics>(historyRef, make, answerWithinMs)
      if (!counts.ok) return
      const { entries, characters, written, lost } = counts.value
      to.gauge("troupe_history_entries", "Entries of the history that are in memory", [], [[[], entries]])
      to.gauge("troupe_history_bytes", "Memory that their text takes", [], [[[], characters]])
      to.counter("troupe_history_written_total", "Things that happened and were written down", [], [[[], written]])
      to.counter("troupe_history_lost_total", "Those that could not be written to a file", [], [[[], lost]])
    },
    crashed(actor, because) {
      const entry = { atMs: Date.now(), what: "actor-crashed", actor, because } as const
      system.send(historyRef, { kind: "entry", entry })
    },
    async stopping() {
      const make = (replyTo: ActorRef<"written">): HistoryCommand => ({ kind: "stopping", atMs: Date.now(), replyTo })
      await system.ask<HistoryCommand, "written">(historyRef, make, stoppingWithinMs)
    },
  }
}

/** A host with many Pods may have hundreds of interfaces. */
const mostSubnets = 50

/** The subnets of this host's interfaces. Two nodes that share a subnet are on the same network segment. */
function subnets(): readonly string[] {
  const all = Object.values(os.networkInterfaces()).flatMap((one = []) => one)
  const own = all.flatMap(({ cidr, internal }) => (internal || cidr === null ? [] : (parsePrefix(cidr)?.text ?? [])))
  return [...new Set(own)].slice(0, mostSubnets)
}

/** A question about this node gets all its entries. A text: what is wrong with the question. */
function questionIn(query: URLSearchParams, self: string): (HistoryQuery & { readonly waitMs: number }) | string {
  const [since, after, wait] = ["since", "after", "wait"].map((name) => query.get(name) ?? undefined)
  if (since !== undefined && !/^\d{1,15}$/.test(since)) return "since: give Unix milliseconds"
  if (after !== undefined && !/^\w+\.\d+\.\d+$/.test(after)) return "after: give the `next` of an answer before"
  const waitSeconds = Number(wait ?? 0)
  if (!(waitSeconds >= 0 && waitSeconds <= longestWaitSeconds)) return `wait: give 0 to ${longestWaitSeconds} seconds`
  const about = query.getAll("about")
  return {
    about: about.includes(self) ? [] : about,
    facts: query.get("facts") === "true",
    waitMs: waitSeconds * 1000,
    ...(since !== undefined && { sinceMs: Number(since) }),
    ...(after !== undefined && { after }),
  }
}
