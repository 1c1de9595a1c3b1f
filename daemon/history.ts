import os from "node:os"
import { computeBudgetChars } from "../actors/history/entry-list.ts"
import { type HistoryConfig, historyActor, historyMailbox, historyRef } from "../actors/history/history.ts"
import type { HistoryCommand, HistoryMetrics, HistoryPage, HistoryQuery } from "../actors/history/messages.ts"
import { omitUndefined } from "../common/omit-undefined.ts"
import { parsePrefix } from "../protocols/prefix.ts"
import pkg from "../package.json" with { type: "json" }
import type { ActorRef } from "../supervision/reference.ts"
import type { ActorSystem } from "../supervision/system.ts"
import { UserError } from "../common/user-error.ts"
import type { DaemonContext } from "./context.ts"
import type { MetricsExporter } from "./metrics/exporter.ts"
import { HistoryFileWriter } from "./history-files.ts"
import { type HandlerResponse, type HttpHandler, textResponse } from "./http/serve.ts"
import { exportHistoryMetrics } from "./metrics/components.ts"
import { queryActor, replyTimeoutMs } from "./query-actor.ts"

const maxWaitSeconds = 20
/** How long to wait for the shutdown to be recorded in the event history. It is short, to fit in the termination grace period. */
const stoppingWithinMs = 200

/** The daemon's access to its history, the record of past events that `troupe history` shows. */
export interface DaemonHistory {
  /** The history actor. Absent if the history is disabled. */
  readonly ref?: ActorRef<HistoryCommand>
  readonly handler: HttpHandler
  readonly exportMetrics: (exporter: MetricsExporter) => Promise<void>
  /** Records the crash of an actor. */
  readonly recordCrash: (actor: string, reason: string) => void
  /** Adds a shutdown entry to the history. Call it just before the actors stop. */
  readonly recordShutdown: () => Promise<void>
}

export const hasHistory = (flags: DaemonContext["flags"]): boolean => flags.number("history-entries") > 0

interface Self {
  readonly component: "controller" | "speaker"
  /** The node name for a speaker, or the Pod name for a controller. */
  readonly name: string
  readonly isLeader?: () => boolean
  readonly keepsRoutes?: boolean
}

/**
 * Starts the actor that records this daemon's event history, which is served at `/debug/history`.
 * @throws {UserError} if `--history-entries` is too large.
 */
export function startHistory(
  system: ActorSystem,
  { flags, log }: Pick<DaemonContext, "flags" | "log">,
  { component, name, isLeader, keepsRoutes }: Self,
): DaemonHistory {
  const maxEntries = flags.number("history-entries")
  if (maxEntries > 1_000_000) throw new UserError(`--history-entries must be at most 1000000, got ${maxEntries}`)
  if (!hasHistory(flags)) {
    const handler: HttpHandler = ({ path }) =>
      path === "/debug/history" ? textResponse("the event history is disabled by --history-entries=0", 404) : undefined
    return {
      handler,
      exportMetrics: async () => undefined,
      recordCrash: () => undefined,
      recordShutdown: async () => undefined,
    }
  }
  const directory = flags.text("history-dir")
  const files =
    directory === ""
      ? undefined
      : new HistoryFileWriter(`${directory}/${component}.jsonl`, computeBudgetChars(maxEntries), log)
  const config = omitUndefined<HistoryConfig>({ maxEntries, files, keepsRoutes })
  system.spawn({ id: "history", actor: historyActor, config, mailbox: historyMailbox })
  // Record the process start here. If the history actor recorded it, each restart of the actor would add a duplicate.
  const started = { atMs: Date.now(), type: "started", version: pkg.version } as const
  system.send(historyRef, { kind: "entry", entry: started })

  async function respond(parameters: URLSearchParams): Promise<HandlerResponse> {
    const parsed = parseQuery(parameters, name)
    if (typeof parsed === "string") return textResponse(parsed, 400)
    const { waitMs, ...query } = parsed
    const createRequest = (replyTo: ActorRef<HistoryPage>): HistoryCommand => ({
      kind: "read",
      query,
      waitMs,
      replyTo,
    })
    const page = await queryActor(system, historyRef, createRequest, waitMs + replyTimeoutMs)
    if (page === undefined) return textResponse("timed out reading the event history", 503)
    const { lines, ...rest } = page
    const header = JSON.stringify({
      component,
      name,
      nowMs: Date.now(),
      leader: isLeader?.(),
      subnets: listSubnets(),
      ...rest,
    })
    // Each history entry is stored as a line of JSON, so the lines are inserted into the response without parsing.
    return { status: 200, type: "application/json", body: `${header.slice(0, -1)},"entries":[${lines.join(",")}]}\n` }
  }

  return {
    ref: historyRef,
    handler: ({ path, query }) => (path === "/debug/history" ? respond(query) : undefined),
    async exportMetrics(exporter) {
      const createRequest = (replyTo: ActorRef<HistoryMetrics>): HistoryCommand => ({
        kind: "metrics",
        replyTo,
      })
      const counts = await queryActor(system, historyRef, createRequest)
      if (counts !== undefined) exportHistoryMetrics(exporter, counts)
    },
    recordCrash(actor, reason) {
      const entry = { atMs: Date.now(), type: "actor-crashed", actor, reason } as const
      system.send(historyRef, { kind: "entry", entry })
    },
    async recordShutdown() {
      const createRequest = (replyTo: ActorRef<"written">): HistoryCommand => ({
        kind: "stopping",
        atMs: Date.now(),
        replyTo,
      })
      await queryActor(system, historyRef, createRequest, stoppingWithinMs)
    },
  }
}

/**
 * The maximum number of subnets that this host reports, to show which nodes share a network. A host with many Pods may
 * have hundreds of interfaces.
 */
const maxSubnets = 50

/** Returns the subnets of this host's interfaces. Two nodes that share a subnet are on the same network segment. */
function listSubnets(): readonly string[] {
  const all = Object.values(os.networkInterfaces()).flatMap((addresses = []) => addresses)
  const prefixes = all.flatMap(({ cidr, internal }) =>
    internal || cidr === null ? [] : (parsePrefix(cidr)?.text ?? []),
  )
  return [...new Set(prefixes)].slice(0, maxSubnets)
}

/** Parses the URL parameters of a request for this daemon's event history. Returns an error message if one is invalid. */
function parseQuery(query: URLSearchParams, self: string): (HistoryQuery & { readonly waitMs: number }) | string {
  const [since, after, wait] = ["since", "after", "wait"].map((name) => query.get(name) ?? undefined)
  if (since !== undefined && !/^\d{1,15}$/.test(since))
    return "the parameter `since` must be a time in Unix milliseconds"
  if (after !== undefined && !/^\w+\.\d+\.\d+$/.test(after))
    return "the parameter `after` must be the `next` cursor of a previous response"
  const waitSeconds = Number(wait ?? 0)
  if (!(waitSeconds >= 0 && waitSeconds <= maxWaitSeconds)) return `wait must be 0 to ${maxWaitSeconds} seconds`
  const subjects = query.getAll("subject")
  return omitUndefined({
    // Return only the events about the requested subjects. An empty list selects all events. If the request names this
    // node, select all events, because every event in this daemon's history concerns this node.
    subjects: subjects.includes(self) ? [] : subjects,
    waitMs: waitSeconds * 1000,
    sinceMs: since !== undefined ? Number(since) : undefined,
    after,
    hasState: query.has("state") || undefined,
  })
}
