import type { DrainStatus } from "../actors/announcer/drain-messages.ts"
import { type HandlerResponse, type HttpHandler, jsonResponse, textResponse } from "./http/serve.ts"

export interface Drainable {
  /** Returns the drain status of this node, or undefined if the speaker does not reply in time. */
  readonly status: () => Promise<DrainStatus | undefined>
  readonly drain: (isDrained: boolean) => void
}

/**
 * Serves `/debug/drain` on the debug socket. POST drains this node, so that it stops announcing addresses. DELETE ends the drain.
 * Every method returns the drain status. POST fails if an address would be left unannounced, unless `force=true`.
 */
export const createDrainHandler =
  ({ status, drain }: Drainable): HttpHandler =>
  async ({ method, path, query }) => {
    if (path !== "/debug/drain") return undefined
    if (method !== "GET" && method !== "POST" && method !== "DELETE")
      return textResponse("use GET, POST or DELETE", 405)
    const before = await status()
    if (before === undefined) return timeoutResponse
    if (method === "GET") return jsonResponse(before)
    const stranded = before.services.filter(({ isOnlyCandidate, state }) => isOnlyCandidate && state === "announced")
    if (method === "POST" && stranded.length > 0 && query.get("force") !== "true")
      return textResponse(describeRefusal(stranded), 409)
    drain(method === "POST")
    const after = await status()
    return after === undefined ? timeoutResponse : jsonResponse(after)
  }

/** Serves `GET /debug/drain`, which reports whether this node is drained of its Service addresses. */
export const createDrainStatusHandler =
  (status: Drainable["status"]): HttpHandler =>
  async ({ method, path }) => {
    if (path !== "/debug/drain" || method !== "GET") return undefined
    const current = await status()
    return current === undefined ? timeoutResponse : jsonResponse(current)
  }

const timeoutResponse: HandlerResponse = textResponse("the speaker did not answer in time", 503)

const maxListed = 5

function describeRefusal(stranded: DrainStatus["services"]): string {
  const names = stranded.slice(0, maxListed).map(({ service, protocol }) => `${service} (${protocol})`)
  const more = stranded.length > maxListed ? ` and ${stranded.length - maxListed} more` : ""
  return `no other node can announce ${names.join(", ")}${more}. Use --force to drain anyway.`
}
