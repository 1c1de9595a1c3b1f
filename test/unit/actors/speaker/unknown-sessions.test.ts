import test from "ava"
import type { DrainStatus } from "../../../../actors/announcer/drain-messages.ts"
import type { SpeakerMessage } from "../../../../actors/speaker.ts"
import { checkStatuses } from "../../../../admin/health/speakers.ts"
import { formatSpeakerTable } from "../../../../admin/status/speakers.ts"
import { speaker } from "../../../support/speaker/harness.ts"

test("while the peers actor does not answer, the sessions are unknown and no drain is done", async (t) => {
  const it = await speaker({ gossip: "off" })
  t.teardown(() => it.system.stop())
  const isDrained = async () => {
    const reply = await it.system.ask<SpeakerMessage, DrainStatus>(
      it.root,
      (replyTo) => ({ kind: "drain-status", replyTo }),
      1_000,
    )
    return reply.ok && reply.value.done
  }
  t.true(await isDrained())
  t.deepEqual(checkStatuses([await it.status()]), [])

  // A kill holds the actor back until time passes, and the second one for longer than a request waits.
  for (let kills = 0; kills < 7; kills++) {
    await it.pass(kills === 0 ? 0 : 20 * 2 ** (kills - 1))
    await it.system.kill("/speaker/peers")
  }
  const [status, done] = await Promise.all([it.status(), isDrained(), it.pass(600)])
  t.false(done)
  t.regex(formatSpeakerTable([status]), /charlie +0 +0 +unknown/)
  t.like(checkStatuses([status]), [
    { result: "unknown", message: "the state of the BGP sessions on charlie is unknown" },
  ])
})
