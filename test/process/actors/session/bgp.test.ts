import test from "ava"
import type { BgpCommand, RoutesReport } from "../../../../actors/session/messages.ts"
import { describeNotification } from "../../../../protocols/bgp/notification.ts"
import type { ReceivedBgpMessage } from "../../../../protocols/bgp/packet.ts"
import { connectTcp } from "../../../../supervision/real-tcp.ts"
import { createActorRef } from "../../../../supervision/system.ts"
import { linux } from "../../../support/prerequisites.ts"
import { requires } from "../../../support/requires.ts"
import { startFakePeer } from "../../../support/session/fake-peer.ts"
import { startSpeaker } from "../../../support/session/system.ts"
import { until } from "../../../support/until.ts"
import { hosts, peer, route } from "../../../support/session/desired.ts"

const notifications = (messages: readonly ReceivedBgpMessage[]): string[] =>
  messages.flatMap((message) => (message.kind === "notification" ? [describeNotification(message)] : []))

test.serial("a new session sends its routes and End-of-RIB, then incremental updates", async (t) => {
  const fake = await startFakePeer()
  const speaker = startSpeaker()
  speaker.want(peer("a", fake, [route("10.0.0.1/32"), route("10.0.0.2/32")]))
  await until(() => fake.routes().length === 2, "routes")
  const kinds = (fake.connections[0]?.messages ?? []).map(({ kind }) => kind)
  t.deepEqual(kinds.slice(0, 2), ["open", "keepalive"])
  await until(() => {
    const last = fake.connections[0]?.messages.at(-1)
    return last?.kind === "update" && last.nlri.length === 0 && last.withdrawn.length === 0
  }, "End-of-RIB")
  const updates = (fake.connections[0]?.messages ?? []).filter(({ kind }) => kind === "update")
  t.is(updates.length, 2, "both prefixes in one UPDATE, then the marker")

  speaker.want(peer("a", fake, [route("10.0.0.2/32"), route("10.0.0.3/32")]))
  await until(() => fake.routes().join() === "10.0.0.2/32,10.0.0.3/32", "change")
  await until(() => speaker.session("a")?.prefixesSent === 2 && speaker.session("a")?.updatesSent === 4, "report")
  const report = speaker.session("a")
  t.deepEqual([report?.state, report?.prefixesDesired, report?.port], ["established", 2, fake.port])
  t.is(report?.failure, undefined)
  const up = speaker.lines.find(({ message }) => message === "BGP session established")
  t.is(up?.level, "info")
  t.like(up?.fields, { event: "sessionUp", peer: "127.0.0.1", localASN: 64512, peerASN: 64513 })
  await speaker.system.stop()
  fake.close()
})

test.serial(
  "reports include capabilities, negotiated parameters, transport and flap counts; routes are listed on request",
  async (t) => {
    const fake = await startFakePeer({ holdSeconds: 30 })
    const speaker = startSpeaker()
    const queryRoutes = (name: string) =>
      speaker.system.ask<BgpCommand, RoutesReport>(
        createActorRef("/speaker/bgp"),
        (replyTo) => ({ kind: "routes", name, replyTo }),
        5_000,
      )

    const groups = [
      { localPref: 0, communities: ["65000:1"], prefixes: ["10.0.0.1/32", "10.0.0.2/32", "2001:db8::1/128"] },
      { localPref: 0, communities: ["65000:2", "65000:1"], prefixes: ["10.0.0.2/32"] },
      { localPref: 0, communities: ["nonsense"], prefixes: ["10.0.0.3/32"] },
    ]
    speaker.want({ ...peer("a", fake, []), routes: groups })
    await until(() => fake.routes().length === 2 && speaker.session("a")?.prefixesSent === 2, "sent")

    const report = speaker.session("a")
    t.deepEqual(
      [report?.ups, report?.downs, report?.negotiated?.holdSeconds, report?.negotiated?.keepaliveSeconds],
      [1, 0, 30, 10],
    )
    t.deepEqual(
      report?.offered?.map(({ text }) => text),
      [
        "multiprotocol: IPv4 unicast",
        "route refresh",
        "enhanced route refresh",
        "extended message",
        "4-octet AS numbers: AS 64512",
      ],
    )
    t.deepEqual(
      report?.received?.map(({ code }) => code),
      [1, 1, 65],
    )
    const { local, ...transport } = report?.transport ?? { remote: undefined }
    t.is(local?.address, "127.0.0.1")
    t.is(local?.port, fake.connections[0]?.socket.remotePort)
    t.deepEqual(transport, { remote: { address: "127.0.0.1", port: fake.port }, authentication: "none" })

    const response = await queryRoutes("a")
    t.deepEqual(response.ok && response.value, {
      kind: "routes-report",
      nextHops: { ipv4: "127.0.0.1" },
      groups: [
        { localPref: 0, communities: ["65000:1"], sent: ["10.0.0.1/32"], waiting: [] },
        { localPref: 0, communities: ["65000:1", "65000:2"], sent: ["10.0.0.2/32"], waiting: [] },
      ],
      refused: [
        { prefix: "10.0.0.3/32", reason: "community nonsense is not of the form 65000:1, 65000:1:2 or rt:65000:1" },
      ],
    })
    const unknownPeer = await queryRoutes("missing")
    t.deepEqual(unknownPeer.ok && unknownPeer.value.groups, [])

    fake.connections[0]?.socket.destroy()
    await until(() => speaker.session("a")?.ups === 2 && speaker.session("a")?.downs === 1, "down and up again")

    fake.close()
    await until(() => speaker.session("a")?.downs === 2, "down")
    t.is(speaker.session("a")?.transport.local, undefined)
    const down = await queryRoutes("a")
    t.deepEqual(down.ok && down.value.groups.flatMap(({ waiting }) => waiting), [
      "10.0.0.1/32",
      "10.0.0.2/32",
      "10.0.0.3/32",
    ])
    await speaker.system.stop()
  },
)

