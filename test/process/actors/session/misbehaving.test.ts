import test from "ava"
import { setFlagsFromString } from "node:v8"
import { runInNewContext } from "node:vm"
import type { DesiredBgpPeer, BgpSessionReport, BgpPeerSettings } from "../../../../actors/session/messages.ts"
import { encodeBgpMessage, type OutgoingMessage, type ReceivedBgpMessage } from "../../../../protocols/bgp/packet.ts"
import { type CapabilityOffer, buildOpenMessage } from "../../../../protocols/bgp/open.ts"
import type { Ip } from "../../../../protocols/ip.ts"
import { parsePrefix } from "../../../../protocols/prefix.ts"
import { type FakePeer, type FakeConnection, startFakePeer } from "../../../support/session/fake-peer.ts"
import { type Speaker, startSpeaker } from "../../../support/session/system.ts"
import { until } from "../../../support/until.ts"

/** A misbehaving peer beside a healthy one. Checks the reported error and the effect on the healthy session. */

const prefixes = ["10.0.0.1/32", "10.0.0.2/32"]
function peer(name: string, { port }: FakePeer, settings: Partial<BgpPeerSettings> = {}): DesiredBgpPeer {
  return {
    name,
    session: { myASN: 64512, peerASN: 64513, address: "127.0.0.1", port, holdSeconds: 90, ...settings },
    routes: [{ localPref: 0, communities: [], prefixes }],
  }
}

interface Misbehavior {
  readonly title: string
  /** The misbehaving peer's reaction to a message. If absent, it reacts normally. */
  readonly answer: (message: ReceivedBgpMessage, connection: FakeConnection) => void
  readonly settings?: Partial<BgpPeerSettings>
  /** The expected error in the status and the log. */
  readonly expectedError: RegExp
  readonly established?: true
}

interface Opened {
  readonly asn?: number
  readonly holdSeconds?: number
  readonly identifier?: string
  readonly offer?: CapabilityOffer
}
const open = ({ asn = 64513, holdSeconds = 90, identifier = "192.0.2.9", offer }: Opened): OutgoingMessage =>
  buildOpenMessage(asn, holdSeconds, identifier as Ip, offer)
const onOpen =
  (...messages: readonly OutgoingMessage[]) =>
  (message: ReceivedBgpMessage, connection: FakeConnection): void => {
    if (message.kind === "open") for (const one of messages) connection.send(one)
  }
const raw =
  (bytes: Uint8Array | string) =>
  (message: ReceivedBgpMessage, { socket }: FakeConnection): void => {
    if (message.kind === "open") socket.write(bytes)
  }
const keepalive: OutgoingMessage = { kind: "keepalive" }

