/** The token of the first address. It stays in this tab: a reload needs it again. */
function readToken(): string {
  const given = /^#token=(.+)$/.exec(location.hash)?.[1]
  if (given !== undefined) {
    sessionStorage.setItem("token", given)
    history.replaceState(null, "", "/#/map")
  }
  return sessionStorage.getItem("token") ?? ""
}

const token = readToken()

/** Why there is no answer, as a sentence. */
export class RequestError extends Error {
  /** Another token is needed: to ask again is of no use. */
  readonly final: boolean

  constructor(message: string, final = false) {
    super(message)
    this.final = final
  }
}

/** Undefined: there is nothing new. */
export async function request<T>(path: string, body?: string): Promise<T | undefined> {
  let answer: Response
  try {
    answer = await fetch(`/api/${path}`, {
      headers: { authorization: `Bearer ${token}` },
      ...(body !== undefined && { method: "POST", body }),
    })
  } catch {
    throw new RequestError("troupe dashboard does not run any more")
  }
  if (answer.status === 204) return undefined
  if (answer.ok) return (await answer.json()) as T
  if (answer.status === 401)
    throw new RequestError("this address is an older one: open the one that troupe dashboard has printed last", true)
  throw new RequestError((await answer.text()).trim() || `HTTP ${answer.status}`)
}