test.serial("shutdown sends Cease with a message to every peer, replies, and ignores later updates", async (t) => {
  const fakes = [await startFakePeer(), await startFakePeer()] as const
  const speaker = startSpeaker()
  const both = [peer("a", fakes[0], []), peer("b", fakes[1], [])]
  speaker.want(...both)
  await speaker.reached("a", "established")
  await speaker.reached("b", "established")
  t.true(await speaker.shutDown())
  for (const fake of fakes) {
    await until(() => notifications(fake.connections[0]?.messages ?? []).length === 1, "goodbye")
    t.deepEqual(notifications(fake.connections[0]?.messages ?? []), [
      'Cease/Administrative Shutdown ("speaker is shutting down")',
    ])
  }
  speaker.want(...both)
  t.true(await speaker.shutDown(), "a second shutdown gets a reply too")
  t.deepEqual(
    fakes.map(({ connections }) => connections.length),
    [1, 1],
  )
  await speaker.system.stop()
  for (const fake of fakes) fake.close()
})

test.serial(
  "a removed peer gets Cease/Peer De-configured without affecting others, and reconnects when added again",
  async (t) => {
    const [first, second] = [await startFakePeer(), await startFakePeer()]
    const speaker = startSpeaker()
    const a = peer("a", first, [route("10.0.0.1/32")])
    const b = peer("b", second, [route("10.0.0.1/32")])
    speaker.want(a, b)
    await speaker.reached("a", "established")
    await speaker.reached("b", "established")
    speaker.want(b)
    await until(() => first.connections[0]?.ended === true, "goodbye")
    t.deepEqual(notifications(first.connections[0]?.messages ?? []), ["Cease/Peer De-configured"])
    await until(() => speaker.session("a") === undefined, "report without it")
    speaker.want(a, b)
    await until(() => first.connections.length === 2 && first.routes().length === 1, "again")
    t.is(second.connections.length, 1)
    t.false(second.connections[0]?.ended)
    await speaker.system.stop()
    first.close()
    second.close()
  },
)

test.serial("removing and adding a peer at once leaves one session", async (t) => {
  const fake = await startFakePeer()
  const speaker = startSpeaker()
  const a = peer("a", fake, [route("10.0.0.1/32")])
  speaker.want(a)
  await speaker.reached("a", "established")
  speaker.want()
  speaker.want(a)
  await until(() => fake.connections.length === 2 && fake.routes().length === 1, "again")
  t.is(fake.connections[0]?.ended, true)
  t.is((await speaker.reached("a", "established")).prefixesSent, 1)
  await speaker.system.stop()
  fake.close()
})

