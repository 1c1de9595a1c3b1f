import test from "ava"
import type { BgpCommand, DesiredBgpPeer, BgpPeerBfdState } from "../../../../actors/session/messages.ts"
import { describeNotification } from "../../../../protocols/bgp/notification.ts"
import { defaultCapabilityOffer } from "../../../../protocols/bgp/open.ts"
import { createActorRef } from "../../../../supervision/system.ts"
import { type FakePeer, startFakePeer } from "../../../support/session/fake-peer.ts"
import { type Speaker, startSpeaker } from "../../../support/session/system.ts"
import { until } from "../../../support/until.ts"

const peer = (name: string, { port }: FakePeer, settings: Partial<DesiredBgpPeer["session"]> = {}): DesiredBgpPeer => ({
  name,
  session: { myASN: 64512, peerASN: 64513, address: "127.0.0.1", port, holdSeconds: 90, ...settings },
  routes: [{ localPref: 0, communities: [], prefixes: ["10.0.0.1/32"] }],
})
const sendPaths = ({ system }: Speaker, paths: Readonly<Record<string, BgpPeerBfdState>>): void =>
  system.send(createActorRef<BgpCommand>("/speaker/bgp"), { kind: "bfd-states", states: paths })
const notifications = ({ connections }: FakePeer): string[] =>
  connections.flatMap(({ messages }) =>
    messages.flatMap((message) => (message.kind === "notification" ? [describeNotification(message)] : [])),
  )
/** Waits until all earlier messages are handled, relying on mailbox order. */
const handled = async (speaker: Speaker): Promise<void> => {
  for (let i = 0; i < 20; i++) await new Promise(setImmediate)
  await speaker.system.snapshot()
}

test.serial("a new BFD failure takes only its session down at once, and the session recovers", async (t) => {
  const [watched, other] = [await startFakePeer(), await startFakePeer()]
  const speaker = startSpeaker()
  speaker.want(peer("a", watched), peer("b", other))
  await speaker.reached("a", "established")
  await speaker.reached("b", "established")
  sendPaths(speaker, { a: { losses: 2, isUp: false } })
  sendPaths(speaker, { a: { losses: 2, isUp: true } })
  // The BFD thread was restarted, so its counter starts at zero.
  sendPaths(speaker, { a: { losses: 0, isUp: false } })
  await handled(speaker)
  t.deepEqual(
    notifications(watched),
    [],
    "neither the first report, nor BFD that is not up, nor a smaller count is a loss",
  )

  sendPaths(speaker, { a: { losses: 1, isUp: false } })
  await until(() => notifications(watched).length === 1, "goodbye")
  t.deepEqual(notifications(watched), ["Cease/BFD Down"])
  await until(() => watched.connections.length === 2 && watched.routes().length === 1, "back")
  await until(() => speaker.session("a")?.lastNotification !== undefined, "report")
  await speaker.reached("a", "established")
  t.is(speaker.session("a")?.lastError, "BFD lost the path to the peer; sent NOTIFICATION Cease/BFD Down")
  t.like(speaker.session("a")?.lastNotification, { direction: "sent", code: 6, subcode: 10 })
  t.is(other.connections.length, 1)
  t.deepEqual(notifications(other), [])
  await speaker.system.stop()
  watched.close()
  other.close()
})

test.serial("a BFD failure between two reports still takes the session down", async (t) => {
  const fake = await startFakePeer()
  const speaker = startSpeaker()
  speaker.want(peer("a", fake))
  await speaker.reached("a", "established")
  sendPaths(speaker, { a: { losses: 0, isUp: true } })
  sendPaths(speaker, { a: { losses: 1, isUp: true } })
  await until(() => notifications(fake).join() === "Cease/BFD Down", "goodbye")
  await speaker.system.stop()
  t.pass()
  fake.close()
})

test.serial("BFD Up ends the wait for the next connection attempt", async (t) => {
  const fake = await startFakePeer()
  const speaker = startSpeaker({ config: { retry: { firstMs: 3_600_000, maxMs: 3_600_000 } } })
  speaker.want(peer("a", fake))
  await speaker.reached("a", "established")
  sendPaths(speaker, { a: { losses: 0, isUp: true } })
  fake.close()
  for (const { socket } of fake.connections) socket.destroy()
  await speaker.reached("a", "active")
  const again = await startFakePeer({ port: fake.port })
  sendPaths(speaker, { a: { losses: 1, isUp: false } })
  await handled(speaker)
  t.is(again.connections.length, 0, "the next try is in an hour")
  sendPaths(speaker, { a: { losses: 1, isUp: true } })
  await until(() => again.routes().length === 1, "connected")
  await speaker.system.stop()
  again.close()
})

test.serial("while BFD is Up, a router that refuses connections is tried again within seconds", async (t) => {
  const fake = await startFakePeer()
  const speaker = startSpeaker({ config: { retry: { firstMs: 3_600_000, maxMs: 3_600_000 } } })
  speaker.want(peer("a", fake))
  await speaker.reached("a", "established")
  sendPaths(speaker, { a: { losses: 0, isUp: true } })
  await handled(speaker)
  fake.close()
  for (const { socket } of fake.connections) socket.destroy()
  await speaker.reached("a", "active")
  const again = await startFakePeer({ port: fake.port })
  await t.notThrowsAsync(until(() => again.routes().length === 1, "connected"))
  await speaker.system.stop()
  again.close()
})

test.serial("a peer that keeps routes after a NOTIFICATION gets a Hard Reset (RFC 8538)", async (t) => {
  const offer = { ...defaultCapabilityOffer, gracefulRestart: { seconds: 60, restarting: false, notifications: true } }
  const fake = await startFakePeer({ offer })
  const speaker = startSpeaker()
  speaker.want(peer("a", fake, { gracefulRestart: { seconds: 120 } }))
  await speaker.reached("a", "established")
  sendPaths(speaker, { a: { losses: 0, isUp: true } })
  sendPaths(speaker, { a: { losses: 1, isUp: false } })
  await until(() => notifications(fake).length === 1, "goodbye")
  t.deepEqual(notifications(fake), ["Cease/Hard Reset (Cease/BFD Down)"])
  await speaker.system.stop()
  fake.close()
})

for (const isFinal of [false, true])
  test.serial(
    `with graceful restart, a shutdown ${isFinal ? "for a reboot ends" : "for an upgrade keeps"} the routes`,
    async (t) => {
      const offer = {
        ...defaultCapabilityOffer,
        gracefulRestart: { seconds: 60, restarting: false, notifications: true },
      }
      const fake = await startFakePeer({ offer })
      const speaker = startSpeaker()
      speaker.want(peer("a", fake, { gracefulRestart: { seconds: 120 } }))
      await speaker.reached("a", "established")
      const bgp = createActorRef<BgpCommand>("/speaker/bgp")
      await speaker.system.ask<BgpCommand, { kind: "shut-down" }>(
        bgp,
        (replyTo) => ({ kind: "shutdown", isFinal, replyTo }),
        10_000,
      )
      await until(
        () => fake.connections[0]?.socket.readableEnded === true || fake.connections[0]?.socket.destroyed === true,
        "closed",
      )
      t.is(notifications(fake).length, isFinal ? 1 : 0)
      await speaker.system.stop()
      fake.close()
    },
  )
