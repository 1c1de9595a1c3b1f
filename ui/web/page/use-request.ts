import { useEffect, useState } from "preact/hooks"
import { request, RequestError } from "./api.ts"

interface Options {
  /** Asks again and again while the answer is shown. */
  readonly everyMs?: number
  /** Asks again when this text changes. */
  readonly state?: string
  /** Until there is an answer to a new question, the one to the last question stays. */
  readonly isSteady?: boolean
}

/** Both absent: there is no answer yet, or no question. */
interface RequestState<T> {
  readonly answer?: T
  /** Why there is no answer. */
  readonly failure?: string
}

const nothing = {}

/** What the dashboard answers to a question. */
export function useRequest<T>(path: string | undefined, options: Options = {}): RequestState<T> {
  const { everyMs, state, isSteady = false } = options
  const [known, setKnown] = useState<RequestState<T> & { readonly path?: string }>(nothing)
  useEffect(() => {
    if (path === undefined) return undefined
    let timer: number | undefined
    let isCurrent = true
    const read = async () => {
      const asked = await answerTo<T>(path)
      if (!isCurrent) return
      setKnown({ path, ...asked })
      if (everyMs !== undefined) timer = window.setTimeout(() => void read(), everyMs)
    }
    void read()
    return () => {
      isCurrent = false
      clearTimeout(timer)
    }
  }, [path, everyMs, state])
  return path !== undefined && (isSteady || known.path === path) ? known : nothing
}

async function answerTo<T>(path: string): Promise<RequestState<T>> {
  try {
    const answer = await request<T>(path)
    return answer === undefined ? {} : { answer }
  } catch (thrown) {
    return { failure: thrown instanceof RequestError ? thrown.message : "the answer could not be read" }
  }
}