const misbehaviors: readonly Misbehavior[] = [
  {
    title: "the wrong AS number",
    answer: onOpen(open({ asn: 64999 })),
    expectedError: /^unexpected peer ASN 64999, want 64513; sent NOTIFICATION OPEN Message Error\/Bad Peer AS$/,
  },
  {
    title: "a router id of zero",
    answer: onOpen(open({ identifier: "0.0.0.0" })),
    expectedError: /^peer's BGP identifier is 0\.0\.0\.0; sent NOTIFICATION OPEN Message Error\/Bad BGP Identifier$/,
  },
  {
    title: "the local router ID from an internal peer",
    answer: onOpen(open({ asn: 64512, identifier: "192.0.2.1" })),
    settings: { peerASN: "internal", routerId: "192.0.2.1" },
    expectedError:
      /^peer has our BGP identifier 192\.0\.2\.1; sent NOTIFICATION OPEN Message Error\/Bad BGP Identifier$/,
  },
  {
    title: "a hold time of two seconds",
    answer: onOpen(open({ holdSeconds: 2 })),
    expectedError:
      /^the peer's hold time is 2 s, but must be 0 or at least 3 s; sent NOTIFICATION OPEN Message Error\/Unacceptable Hold Time$/,
  },
  {
    title: "no common address family",
    answer: onOpen(open({ offer: { families: ["ipv6"] } }), keepalive),
    expectedError: /^$/,
    established: true,
  },
  {
    title: "two OPENs",
    answer: onOpen(open({}), open({})),
    expectedError:
      /^unexpected OPEN from the peer in state open-confirm; sent NOTIFICATION Finite State Machine Error\/Receive Unexpected Message in OpenConfirm State$/,
  },
  {
    title: "a second OPEN in Established",
    answer: onOpen(open({}), keepalive, open({})),
    expectedError:
      /^unexpected OPEN from the peer in state established; sent NOTIFICATION Finite State Machine Error\/Receive Unexpected Message in Established State$/,
  },
  {
    title: "routes before its OPEN",
    answer: onOpen({ kind: "update", withdrawn: [], attributes: {}, nlri: [] }),
    expectedError:
      /^unexpected UPDATE from the peer in state open-sent; sent NOTIFICATION Finite State Machine Error\/Receive Unexpected Message in OpenSent State$/,
  },
  {
    title: "a protocol other than BGP",
    answer: raw("HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n"),
    expectedError:
      /^the BGP header has an invalid marker; sent NOTIFICATION Message Header Error\/Connection Not Synchronized$/,
  },
  {
    title: "an UPDATE with wrong lengths from a peer whose routes are imported",
    settings: { import: { prefixes: ["0.0.0.0/0+"], maximum: 10, beyondMaximum: "warn", table: 1790 } },
    answer(message, connection) {
      onOpen(open({}), keepalive)(message, connection)
      if (message.kind === "keepalive") connection.socket.write(framed(2, [0xff, 0xff, 0, 0]))
    },
    expectedError:
      /^the length fields of the UPDATE exceed the message size; sent NOTIFICATION UPDATE Message Error\/Malformed Attribute List$/,
  },
  {
    title: "a NOTIFICATION with an invalid shutdown message",
    answer: raw(framed(3, [6, 2, 200, 0x1b, 0x5b, 0x33])),
    expectedError: /^peer sent NOTIFICATION Cease\/Administrative Shutdown$/,
  },
  {
    title: "a NOTIFICATION with an unknown code",
    answer: raw(framed(3, [99, 7])),
    expectedError: /^peer sent NOTIFICATION unknown error code 99, subcode 7$/,
  },
  {
    title: "a closed connection in response to OPEN",
    answer: (_, { socket }) => socket.destroy(),
    expectedError: /^peer closed the connection$|^connection lost: .*ECONNRESET/,
  },
  {
    title: "silence in Established",
    answer: onOpen(open({ holdSeconds: 3 }), keepalive),
    expectedError: /^no message from the peer within the hold time; sent NOTIFICATION Hold Timer Expired$/,
  },
  {
    title: "an unfinished message, sent one octet at a time",
    answer(message, connection) {
      onOpen(open({ holdSeconds: 3 }), keepalive)(message, connection)
      if (message.kind !== "open") return
      connection.socket.write(framed(2, []).with(16, 0xff).with(17, 0xff))
      const drip = setInterval(() => connection.socket.write(Uint8Array.of(0)), 100)
      connection.socket.once("close", () => clearInterval(drip))
    },
    expectedError: /^no message from the peer within the hold time; sent NOTIFICATION Hold Timer Expired$/,
  },
]

/** Adds a header of this type to a body. */
function framed(type: number, body: readonly number[]): Uint8Array {
  const length = 19 + body.length
  return Uint8Array.of(...Array<number>(16).fill(0xff), length >> 8, length & 0xff, type, ...body)
}

const speakerWithDefaults = (): Speaker => startSpeaker({ config: {} })
/** MetalLB's backoff: two attempts at once, then after 1, 2, 4 … seconds, minus up to 25 %. */
const triesWithin = (ms: number): number => 2 + Math.log2(1 + ms / 750)

for (const { title, answer, settings, expectedError, established } of misbehaviors)
  test(`${title} is reported and retried with backoff, and the other peer is not affected`, async (t) => {
    const bad = await startFakePeer({ answer })
    const good = await startFakePeer()
    const speaker = speakerWithDefaults()
    const startedMs = performance.now()
    speaker.want(peer("good", good), peer("bad", bad, settings))
    const up = await speaker.reached("good", "established")

    const reason = (): string => speaker.session("bad")?.lastError ?? ""
    // Later errors may differ, but keep the first one as their cause.
    const isReported = (): boolean => speaker.reports.some(({ sessions }) => sessions.some(hasExpectedError))
    const hasExpectedError = ({ name, lastError = "" }: BgpSessionReport): boolean =>
      name === "bad" && expectedError.test(lastError)
    await until(isReported, () => `the reason: ${reason()}`, 20_000)

    if (established) {
      await speaker.reached("bad", "established")
      const { error } = speaker.lines.find(({ message }) => message === "failed to send BGP update")?.fields ?? {}
      t.is(error, "the peer does not support IPv4 unicast")
      t.deepEqual(speaker.session("bad")?.negotiated?.families, [])
    } else {
      const logged = speaker.lines.filter(({ level }) => level === "error" || level === "warn")
      t.true(
        logged.some(({ fields }) => expectedError.test(String(fields["error"]))),
        JSON.stringify(logged),
      )
      const maxAttempts = triesWithin(performance.now() - startedMs)
      t.true(bad.connections.length <= maxAttempts, `${bad.connections.length} tries`)
    }

    t.is(speaker.session("good")?.sinceMs, up.sinceMs)
    t.is(good.connections.length, 1)
    await until(() => good.routes().length === prefixes.length, "the routes")
    t.deepEqual(good.routes(), prefixes)

    await speaker.system.stop()
    bad.close()
    good.close()
  })

