/** Reads the dashboard's access token from the URL. The token is kept in sessionStorage, so that it survives a page reload. */
function readToken(): string {
  const fromUrl = /^#token=(.+)$/.exec(location.hash)?.[1]
  if (fromUrl !== undefined) {
    sessionStorage.setItem("token", fromUrl)
    history.replaceState(null, "", "/#/map")
  }
  return sessionStorage.getItem("token") ?? ""
}

const token = readToken()

/** A failed request, with a message for the user. */
export class RequestError extends Error {
  /** True if a retry cannot succeed because the token is invalid. */
  readonly isFinal: boolean

  constructor(message: string, isFinal = false) {
    super(message)
    this.isFinal = isFinal
  }
}

/** Returns the message to show for an error of `requestApi`. */
export const describeRequestError = (thrown: unknown): string =>
  thrown instanceof RequestError ? thrown.message : "Cannot read the response of the dashboard server."

/**
 * Calls the dashboard's API. Returns undefined for 204 No Content.
 * @throws {RequestError} if the request fails.
 */
export async function requestApi<T>(path: string, body?: string): Promise<T | undefined> {
  let response: Response
  try {
    response = await fetch(`/api/${path}`, {
      headers: { authorization: `Bearer ${token}` },
      ...(body !== undefined && { method: "POST", body }),
    })
  } catch {
    throw new RequestError("Disconnected. Is troupe dashboard still running?")
  }
  if (response.status === 204) return undefined
  if (response.ok) return (await response.json()) as T
  if (response.status === 401)
    throw new RequestError("This URL has expired. Open the latest URL that troupe dashboard printed.", true)
  throw new RequestError((await response.text()).trim() || `HTTP ${response.status}`)
}
