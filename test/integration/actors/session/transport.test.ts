import anyTest from "ava"
import { execFileSync } from "node:child_process"
import type { DesiredBgpPeer, BgpPeerSettings } from "../../../../actors/session/messages.ts"
import type { SocketApi } from "../../../../supervision/environment.ts"
import { birdRouter, vrfDevices } from "../../../support/prerequisites.ts"
import { requires } from "../../../support/requires.ts"
import { startFakePeer } from "../../../support/session/fake-peer.ts"
import { network } from "../../../support/session/network.ts"
import { addLink, Bird, type BirdOptions, cleanUp } from "../../../support/session/routers.ts"
import { type Speaker, startSpeaker } from "../../../support/session/system.ts"
import { until } from "../../../support/until.ts"

anyTest.after.always(cleanUp)

const test = requires(birdRouter).serial

const ip = (...args: string[]): string => execFileSync("ip", args, { encoding: "utf8", stdio: "pipe" })

const routes = [{ localPref: 250, communities: [], prefixes: ["198.51.100.7/32"] }]
const peer = (title: string, address: string, settings: Partial<BgpPeerSettings> = {}): DesiredBgpPeer => ({
  name: title,
  session: { myASN: 64512, peerASN: 64513, address, port: 179, holdSeconds: 90, families: ["ipv4"], ...settings },
  routes,
})
const speakers: Speaker[] = []
function start(): Speaker {
  const speaker = startSpeaker({ parts: { network } })
  speakers.push(speaker)
  return speaker
}
// Stop the speakers after a failure too, because their retries keep the process alive.
anyTest.after.always(() => Promise.all(speakers.map(({ system }) => system.stop())))
const lastError = (speaker: Speaker): string => speaker.session("router")?.lastError ?? ""

const password = "correct horse"
const external = { asn: 64513, peerAsn: 64512 } as const

for (const [title, extra, settings] of [
  [
    "multihop with TTL security and a password",
    `multihop 2; ttl security on; password "${password}";`,
    { ttlSecurityHops: 2, password },
  ],
  ["multihop", "multihop;", {}],
  ["TTL security on the router alone", "ttl security on;", {}],
] as const)
  test(`BIRD, ${title}: the session comes up`, async (t) => {
    const link = addLink()
    const bird = new Bird(link, { ...external, extra })
    await bird.start()
    const speaker = start()
    speaker.want(peer("router", link.theirs, settings))
    await speaker.reached("router", "established")
    await until(() => speaker.session("router")?.prefixesSent === 1, "routes written")
    t.is(speaker.session("router")?.state, "established")
    await speaker.system.stop()
    await bird.stop()
  })

for (const [title, extra, settings, hint] of [
  [
    "wrong password",
    `password "${password}";`,
    { password: "hunter2" },
    /the TCP MD5 password may be wrong or missing on this host or on the peer/,
  ],
  [
    "a password that the peer does not have",
    "",
    { password: "hunter2" },
    /the TCP MD5 password may be wrong or missing on this host or on the peer/,
  ],
  ["no password", `password "${password}";`, {}, /^failed to connect to [\d.]+ port 179: no answer .* within 2000 ms/],
] as const)
  test(`BIRD, ${title}: the session stays down with a reason, and comes up with the right settings`, async (t) => {
    const link = addLink()
    const bird = new Bird(link, { ...external, extra })
    await bird.start()
    const speaker = start()
    speaker.want(peer("router", link.theirs, settings))
    await until(
      () => hint.test(lastError(speaker)),
      () => `reason: ${lastError(speaker)}`,
      20_000,
    )
    t.not(speaker.session("router")?.state, "established")
    speaker.want(peer("router", link.theirs, extra === "" ? {} : { password }))
    await speaker.reached("router", "established")
    const output = JSON.stringify([speaker.lines, speaker.reports])
    t.false(output.includes("hunter2") || output.includes(password), "no password in logs and reports")
    await speaker.system.stop()
    await bird.stop()
  })

test("TTL security that only the speaker has: the session fails and reports the probable cause", async (t) => {
  const link = addLink()
  const bird = new Bird(link, external)
  await bird.start()
  const speaker = start()
  speaker.want(peer("router", link.theirs, { holdSeconds: 3, ttlSecurityHops: 1 }))
  await until(
    () => lastError(speaker).includes("sent no OPEN; TTL security may be enabled on only one side"),
    () => `reason: ${lastError(speaker)}`,
    30_000,
  )
  t.not(speaker.session("router")?.state, "established")
  speaker.want(peer("router", link.theirs))
  await speaker.reached("router", "established")
  await speaker.system.stop()
  await bird.stop()
})

