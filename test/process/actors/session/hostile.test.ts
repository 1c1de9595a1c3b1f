import test from "ava"
import type { DesiredBgpPeer, BgpPeerSettings } from "../../../../actors/session/messages.ts"
import { encodeBgpMessage, type OutgoingMessage } from "../../../../protocols/bgp/packet.ts"
import type { Ip } from "../../../../protocols/ip.ts"
import { parsePrefix, type Prefix } from "../../../../protocols/prefix.ts"
import type { ActorTreeNode } from "../../../../supervision/introspection.ts"
import { type FakePeer, type FakeConnection, startFakePeer } from "../../../support/session/fake-peer.ts"
import { type Speaker, startSpeaker } from "../../../support/session/system.ts"
import { until } from "../../../support/until.ts"

/** Runs a hostile router next to a well-behaved one, against a real BGP thread. */

/** The fake peers send no periodic KEEPALIVEs, so the hold time must outlast a flood on a busy machine. */
const holdSeconds = 3600
const own = Array.from({ length: 1000 }, (_, i) => `198.18.${i >> 8}.${i & 255}/32`)

function peer(name: string, { port }: FakePeer, settings: Partial<BgpPeerSettings> = {}): DesiredBgpPeer {
  return {
    name,
    session: { myASN: 64512, peerASN: 64513, address: "127.0.0.1", port, holdSeconds, ...settings },
    routes: [{ localPref: 0, communities: [], prefixes: own }],
  }
}

/** Establishes both sessions. `bad` is the hostile peer's connection. */
async function startWithGoodPeer(settings: Partial<BgpPeerSettings>) {
  const speaker = startSpeaker({ thread: true })
  const fakes = [
    await startFakePeer({ holdSeconds }),
    await startFakePeer({ holdSeconds, offer: { families: ["ipv4", "ipv6"], routeRefresh: true } }),
  ] as const
  speaker.want(peer("good", fakes[0]), peer("bad", fakes[1], settings))
  await speaker.reached("good", "established")
  await speaker.reached("bad", "established")
  await until(() => fakes[1].routes().length === own.length, "all routes there")
  const bad = fakes[1].connections.at(-1)
  if (bad === undefined) throw new Error("no connection")
  const end = async () => {
    for (const fake of fakes) fake.close()
    await speaker.system.stop()
  }
  return { speaker, bad, end }
}

/** Sends as fast as the socket accepts, until the condition holds. */
async function flood(
  { socket }: FakeConnection,
  messages: readonly OutgoingMessage[],
  done: () => Promise<boolean>,
): Promise<void> {
  const chunk = Buffer.concat(messages.map((message) => encodeBgpMessage(message, { fourOctet: true })))
  while (!(await done())) {
    await new Promise<void>((resolve, reject) => socket.write(chunk, (error) => (error ? reject(error) : resolve())))
    await new Promise(setImmediate)
  }
}

const prefix = (text: string): Prefix => {
  const parsed = parsePrefix(text)
  if (parsed === undefined) throw new Error(text)
  return parsed
}
const attributes = {
  origin: "igp",
  asPath: [{ type: "sequence", asns: [64513] }],
  nextHop: "192.0.2.77" as Ip,
} as const

/** Returns the mailbox length of the session's actor. */
async function waiting(speaker: Speaker, name: string): Promise<number> {
  const find = (node: ActorTreeNode): ActorTreeNode | undefined =>
    node.path.endsWith(`/${name}`) ? node : node.children.map(find).find((found) => found !== undefined)
  return find(await speaker.system.snapshot())?.mailbox.length ?? 0
}

const routes = Array.from({ length: 20 }, (_, block) =>
  Array.from({ length: 900 }, (_, i) => prefix(`11.${block * 4 + (i >> 8)}.${i & 255}.0/24`)),
)
const announced = routes.map((nlri): OutgoingMessage => ({ kind: "update", withdrawn: [], attributes, nlri }))
const withdrawn = routes.map((gone): OutgoingMessage => ({ kind: "update", withdrawn: gone, attributes: {}, nlri: [] }))

for (const [title, messages] of [
  ["far more routes than the maximum", announced],
  ["routes that come and go", announced.flatMap((message, i) => [message, withdrawn[i] ?? message])],
] as const) {
  test.serial(`${title}: a flood of UPDATEs is slowed by backpressure and is not queued`, async (t) => {
    const settings = { prefixes: ["0.0.0.0/0+"], maximum: 1000, beyondMaximum: "warn", table: 100 } as const
    const { speaker, bad, end } = await startWithGoodPeer({ import: settings })
    let max = 0
    const seen = () => {
      const { imported, messages } = speaker.session("bad") ?? {}
      max = Math.max(max, imported?.accepted ?? 0)
      return messages?.received.updates ?? 0
    }
    const lengths: number[] = []
    await flood(bad, messages, async () => {
      lengths.push(await waiting(speaker, "bad"))
      return seen() > 2000
    })
    t.true(Math.max(...lengths) <= 10, `${Math.max(...lengths)} chunks waited`)
    t.true(max <= 1000)
    t.is(speaker.session("good")?.downs, 0)
    t.is(speaker.session("bad")?.downs, 0)
    await end()
  })
}

test.serial("a flood of ROUTE-REFRESH requests is answered once a second", async (t) => {
  const { speaker, bad, end } = await startWithGoodPeer({})
  const tableBytes = bad.bytes
  const fromMs = performance.now()
  const requests = Array.from(
    { length: 1000 },
    (): OutgoingMessage => ({ kind: "route-refresh", afi: 1, safi: 1, subtype: 0 }),
  )
  let times = 0
  await flood(bad, requests, () => Promise.resolve(++times > 100))
  const markers = () =>
    bad.messages.filter((message) => message.kind === "route-refresh" && message.subtype === 2).length
  await until(() => markers() >= 2, "the second answer")
  const seconds = (performance.now() - fromMs) / 1000
  t.true(markers() <= seconds + 1, `${markers()} answers in ${seconds} s`)
  t.true(bad.bytes <= tableBytes * (seconds + 2), `${bad.bytes} bytes`)
  t.is(speaker.session("good")?.downs, 0)
  await end()
})
