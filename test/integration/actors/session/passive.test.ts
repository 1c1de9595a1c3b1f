import anyTest, { type ExecutionContext } from "ava"
import { execFileSync, spawnSync } from "node:child_process"
import { once } from "node:events"
import net from "node:net"
import type { DesiredBgpPeer, ListenerReport, BgpPeerSettings } from "../../../../actors/session/messages.ts"
import { omitUndefined } from "../../../../common/omit-undefined.ts"
import { birdRouter, frrRouter, gobgpRouter, namespaces } from "../../../support/prerequisites.ts"
import { requires } from "../../../support/requires.ts"
import { network } from "../../../support/session/network.ts"
import { addLink, Bird, cleanUp, Frr, GoBgp, type Link } from "../../../support/session/routers.ts"
import { type Speaker, startSpeaker } from "../../../support/session/system.ts"
import { until } from "../../../support/until.ts"

anyTest.after.always(cleanUp)

const test = requires(birdRouter, gobgpRouter).serial
const withFrr = requires(birdRouter, frrRouter).serial

const routes = [{ localPref: 0, communities: [], prefixes: ["198.51.100.7/32"] }]
const passive = (title: string, address: string, listenPort: number, settings: Partial<BgpPeerSettings> = {}) =>
  ({
    name: title,
    session: {
      myASN: 64512,
      peerASN: 64513,
      address,
      port: 179,
      holdSeconds: 90,
      families: ["ipv4"],
      passive: true,
      listenPort,
      ...settings,
    },
    routes,
  }) satisfies DesiredBgpPeer
const start = (): Speaker => startSpeaker({ parts: { network } })
const listeners = (speaker: Speaker): readonly ListenerReport[] => speaker.reports.at(-1)?.listeners ?? []

/** Returns a port that is currently free. */
async function freePort(): Promise<number> {
  const server = net.createServer().listen(0, "127.0.0.1")
  await once(server, "listening")
  const address = server.address()
  await new Promise((resolve) => server.close(resolve))
  return typeof address === "object" && address !== null ? address.port : 0
}

interface Router {
  start(): Promise<void>
  stop(): Promise<void>
}
const external = { asn: 64513, peerAsn: 64512 } as const
const password = "correct-horse"

async function theyConnect(
  t: ExecutionContext,
  make: (link: Link, port: number) => Router,
  settings: Partial<BgpPeerSettings>,
  six = false,
) {
  const link = addLink()
  const port = await freePort()
  const speaker = start()
  speaker.want(passive("router", six ? link.theirs6 : link.theirs, port, settings))
  await until(() => listeners(speaker).some((one) => one.port === port && one.peers === 1), "listening")
  t.is(speaker.session("router")?.state, "active")
  const router = make(link, port)
  await router.start()
  await speaker.reached("router", "established", 60_000)
  await until(() => speaker.session("router")?.prefixesSent === 1, "routes written")
  t.is(listeners(speaker)[0]?.refused, 0)
  t.is(speaker.session("router")?.transport.local?.port, port)
  await speaker.system.stop()
  await router.stop()
}

for (const [title, extra, settings, over] of [
  ["plain", "", {}, undefined],
  ["password", `password "${password}";`, { password }, undefined],
  ["TTL security", "ttl security on;", { ttlSecurityHops: 1 }, undefined],
  [
    "IPv6, password and TTL security",
    `password "${password}"; ttl security on;`,
    { password, ttlSecurityHops: 1 },
    "ipv6",
  ],
] as const)
  test(`a passive session accepts BIRD: ${title}`, (t) =>
    theyConnect(
      t,
      (link, connectTo) => new Bird(link, omitUndefined({ ...external, connectTo, extra, over })),
      settings,
      over === "ipv6",
    ))

test("a passive session with a password accepts GoBGP", (t) =>
  theyConnect(
    t,
    (link, connectTo) => new GoBgp(link, { ...external, connectTo, neighbor: `auth-password = "${password}"` }),
    { password },
  ))

withFrr("a passive session with a password accepts FRR", (t) =>
  theyConnect(
    t,
    (link, connectTo) => new Frr(link, { ...external, connectTo, extra: `neighbor ${link.ours} password ${password}` }),
    { password },
  ),
)

