import { truncateText } from "../../common/plain-text.ts"
import type { Actor, ActorContext } from "../../supervision/actor.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import { createActorRef } from "../../supervision/system.ts"
import type { BfdSessionReport } from "../bfd/messages.ts"
import type { BgpSessionReport } from "../session/messages.ts"
import { type ActivityUpdate, answersTopic, prefixesTopic } from "./activity.ts"
import { buildAddressEntry } from "./addresses.ts"
import { buildAnnounceEntries } from "./announcements.ts"
import type { HistoryEntry } from "./entry.ts"
import { HistoryBuffer, computeBudgetChars } from "./entry-list.ts"
import type { HistoryCommand, HistoryPage, ReadHistoryRequest } from "./messages.ts"
import { maxStateItems } from "./recorded-state.ts"
import { buildBfdEntries, buildSessionEntries } from "./sessions.ts"
import { buildLayer2Entry } from "./layer2.ts"

export interface HistoryConfig {
  readonly maxEntries: number
  /** The files in which the history is stored. If absent, it is kept in memory only. */
  readonly files?: HistoryFiles
  /** True if frr-k8s has the sessions, which outlast the speaker. */
  readonly keepsRoutes?: boolean
}

/** Stores a daemon's event history in files, with one JSON line per event. Writes never block. */
export interface HistoryFiles {
  /** Returns the lines stored in the history files, and the length of the current file. */
  read(): Promise<{ readonly lines: readonly string[]; readonly characters: number }>
  append(lines: readonly string[]): void
  /** Starts a new history file with these lines. The current file is kept as a backup, and any older file is discarded. */
  rotate(lines: readonly string[]): void
  /** Resolves when all earlier writes have completed. */
  flush(): Promise<void>
  /** The number of events and other lines that could not be written to the history files. */
  readonly lost: number
}

/** The history actor's mailbox is large, because a starting speaker may announce thousands of Services at once. */
export const historyMailbox = { capacity: 20_000, overflow: "drop-oldest" } as const

/** The same in every daemon. */
export const historyRef: ActorRef<HistoryCommand> = createActorRef("/history")

/** Forwards all messages to a child, which stores the entries. */
export const historyActor: Actor<HistoryConfig, ActorRef<HistoryCommand>, HistoryCommand> = {
  kind: "history",
  supervision: {
    strategy: "one_for_one",
    // Allow unlimited restarts, so that a crash while recording events never stops the daemon.
    intensity: { restarts: Number.POSITIVE_INFINITY, withinMs: 5_000 },
    backoff: { minMs: 100, maxMs: 10_000, jitter: 0.2 },
  },
  start: (config, context) => context.spawn({ id: "entries", actor: entriesActor, config, mailbox: historyMailbox }),
  receive(entries, message, context) {
    context.send(entries, message)
    return entries
  },
}

type Message =
  | HistoryCommand
  | ActivityUpdate
  | { readonly kind: "wait-expired"; readonly id: number }
  /** The thread has ended, and all that it did. */
  | { readonly kind: "activity-ended"; readonly of: ActivityUpdate["kind"] }
  | { readonly kind: "alive" }

interface EntriesState {
  readonly config: HistoryConfig
  readonly entries: HistoryBuffer
  readonly sessions: readonly BgpSessionReport[]
  readonly paths: readonly BfdSessionReport[]
  readonly fileCharacters: number
  readonly rotateAtCharacters: number
  /** The long-polling queries that are waiting for a new history entry. */
  readonly waiting: ReadonlyMap<number, ReadHistoryRequest>
  readonly lastQueryId: number
  /** `over` lasts until the process ends. */
  readonly recording: "not-yet" | "on" | "over"
  readonly isUnplugged: boolean
  /** The lines that the files had lost at the last check, and the time of the last check that found no new loss. */
  readonly checked: { readonly lost: number; readonly atMs: number; readonly wholeMs: number }
}

const maxWaiting = 64
const maxReasonLength = 300
/** A speaker that dies is unknown from its last line on, so a quiet one writes a line this often. */
export const aliveEveryMs = 60_000