test("a changed password restarts only that session", async (t) => {
  const [first, second] = [addLink(), addLink()]
  const birds = [new Bird(first, { ...external, extra: `password "one";` }), new Bird(second, external)] as const
  for (const bird of birds) await bird.start()
  const speaker = start()
  const other = peer("other", second.theirs)
  speaker.want(peer("router", first.theirs, { password: "one" }), other)
  await speaker.reached("router", "established")
  const since = (await speaker.reached("other", "established")).sinceMs
  await birds[0].stop()
  const changed = new Bird(first, { ...external, extra: `password "two";` })
  await changed.start()
  speaker.want(peer("router", first.theirs, { password: "two" }), other)
  await until(() => changed.count() === 1, "up with the new one")
  t.is((await speaker.reached("other", "established")).sinceMs, since)
  await speaker.system.stop()
  await changed.stop()
  await birds[1].stop()
})

test("password and TTL security work in a worker thread, as in the daemon", async (t) => {
  const link = addLink()
  const bird = new Bird(link, { ...external, extra: `password "${password}"; ttl security on;` })
  await bird.start()
  const speaker = startSpeaker({ thread: true })
  speaker.want(peer("router", link.theirs, { password, ttlSecurityHops: 1 }))
  await speaker.reached("router", "established")
  await until(() => bird.count() === 1, "route")
  t.true(await speaker.shutDown())
  await speaker.system.stop()
  await bird.stop()
})

test("the configured source address is used for the connection and as the next hop", async (t) => {
  const link = addLink()
  const source = `100.127.${process.pid & 255}.1`
  ip("addr", "add", `${source}/32`, "dev", link.device)
  ip("-n", link.namespace, "route", "add", `${source}/32`, "dev", "up0")
  const bird = new Bird({ ...link, ours: source }, { ...external, extra: "multihop 2;" })
  await bird.start()
  const speaker = start()
  speaker.want(peer("router", link.theirs, { sourceAddress: source }))
  await until(() => bird.count() === 1, "route")
  t.regex(bird.route("198.51.100.7/32"), new RegExp(`BGP\\.next_hop: ${source.replaceAll(".", "\\.")}\n`))
  speaker.want(peer("router", link.theirs, { sourceAddress: "192.0.2.77" }))
  await until(() => lastError(speaker).includes(`address "192.0.2.77" doesn't exist on this host`), "reason")
  await speaker.system.stop()
  await bird.stop()
})

test("a session bound to an interface works only on the right one, and a missing interface is reported", async (t) => {
  const link = addLink()
  const bird = new Bird(link, external)
  await bird.start()
  const speaker = start()
  speaker.want(peer("router", link.theirs, { interface: link.device }))
  await speaker.reached("router", "established")
  speaker.want(peer("router", link.theirs, { interface: "nosuch0" }))
  await until(() => lastError(speaker).includes(`network device "nosuch0" doesn't exist on this host`), "reason")
  speaker.want(peer("router", link.theirs, { vrf: "a-name-too-long-for-linux" }))
  await until(() => lastError(speaker).includes(`"a-name-too-long-for-linux" doesn't exist on this host`), "reason")
  t.not(speaker.session("router")?.state, "established")
  await speaker.system.stop()
  await bird.stop()
})

for (const [wanted, options, refusal] of [
  ["external", external, undefined],
  ["internal", { asn: 64512, peerAsn: 64512 }, undefined],
  ["external", { asn: 64512, peerAsn: 64512 }, "unexpected peer ASN 64512, want any ASN except the local one"],
  ["internal", external, "unexpected peer ASN 64513, want 64512 (the local ASN)"],
] as const satisfies readonly (readonly ["internal" | "external", BirdOptions, string | undefined])[])
  test(`peer ASN ${wanted}, and BIRD in AS ${options.asn}`, async (t) => {
    const link = addLink()
    const bird = new Bird(link, options)
    await bird.start()
    const speaker = start()
    speaker.want(peer("router", link.theirs, { peerASN: wanted }))
    if (refusal === undefined) {
      await until(() => bird.count() === 1, "route")
      const internal = wanted === "internal"
      t.regex(bird.route("198.51.100.7/32"), internal ? /as_path: \n/ : /as_path: 64512\n/)
      t.regex(bird.route("198.51.100.7/32"), internal ? /local_pref: 250\n/ : /local_pref: 100\n/)
    } else {
      await until(
        () => lastError(speaker).includes(refusal),
        () => `reason: ${lastError(speaker)}`,
        20_000,
      )
      t.pass()
    }
    await speaker.system.stop()
    await bird.stop()
  })

test("a configured keepalive time of one second applies with a hold time of 90", async (t) => {
  const link = addLink()
  const bird = new Bird(link, external)
  await bird.start()
  const speaker = start()
  speaker.want(peer("router", link.theirs, { keepaliveSeconds: 1 }))
  await speaker.reached("router", "established")
  const beats = (): number => speaker.session("router")?.messages?.sent.keepalives ?? 0
  await until(() => beats() >= 5, "KEEPALIVEs", 15_000)
  t.is(speaker.session("router")?.state, "established")
  await speaker.system.stop()
  await bird.stop()
})

