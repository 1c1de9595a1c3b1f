import test, { type ExecutionContext } from "ava"
import net from "node:net"
import type { DesiredBgpPeer, BgpPeerSettings } from "../../../../actors/session/messages.ts"
import { takeFrames } from "../../../../protocols/bgp/framing.ts"
import { describeNotification } from "../../../../protocols/bgp/notification.ts"
import { buildOpenMessage, defaultCapabilityOffer } from "../../../../protocols/bgp/open.ts"
import {
  decodeBgpMessage,
  encodeBgpMessage,
  type OutgoingMessage,
  type ReceivedBgpMessage,
} from "../../../../protocols/bgp/packet.ts"
import type { Ip } from "../../../../protocols/ip.ts"
import { simulate } from "../../../../supervision/simulator/environment.ts"
import type { Environment } from "../../../../supervision/environment.ts"
import { linux } from "../../../support/prerequisites.ts"
import { requires } from "../../../support/requires.ts"
import { type FakePeer, startFakePeer } from "../../../support/session/fake-peer.ts"
import { type Speaker, startSpeaker } from "../../../support/session/system.ts"
import { until } from "../../../support/until.ts"

/** The peer's end of a connection that the peer opens. */
interface Caller {
  readonly messages: ReceivedBgpMessage[]
  readonly ended: () => boolean
  send(message: OutgoingMessage): void
}

function call(t: ExecutionContext, port: number, localAddress = "127.0.0.1"): Caller {
  const socket = net.connect({ host: "127.0.0.1", port, localAddress })
  t.teardown(() => socket.destroy())
  const messages: ReceivedBgpMessage[] = []
  let rest: Uint8Array = new Uint8Array(0)
  let ended = false
  socket.on("error", () => {})
  socket.on("close", () => (ended = true))
  socket.on("data", (bytes: Buffer) => {
    const frames = takeFrames(rest, bytes)
    rest = frames.rest
    for (const frame of frames.messages) {
      const message = decodeBgpMessage(frame, { fourOctet: true })
      if (message.ok) messages.push(message.value)
    }
  })
  return {
    messages,
    ended: () => ended,
    send: (message) => void socket.write(encodeBgpMessage(message, { fourOctet: true })),
  }
}

const keepalive = { kind: "keepalive" } as const
const open = (asn = 64513) => buildOpenMessage(asn, 90, "192.0.2.200" as Ip, defaultCapabilityOffer)
const has = (messages: readonly ReceivedBgpMessage[], kind: ReceivedBgpMessage["kind"]): boolean =>
  messages.some((one) => one.kind === kind)
const summarize = (messages: readonly ReceivedBgpMessage[]): string[] =>
  messages.flatMap((message) => (message.kind === "notification" ? [describeNotification(message)] : []))
const collision = "Cease/Connection Collision Resolution"

interface Stage {
  readonly fake: FakePeer
  readonly speaker: Speaker
  readonly port: number
}

/** The speaker has connected and is in OpenSent. The peer can also connect to it. */
async function bothWays(t: ExecutionContext, settings: Partial<BgpPeerSettings>): Promise<Stage> {
  const fake = await startFakePeer({ answer: () => {} })
  const speaker = startSpeaker()
  const spare = net.createServer().listen(0, "127.0.0.1")
  await until(() => spare.address() !== null, "port")
  const address = spare.address()
  const port = typeof address === "object" && address !== null ? address.port : 0
  await new Promise((resolve) => spare.close(resolve))

  const peer: DesiredBgpPeer = {
    name: "a",
    session: {
      myASN: 64512,
      peerASN: 64513,
      address: "127.0.0.1",
      port: fake.port,
      holdSeconds: 90,
      listenPort: port,
      ...settings,
    },
    routes: [{ localPref: 0, communities: [], prefixes: ["10.0.0.1/32"] }],
  }

  speaker.want(peer)
  await until(() => has(fake.connections[0]?.messages ?? [], "open"), "our OPEN")
  await until(() => speaker.reports.at(-1)?.listeners?.[0]?.peers === 1, "listening")
  t.teardown(async () => {
    await speaker.system.stop()
    fake.close()
  })
  return { fake, speaker, port }
}

