import test from "ava"
import { dispatch, query, type Ref, spawn, stop } from "nact"
import type { SpeakerStatus } from "../../../../actors/announcer/messages.ts"
import { createActorRef } from "../../../../supervision/system.ts"
import { put, speaker } from "../../../support/speaker/harness.ts"

type StatusMessage = { readonly kind: "status"; readonly replyTo: Ref<SpeakerStatus> }

test("nact's own functions can query, stop and extend a speaker's actor tree", async (t) => {
  const harness = await speaker()
  await harness.change((cluster) => put(cluster, "web", "192.0.2.10"))
  await harness.members("alpha", "bravo", "charlie")
  const root = harness.system.nactRef(createActorRef<StatusMessage>("/speaker"))
  const services = async () => {
    const status = await query(
      root,
      (replyTo: Ref<SpeakerStatus>): StatusMessage => ({ kind: "status", replyTo }),
      1000,
    )
    return status.services.map(({ key }) => key)
  }
  t.deepEqual(await services(), ["default/web"])

  t.deepEqual(harness.addresses(), ["192.0.2.10"])
  stop(harness.system.nactRef(createActorRef("/speaker/announcer")))
  await harness.pass(1000)
  t.is(harness.system.counters().restarts, 1)
  t.deepEqual(harness.addresses(), ["192.0.2.10"])
  t.deepEqual(await services(), ["default/web"])

  const texts: string[] = []
  const mine = spawn(root, (_: undefined, text: string) => void texts.push(text), "mine")
  dispatch(mine, "hello")
  await harness.pass(1000)
  t.deepEqual(texts, ["hello"])
  t.true((await harness.system.snapshot()).children[0]?.children.some(({ path }) => path === "/speaker/mine"))
})
