import { isDeepStrictEqual } from "node:util"
import type { FrrHost, FrrSeen, FrrSession } from "../../config/frr-host.ts"
import type { Time } from "../../kubernetes/client/time.ts"
import { type FrrConfiguration, neighbourId, prefixesOf } from "../../protocols/frr/configuration.ts"
import { frrConf } from "../../protocols/frr/text.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { Result } from "../../common/result.ts"
import type { Log } from "../../supervision/actor.ts"
import { askNeighbours, neighboursIn } from "./neighbours.ts"
import {
  readText,
  type ReloaderFiles,
  type ReloadStatus,
  reloadStatus,
  signalReloader,
  writeConfiguration,
} from "./reloader-files.ts"

export interface FrrFilesOptions {
  readonly files: ReloaderFiles
  readonly hostname: string
  /** FRR's word. */
  readonly logLevel: string
  /** Changes that come within this time are one reload. */
  readonly debounceMs: number
  /** Asks FRR's bgpd. */
  readonly ask: (command: string) => Promise<Result<string, string>>
  readonly log: Log
  readonly time: Time
}

export interface FrrFilesHost extends FrrHost {
  /** Lines of the user for the end of the file. Nothing is written before the first call: they may be in force. */
  readonly extras: (text: string) => void
  stop(): void
}

/** After an attempt that failed before FRR saw the file. */
const againMs = 5_000
/** After FRR has refused the file, or while it is down. */
const refusedAgainMs = 30_000
/** How often the reloader's answer is looked for, while one is due and otherwise. */
const lookMs = { soon: 100, later: 5_000 }
const askEveryMs = 2_000

/**
 * An FRR beside the speaker: a whole `frr.conf` in a shared directory, a reloader that brings FRR from one file to the next,
 * and FRR's own socket to see how sessions stand. The reloader checks a file before it touches FRR, so one that FRR
 * refuses leaves the last good one in force.
 */
export function frrFilesHost(options: FrrFilesOptions): FrrFilesHost {
  const { files, hostname, logLevel, debounceMs, ask, log, time } = options
  const listeners = new Set<(seen: FrrSeen) => void>()
  let wanted: FrrConfiguration | undefined
  let extras: string | undefined
  /** What the reloader was given last, and what FRR has taken over. */
  let written: { readonly text: string; readonly configuration: FrrConfiguration } | undefined
  let inForce: FrrConfiguration | undefined
  /** The reloader has a file, and has not answered yet. */
  let awaited = false
  let before: ReloadStatus | undefined = reloadStatus(files.status)
  let cancelWrite: (() => void) | undefined
  let cancelRetry: (() => void) | undefined
  let cancelLook: (() => void) | undefined
  let cancelAsk: (() => void) | undefined
  let problem: string | undefined
  let sessions: ReadonlyMap<string, FrrSession> = new Map()
  let unseen: string | undefined
  let told: FrrSeen | undefined

  const textOf = (configuration: FrrConfiguration): string =>
    frrConf(configuration, omitUndefined({ hostname, logLevel, extras }))

  function changed(): void {
    if (wanted === undefined || extras === undefined) return
    if (textOf(wanted) === written?.text) {
      cancelWrite?.()
      cancelWrite = undefined
      return log.debug("FRR has this configuration", { action: "ignore config", reason: "same config" })
    }
    cancelWrite ??= time.after(debounceMs, write)
  }

  function write(): void {
    // Something else may be right at once: only the same again waits longer.
    cancelRetry?.()
    cancelWrite = undefined
    if (wanted === undefined) return
    const configuration = wanted
    const text = textOf(configuration)
    const stored = writeConfiguration(files.configuration, text)
    const signalled = stored.ok ? signalReloader(files.pid) : stored
    if (!signalled.ok) {
      const cause = stored.ok ? "reload" : "writeConfig"
      if (problem !== signalled.error) log.error("FRR is not reloaded", { op: "reload", cause, error: signalled.error })
      problem = signalled.error
      cancelRetry = time.after(againMs, write)
      return tell()
    }
    written = { text, configuration }
    awaited = true
    look()
  }

  /** The reloader writes its answer into a file. */
  function look(): void {
    cancelLook?.()
    const status = reloadStatus(files.status)
    if (status !== undefined && status.written !== before?.written) {
      before = status
      answered(status.outcome)
    }
    cancelLook = time.after(awaited ? lookMs.soon : lookMs.later, look)
  }

  function answered(outcome: ReloadStatus["outcome"]): void {
    awaited = false
    if (outcome === "unreadable")
      return log.error("the reloader's status cannot be read", { op: "reload-validate", cause: "Fields" })
    if (outcome === "success") {
      log.info("FRR has taken over the configuration", { op: "reload-validate", success: "reloaded config" })
      inForce = written?.configuration
      problem = undefined
      return tell()
    }
    const why = readText(files.lastError)?.trim()
    const cause = { op: "reload-validate", cause: "frr reload failed", status: "failure" }
    log.error("FRR refuses the configuration", { ...cause, error: "reload failure" })
    problem = `FRR refuses the configuration, and goes on with the last good one${why ? `: ${why.slice(-1000)}` : ""}`
    written = undefined
    cancelRetry = time.after(refusedAgainMs, write)
    tell()
  }

  async function askSessions(): Promise<void> {
    const answer = await ask(askNeighbours)
    if (answer.ok)
      sessions = new Map(neighboursIn(answer.value).map(({ at, vrf, session }) => [neighbourId(at, vrf), session]))
    else {
      sessions = new Map()
      if (unseen !== answer.error) log.warn("FRR does not say how its sessions stand", { reason: answer.error })
    }
    unseen = answer.ok ? undefined : answer.error
    tell()
  }

  function askAgain(): void {
    const needed = listeners.size > 0 && (wanted?.routers.length ?? 0) > 0
    const asked = needed ? askSessions() : Promise.resolve()
    void asked.then(() => {
      if (cancelAsk !== undefined) cancelAsk = time.after(askEveryMs, askAgain)
    })
  }

  function tell(): void {
    const seen: FrrSeen = omitUndefined({
      sessions: unseen === undefined ? sessions : unknownSessions(wanted, unseen),
      announced: new Set(inForce?.routers.flatMap((router) => prefixesOf(router))),
      problem,
    })
    if (isDeepStrictEqual(seen, told)) return
    told = seen
    for (const listener of listeners) listener(seen)
  }

  look()
  cancelAsk = time.after(0, askAgain)
  return {
    desire(configuration) {
      // Without a file there is nothing that an earlier life could have left.
      if (configuration === undefined && readText(files.configuration) === undefined) return
      wanted = configuration ?? { routers: [], bfdProfiles: [] }
      changed()
    },
    extras(text) {
      extras = text
      changed()
    },
    follow(listener) {
      listeners.add(listener)
      if (told !== undefined) listener(told)
      return { stop: () => void listeners.delete(listener) }
    },
    stop() {
      for (const cancel of [cancelWrite, cancelRetry, cancelLook, cancelAsk]) cancel?.()
      cancelAsk = undefined
    },
  }
}

const unknownSessions = (wanted: FrrConfiguration | undefined, why: string): ReadonlyMap<string, FrrSession> =>
  new Map(
    wanted?.routers.flatMap(({ vrf, neighbours }) =>
      neighbours.map(({ at }) => [
        neighbourId(at, vrf),
        { state: "idle", lastError: `FRR does not say how it stands: ${why}` } as const,
      ]),
    ),
  )