test.serial("changed settings restart that session only, with Cease/Other Configuration Change", async (t) => {
  const [first, second] = [await startFakePeer(), await startFakePeer()]
  const speaker = startSpeaker()
  speaker.want(peer("a", first, []), peer("b", second, []))
  await speaker.reached("a", "established")
  await speaker.reached("b", "established")
  speaker.want(peer("a", first, [], { holdSeconds: 30 }), peer("b", second, []))
  await until(() => first.connections.length === 2, "second connection")
  t.deepEqual(notifications(first.connections[0]?.messages ?? []), ["Cease/Other Configuration Change"])
  await until(() => first.connections[1]?.messages[0]?.kind === "open", "OPEN")
  t.like(first.connections[1]?.messages[0], { kind: "open", holdSeconds: 30 })
  t.is(second.connections.length, 1)
  await speaker.system.stop()
  first.close()
  second.close()
})

test.serial("a killed session actor restarts with its routes, and other sessions are not affected", async (t) => {
  const [first, second] = [await startFakePeer(), await startFakePeer()]
  const speaker = startSpeaker()
  speaker.want(peer("a", first, hosts(3)), peer("b", second, hosts(3)))
  await until(() => first.routes().length === 3 && second.routes().length === 3, "routes")
  t.true(await speaker.system.kill("/speaker/bgp/a", "by the test"))
  await until(() => first.connections.length === 2 && first.routes().length === 3, "routes again")
  t.true(first.connections[0]?.ended)
  t.is(second.connections.length, 1)
  t.false(second.connections[0]?.ended)
  await until(
    () => speaker.reports.some(({ sessions }) => sessions.some(({ lastError }) => lastError?.includes("by the test"))),
    "the crash in a report",
  )
  await speaker.reached("a", "established")
  await speaker.system.stop()
  first.close()
  second.close()
})

test.serial("a deleted peer ends its session without a warning", async (t) => {
  const fake = await startFakePeer()
  const speaker = startSpeaker()
  speaker.want(peer("a", fake, []))
  await speaker.reached("a", "established")
  speaker.want()
  await until(() => speaker.lines.some(({ message }) => message === "BGP session down"), "the log line")
  await speaker.system.stop()
  fake.close()
  t.deepEqual(
    speaker.lines.filter(({ level }) => level === "warn" || level === "error"),
    [],
  )
})

test.serial("the peer's NOTIFICATION is decoded in the log and in lastError, and the session retries", async (t) => {
  const fake = await startFakePeer()
  const speaker = startSpeaker()
  speaker.want(peer("a", fake, []))
  await speaker.reached("a", "established")
  fake.connections[0]?.send({ kind: "notification", code: 6, subcode: 1, data: new Uint8Array(0) })
  await until(() => fake.connections.length >= 2, "again")
  await until(() => speaker.session("a")?.lastError !== undefined, "report")
  t.is(speaker.session("a")?.lastError, "peer sent NOTIFICATION Cease/Maximum Number of Prefixes Reached")
  const line = speaker.lines.find(({ message }) => message === "peer sent notification, closing session")
  t.like(line?.fields, {
    event: "peerNotification",
    peer: "127.0.0.1",
    error: "Cease/Maximum Number of Prefixes Reached",
  })
  t.true(speaker.lines.some(({ level, message }) => level === "warn" && message === "BGP session down"))
  await speaker.system.stop()
  fake.close()
})

test.serial("bytes that are not BGP get the matching NOTIFICATION", async (t) => {
  const fake = await startFakePeer({
    answer: (message, received) =>
      void (message.kind === "open" && received.socket.write("HTTP/1.1 400 Bad Request\r\n\r\n")),
  })
  const speaker = startSpeaker()
  speaker.want(peer("a", fake, []))
  await until(() => notifications(fake.connections[0]?.messages ?? []).length === 1, "answer")
  t.deepEqual(notifications(fake.connections[0]?.messages ?? []), ["Message Header Error/Connection Not Synchronized"])
  await until(() => speaker.session("a")?.lastError !== undefined, "report")
  t.regex(speaker.session("a")?.lastError ?? "", /^the BGP header has an invalid marker; sent NOTIFICATION /)
  await speaker.system.stop()
  fake.close()
})