const entriesActor: Actor<HistoryConfig, EntriesState, Message> = {
  kind: "history-entries",
  async start(config, context) {
    const { lines, characters } = (await config.files?.read()) ?? { lines: [], characters: 0 }
    const entries = new HistoryBuffer(config.maxEntries, context.environment.random.u32().toString(36), lines)
    const file = {
      fileCharacters: characters,
      rotateAtCharacters: computeRotationThreshold(config, countCharacters(entries.listActiveLines())),
    }
    for (const topic of [answersTopic, prefixesTopic])
      context.subscribe(topic, { kind: "activity-ended", of: topic.name })
    const queries = { waiting: new Map(), lastQueryId: 0 }
    const nowMs = context.environment.clock.wallMs()
    const checked = { lost: 0, atMs: nowMs, wholeMs: nowMs }
    return {
      config,
      entries,
      checked,
      sessions: [],
      paths: [],
      ...file,
      ...queries,
      recording: "not-yet",
      isUnplugged: false,
    }
  },
  receive(state, message, context) {
    switch (message.kind) {
      case "entry":
        return message.entry.type === "started"
          ? writeBorder(state, message.entry, "the speaker has restarted", context)
          : write(state, [message.entry], context)
      case "answers":
      case "prefixes":
        return record(state, message, context)
      case "activity-ended": {
        const update = { kind: message.of, atMs: context.environment.clock.wallMs(), isFull: true, changes: [] }
        return write(state, state.entries.state.toEntries(update, "the thread has ended"), context)
      }
      case "alive":
        return writeSignOfLife(state, context)
      case "addresses-decided":
        return write(state, [buildAddressEntry(message)], context)
      case "service-deleted": {
        const { atMs, service, ips } = message
        const reason = "the Service was deleted or changed its load-balancer class"
        const entry = { atMs, type: "address-released", service, ips, reason, deleted: true } as const
        return write(state, [entry], context)
      }
      case "configuration-checked": {
        const { atMs, condition, isFirst } = message
        const type = condition.status === "True" ? "configuration-adopted" : "configuration-refused"
        return write(state, [{ atMs, type, reason: condition.message, ...(isFirst && { trigger: "start" }) }], context)
      }
      case "announcement-changed":
        return write(state, buildAnnounceEntries(message), context)
      case "layer2-event":
        return write(state, [buildLayer2Entry(message)], context)
      case "bgp-report": {
        const entries = buildSessionEntries(state.sessions, message.sessions, context.environment.clock.wallMs())
        return write({ ...state, sessions: message.sessions }, entries, context)
      }
      case "bfd-report": {
        const entries = buildBfdEntries(state.paths, message.sessions)
        return write({ ...state, paths: message.sessions }, entries, context)
      }
      case "read":
        return read(state, message, context)
      case "stopping": {
        const stopped = { atMs: message.atMs, type: "stopped" } as const
        context.timers.cancel("alive")
        const next = writeBorder({ ...state, recording: "over" }, stopped, "the speaker shuts down", context)
        const written = state.config.files?.flush() ?? Promise.resolve()
        void written.then(() => context.send(message.replyTo, "written"))
        return next
      }
      case "wait-expired":
        return replyToWaiting(state, [message.id], context)
      case "metrics":
        context.send(message.replyTo, { ...state.entries.counts, lost: state.config.files?.lost ?? 0 })
        return state
      default:
        return message satisfies never
    }
  },
}

/** Records what a thread has changed. After a crash of this actor, that is the difference from what the file has. */
function record(state: EntriesState, update: ActivityUpdate, context: ActorContext<Message>): EntriesState {
  if (state.recording === "over") return state
  const { atMs, isUnplugged = state.isUnplugged } = update
  const recorded = state.entries.state
  if (state.recording === "not-yet" && state.config.files)
    context.timers.every("alive", aliveEveryMs, { kind: "alive" })

  const begun = write(state, recorded.isComplete ? [] : [{ atMs, type: "recording-started" }], context)
  const link = isUnplugged === state.isUnplugged ? [] : [{ atMs, type: isUnplugged ? "link-down" : "link-up" } as const]
  const next = write({ ...begun, recording: "on", isUnplugged }, [...link, ...recorded.toEntries(update)], context)
  if (recorded.size <= maxStateItems) return next

  const reason = `it has more than ${maxStateItems} addresses and routes`
  return write({ ...next, recording: "over" }, [{ atMs, type: "recording-ended", reason }], context)
}