test.serial(
  "if the peer has the higher identifier, the inbound connection stays and the outbound one gets a Cease",
  async (t) => {
    const { fake, speaker, port } = await bothWays(t, { routerId: "10.0.0.1" })
    const [ours] = fake.connections
    ours?.send(open())
    await until(() => speaker.session("a")?.state === "open-confirm", "confirmed")
    const theirs = call(t, port)
    await until(() => has(theirs.messages, "open"), "our OPEN there")
    t.deepEqual(summarize(ours?.messages ?? []), [], "not before the peer's OPEN is there")
    theirs.send(open())
    await until(() => summarize(ours?.messages ?? []).length > 0, "decided")
    t.deepEqual(summarize(ours?.messages ?? []), [collision])
    theirs.send(keepalive)
    await speaker.reached("a", "established")
    await until(() => has(theirs.messages, "update"), "routes by the one that stayed")
    t.deepEqual(summarize(theirs.messages), [])
    t.is(speaker.session("a")?.downs, 0)
  },
)

test.serial("if the local identifier is higher, the outbound connection stays", async (t) => {
  const { fake, speaker, port } = await bothWays(t, { routerId: "250.0.0.1" })
  const [ours] = fake.connections
  const theirs = call(t, port)
  await until(() => has(theirs.messages, "open"), "our OPEN there")
  theirs.send(open())
  await until(() => has(theirs.messages, "keepalive"), "confirmed there")
  ours?.send(open())
  await until(() => summarize(theirs.messages).length > 0, "decided")
  t.deepEqual(summarize(theirs.messages), [collision])
  await until(theirs.ended, "closed")
  ours?.send(keepalive)
  await speaker.reached("a", "established")
  await until(() => has(ours?.messages ?? [], "update"), "routes by the one that stayed")
  t.deepEqual(summarize(ours?.messages ?? []), [])
})

test.serial(
  "the first established connection stays regardless of identifiers, and a later one is closed",
  async (t) => {
    const { fake, speaker, port } = await bothWays(t, { routerId: "250.0.0.1" })
    const [ours] = fake.connections
    const theirs = call(t, port)
    theirs.send(open())
    theirs.send(keepalive)
    await speaker.reached("a", "established")
    await until(() => summarize(ours?.messages ?? []).length > 0, "the outbound connection is closed")
    t.deepEqual(summarize(ours?.messages ?? []), [collision])
    const { sinceMs } = await speaker.reached("a", "established")
    const later = call(t, port)
    await until(() => later.ended(), "refused")
    t.deepEqual(summarize(later.messages), [collision])
    t.is(speaker.session("a")?.sinceMs, sinceMs)
  },
)

test.serial("a second connection that fails does not affect the first", async (t) => {
  const { fake, speaker, port } = await bothWays(t, { routerId: "10.0.0.1" })
  const [ours] = fake.connections
  const wrong = call(t, port)
  wrong.send(open(64999))
  await until(() => wrong.ended(), "refused")
  t.deepEqual(summarize(wrong.messages), ["OPEN Message Error/Bad Peer AS"])
  const silent = call(t, port)
  await until(() => has(silent.messages, "open"), "our OPEN there")
  ours?.send(open())
  ours?.send(keepalive)
  await speaker.reached("a", "established")
  await until(silent.ended, "the silent one is closed")
  t.deepEqual(summarize(silent.messages), [collision])
  t.deepEqual(summarize(ours?.messages ?? []), [])
})

test.serial("the second connection continues if the first is lost before the collision is resolved", async (t) => {
  const { fake, speaker, port } = await bothWays(t, { routerId: "250.0.0.1" })
  const theirs = call(t, port)
  theirs.send(open())
  await until(() => has(theirs.messages, "keepalive"), "confirmed there")
  fake.connections[0]?.socket.destroy()
  theirs.send(keepalive)
  await speaker.reached("a", "established")
  await until(() => has(theirs.messages, "update"), "routes")
  t.deepEqual(summarize(theirs.messages), [])
})

test.serial("a passive session replaces a hung connection with the peer's next one", async (t) => {
  const { speaker, port, fake } = await bothWays(t, {})
  const { session } = { session: { myASN: 64512, peerASN: 64513, address: "127.0.0.1", holdSeconds: 90 } }
  speaker.want({ name: "a", session: { ...session, port: fake.port, listenPort: port, passive: true }, routes: [] })
  await until(() => speaker.session("a")?.state === "active", "waiting")
  const hanging = call(t, port)
  await until(() => has(hanging.messages, "open"), "our OPEN there")
  const next = call(t, port)
  await until(hanging.ended, "the first one is closed")
  next.send(open())
  next.send(keepalive)
  await speaker.reached("a", "established")
  t.deepEqual(summarize(hanging.messages), [collision])
})

