// A speaker in a process of its own, for tests that stop it with a signal. Argument: the desired peers as JSON.
import type { DesiredBgpPeer } from "../../../../actors/session/messages.ts"
import { network } from "../../../support/session/network.ts"
import { startSpeaker } from "../../../support/session/system.ts"

const speaker = startSpeaker({ parts: { network } })
speaker.want(...(JSON.parse(process.argv[2] ?? "[]") as DesiredBgpPeer[]))