/** A file that has lost lines would tell a wrong state. So it is unknown since the last check, and then repeated. */
function writeSignOfLife(state: EntriesState, context: ActorContext<Message>): EntriesState {
  const { config, entries, checked } = state
  const [atMs, lost] = [context.environment.clock.wallMs(), config.files?.lost ?? 0]
  const alive = JSON.stringify({ atMs, type: "alive" })
  if (lost === checked.lost) return persist({ ...state, checked: { lost, atMs, wholeMs: atMs } }, [alive], context)
  // The lines of the last check may have been lost too, or else the loss follows them.
  const ends = [checked.wholeMs, checked.atMs + 1].map((endMs) =>
    JSON.stringify({ atMs: endMs, type: "recording-ended", reason: "its file has lost entries" }),
  )
  const next = { ...state, checked: { ...checked, lost, atMs } }
  return persist(next, [...ends, ...entries.repeatState(atMs), alive], context)
}

/** Writes a start or a shutdown. Each address and prefix gets its end, so that a query for one of them finds it. */
function writeBorder(
  state: EntriesState,
  entry: HistoryEntry,
  reason: string,
  context: ActorContext<Message>,
): EntriesState {
  const ending = state.config.keepsRoutes ? (["answers"] as const) : (["answers", "prefixes"] as const)
  const ends = ending.flatMap((kind) =>
    state.entries.state.toEntries({ kind, atMs: entry.atMs, isFull: true, changes: [] }, reason),
  )
  return write(state, [entry, ...ends], context)
}

function write(
  state: EntriesState,
  entries: readonly (HistoryEntry | undefined)[],
  context: ActorContext<Message>,
): EntriesState {
  const lines = entries.flatMap((entry) => (entry && state.entries.add(truncateReason(entry))) ?? [])
  if (lines.length === 0) return state
  const next = persist(state, lines, context)
  return state.waiting.size > 0 ? replyToWaiting(next, [...state.waiting.keys()], context, "if-not-empty") : next
}

const truncateReason = (entry: HistoryEntry): HistoryEntry =>
  entry.reason === undefined ? entry : { ...entry, reason: truncateText(entry.reason, maxReasonLength) }

/**
 * Appends lines to the history file, and rotates the file if it is full. The new file starts with a copy of the entries that
 * describe the current state, such as active announcements.
 */
function persist(state: EntriesState, lines: readonly string[], context: ActorContext<Message>): EntriesState {
  const { files } = state.config
  if (files === undefined) return state
  const isFull = state.fileCharacters > state.rotateAtCharacters
  const repeated = isFull ? state.entries.repeatState(context.environment.clock.wallMs()) : []
  const written = isFull ? [...new Set([...state.entries.listActiveLines(), ...lines, ...repeated])] : lines
  if (isFull) files.rotate(written)
  else files.append(written)
  const characters = countCharacters(written)
  if (!isFull) return { ...state, fileCharacters: state.fileCharacters + characters }
  return {
    ...state,
    fileCharacters: characters,
    rotateAtCharacters: computeRotationThreshold(state.config, characters),
  }
}

const computeRotationThreshold = ({ maxEntries }: HistoryConfig, activeCharacters: number): number =>
  // A new file starts with a copy of the current state. Let it grow to at least twice that size.
  Math.max(computeBudgetChars(maxEntries), 2 * activeCharacters)

const countCharacters = (lines: readonly string[]): number => lines.reduce((sum, { length }) => sum + length + 1, 0)

function read(state: EntriesState, request: ReadHistoryRequest, context: ActorContext<Message>): EntriesState {
  const page = state.entries.read(request.query)
  if (page.lines.length > 0 || request.waitMs === 0 || state.waiting.size >= maxWaiting) {
    context.send(request.replyTo, page)
    return state
  }
  const id = state.lastQueryId + 1
  context.timers.set(`waited ${id}`, request.waitMs, { kind: "wait-expired", id })
  // Long polling: no event matches the query yet. Move its cursor to the end, so that only new events are searched
  // later.
  const waiting: ReadHistoryRequest = { ...request, query: { ...request.query, after: page.next } }
  return { ...state, lastQueryId: id, waiting: new Map([...state.waiting, [id, waiting]]) }
}

function replyToWaiting(
  state: EntriesState,
  ids: readonly number[],
  context: ActorContext<Message>,
  when: "always" | "if-not-empty" = "always",
): EntriesState {
  const waiting = new Map(state.waiting)
  for (const id of ids) {
    const read = waiting.get(id)
    if (read === undefined) continue
    const page: HistoryPage = state.entries.read(read.query)
    if (when === "if-not-empty" && page.lines.length === 0) continue
    context.send(read.replyTo, page)
    context.timers.cancel(`waited ${id}`)
    waiting.delete(id)
  }
  return { ...state, waiting }
}
