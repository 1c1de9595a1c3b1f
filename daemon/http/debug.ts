import { isIP } from "node:net"
import pkg from "../../package.json" with { type: "json" }
import type { ActorSystem } from "../../supervision/system.ts"
import { type HttpHandler, jsonResponse, textResponse } from "./serve.ts"

/** Serves the actor tree as JSON, for `troupe actors`. */
export const createActorsHandler =
  (system: ActorSystem): HttpHandler =>
  async ({ path }) =>
    path === "/debug/actors"
      ? jsonResponse({ version: pkg.version, counters: system.counters(), tree: await system.snapshot() })
      : undefined

/** Serves `POST /debug/actors/kill`, which crashes one actor. Allowed only on the debug socket, with `--debug-kill` set. */
export const createKillHandler =
  (system: ActorSystem, isAllowed: boolean): HttpHandler =>
  async ({ method, path, query }) => {
    if (path !== "/debug/actors/kill") return undefined
    if (method !== "POST") return textResponse("use POST", 405)
    if (!isAllowed)
      return textResponse(
        "to crash an actor for a test, start the daemon with --debug-kill and send the request to its --debug-socket",
        403,
      )
    const target = query.get("path") ?? ""
    const wasKilled = await system.kill(target, "killed by request")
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