test.serial("RFC 4271 §6.5: a peer that is silent for the hold time gets Hold Timer Expired", async (t) => {
  const fake = await startFakePeer({ holdSeconds: 3 })
  const speaker = startSpeaker()
  speaker.want(peer("a", fake, []))
  await until(() => notifications(fake.connections[0]?.messages ?? []).length === 1, "goodbye")
  const received = fake.connections[0]?.messages ?? []
  t.deepEqual(notifications(received), ["Hold Timer Expired"])
  const beats = received.filter(({ kind }) => kind === "keepalive").length
  // A busy machine can skip some.
  t.true(beats >= 2 && beats <= 5, `one with the OPEN, then every second: ${beats}`)
  await speaker.system.stop()
  fake.close()
})

test.serial(
  "a refused connection gives Active with the reason, and the session comes up once the peer listens",
  async (t) => {
    const gone = await startFakePeer()
    gone.close()
    const speaker = startSpeaker()
    speaker.want(peer("a", gone, []))
    await until(() => speaker.session("a")?.lastError !== undefined, "reason")
    t.regex(speaker.session("a")?.lastError ?? "", /^failed to connect to 127\.0\.0\.1 port \d+: .*ECONNREFUSED/)
    const line = speaker.lines.find(({ message }) => message === "failed to connect to peer")
    t.like(line?.fields, { op: "connect", peer: "127.0.0.1", localASN: 64512, peerASN: 64513 })
    await until(() => speaker.session("a")?.state === "active", "waiting")
    const fake = await startFakePeer({ port: gone.port })
    await speaker.reached("a", "established")
    await speaker.system.stop()
    fake.close()
  },
)

test.serial("a source address that is not local is reported", async (t) => {
  const fake = await startFakePeer()
  const speaker = startSpeaker()
  speaker.want(peer("a", fake, [], { sourceAddress: "192.0.2.77" }))
  await until(() => speaker.session("a")?.lastError !== undefined, "reason")
  t.is(speaker.session("a")?.lastError, 'address "192.0.2.77" doesn\'t exist on this host')
  await speaker.system.stop()
  fake.close()
})

test.serial("in a worker thread, sessions and routes recover from a killed session and a killed thread", async (t) => {
  const [first, second] = [await startFakePeer(), await startFakePeer()]
  const speaker = startSpeaker({ thread: true })
  speaker.want(peer("a", first, hosts(3)), peer("b", second, hosts(3)))
  await until(() => first.routes().length === 3 && second.routes().length === 3, "routes")
  t.true(await speaker.system.kill("/speaker/bgp/a"))
  await until(() => first.connections.length === 2 && first.routes().length === 3, "routes again")
  t.is(second.connections.length, 1)
  t.true(await speaker.system.kill("/speaker/bgp"))
  await until(() => second.connections.length === 2 && second.routes().length === 3, "all again")
  await until(() => first.connections.length === 3 && first.routes().length === 3, "the other too")
  await speaker.reached("b", "established")
  t.true(await speaker.shutDown())
  await until(() => notifications(second.connections[1]?.messages ?? []).length === 1, "goodbye")
  await speaker.system.stop()
  first.close()
  second.close()
})

test.serial(
  "without TCP MD5 support, a session with a password stays Idle, and the error omits the password",
  async (t) => {
    const fake = await startFakePeer()
    const speaker = startSpeaker()
    speaker.want(peer("a", fake, [], { password: "hunter2" }))
    await until(() => speaker.session("a")?.lastError !== undefined, "reason")
    t.is(speaker.session("a")?.state, "idle")
    t.regex(speaker.session("a")?.lastError ?? "", /TCP MD5/)
    speaker.want(peer("a", fake, [], { peerASN: 1, password: "hunter2" }))
    speaker.want(peer("a", fake, []))
    await speaker.reached("a", "established")
    t.false(JSON.stringify([speaker.lines, speaker.reports]).includes("hunter2"))
    await speaker.system.stop()
    fake.close()
  },
)

test.serial("a network that supports signing gets the password with the target", async (t) => {
  const fake = await startFakePeer()
  const targets: string[] = []
  const speaker = startSpeaker({
    parts: {
      network: {
        supportsTcpMd5: true,
        connectTcp(to, on) {
          const { md5Password, ...plain } = to
          targets.push(md5Password ?? "none")
          return connectTcp(plain, on)
        },
      },
    },
  })
  speaker.want(peer("a", fake, [], { password: "hunter2" }))
  await speaker.reached("a", "established")
  t.deepEqual(targets, ["hunter2"])
  await speaker.system.stop()
  fake.close()
})

