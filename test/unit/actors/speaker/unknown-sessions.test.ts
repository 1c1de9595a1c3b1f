import test from "ava"
import type { DrainStatus } from "../../../../actors/announcer/drain-messages.ts"
import type { SpeakerMessage } from "../../../../actors/speaker.ts"
import { checkStatuses } from "../../../../command/admin/health/speakers.ts"
import { formatSpeakerTable } from "../../../../command/admin/status/speakers.ts"
import { speaker } from "../../../support/speaker/harness.ts"

test("while the peers actor is down, the sessions are unknown and no drain is done", async (t) => {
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

  // The actor stays down until time passes.
  await it.system.kill("/speaker/peers")
  await it.pass(0)
  const [status, done] = await Promise.all([it.status(), isDrained()])
  t.false(done)
  t.regex(formatSpeakerTable([status]), /charlie +0 +0 +unknown/)
  t.like(checkStatuses([status]), [
    { result: "unknown", message: "the state of the BGP sessions on charlie is unknown" },
  ])

  await it.pass(100)
  t.true(await isDrained())
})