requires(linux).serial("unknown hosts are disconnected without a NOTIFICATION, and counted", async (t) => {
  const { speaker, port } = await bothWays(t, {})
  const unknownHost = call(t, port, "127.0.0.9")
  await until(unknownHost.ended, "closed")
  t.deepEqual(unknownHost.messages, [])
  await until(() => speaker.reports.at(-1)?.listeners?.[0]?.refused === 1, "counted")

  // A restarted listener gets its allowed peers again.
  t.true(await speaker.system.kill(`/speaker/bgp/listener:ipv4:${port}`))
  await until(() => speaker.reports.at(-1)?.listeners?.[0]?.refused === 0, "restarted")
  await until(() => speaker.reports.at(-1)?.listeners?.[0]?.peers === 1, "knows them")
  const again = call(t, port, "127.0.0.9")
  await until(again.ended, "closed again")
  const theirs = call(t, port)
  await until(() => has(theirs.messages, "open"), "our OPEN")
  t.pass()
})

/** Simulates a router that connects to the node and establishes a session. Counts the UPDATEs with routes that it receives. */
function connectFrom(
  environment: Environment,
  gracefulRestart: boolean,
): { routes: number; readonly refused: string[] } {
  const seen = { routes: 0, refused: [] as string[] }
  const restart = { seconds: 120, restarting: true, notifications: true }
  const offer = gracefulRestart ? { ...defaultCapabilityOffer, gracefulRestart: restart } : defaultCapabilityOffer
  let rest: Uint8Array = new Uint8Array(0)
  const send = (message: OutgoingMessage): void => void tcp.send(encodeBgpMessage(message, { fourOctet: true }))
  const tcp = environment.network.connectTcp(
    { address: "10.1.0.9", port: 179, timeoutMs: 10_000 },
    {
      opened: () => send(buildOpenMessage(64513, 90, "10.1.0.1" as Ip, offer)),
      data(bytes) {
        const frames = takeFrames(rest, bytes)
        rest = frames.rest
        for (const frame of frames.messages) {
          const message = decodeBgpMessage(frame, { fourOctet: true })
          if (!message.ok) continue
          if (message.value.kind === "open") send(keepalive)
          if (message.value.kind === "update") seen.routes += message.value.nlri.length
          seen.refused.push(...summarize([message.value]))
        }
      },
      closed: () => {},
    },
  )
  return seen
}

for (const gracefulRestart of [true, false]) {
  const title = gracefulRestart ? "is taken at once (RFC 4724 §5)" : "without graceful restart waits (RFC 4271 §6.8)"
  test(`a router that reboots and connects again ${title}`, async (t) => {
    const sim = simulate(1)
    const router = (): Environment => sim.environment("router", { addresses: ["10.1.0.1"] })
    const speaker = startSpeaker({ environment: sim.environment("node", { addresses: ["10.1.0.9"] }), config: {} })
    const session = { myASN: 64512, peerASN: 64513, address: "10.1.0.1", port: 179, holdSeconds: 90 }
    const restart = gracefulRestart ? { gracefulRestart: { seconds: 120 } } : {}
    speaker.want({
      name: "a",
      session: { ...session, listenPort: 179, passive: true, ...restart },
      routes: [{ localPref: 0, communities: [], prefixes: ["10.0.0.1/32"] }],
    })
    await sim.runUntil(() => speaker.reports.at(-1)?.listeners?.[0]?.peers === 1, { withinMs: 1_000 })
    const first = connectFrom(router(), gracefulRestart)
    await sim.runUntil(() => first.routes === 1, { withinMs: 1_000 })
    const crossing = connectFrom(router(), gracefulRestart)
    await sim.runFor(1_000)
    t.deepEqual(crossing, { routes: 0, refused: [collision] }, "too early for a restart")
    await sim.runFor(12_000)
    const rebooted = connectFrom(router(), gracefulRestart)
    await sim.runFor(1_000)
    t.deepEqual(rebooted, gracefulRestart ? { routes: 1, refused: [] } : { routes: 0, refused: [collision] })
    t.is(speaker.session("a")?.downs, gracefulRestart ? 1 : 0)
    t.is(speaker.session("a")?.state, "established")
    await sim.settle(speaker.system.stop(), { withinMs: 60_000 })
  })
}