test.serial("an invalid peer address is rejected with a reason", async (t) => {
  const fake = await startFakePeer()
  const speaker = startSpeaker()
  speaker.want(peer("a", fake, [], { address: "router.example" }))
  await until(() => speaker.session("a")?.lastError !== undefined, "reason")
  t.is(speaker.session("a")?.lastError, 'peer address "router.example" is not an IP address')
  await speaker.system.stop()
  fake.close()
})

test.serial("routes that cannot be advertised are logged once, and the others are sent", async (t) => {
  const fake = await startFakePeer()
  const speaker = startSpeaker()
  const routes = [route("2001:db8::1/128"), route("10.0.0.1/32")]
  const families = ["ipv4", "ipv6"] as const
  speaker.want(peer("a", fake, routes, { families }))
  await until(() => fake.routes().join() === "10.0.0.1/32", "route")
  speaker.want(peer("a", fake, [...routes, route("10.0.0.2/32")], { families }))
  await until(() => fake.routes().length === 2, "routes")
  const refused = speaker.lines.filter(({ message }) => message === "failed to send BGP update")
  t.is(refused.length, 1)
  t.like(refused[0]?.fields, {
    op: "sendUpdate",
    prefix: "2001:db8::1/128",
    error: "the interface has no global IPv6 address to use as the next hop",
  })
  await until(() => speaker.session("a")?.prefixesSent === 2, "report")
  t.is(speaker.session("a")?.prefixesDesired, 3)
  await speaker.system.stop()
  fake.close()
})

test.serial("reports come at most every 100 ms, the first at once", async (t) => {
  const fake = await startFakePeer()
  const speaker = startSpeaker()
  const startMs = performance.now()
  for (let i = 0; i < 200; i++) {
    speaker.want(peer("a", fake, hosts(i)))
    await new Promise((resolve) => setImmediate(resolve))
  }
  await until(() => speaker.session("a")?.prefixesSent === 199, "all")
  const tookMs = performance.now() - startMs
  t.true(speaker.reports.length <= tookMs / 100 + 3, `${speaker.reports.length} reports in ${tookMs} ms`)
  await speaker.system.stop()
  fake.close()
})

test.serial("shutdown sends GRACEFUL_SHUTDOWN (RFC 8326), then Cease after a delay", async (t) => {
  for (const internal of [false, true]) {
    const fake = await startFakePeer({ asn: internal ? 64512 : 64513 })
    const speaker = startSpeaker()
    const routes = [{ localPref: 100, communities: ["65000:1"], prefixes: ["10.0.0.1/32", "10.0.0.2/32"] }]
    speaker.want(peer("a", fake, routes, { peerASN: internal ? 64512 : 64513 }))
    await until(() => fake.routes().length === 2 && speaker.session("a")?.prefixesSent === 2, "routes")
    const before = fake.connections[0]?.messages.length ?? 0
    const startMs = performance.now()
    t.true(await speaker.shutDown())
    const tookMs = performance.now() - startMs
    t.true(tookMs > 290, `${tookMs} ms`)
    await until(() => fake.connections[0]?.ended === true, "goodbye")
    const [last, ...rest] = (fake.connections[0]?.messages ?? [])
      .slice(before)
      .filter(({ kind }) => kind !== "keepalive")
    if (last?.kind !== "update") return t.fail()
    t.deepEqual(last.attributes.communities, [0xfde8_0001, 0xffff_0000])
    t.is(last.attributes.localPref, internal ? 0 : undefined)
    t.is(last.nlri.length, 2)
    t.deepEqual(notifications(rest), ['Cease/Administrative Shutdown ("speaker is shutting down")'])
    await speaker.system.stop()
    fake.close()
  }
})

