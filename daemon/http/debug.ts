import { isIP } from "node:net"
import pkg from "../../package.json" with { type: "json" }
import { findCommit } from "../../common/commit.ts"
import type { ActorSystem } from "../../supervision/system.ts"
import { type HttpHandler, jsonResponse, textResponse } from "./serve.ts"

/** A checkout may move on while this process runs. */
const commit = findCommit()

/** Serves the actor tree as JSON, for `troupe actors`. With `?roots`, as for `troupe version`, it ends at the root actors. */
export const createActorsHandler =
  (system: ActorSystem): HttpHandler =>
  async ({ path, query }) => {
    if (path !== "/debug/actors") return undefined
    const counters = system.counters()
    const whole = await system.snapshot()
    const roots = whole.children.map((root) => ({ ...root, children: [] }))
    const tree = query.has("roots") ? { ...whole, children: roots } : whole
    return jsonResponse({ version: pkg.version, commit, counters, tree })
  }

/** Serves `POST /debug/actors/kill`, which crashes one actor. `guard` can refuse a request by returning a response. */
export const createKillHandler =
  (system: ActorSystem, isAllowed: boolean, guard?: HttpHandler): HttpHandler =>
  async (request) => {
    if (request.path !== "/debug/actors/kill") return undefined
    if (request.method !== "POST") return textResponse("use POST", 405)
    if (!isAllowed)
      return textResponse("crashing actors is disabled. Set the chart value chaos.enabled=true, or --debug-kill", 403)
    const refusal = await guard?.(request)
    if (refusal !== undefined) return refusal
    const target = request.query.get("path") ?? ""
    // The root's path is empty inside the runtime, and its crash would end the process.
    const wasKilled = target !== "" && (await system.kill(target, "killed by request"))
    return wasKilled ? textResponse(`killed ${target}`) : textResponse(`no actor at ${JSON.stringify(target)}`, 404)
  }

/** Restricts a handler to local clients, including port forwarding, because its responses reveal Services, pools and peers. */
export const restrictToLocalClients =
  (handler: HttpHandler): HttpHandler =>
  (request) => {
    if (!request.isLocal) return undefined
    // A web page can point its own name at the loopback address, and read a forwarded port (DNS rebinding).
    const host = request
      .header("host")
      .replace(/:\d*$/, "")
      .replace(/^\[(.*)\]$/, "$1")
    return host === "" || host.toLowerCase() === "localhost" || isIP(host) !== 0
      ? handler(request)
      : textResponse("the Host header must be localhost or an IP address", 403)
  }
