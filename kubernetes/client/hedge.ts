import type { ClientClock } from "./time.ts"

const delayMs = 300
const maxAttempts = 10

/**
 * Sends an idempotent request, and repeats it every 300 ms until one attempt completes. Then aborts the others.
 * A write that reaches etcd during a leader election hangs for 7 s. Earlier attempts stay open, so a slow server can still answer.
 */
export async function sendHedgedRequest<T>(
  send: (signal: AbortSignal) => Promise<T>,
  time: ClientClock,
  signal: AbortSignal,
): Promise<T> {
  const finished = new AbortController()
  const { promise, resolve, reject } = Promise.withResolvers<T>()
  let cancel = () => {}
  function attempt(number: number): void {
    send(AbortSignal.any([signal, finished.signal])).then(resolve, reject)
    if (number < maxAttempts) cancel = time.after(delayMs, () => attempt(number + 1))
  }
  attempt(1)
  try {
    return await promise
  } finally {
    cancel()
    finished.abort()
  }
}