test("a peer that sends one octet at a time is decoded correctly", async (t) => {
  const bytes = [open({}), keepalive, keepalive].flatMap((one) => [...encodeBgpMessage(one, { fourOctet: true })])
  const slow = await startFakePeer({
    answer(message, { socket }) {
      if (message.kind !== "open") return
      socket.setNoDelay(true)
      const drip = setInterval(() => {
        const next = bytes.shift()
        if (next === undefined) clearInterval(drip)
        else socket.write(Uint8Array.of(next))
      }, 2)
    },
  })
  const speaker = startSpeaker()
  speaker.want(peer("slow", slow))
  await speaker.reached("slow", "established")
  await until(() => slow.routes().length === 2, "routes")
  await until(() => speaker.session("slow")?.messages?.received.total === 3, "all three messages")
  t.is(slow.connections.length, 1)
  await speaker.system.stop()
  slow.close()
})

test("a flapping peer is retried with growing delays, and the flaps are counted", async (t) => {
  const flapping = await startFakePeer({
    answer(message, connection) {
      onOpen(open({}), keepalive)(message, connection)
      if (message.kind === "keepalive") setTimeout(() => connection.socket.destroy(), 5)
    },
  })
  const good = await startFakePeer()
  const speaker = speakerWithDefaults()
  const startedMs = performance.now()
  speaker.want(peer("good", good), peer("flapping", flapping))
  const up = await speaker.reached("good", "established")
  await until(() => (speaker.session("flapping")?.downs ?? 0) >= 3, "the third fall", 20_000)
  const falls = speaker.lines.filter(({ message }) => message === "BGP session down")
  t.true(falls.length >= 3)
  const maxAttempts = triesWithin(performance.now() - startedMs)
  t.true(flapping.connections.length <= maxAttempts, `${flapping.connections.length} tries`)
  t.is(speaker.session("good")?.sinceMs, up.sinceMs)
  await speaker.system.stop()
  flapping.close()
  good.close()
})

setFlagsFromString("--expose-gc")
const collect = runInNewContext("gc") as () => void

test.serial("a million routes from a peer are not retained, and its session stays up", async (t) => {
  t.timeout(120_000)
  const flooding = await startFakePeer()
  const good = await startFakePeer()
  const speaker = startSpeaker()
  speaker.want(peer("good", good), peer("flooding", flooding))
  const up = await speaker.reached("good", "established")
  await speaker.reached("flooding", "established")
  await until(() => flooding.routes().length === 2, "routes")

  const nlri = Array.from({ length: 900 }, (_, i) => parsePrefix(`198.${18 + (i >> 8)}.${i & 255}.1/32`)).filter(
    (one) => one !== undefined,
  )
  const attributes = {
    origin: "igp",
    asPath: [{ type: "sequence", asns: [64513] }],
    nextHop: "192.0.2.9" as Ip,
  } as const
  const update = encodeBgpMessage({ kind: "update", withdrawn: [], attributes, nlri }, { fourOctet: true })

  collect()
  const before = process.memoryUsage().heapUsed
  const [connection] = flooding.connections
  const messages = 1_200
  for (let sent = 0; sent < messages; sent++) {
    if (connection?.socket.write(update) === false)
      await new Promise((resolve) => connection.socket.once("drain", resolve))
  }
  await until(() => speaker.session("flooding")?.messages?.received.updates === messages, "all routes received")

  collect()
  const grownMb = (process.memoryUsage().heapUsed - before) / 2 ** 20
  t.true(grownMb < 20, `${grownMb} MB more`)
  t.is(speaker.session("flooding")?.state, "established")
  t.is(speaker.session("good")?.sinceMs, up.sinceMs)

  await speaker.system.stop()
  flooding.close()
  good.close()
})
