import { shortened } from "../../common/plain-text.ts"
import type { Pool } from "../../config/snapshot.ts"
import type { Actor, Context } from "../../supervision/actor.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import { refTo } from "../../supervision/system.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import type { BfdSessionReport } from "../bfd/messages.ts"
import type { SessionReport } from "../session/messages.ts"
import { addressEntry, serviceGoneEntry } from "./addresses.ts"
import { announcementEntries } from "./announcements.ts"
import type { Entry } from "./entry.ts"
import { EntryList, usualCharacters } from "./entry-list.ts"
import { allocationFacts, announcementFacts, type Fact, gone } from "./facts.ts"
import type { HistoryCommand, Page, Read } from "./messages.ts"
import { pathEntries, sessionEntries } from "./sessions.ts"
import { wireEntry } from "./wire.ts"

export interface HistoryConfig {
  readonly mostEntries: number
  /** Absent: everything ends with the process. */
  readonly files?: HistoryFiles
}

/** Where entries outlive the process. Nobody waits for it: what it cannot write is lost, and counted. */
export interface HistoryFiles {
  /** What was written last, line by line. `characters`: how long the present file is. */
  read(): Promise<{ readonly lines: readonly string[]; readonly characters: number }>
  append(lines: readonly string[]): void
  /** A new file with these lines. The file before the last one goes. */
  beginWith(lines: readonly string[]): void
  /** Everything so far. */
  written(): Promise<void>
  readonly lost: number
}

/** A node that starts may announce thousands of Services at once. */
export const historyMailbox = { capacity: 20_000, overflow: "drop-oldest" } as const

/** To whom others tell what happened. */
export const historyRef: ActorRef<HistoryCommand> = refTo("/history")

/**
 *     /history
 *      └ entries   what happened, with reasons, bounded
 *
 * Nobody depends on it. The lower one may crash as often as it will, and the process goes on: this supervisor never gives up,
 * and does nothing besides but pass on what it is told.
 */
export const historyActor: Actor<HistoryConfig, ActorRef<HistoryCommand>, HistoryCommand> = {
  kind: "history",
  supervision: {
    strategy: "one_for_one",
    intensity: { restarts: Number.POSITIVE_INFINITY, withinMs: 5_000 },
    backoff: { minMs: 100, maxMs: 10_000, jitter: 0.2 },
  },
  start(config, context) {
    const entries: ActorRef<HistoryCommand> = context.spawn({
      id: "entries",
      actor: entriesActor,
      config,
      mailbox: historyMailbox,
    })
    return entries
  },
  receive(entries, message, context) {
    context.send(entries, message)
    return entries
  },
}

type Message = HistoryCommand | { readonly kind: "waited"; readonly id: number }

interface EntriesState {
  readonly config: HistoryConfig
  readonly entries: EntryList
  readonly sessions: readonly SessionReport[]
  readonly paths: readonly BfdSessionReport[]
  /** The state that the newest facts describe. The next facts contain only what has changed since. */
  readonly view?: ClusterView
  readonly pools?: ReadonlyMap<string, Pool>
  /** In the file that is written now. */
  readonly fileCharacters: number
  /** When the file is longer than this, the actor begins another one. */
  readonly fullAtCharacters: number
  /** Questions that wait for a new entry. */
  readonly waiting: ReadonlyMap<number, Read>
  readonly asked: number
}

const mostWaiting = 64
const longestReason = 300

