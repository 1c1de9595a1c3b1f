/*
 * The speaker's side of a reload of FRR. It does no I/O: it takes events and returns effects.
 *
 *    wanted ── write frr.conf, signal ──► written ── the reloader's outcome ──► loaded
 *
 * An outcome need not be that of the last write: the file may have changed during the reload, and a reloader that restarts
 * forgets its signal. So each write is repeated until a success names the text that was written.
 */

/** What the speaker knows about `frr.conf`. Each text is a whole file. */
export interface Reload {
  /** The debounce time. All changes within this time cause a single reload. */
  readonly debounceMs: number
  readonly wanted: string | undefined
  /** The text of which the reloader was told last. Undefined after a write or a signal has failed. */
  readonly written: string | undefined
  /** The text that FRR runs. Undefined until it has loaded one in this speaker's time. */
  readonly loaded: string | undefined
  readonly isDebouncing: boolean
  /** True while an outcome is expected soon. */
  readonly isPending: boolean
  /** Why FRR lacks the wanted text, if that is known. */
  readonly problem: string | undefined
}

export type ReloadTimer = "debounce" | "retry" | "poll"

export type ReloadEvent =
  | { readonly kind: "change"; readonly text: string }
  | { readonly kind: "written"; readonly text: string }
  | { readonly kind: "write-failed"; readonly error: string }
  /** `loaded` is the last text that the reloader has loaded. MetalLB's reloader never names it. */
  | { readonly kind: "success"; readonly loaded: string | undefined }
  | { readonly kind: "rejection"; readonly loaded: string | undefined; readonly error: string }
  | { readonly kind: "timer"; readonly timer: ReloadTimer }

/** An action that the caller of `stepReload` must perform. It must apply the resulting event before the next action. */
export type ReloadEffect =
  /** Writes the file and signals the reloader. The result is `written` or `write-failed`. */
  | { readonly kind: "write"; readonly text: string }
  /** Reads the reloader's status. A new one results in `success` or `rejection`. */
  | { readonly kind: "poll" }
  /** Starts the named timer, and replaces it if it is already running. */
  | { readonly kind: "set-timer"; readonly timer: ReloadTimer; readonly afterMs: number }
  | { readonly kind: "cancel-timer"; readonly timer: ReloadTimer }

type StepResult = readonly [Reload, readonly ReloadEffect[]]

const retryMs = { write: 5_000, reload: 30_000 }
const pollMs = { pending: 100, idle: 5_000 }

const setTimer = (timer: ReloadTimer, afterMs: number): ReloadEffect => ({ kind: "set-timer", timer, afterMs })

export const createReload = (debounceMs: number): Reload => ({
  debounceMs,
  wanted: undefined,
  written: undefined,
  loaded: undefined,
  isDebouncing: false,
  isPending: false,
  problem: undefined,
})

/** Applies an event. Returns the new state and the actions that the caller must perform. */
export function stepReload(state: Reload, event: ReloadEvent): StepResult {
  switch (event.kind) {
    case "change":
      return state.isDebouncing || event.text === state.written
        ? [{ ...state, wanted: event.text }, []]
        : [{ ...state, wanted: event.text, isDebouncing: true }, [setTimer("debounce", state.debounceMs)]]
    case "written":
      return awaitOutcome({ ...state, written: event.text })
    case "write-failed":
      return fail({ ...state, written: undefined }, event.error, retryMs.write)
    case "success":
      return onOutcome(state, event.loaded ?? state.written, undefined)
    case "rejection":
      return onOutcome(state, event.loaded, event.error)
    case "timer":
      return onTimer(state, event.timer)
    default:
      return event satisfies never
  }
}

const awaitOutcome = (state: Reload): StepResult => [
  { ...state, isPending: true },
  [setTimer("retry", retryMs.reload), setTimer("poll", pollMs.pending)],
]

const fail = (state: Reload, problem: string, retryAfterMs: number): StepResult => [
  { ...state, isPending: false, problem },
  [setTimer("retry", retryAfterMs)],
]

function onOutcome(before: Reload, loaded: string | undefined, error: string | undefined): StepResult {
  const state = { ...before, loaded: loaded ?? before.loaded }
  // The reloader has not been told of the wanted text, so no outcome ends that problem or its retry.
  if (state.written === undefined) return [state, []]

  if (error !== undefined) return fail(state, error, retryMs.reload)
  if (state.loaded !== state.written) return awaitOutcome(state)
  return [{ ...state, isPending: false, problem: undefined }, [{ kind: "cancel-timer", timer: "retry" }]]
}

function onTimer(state: Reload, timer: ReloadTimer): StepResult {
  switch (timer) {
    case "debounce":
      return [{ ...state, isDebouncing: false }, state.wanted === state.written ? [] : write(state)]
    case "retry":
      return [state, write(state)]
    case "poll":
      return [state, [setTimer("poll", state.isPending ? pollMs.pending : pollMs.idle), { kind: "poll" }]]
    default:
      return timer satisfies never
  }
}

/** The poll comes first, so that an outcome from before this write is not taken for its answer. */
const write = ({ wanted }: Reload): readonly ReloadEffect[] =>
  wanted === undefined ? [] : [{ kind: "poll" }, { kind: "write", text: wanted }]
