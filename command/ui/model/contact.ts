import { setTimeout } from "node:timers/promises"
import type { ApiClient } from "../../../kubernetes/client/connection/api-client.ts"

const intervalMs = 3_000
const timeoutMs = 7_000

/** Since when the API server has not answered, and why. */
export interface LostContact {
  readonly sinceMs: number
  readonly reason: string
}

/** Asks the API server for a sign of life until `signal` aborts. `onChange` gets undefined when it answers again. */
export async function watchContact(
  cluster: Pick<ApiClient, "request">,
  onChange: (lost: LostContact | undefined) => void,
  signal: AbortSignal,
): Promise<void> {
  let sinceMs = Date.now()
  let wasLost = false
  while (!signal.aborted) {
    // This reaches etcd, unlike /version, and anyone who can open the dashboard may ask for it.
    const request = { verb: "list", resource: "services", path: "/api/v1/services", query: { limit: 1 } } as const
    const answer = await cluster.request({ ...request, timeoutMs, signal })
    if (signal.aborted) return
    // A missing right is a finding of its own.
    const isLost = !answer.ok && !(answer.error.kind === "refused" && answer.error.status === 403)
    if (isLost) onChange({ sinceMs, reason: answer.error.message })
    else if (wasLost) onChange(undefined)
    if (!isLost) sinceMs = Date.now()
    wasLost = isLost
    await setTimeout(intervalMs, undefined, { signal }).catch(() => undefined)
  }
}
