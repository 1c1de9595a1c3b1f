// A drained node's routes first get GRACEFUL_SHUTDOWN (RFC 8326) and are then withdrawn. The session stays up.
import test from "ava"
import type { DesiredBgpPeer, RouteGroup } from "../../../../actors/session/messages.ts"
import { omitUndefined } from "../../../../common/omit-undefined.ts"
import { type FakePeer, startFakePeer } from "../../../support/session/fake-peer.ts"
import { startSpeaker } from "../../../support/session/system.ts"
import { until } from "../../../support/until.ts"

const route = (prefix: string): RouteGroup => ({
  localPref: 100,
  communities: ["65000:1"],
  prefixes: [prefix],
})
const peer = ({ port }: FakePeer, prefixes: readonly string[], drained?: true): DesiredBgpPeer =>
  omitUndefined({
    name: "a",
    session: { myASN: 64512, peerASN: 64513, address: "127.0.0.1", port, holdSeconds: 90 },
    routes: prefixes.map(route),
    isDrained: drained,
  })

/** Returns the received updates in order: `+prefix` with its communities, or `-prefix`. */
const received = (fake: FakePeer): readonly string[] =>
  (fake.connections[0]?.messages ?? []).flatMap((message) => {
    if (message.kind !== "update") return []
    const communities = (message.attributes.communities ?? []).map((one) => `${one >>> 16}:${one & 0xffff}`).join(" ")
    return [
      ...message.withdrawn.map(({ text }) => `-${text}`),
      ...message.nlri.map(({ text }) => `+${text} ${communities}`),
    ]
  })

test.serial("removed routes first get GRACEFUL_SHUTDOWN, and the others are not changed", async (t) => {
  const fake = await startFakePeer()
  const speaker = startSpeaker({ config: { drainMs: 150 } })
  speaker.want(peer(fake, ["10.0.0.1/32", "10.0.0.2/32"]))
  await until(() => fake.routes().length === 2, "routes")
  const before = received(fake).length
  const drainedMs = performance.now()
  speaker.want(peer(fake, ["10.0.0.2/32"], true))
  await until(() => received(fake).length > before, "the last choice")
  // Another update neither extends the delay nor repeats an UPDATE.
  speaker.want(peer(fake, ["10.0.0.2/32"], true))
  await until(() => fake.routes().join() === "10.0.0.2/32", "withdrawn")
  t.true(performance.now() - drainedMs >= 140)
  t.deepEqual(received(fake).slice(before), ["+10.0.0.1/32 65000:1 65535:0", "-10.0.0.1/32"])
  t.is(fake.connections.length, 1)
  t.is((await speaker.reached("a", "established")).state, "established")
  speaker.want(peer(fake, ["10.0.0.1/32", "10.0.0.2/32"]))
  await until(() => fake.routes().length === 2, "undone")
  t.deepEqual(received(fake).slice(before + 2), ["+10.0.0.1/32 65000:1"])
  await speaker.system.stop()
  fake.close()
})

test.serial("an undrain during GRACEFUL_SHUTDOWN restores the routes without withdrawing them", async (t) => {
  const fake = await startFakePeer()
  const speaker = startSpeaker({ config: { drainMs: 2_000 } })
  speaker.want(peer(fake, ["10.0.0.1/32"]))
  await until(() => fake.routes().length === 1, "routes")
  const before = received(fake).length
  speaker.want(peer(fake, [], true))
  await until(() => received(fake).length > before, "the last choice")
  speaker.want(peer(fake, ["10.0.0.1/32"]))
  // A route sent after the delay proves that no other UPDATE came before it.
  await until(() => received(fake).length === before + 2, "as before")
  const overMs = performance.now() + 2_150
  await until(() => performance.now() > overMs, "time")
  speaker.want(peer(fake, ["10.0.0.1/32", "10.0.0.3/32"]))
  await until(() => fake.routes().length === 2, "another")
  t.deepEqual(received(fake).slice(before), [
    "+10.0.0.1/32 65000:1 65535:0",
    "+10.0.0.1/32 65000:1",
    "+10.0.0.3/32 65000:1",
  ])
  await speaker.system.stop()
  fake.close()
})

test.serial("a session that comes up on a drained node never advertises the drained routes", async (t) => {
  const fake = await startFakePeer()
  const speaker = startSpeaker({ config: { drainMs: 150 } })
  speaker.want(peer(fake, ["10.0.0.2/32"], true))
  await until(() => fake.routes().length === 1, "routes")
  t.deepEqual(received(fake), ["+10.0.0.2/32 65000:1"])
  await speaker.system.stop()
  fake.close()
})
