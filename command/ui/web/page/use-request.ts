import { useEffect, useState } from "preact/hooks"
import { requestApi, describeRequestError, type RequestOptions } from "./api.ts"

interface Options extends Omit<RequestOptions, "signal"> {
  /** The polling interval. If absent, the request is sent only once. */
  readonly everyMs?: number
  /** A refresh key, such as the JSON of the displayed Service. Whenever the key changes, the data is fetched again. */
  readonly state?: string
  /** If true, `useRequest` keeps returning the old response while it loads a different URL. */
  readonly isSteady?: boolean
}

/** The state of an API request. Both fields are absent while the request is pending. */
interface RequestState<T> {
  readonly answer?: T
  /** The error message, if the request failed. */
  readonly failure?: string
}

const nothing = {}

/**
 * A hook that fetches `path` from the dashboard's API. If `path` is undefined, no request is sent. It never returns the answer
 * to another path or body, unless `isSteady` is set.
 */
export function useRequest<T>(path: string | undefined, options: Options = {}): RequestState<T> {
  const { everyMs, state, isSteady = false, body, timeoutMs } = options
  const [known, setKnown] = useState<RequestState<T> & { readonly path?: string; readonly body?: string | undefined }>(
    nothing,
  )
  useEffect(() => {
    if (path === undefined) return undefined
    let timer: number | undefined
    // A browser opens six connections to a server, so a few slow answers would hold up all others.
    const left = new AbortController()
    const read = async () => {
      const result = await fetchState<T>(path, { body, timeoutMs, signal: left.signal })
      if (left.signal.aborted) return
      setKnown({ path, body, ...result })
      if (everyMs !== undefined) timer = window.setTimeout(() => void read(), everyMs)
    }
    void read()
    return () => {
      left.abort()
      clearTimeout(timer)
    }
  }, [path, body, everyMs, state])
  return path !== undefined && (isSteady || (known.path === path && known.body === body)) ? known : nothing
}

async function fetchState<T>(path: string, options: RequestOptions): Promise<RequestState<T>> {
  try {
    const answer = await requestApi<T>(path, options)
    return answer === undefined ? {} : { answer }
  } catch (thrown) {
    return { failure: describeRequestError(thrown) }
  }
}
