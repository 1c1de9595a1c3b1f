/**
 * Moves the access token from the URL to localStorage, and goes on to `next`. Other tabs of this port can read it there, and no
 * other port can. A cookie would go to every port of localhost.
 */
export function takeToken(next?: string): void {
  const token = /^#token=(.+)$/.exec(location.hash)?.[1]
  if (token === undefined) return
  localStorage.setItem("token", token)
  history.replaceState(null, "", `/${next?.startsWith("#/") ? next : "#/map"}`)
}

takeToken()

/** A failed request, with a message for the user. */
export class RequestError extends Error {}

/** Returns the message to show for an error of `requestApi`. */
export const describeRequestError = (thrown: unknown): string =>
  thrown instanceof RequestError ? thrown.message : "Cannot read the response of the dashboard server."

export interface RequestOptions {
  /** Makes the request a POST. */
  readonly body?: string | undefined
  readonly timeoutMs?: number | undefined
  /** Frees the connection when the answer is no longer wanted. */
  readonly signal?: AbortSignal
}

/** For the requests that probe the network or read the whole cluster. */
export const slowTimeoutMs = 120_000

/**
 * Calls the dashboard's API. Returns undefined for 204 No Content.
 * @throws {RequestError} if the request fails.
 */
export async function requestApi<T>(path: string, options: RequestOptions = {}): Promise<T | undefined> {
  const { body, timeoutMs = 10_000 } = options
  const signal = AbortSignal.any([AbortSignal.timeout(timeoutMs), ...(options.signal ? [options.signal] : [])])
  const headers = { authorization: `Bearer ${localStorage.getItem("token") ?? ""}` }
  const { status, text } = await fetch(`/api/${path}`, { headers, signal, ...(body && { method: "POST", body }) })
    .then(async (response) => ({ status: response.status, text: await response.text() }))
    .catch(() => {
      const fault = signal.aborted ? "No answer." : "Disconnected."
      throw new RequestError(`${fault} Is troupe dashboard still running? If you start it again, open its new URL.`)
    })
  if (status === 204) return undefined
  if (status === 200) return JSON.parse(text) as T
  if (status === 401) throw new RequestError("This URL has expired. Open the latest URL that troupe dashboard printed.")
  throw new RequestError(text.trim() || `HTTP ${status}`)
}
