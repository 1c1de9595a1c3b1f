// Routers that keep a session with MetalLB although they bend the RFCs.
import test, { type ExecutionContext } from "ava"
import type { BgpPeerSettings } from "../../../../actors/session/messages.ts"
import { describeSessions } from "../../../../command/admin/status/bgp.ts"
import { type BgpCapability, getCapabilityCode } from "../../../../protocols/bgp/capability.ts"
import { createNotification } from "../../../../protocols/bgp/notification.ts"
import { buildOpenMessage } from "../../../../protocols/bgp/open.ts"
import { writeBgpHeader } from "../../../../protocols/bgp/packet.ts"
import type { Ip } from "../../../../protocols/ip.ts"
import { type FakeConnection, startFakePeer } from "../../../support/session/fake-peer.ts"
import { startSpeaker } from "../../../support/session/system.ts"
import { until } from "../../../support/until.ts"

const open = buildOpenMessage(64513, 90, "192.0.2.9" as Ip)
const routes = [{ localPref: 0, communities: [], prefixes: ["10.0.0.1/32"] }]

function accept(connection: FakeConnection, ...more: readonly BgpCapability[]): void {
  connection.send({ ...open, capabilities: [...open.capabilities, ...more] })
  connection.send({ kind: "keepalive" })
}

/** Returns when the router has the route. `onOpen` gets the codes of the offered capabilities. */
async function connect(
  t: ExecutionContext,
  onOpen: (connection: FakeConnection, codes: readonly number[]) => void,
  settings: Partial<BgpPeerSettings> = {},
) {
  const offers: (readonly number[])[] = []
  const router = await startFakePeer({
    answer(message, connection) {
      if (message.kind !== "open") return
      offers.push(message.capabilities.map(getCapabilityCode))
      onOpen(connection, offers.at(-1) ?? [])
    },
  })
  const speaker = startSpeaker()
  t.teardown(() => speaker.system.stop().then(() => router.close()))
  const session = { myASN: 64512, peerASN: 64513, address: "127.0.0.1", port: router.port, holdSeconds: 90 }
  speaker.want({ name: "tor", session: { ...session, ...settings }, routes })
  await until(() => speaker.session("tor")?.prefixesSent === 1, "the route")
  const status = () =>
    describeSessions(
      [speaker.session("tor") ?? []].flat().map((session) => ({ node: "n1", session, bfd: [] })),
      0,
    )
  return { router, offers, status }
}

const full = [1, 2, 70, 6, 65]
const plain = [1, 65]

for (const [subcode, known, expected, settings] of [
  [0, [1, 2, 64, 65, 70], [full, plain], {}],
  [
    7,
    [1, 64, 65],
    [
      [1, 2, 70, 6, 64, 65],
      [1, 64, 65],
    ],
    { gracefulRestart: { seconds: 120 } },
  ],
  [4, [], [full, plain, []], {}],
] as const)
  test(`a router that refuses unknown capabilities with subcode ${subcode} gets the route, and the status says how`, async (t) => {
    const { offers, status } = await connect(
      t,
      (connection, codes) => {
        if (codes.some((code) => !known.some((one) => one === code)))
          return connection.send(createNotification(2, subcode))
        connection.send(codes.length === 0 ? { ...open, capabilities: [] } : open)
        connection.send({ kind: "keepalive" })
      },
      settings,
    )
    t.deepEqual<unknown, unknown>(offers, expected)
    t.regex(status(), /^tor on n1: the peer refused an OPEN, so this node offers fewer capabilities$/m)
  })

for (const [title, refuse, refusals] of [
  ["a wrong AS number", (router) => router.send(createNotification(2, 2)), 1],
  ["a reason that fewer capabilities do not remove", (router) => router.send(createNotification(2, 0)), 2],
  [
    "lack of a common family",
    (router) => {
      router.send(buildOpenMessage(64513, 90, open.identifier, { families: ["ipv6"] }))
      router.send(createNotification(2, 7))
    },
    1,
  ],
] as const satisfies readonly (readonly [string, (connection: FakeConnection) => void, number])[])
  test(`a router that has refused the OPEN for ${title} still gets all capabilities`, async (t) => {
    let attempts = 0
    const { offers, status } = await connect(t, (connection) => (attempts++ < refusals ? refuse : accept)(connection))
    t.deepEqual(offers.at(-1), full)
    t.notRegex(status(), /fewer capabilities/)
  })

test("a malformed capability that the session does not need is ignored", async (t) => {
  const emptyGracefulRestart = { kind: "unknown", code: 64, value: new Uint8Array() } as const
  const { offers } = await connect(t, (connection) => accept(connection, emptyGracefulRestart))
  t.is(offers.length, 1)
})

for (const [title, type, body] of [
  ["an IPv6 route with an IPv4 next hop", 2, "0000001e 800e0e00020104c0000202002020010db8 40010100 40020602010000fc01"],
  ["an UPDATE with wrong lengths", 2, "ffff0000"],
  ["an invalid ORIGIN", 2, "00000004 40010109 180a0000"],
  ["a ROUTE-REFRESH with an outbound route filter", 5, "00010001 0140000180"],
  ["a KEEPALIVE with a body", 4, "00"],
  ["a message of unknown type", 6, "00"],
] as const)
  test(`${title} is counted, and the router keeps the route`, async (t) => {
    const { router, status } = await connect(t, (connection) => accept(connection))
    const message = Buffer.concat([Buffer.alloc(19), Buffer.from(body.replaceAll(" ", ""), "hex")])
    writeBgpHeader(message, type)
    router.connections[0]?.socket.write(message)
    await until(() => status().includes("tor on n1"), "a note")
    t.regex(status(), /^tor on n1: skipped 1 malformed message from the peer$/m)
    t.deepEqual(
      router.connections.map(({ ended }) => ended),
      [false],
    )
    t.deepEqual(router.routes(), ["10.0.0.1/32"])
  })

test("after a bare OPEN, AS paths have two octets, even if the router offers four", async (t) => {
  const { router, status } = await connect(t, (connection, codes) =>
    codes.length > 0 ? connection.send(createNotification(2, 4)) : accept(connection),
  )
  const toMessage = (type: number, body: string) => {
    const message = Buffer.concat([Buffer.alloc(19), Buffer.from(body.replaceAll(" ", ""), "hex")])
    writeBgpHeader(message, type)
    return message
  }
  // The count of the second message shows that both have been read.
  const update = toMessage(2, "00000012 40010100 4002040201fc01 400304c0000202 180a0000")
  router.connections.at(-1)?.socket.write(Buffer.concat([update, toMessage(6, "00")]))
  await until(() => status().includes("skipped"), "a note")
  t.regex(status(), /skipped 1 malformed message /)
})
