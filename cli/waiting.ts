import { setTimeout } from "node:timers/promises"
import { parseDurationMs } from "../common/duration.ts"
import { UserError } from "../common/user-error.ts"

/** Of commands that can wait until all is well. */
export interface Waiting {
  readonly wait?: boolean
  readonly timeout: string
}

const pollMs = 500

export function timeoutMsOf({ timeout }: Pick<Waiting, "timeout">): number {
  const timeoutMs = parseDurationMs(timeout)
  if (timeoutMs === undefined || timeoutMs < 0) throw new UserError(`--timeout ${timeout}: give 30s, 1m, …`)
  return timeoutMs
}

/** Asks once. With `--wait` again and again, until the answer is fine or the time is over. Gives the last answer. */
export async function untilFine<T>(
  waiting: Waiting,
  ask: () => Promise<T>,
  isFine: (answer: T) => boolean,
): Promise<T> {
  const endMs = performance.now() + (waiting.wait === true ? timeoutMsOf(waiting) : 0)
  for (;;) {
    const answer = await ask()
    if (isFine(answer) || performance.now() >= endMs) return answer
    await setTimeout(pollMs)
  }
}