test.serial(
  "ROUTE-REFRESH resends all routes between BoRR and EoRR, omitting anything the peer does not support",
  async (t) => {
    const fake = await startFakePeer({ offer: { families: ["ipv4"], routeRefresh: true } })
    const speaker = startSpeaker()
    speaker.want(peer("a", fake, hosts(2_000)))
    await until(() => fake.routes().length === 2_000, "routes")
    await until(() => speaker.session("a")?.prefixesSent === 2_000, "settled")

    const [received] = fake.connections
    const before = received?.messages.length ?? 0
    received?.send({ kind: "route-refresh", afi: 2, safi: 1, subtype: 0 })
    received?.send({ kind: "route-refresh", afi: 1, safi: 1, subtype: 0 })
    const since = (): ReceivedBgpMessage[] =>
      (received?.messages ?? []).slice(before).filter(({ kind }) => kind !== "keepalive")
    await until(() => since().some((message) => message.kind === "route-refresh" && message.subtype === 2), "end")

    const sent = since().flatMap((message) => (message.kind === "update" ? message.nlri : []))
    t.is(
      sent
        .map(({ text }) => text)
        .sort()
        .join(),
      fake.routes().join(),
    )
    t.is(sent.length, 2_000)
    const markers = since().map((message) =>
      message.kind === "route-refresh" ? `mark ${message.subtype}` : message.kind,
    )
    t.is(markers[0], "mark 1")
    t.is(markers.at(-1), "mark 2")

    await until(() => speaker.session("a")?.messages?.received.routeRefreshes === 2, "report")
    const report = speaker.session("a")
    t.deepEqual([report?.prefixesSent, report?.messages?.sent.routeRefreshes], [2_000, 2])
    t.like(report?.negotiated, {
      families: ["ipv4"],
      routeRefresh: "enhanced",
      extendedMessage: false,
      peerRouterId: "192.0.2.200",
    })

    await speaker.system.stop()
    fake.close()
  },
)

test.serial("extended messages (RFC 8654) carry 10,000 routes in one UPDATE if both sides support them", async (t) => {
  const fake = await startFakePeer({ offer: { families: ["ipv4"], extendedMessage: true } })
  const speaker = startSpeaker()
  speaker.want(
    peer("a", fake, [{ localPref: 0, communities: [], prefixes: hosts(10_000).flatMap((one) => one.prefixes) }]),
  )
  await until(() => fake.routes().length === 10_000, "routes")
  await until(() => speaker.session("a")?.updatesSent === 2, "report")
  t.true(speaker.session("a")?.negotiated?.extendedMessage)
  t.like(speaker.session("a")?.messages?.sent, { opens: 1, updates: 2, notifications: 0 })
  await speaker.system.stop()
  fake.close()
})

test.serial("a session over IPv6 carries IPv6 routes", async (t) => {
  const fake = await startFakePeer({ address: "::1" })
  const speaker = startSpeaker()
  const routes = [route("2001:db8::1/128"), route("2001:db8:1::/64"), route("10.0.0.1/32")]
  speaker.want(peer("a", fake, routes, { address: "::1", routerId: "192.0.2.7" }))
  await until(() => fake.routes().length === 2, "routes")
  t.deepEqual(fake.routes(), ["2001:db8:1::/64", "2001:db8::1/128"])
  await until(
    () =>
      (fake.connections[0]?.messages ?? []).some(
        (one) =>
          one.kind === "update" &&
          one.attributes.mpUnreach?.family === "ipv6" &&
          one.attributes.mpUnreach.withdrawn.length === 0,
      ),
    "End-of-RIB",
  )
  const first = fake.connections[0]?.messages.find(({ kind }) => kind === "update")
  t.like(first, { kind: "update", nlri: [], attributes: { mpReach: { family: "ipv6", nextHop: "::1" } } })
  await until(() => speaker.session("a")?.prefixesSent === 2, "report")
  t.is(speaker.session("a")?.prefixesDesired, 2, "the other family is none of its business")
  speaker.want(peer("a", fake, routes.slice(0, 1), { address: "::1", routerId: "192.0.2.7" }))
  await until(() => fake.routes().join() === "2001:db8::1/128", "withdrawn")
  await speaker.system.stop()
  fake.close()
})