const entriesActor: Actor<HistoryConfig, EntriesState, Message> = {
  kind: "history-entries",
  async start(config, { environment }) {
    const { lines, characters } = (await config.files?.read()) ?? { lines: [], characters: 0 }
    const entries = new EntryList(config.mostEntries, environment.random.u32().toString(36), lines)
    const file = { fileCharacters: characters, fullAtCharacters: fullAt(config, lengthOf(entries.holding())) }
    return { config, entries, sessions: [], paths: [], ...file, waiting: new Map(), asked: 0 }
  },
  receive(state, message, context) {
    switch (message.kind) {
      case "entry":
        return write(state, [message.entry], context)
      case "addresses-decided": {
        const { atMs, service, on } = message
        const facts = allocationFacts(atMs, service, on, state.pools)
        return write({ ...state, pools: on.pools }, [...facts, addressEntry(message)], context)
      }
      case "service-gone":
        return write(state, [gone(message.atMs, `service ${message.service}`), serviceGoneEntry(message)], context)
      case "configuration-judged":
        return write(state, [configurationEntry(message)], context)
      case "announcement-changed": {
        const { atMs, service, on } = message
        const facts = announcementFacts(atMs, service, on, state.view)
        return write({ ...state, view: on.view }, [...facts, ...announcementEntries(message)], context)
      }
      case "layer2-happened":
        return write(state, [wireEntry(message)], context)
      case "bgp-report": {
        const entries = sessionEntries(state.sessions, message.sessions, context.environment.clock.wallMs())
        return write({ ...state, sessions: message.sessions }, entries, context)
      }
      case "bfd-report": {
        const entries = pathEntries(state.paths, message.sessions)
        return write({ ...state, paths: message.sessions }, entries, context)
      }
      case "read":
        return read(state, message, context)
      case "stopping": {
        const next = write(state, [{ atMs: message.atMs, what: "stopped" }], context)
        const written = state.config.files?.written() ?? Promise.resolve()
        void written.then(() => context.send(message.replyTo, "written"))
        return next
      }
      case "waited":
        return answerWaiting(state, [message.id], context)
      case "metrics":
        context.send(message.replyTo, { ...state.entries.counts, lost: state.config.files?.lost ?? 0 })
        return state
      default:
        return message satisfies never
    }
  },
}

function configurationEntry({ atMs, condition }: HistoryCommand & { readonly kind: "configuration-judged" }): Entry {
  const { status, message: because } = condition
  return { atMs, what: status === "True" ? "configuration-adopted" : "configuration-refused", because }
}

function write(
  state: EntriesState,
  entries: readonly (Entry | Fact | undefined)[],
  context: Context<Message>,
): EntriesState {
  const lines = entries.flatMap((entry) => (entry && state.entries.add(bounded(entry))) ?? [])
  if (lines.length === 0) return state
  const next = keep(state, lines)
  return state.waiting.size > 0 ? answerWaiting(next, [...state.waiting.keys()], context, "if-news") : next
}

const bounded = (entry: Entry | Fact): Entry | Fact =>
  entry.what === "fact" || entry.because === undefined
    ? entry
    : { ...entry, because: shortened(entry.because, longestReason) }

/** When a file is full, a new one begins with the entries that still hold, because the older file is deleted one day. */
function keep(state: EntriesState, lines: readonly string[]): EntriesState {
  const { files } = state.config
  if (files === undefined) return state
  const isFull = state.fileCharacters > state.fullAtCharacters
  const written = isFull ? [...new Set([...state.entries.holding(), ...lines])] : lines
  if (isFull) files.beginWith(written)
  else files.append(written)
  const characters = lengthOf(written)
  if (!isFull) return { ...state, fileCharacters: state.fileCharacters + characters }
  // The new file has no facts. Without `view` and `pools` the next decision writes all of them again.
  const { view: _, pools: __, ...others } = state
  return { ...others, fileCharacters: characters, fullAtCharacters: fullAt(state.config, characters) }
}

/** The entries that still hold may be longer than a usual file. The file that begins with them also needs room for new lines. */
const fullAt = ({ mostEntries }: HistoryConfig, holdingCharacters: number): number =>
  Math.max(mostEntries * usualCharacters, 2 * holdingCharacters)

const lengthOf = (lines: readonly string[]): number => lines.reduce((sum, { length }) => sum + length + 1, 0)

function read(state: EntriesState, question: Read, context: Context<Message>): EntriesState {
  const page = state.entries.read(question.question)
  if (page.lines.length > 0 || question.waitMs === 0 || state.waiting.size >= mostWaiting) {
    context.send(question.replyTo, page)
    return state
  }
  const id = state.asked + 1
  context.timers.set(`waited ${id}`, question.waitMs, { kind: "waited", id })
  // What was looked through need not be looked through again.
  const waiting: Read = { ...question, question: { ...question.question, after: page.next } }
  return { ...state, asked: id, waiting: new Map([...state.waiting, [id, waiting]]) }
}

function answerWaiting(
  state: EntriesState,
  ids: readonly number[],
  context: Context<Message>,
  when: "always" | "if-news" = "always",
): EntriesState {
  const waiting = new Map(state.waiting)
  for (const id of ids) {
    const read = waiting.get(id)
    if (read === undefined) continue
    const page: Page = state.entries.read(read.question)
    if (when === "if-news" && page.lines.length === 0) continue
    context.send(read.replyTo, page)
    context.timers.cancel(`waited ${id}`)
    waiting.delete(id)
  }
  return { ...state, waiting }
}
