import type { Time } from "./time.ts"

const delayMs = 300
const maxAttempts = 10

/**
 * Sends an idempotent request, and sends another copy every 300 ms until one copy completes. The remaining copies are then
 * aborted. This avoids a long wait, because a write that reaches etcd during an etcd leader election hangs for 7 s.
 */
export async function sendHedged<T>(
  send: (signal: AbortSignal) => Promise<T>,
  time: Time,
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