test.serial(
  "graceful restart (RFC 4724) sets the restart flag only on the first connection, and ends with Hard Reset (RFC 8538)",
  async (t) => {
    const offer = {
      families: ["ipv4"],
      gracefulRestart: { seconds: 30, restarting: false, notifications: true },
    } as const
    const fake = await startFakePeer({ offer })
    const speaker = startSpeaker({ config: { retry: { firstMs: 50, maxMs: 500 }, drainMs: 0 } })
    const a = peer("a", fake, [route("10.0.0.1/32")], { gracefulRestart: { seconds: 120 } })
    speaker.want(a)
    await until(() => fake.routes().length === 1, "routes")
    t.true((await speaker.reached("a", "established")).negotiated?.gracefulRestart)

    fake.connections[0]?.socket.destroy()
    await until(() => fake.connections.length === 2 && fake.routes().length === 1, "again")
    t.true(await speaker.system.kill("/speaker/bgp/a"))
    await until(() => fake.connections.length === 3 && fake.routes().length === 1, "and again")

    const restarts = fake.connections.map(({ messages: [open] }) =>
      open?.kind === "open" ? open.capabilities.find((one) => one.kind === "graceful-restart") : undefined,
    )
    const families = [{ afi: 1, safi: 1, forwarding: true }]
    const sent = { kind: "graceful-restart", notifications: true, seconds: 120, families }
    t.deepEqual(restarts, [
      { ...sent, restarting: true },
      { ...sent, restarting: false },
      { ...sent, restarting: true },
    ] as typeof restarts)
    t.deepEqual(notifications(fake.connections[1]?.messages ?? []), [], "no NOTIFICATION is sent before a restart")

    await speaker.reached("a", "established")
    speaker.want()
    await until(() => fake.connections[2]?.ended === true, "goodbye")
    t.deepEqual(notifications(fake.connections[2]?.messages ?? []), ["Cease/Hard Reset (Cease/Peer De-configured)"])
    await speaker.system.stop()
    fake.close()
  },
)

requires(linux).serial("after a peer address change, the old router keeps no routes (RFC 8538)", async (t) => {
  const offer = {
    families: ["ipv4"],
    gracefulRestart: { seconds: 30, restarting: false, notifications: true },
  } as const
  const [old, next] = [await startFakePeer({ offer }), await startFakePeer({ offer, address: "127.0.0.2" })]
  const speaker = startSpeaker()
  const settings = { gracefulRestart: { seconds: 120 } }
  speaker.want(peer("a", old, [route("10.0.0.1/32")], settings))
  await until(() => old.routes().length === 1, "routes")
  speaker.want(peer("a", next, [route("10.0.0.1/32")], { ...settings, address: "127.0.0.2" }))
  await until(() => next.routes().length === 1, "routes at the new one")
  await until(() => old.connections[0]?.ended === true, "goodbye")
  t.deepEqual(notifications(old.connections[0]?.messages ?? []), ["Cease/Hard Reset (Cease/Peer De-configured)"])
  await speaker.system.stop()
  old.close()
  next.close()
})

test.serial("the report keeps the last NOTIFICATION, decoded, after the session recovers", async (t) => {
  const fake = await startFakePeer()
  const speaker = startSpeaker()
  speaker.want(peer("a", fake, []))
  await speaker.reached("a", "established")
  t.is(speaker.session("a")?.lastNotification, undefined)
  fake.connections[0]?.send({ kind: "notification", code: 6, subcode: 4, data: new Uint8Array(0) })
  await until(() => fake.connections.length === 2, "again")
  await until(() => speaker.session("a")?.messages?.received.opens === 2, "report")
  await speaker.reached("a", "established")
  t.like(speaker.session("a")?.lastNotification, {
    direction: "received",
    code: 6,
    subcode: 4,
    text: "Cease/Administrative Reset",
  })
  t.like(speaker.session("a")?.messages?.received, { notifications: 1, opens: 2 })
  await speaker.system.stop()
  fake.close()
})

for (const [title, isHelper, isDrained, expected] of [
  ["sends no NOTIFICATION", true, false, /^$/],
  ["of a drained node sends a Hard Reset", true, true, /^Cease\/Hard Reset/],
  ["sends a Cease to a router without the capability", false, false, /^Cease\/Administrative Shutdown/],
] as const)
  test.serial(`with graceful restart, a shutdown ${title}`, async (t) => {
    const gracefulRestart = { seconds: 120, restarting: false, notifications: true }
    const fake = await startFakePeer({ offer: { families: ["ipv4"], ...(isHelper && { gracefulRestart }) } })
    const speaker = startSpeaker()
    speaker.want({
      ...peer("a", fake, [route("10.0.0.1/32")], { gracefulRestart }),
      ...(isDrained && { isDrained: true }),
    })
    await speaker.reached("a", "established")
    t.true(await speaker.shutDown())
    await until(() => fake.connections[0]?.ended === true, "closed")
    t.regex(notifications(fake.connections[0]?.messages ?? []).join(), expected)
    await speaker.system.stop()
    fake.close()
  })