test("two peers share a listener with separate passwords; unknown hosts are refused; it closes with the last peer", async (t) => {
  const [first, second] = [addLink(), addLink()]
  const unknownLink = addLink()
  const port = await freePort()
  const speaker = start()
  const a = passive("a", first.theirs, port, { password: "one" })
  const b = passive("b", second.theirs, port, { password: "two" })
  speaker.want(a, b)
  await until(() => listeners(speaker)[0]?.peers === 2, "listening")
  t.is(listeners(speaker).length, 1)
  const birds = [
    new Bird(first, { ...external, connectTo: port, extra: `password "one";` }),
    new Bird(second, { ...external, connectTo: port, extra: `password "two";` }),
    new Bird(unknownLink, { ...external, connectTo: port }),
  ]
  await Promise.all(birds.map((bird) => bird.start()))
  await speaker.reached("a", "established")
  await speaker.reached("b", "established")
  await until(() => (listeners(speaker)[0]?.refused ?? 0) > 0, "the unknown host is refused")
  t.true(
    speaker.lines.some(
      ({ message, fields }) => message === "BGP connection refused" && fields["from"] === unknownLink.theirs,
    ),
  )
  t.notRegex(JSON.stringify(speaker.lines), /one"|two"/)

  // The new password applies from now on, without disturbing the other peer.
  const before = speaker.session("b")?.sinceMs
  speaker.want({ ...a, session: { ...a.session, password: "three" } }, b)
  await until(() => speaker.session("a")?.state === "active", "a is down")
  t.is(speaker.session("b")?.sinceMs, before)
  speaker.want(b)
  await until(() => listeners(speaker)[0]?.peers === 1, "one is left")
  await speaker.reached("b", "established")
  speaker.want()
  await until(() => listeners(speaker).length === 0, "none is left")
  const refused = net.connect({ host: "127.0.0.1", port })
  const [error] = (await once(refused, "error")) as [NodeJS.ErrnoException]
  t.is(error.code, "ECONNREFUSED")
  await speaker.system.stop()
  await Promise.all(birds.map((bird) => bird.stop()))
})

test("a port in use is reported, and bound as soon as it is free", async (t) => {
  const server = net.createServer().listen(0, "0.0.0.0")
  await once(server, "listening")
  const address = server.address()
  const port = typeof address === "object" && address !== null ? address.port : 0
  const speaker = start()
  speaker.want(passive("router", "100.127.0.1", port))
  const want = `cannot bind to 0.0.0.0 port ${port}: address already in use (EADDRINUSE)`
  await until(
    () => speaker.session("router")?.lastError === want,
    () => `the report: ${JSON.stringify(speaker.session("router"))}`,
    10_000,
  )
  await new Promise((resolve) => server.close(resolve))
  await until(() => listeners(speaker)[0]?.error === undefined, "listening")
  await until(() => speaker.session("router")?.lastError === undefined, "forgotten")
  t.pass()
  await speaker.system.stop()
})

for (const [title, routerId] of [
  ["the local identifier is higher", "250.0.0.1"],
  ["theirs is the higher identifier", "1.0.0.1"],
] as const)
  test(`a connection collision results in one session: ${title}`, async (t) => {
    const link = addLink()
    const port = await freePort()
    const bird = new Bird(link, { ...external, connectTo: port })
    const speaker = start()
    const { passive: _, ...both } = passive("router", link.theirs, port, { routerId }).session
    speaker.want({ name: "router", session: both, routes })
    await bird.start()
    await speaker.reached("router", "established")
    await until(() => bird.count() === 1, "route")
    // The session survives collision resolution.
    const { sinceMs, downs } = await speaker.reached("router", "established")
    const startMs = performance.now()
    await until(() => performance.now() - startMs > 2_500, "both have had time to try again")
    t.deepEqual([speaker.session("router")?.sinceMs, speaker.session("router")?.downs], [sinceMs, downs])
    t.is(bird.count(), 1)
    await speaker.system.stop()
    await bird.stop()
  })

requires(namespaces).serial(
  "a listener in a VRF accepts connections again after the device is recreated",
  async (t) => {
    // A socket binds to a veth as it does to a VRF, and every kernel has veths.
    const { namespace } = addLink()
    const vrf = `tv${process.pid}`
    const [ours = "", theirs = ""] = [1, 2].map((host) => `fd65:${(process.pid & 0xffff).toString(16)}::${host}`)
    const ip = (line: string) => execFileSync("ip", line.split(" "))
    const port = await freePort()
    const speaker = start()
    t.teardown(() => speaker.system.stop())
    for (const accepted of [1, 2]) {
      ip(`link add ${vrf} up type veth peer name vrf0 netns ${namespace}`)
      ip(`-n ${namespace} link set vrf0 up`)
      ip(`addr add ${ours}/64 dev ${vrf} nodad`)
      ip(`-n ${namespace} addr add ${theirs}/64 dev vrf0 nodad`)
      if (accepted === 1) speaker.want(passive("router", theirs, port, { vrf, routerId: "192.0.2.1" }))
      await until(() => listeners(speaker)[0]?.peers === 1, "the listener")
      const connect = ["netns", "exec", namespace, "bash", "-c", `: </dev/tcp/${ours}/${port}`]
      await until(() => spawnSync("ip", connect).status === 0, "a connection")
      await until(() => listeners(speaker)[0]?.accepted === accepted, "the report")
      ip(`link delete ${vrf}`)
    }
    t.is(listeners(speaker)[0]?.vrf, vrf)
  },
)
