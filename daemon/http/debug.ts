import pkg from "../../package.json" with { type: "json" }
import type { System } from "../../supervision/system.ts"
import { type HttpHandler, json, text } from "./serve.ts"

/** Serves the actor tree as JSON, for `troupe actors`. */
export const actorsHandler =
  (system: System): HttpHandler =>
  async ({ path }) =>
    path === "/debug/actors"
      ? json({ version: pkg.version, counters: system.counters(), tree: await system.snapshot() })
      : undefined

/** Serves `POST /debug/actors/kill`, which crashes one actor. It needs the debug socket and `--debug-kill`. */
export const killHandler =
  (system: System, allowed: boolean): HttpHandler =>
  async ({ method, path, query }) => {
    if (path !== "/debug/actors/kill") return undefined
    if (method !== "POST") return text("use POST", 405)
    if (!allowed) return text("killing actors needs the debug socket and --debug-kill", 403)
    const target = query.get("path") ?? ""
    const killed = await system.kill(target, "killed by request")
    return killed ? text(`killed ${target}`) : text(`no actor at ${JSON.stringify(target)}`, 404)
  }
