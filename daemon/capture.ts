import { captureActor } from "../actors/capture/capture.ts"
import type { CaptureCommand, CapturedFrames } from "../actors/capture/messages.ts"
import { createDescriptorTable } from "../io/descriptors.ts"
import { parseIp } from "../protocols/ip.ts"
import type { ActorRef } from "../supervision/reference.ts"
import type { ActorSystem } from "../supervision/system.ts"
import type { LogLevel } from "./logging.ts"
import type { CaptureThreadConfig } from "./threads/capture.ts"
import { getThreadModule } from "./threads/thread.ts"
import { type HttpHandler, jsonResponse, textResponse } from "./http/serve.ts"

const disabledReply: CapturedFrames = {
  kind: "captured",
  frames: [],
  dropped: 0,
  interfaces: 0,
  problem: "packet capture is disabled on this speaker (--capture=false)",
}

/** The timeout for the capture thread's reply. It includes the time that the thread may need to start. */
const replyTimeoutMs = 4_000

interface CaptureOptions {
  readonly isAllowed: boolean
  readonly gossip: CaptureThreadConfig["gossip"]
  readonly logLevel: LogLevel
}

/** Serves `POST /debug/capture?id=TEXT&address=IP`, which returns the frames captured since the last request with this ID. */
export function createCaptureHandler(
  system: ActorSystem,
  { isAllowed, gossip, logLevel }: CaptureOptions,
): HttpHandler {
  const config: CaptureThreadConfig = { gossip, logLevel, descriptors: createDescriptorTable() }
  const thread = { kind: "module", url: getThreadModule("capture"), config } as const
  const actor = isAllowed ? system.spawn({ id: "capture", actor: captureActor, config: { thread } }) : undefined

  return async ({ method, path, query }) => {
    if (path !== "/debug/capture") return undefined
    if (method !== "POST") return textResponse("use POST", 405)
    if (actor === undefined) return jsonResponse(disabledReply)

    const id = query.get("id") ?? ""
    const address = parseIp(query.get("address") ?? "")
    if (!/^[\w-]{1,40}$/.test(id))
      return textResponse(
        "the query parameter `id` names the packet capture, and must have 1 to 40 letters, digits, hyphens or underscores",
        400,
      )
    if (address === undefined) return textResponse("the parameter `address` must be an IP address", 400)

    const createRequest = (replyTo: ActorRef<CapturedFrames>): CaptureCommand => ({
      kind: "capture",
      id,
      address,
      replyTo,
    })
    const reply = await system.ask<CaptureCommand, CapturedFrames>(actor, createRequest, replyTimeoutMs)
    return reply.ok
      ? jsonResponse(reply.value)
      : textResponse("the speaker timed out while reading its captured packets", 503)
  }
}