test("a configured connect time gives a constant retry interval without backoff", async (t) => {
  const link = addLink()
  const speaker = start()
  const beganMs = performance.now()
  speaker.want(peer("router", link.theirs, { connectSeconds: 1 }))
  const tries = (): number => speaker.lines.filter(({ message }) => message === "failed to connect to peer").length
  // The tests' backoff of 0.05, 0.1 … 0.5 s would give three times as many attempts, and MetalLB's would give fewer.
  await until(() => tries() >= 6, "six tries")
  const tookMs = performance.now() - beganMs
  t.true(tookMs > 3_000, `${tookMs} ms`)
  await speaker.system.stop()
})

test("an unnumbered router is discovered by its Router Advertisement and receives IPv4 and IPv6 routes", async (t) => {
  const link = addLink({ ipv4: false })
  const { device } = link
  // BIRD accepts only the two addresses below, so remove those that the kernel generates once the link is up.
  for (const [name = "", ...where] of [[device], ["up0", "-n", link.namespace]]) {
    await until(() => ip(...where, "addr", "show", "dev", name).includes("fe80:"))
    ip(...where, "addr", "flush", "dev", name, "scope", "link")
  }
  ip("addr", "add", "fe80::1/64", "dev", device, "nodad")
  ip("-n", link.namespace, "addr", "add", "fe80::2/64", "dev", "up0", "nodad")

  const speaker = start()
  const unnumbered = peer("router", device, { interface: device, families: ["ipv4", "ipv6"], routerId: "10.9.8.7" })
  speaker.want({
    ...unnumbered,
    routes: [{ localPref: 0, communities: [], prefixes: ["198.51.100.7/32", "2001:db8:7::1/128"] }],
  })
  const noRouterError = `no Router Advertisement was received on interface "${device}"`
  await until(
    () => lastError(speaker).includes(noRouterError),
    () => `no router yet: ${lastError(speaker)}`,
    10_000,
  )

  const bird = new Bird(
    { ...link, ours6: "fe80::1", theirs6: "fe80::2" },
    {
      ...external,
      over: "ipv6",
      families: ["ipv4", "ipv6"],
      extra: `interface "up0";`,
      channel: "extended next hop on;",
      extraProtocols: `protocol radv { interface "up0" { min ra interval 3; max ra interval 4; }; }`,
    },
  )
  await bird.start()
  await speaker.reached("router", "established")
  await until(() => bird.route("198.51.100.7/32") !== "" && bird.route("2001:db8:7::1/128") !== "", "routes")
  t.is(speaker.session("router")?.address, device)

  await speaker.system.stop()
  await bird.stop()
})

const withVrf = requires(birdRouter, vrfDevices).serial

withVrf("a peer in a VRF is reachable only through that VRF", async (t) => {
  const link = addLink()
  const vrf = `tv${process.pid}`
  ip("link", "add", vrf, "type", "vrf", "table", "1234")
  try {
    ip("link", "set", vrf, "up")
    ip("link", "set", link.device, "master", vrf)
    const bird = new Bird(link, { ...external, extra: `password "${password}";` })
    await bird.start()
    const speaker = start()
    speaker.want(peer("router", link.theirs, { vrf, password }))
    await until(() => bird.count() === 1, "route")
    speaker.want(peer("router", link.theirs, { password }))
    await until(() => lastError(speaker).startsWith("failed to connect"), "not outside of it")
    t.pass()
    await speaker.system.stop()
    await bird.stop()
  } finally {
    ip("link", "del", vrf)
  }
})

test("a router that stops reading loses its session, although the waiting routes fit into the send buffer", async (t) => {
  const router = await startFakePeer()
  t.teardown(() => router.close())
  // The kernel's eight minutes pass in a second.
  const connectTcp: SocketApi["connectTcp"] = (to, on) =>
    (network as SocketApi).connectTcp({ ...to, userTimeoutMs: (to.userTimeoutMs ?? 0) / 480 }, on)
  const speaker = startSpeaker({ parts: { network: { ...network, connectTcp } } })
  speakers.push(speaker)
  const wanted = peer("router", "127.0.0.1", { port: router.port })
  speaker.want(wanted)
  await until(() => router.routes().length === 1, "the first route")
  router.connections[0]?.socket.pause()
  // 500 kB, which is more than the router's receive buffer holds.
  const communities = Array.from({ length: 250 }, (_, i) => `65000:${i}`)
  const many = Array.from({ length: 500 }, (_, i) => ({
    localPref: 0,
    med: i,
    communities,
    prefixes: [`10.0.${i >> 8}.${i & 255}/32`],
  }))
  speaker.want({ ...wanted, routes: many })
  await until(() => lastError(speaker) !== "", "the end of the session")
  t.is(lastError(speaker), "connection lost: the peer has not read any data for 8 minutes (Send Hold Timer Expired)")
})
