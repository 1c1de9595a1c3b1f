import { captureActor } from "../actors/capture/capture.ts"
import type { CaptureCommand, Captured } from "../actors/capture/messages.ts"
import { descriptorTable } from "../io/descriptors.ts"
import { parseIp } from "../protocols/ip.ts"
import type { ActorRef } from "../supervision/reference.ts"
import type { System } from "../supervision/system.ts"
import type { LogLevel } from "./logging.ts"
import type { CaptureThreadConfig } from "./threads/capture.ts"
import { threadModule } from "./threads/thread.ts"
import { type Handler, json, text } from "./http/serve.ts"

const refused: Captured = {
  kind: "captured",
  frames: [],
  dropped: 0,
  interfaces: 0,
  problem: "this speaker runs with --capture=false",
}

/** The thread may have to start first. */
const answerWithinMs = 4_000

interface CaptureOptions {
  readonly isAllowed: boolean
  readonly gossip: CaptureThreadConfig["gossip"]
  readonly logLevel: LogLevel
}

/** `POST /debug/capture?id=TEXT&address=IP`: frames on this node that concern an address, since the request before. */
export function captureHandler(system: System, { isAllowed, gossip, logLevel }: CaptureOptions): Handler {
  const config: CaptureThreadConfig = { gossip, logLevel, descriptors: descriptorTable() }
  const thread = { kind: "module", url: threadModule("capture"), config } as const
  const door = isAllowed ? system.spawn({ id: "capture", actor: captureActor, config: { thread } }) : undefined
  return async ({ method, path, query }) => {
    if (path !== "/debug/capture") return undefined
    if (method !== "POST") return text("use POST", 405)
    if (door === undefined) return json(refused)
    const id = query.get("id") ?? ""
    const address = parseIp(query.get("address") ?? "")
    if (!/^[\w-]{1,40}$/.test(id)) return text("id: give up to 40 letters and digits", 400)
    if (address === undefined) return text("address: give an IP address", 400)
    const make = (replyTo: ActorRef<Captured>): CaptureCommand => ({ kind: "capture", id, address, replyTo })
    const asked = await system.ask<CaptureCommand, Captured>(door, make, answerWithinMs)
    return asked.ok ? json(asked.value) : text("the thread that captures did not answer in time", 503)
  }
}
