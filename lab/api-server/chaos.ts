/**
 * An injected failure. `reset` breaks the connection before the request is processed, and `lost-response` afterwards. The
 * others respond with 429 and 500.
 */
export type InjectedFailure = "reset" | "lost-response" | "too-many-requests" | "internal-error"

/** Settings for failure injection. They can be changed while the server runs. */
export interface FailureInjection {
  /** The delay that is injected before each response. */
  delayMs: number
  /** The fraction of requests that fail, from 0 to 1. */
  errorRate: number
  /** The kinds of failure to inject. One is chosen at random for each request that must fail. */
  errors: readonly InjectedFailure[]
  /** Returns true for the requests into which failures are injected. By default, these are all requests. */
  applies: (method: string, path: string) => boolean
}

/** Returns settings that inject no failures. */
export function createFailureInjection(): FailureInjection {
  return {
    delayMs: 0,
    errorRate: 0,
    errors: ["reset", "lost-response", "too-many-requests", "internal-error"],
    applies: () => true,
  }
}

/** Returns the failure to inject into a request, or undefined. */
export function drawInjectedFailure(
  settings: FailureInjection,
  method: string,
  path: string,
): InjectedFailure | undefined {
  if (settings.errorRate <= 0 || settings.errors.length === 0 || !settings.applies(method, path)) return undefined
  if (Math.random() >= settings.errorRate) return undefined
  return settings.errors[Math.floor(Math.random() * settings.errors.length)]
}
