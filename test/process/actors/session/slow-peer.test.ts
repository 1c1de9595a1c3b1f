import test from "ava"
import { hosts, peer, route } from "../../../support/session/desired.ts"
import { startFakePeer } from "../../../support/session/fake-peer.ts"
import { startSpeaker } from "../../../support/session/system.ts"
import { until } from "../../../support/until.ts"

test("writing pauses while a peer does not read, and then only the latest routes are sent", async (t) => {
  t.timeout(600_000)
  const fake = await startFakePeer({ holdSeconds: 0 })
  const speaker = startSpeaker()
  t.teardown(() => speaker.system.stop().then(() => fake.close()))
  speaker.want(peer("a", fake, [route("10.255.0.1/32")]))
  await speaker.reached("a", "established")
  await until(() => fake.routes().length === 1, "first route")

  const connection = fake.connections[0]
  connection?.socket.pause()
  // Each set has new attributes and is sent in full, which overflows any socket buffer.
  const many = hosts(100_000)
  for (let localPref = 1; localPref <= 12; localPref++) {
    // A different preference has no effect on an external peer, but still counts as a changed route.
    speaker.want(
      peer(
        "a",
        fake,
        many.map((one) => ({ ...one, localPref })),
      ),
    )
    await new Promise((resolve) => setTimeout(resolve, 5))
  }
  await until(
    () => {
      const sent = speaker.session("a")?.updatesSent ?? 0
      return sent > 10
    },
    "blocked",
    400_000,
  )

  speaker.want(peer("a", fake, [route("10.255.0.2/32")]))
  const before = speaker.session("a")?.updatesSent ?? 0
  connection?.socket.resume()
  await until(() => connection?.routes.size === 1 && fake.routes()[0] === "10.255.0.2/32", "the last set", 400_000)

  t.true(before < (12 * 100_000) / 807, `not everything was written into memory: ${before} UPDATEs`)
  t.true((connection?.bytes ?? 0) < 12 * 100_000 * 5, "what was overtaken was never sent")
  t.is(fake.connections.length, 1)
  t.is(speaker.session("a")?.state, "established")
})
