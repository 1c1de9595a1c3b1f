import { frrActor } from "../../../../actors/frr/frr.ts"
import type { BgpCommand } from "../../../../actors/session/messages.ts"
import type { SpeakerConfig } from "../../../../actors/speaker.ts"
import type { Actor } from "../../../../supervision/actor.ts"
import { speaker } from "../../../support/speaker/harness.ts"
import { memoryHost } from "./memory-host.ts"

/** Starts a speaker on virtual time with an in-memory FRR backend. */
export async function speakerWithFrr(frr: NonNullable<SpeakerConfig["frr"]>, history?: SpeakerConfig["history"]) {
  const frrHost = memoryHost()
  const actor = frrActor as unknown as Actor<unknown, unknown, BgpCommand>
  const nothing = { kind: "nothing", start: () => undefined, receive: () => undefined }
  const threads = {
    layer2: { kind: "inline", actor: nothing, config: undefined },
    bgp: { kind: "inline", actor, config: { host: frrHost.host, isRecorded: true } },
  } as const
  return { ...(await speaker({ gossip: "off", threads, frr, ...(history && { history }) })), frrHost }
}
