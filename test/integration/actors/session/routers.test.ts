import anyTest from "ava"
import { spawn } from "node:child_process"
import { fileURLToPath } from "node:url"
import type { DesiredBgpPeer, RouteGroup, BgpPeerSettings } from "../../../../actors/session/messages.ts"
import { birdRouter, gobgpRouter } from "../../../support/prerequisites.ts"
import { requires } from "../../../support/requires.ts"
import { addLink, Bird, cleanUp, GoBgp, type Link } from "../../../support/session/routers.ts"
import { startSpeaker } from "../../../support/session/system.ts"
import { until } from "../../../support/until.ts"

const test = requires(birdRouter, gobgpRouter).serial
anyTest.after.always(cleanUp)

const route = (prefix: string, localPref = 0, communities: string[] = []): RouteGroup => ({
  localPref,
  communities,
  prefixes: [prefix],
})
const peer = (
  title: string,
  link: Link,
  routes: RouteGroup[],
  settings: Partial<BgpPeerSettings> = {},
): DesiredBgpPeer => ({
  name: title,
  session: { myASN: 64512, peerASN: 64513, address: link.theirs, port: 179, holdSeconds: 90, ...settings },
  routes,
})

test("eBGP with BIRD carries next hop, AS path and communities, but no LOCAL_PREF", async (t) => {
  const bird = new Bird(addLink(), { asn: 4200000001, peerAsn: 4200000000 })
  await bird.start()
  const speaker = startSpeaker()
  const settings = { myASN: 4200000000, peerASN: 4200000001 }
  const routes = [route("198.51.100.7/32", 300, ["65000:1", "65535:65281"]), route("203.0.113.0/24")]
  speaker.want(peer("bird", bird.link, routes, settings))
  await until(() => bird.count() === 2, "both routes")
  const shown = bird.route("198.51.100.7/32")
  t.regex(shown, /BGP\.origin: IGP/)
  t.regex(shown, /BGP\.as_path: 4200000000\n/)
  t.regex(shown, new RegExp(`BGP\\.next_hop: ${bird.link.ours.replaceAll(".", "\\.")}\n`))
  t.regex(shown, /BGP\.community: \(65000,1\) \(65535,65281\)\n/)
  t.regex(shown, /BGP\.local_pref: 100\n/, "BIRD's own default, because LOCAL_PREF is not sent")
  t.notRegex(bird.route("203.0.113.0/24"), /community/)

  speaker.want(peer("bird", bird.link, [route("203.0.113.0/24", 0, ["65000:9"])], settings))
  await until(() => bird.count() === 1 && bird.route("203.0.113.0/24").includes("(65000,9)"), "withdrawn and changed")
  t.is(bird.route("198.51.100.7/32"), "")
  t.true(await speaker.shutDown())
  await until(() => bird.query("show", "protocols", "all", "speaker").includes("speaker is shutting down"), "goodbye")
  t.is(bird.count(), 0)
  await speaker.system.stop()
  await bird.stop()
})

test("iBGP with BIRD on a custom port carries LOCAL_PREF, an empty AS path and the configured router ID", async (t) => {
  const bird = new Bird(addLink(), { asn: 64512, peerAsn: 64512, port: 1790 })
  await bird.start()
  const speaker = startSpeaker()
  t.teardown(() => speaker.system.stop())
  const settings = { peerASN: 64512, port: 1790, routerId: "10.9.8.7" }
  const lastResort = route("192.0.2.0/24", 0, ["65535:0"])
  speaker.want(peer("bird", bird.link, [route("198.51.100.0/24", 250), route("203.0.113.0/24"), lastResort], settings))
  await until(() => bird.count() === 3, "all routes")
  t.regex(bird.route("198.51.100.0/24"), /BGP\.local_pref: 250\n/)
  t.regex(bird.route("192.0.2.0/24"), /BGP\.local_pref: 0\n/, "a last resort ranks below any localPref")
  t.regex(bird.route("203.0.113.0/24"), /BGP\.local_pref: 100\n/)
  t.regex(bird.route("203.0.113.0/24"), /BGP\.as_path: \n/)
  t.regex(bird.query("show", "protocols", "all", "speaker"), /Neighbor ID:\s+10\.9\.8\.7/)
  await bird.stop()
})

test("after a BIRD restart, the session reconnects and sends all routes", async (t) => {
  const bird = new Bird(addLink(), { asn: 64513, peerAsn: 64512 })
  await bird.start()
  const speaker = startSpeaker()
  const routes = [route("198.51.100.7/32"), route("198.51.100.8/32")]
  speaker.want(peer("bird", bird.link, routes))
  await until(() => bird.count() === 2, "routes")
  await speaker.reached("bird", "established")
  await bird.stop()
  await until(() => speaker.session("bird")?.prefixesSent === 0, "down")
  speaker.want(peer("bird", bird.link, [...routes, route("198.51.100.9/32")]))
  await bird.start()
  await until(() => bird.count() === 3, "routes again, the one added meanwhile too")
  t.is((await speaker.reached("bird", "established")).prefixesSent, 3)
  await speaker.system.stop()
  await bird.stop()
})

test("the session recovers after BIRD is killed and restarted", async (t) => {
  const bird = new Bird(addLink(), { asn: 64513, peerAsn: 64512 })
  await bird.start()
  const speaker = startSpeaker()
  speaker.want(peer("bird", bird.link, [route("198.51.100.7/32")]))
  await until(() => bird.count() === 1, "route")
  await bird.stop("SIGKILL")
  await bird.start()
  await until(() => bird.count() === 1, "route again")
  await until(() => speaker.session("bird")?.lastError !== undefined, "why it went down")
  t.regex(speaker.session("bird")?.lastError ?? "", /connect|connection/)
  await speaker.system.stop()
  await bird.stop()
})

test("a killed session actor reconnects, and another session keeps its routes and uptime", async (t) => {
  const first = new Bird(addLink(), { asn: 64513, peerAsn: 64512 })
  const second = new GoBgp(addLink(), { asn: 64513, peerAsn: 64512 })
  await Promise.all([first.start(), second.start()])
  const speaker = startSpeaker()
  const routes = [route("198.51.100.7/32")]
  speaker.want(peer("first", first.link, routes), peer("second", second.link, routes))
  const other = await speaker.reached("second", "established")
  await until(() => first.count() === 1, "route")
  await until(() => second.query("global", "rib").includes("198.51.100.7/32"), "the other route")
  // A report within 100 ms of the previous one is delayed, and a newer error could then replace the crash reason.
  const quietMs = performance.now() + 300
  await until(() => performance.now() > quietMs, "time")
  t.true(await speaker.system.kill("/speaker/bgp/first"))
  const reason = "the BGP session was restarted after an internal error: killed"
  await until(
    () =>
      speaker.reports.some(({ sessions }) =>
        sessions.some(({ name, lastError }) => name === "first" && lastError === reason),
      ),
    "the crash in a report",
  )
  await until(() => first.count() === 1, "route again")
  await speaker.reached("first", "established")
  t.is(speaker.session("second")?.sinceMs, other.sinceMs)
  t.regex(second.query("global", "rib"), /198\.51\.100\.7\/32/)
  await speaker.system.stop()
  await Promise.all([first.stop(), second.stop()])
})

test("a paused BIRD causes Hold Timer Expired after the negotiated 3 s, and the session recovers when it resumes", async (t) => {
  const bird = new Bird(addLink(), { asn: 64513, peerAsn: 64512, holdSeconds: 3 })
  await bird.start()
  const speaker = startSpeaker()
  speaker.want(peer("bird", bird.link, [route("198.51.100.7/32")]))
  await until(() => bird.count() === 1, "route")
  // Wait longer than the hold time, to show that keepalives keep the session up.
  const upMs = performance.now()
  await until(() => performance.now() - upMs > 4_000, "time")
  t.is(speaker.session("bird")?.lastError, undefined)
  bird.signal("SIGSTOP")
  const stoppedMs = performance.now()
  await until(() => speaker.session("bird")?.state !== "established", "down")
  const tookMs = performance.now() - stoppedMs
  t.true(tookMs > 1_500 && tookMs < 6_000, `${tookMs} ms`)
  t.is(
    speaker.session("bird")?.lastError,
    "no message from the peer within the hold time; sent NOTIFICATION Hold Timer Expired",
  )
  bird.signal("SIGCONT")
  await speaker.reached("bird", "established")
  await until(() => bird.count() === 1, "route again")
  await speaker.system.stop()
  await bird.stop()
})

test("a paused speaker expires BIRD's hold timer, and reconnects when it resumes", async (t) => {
  const bird = new Bird(addLink(), { asn: 64513, peerAsn: 64512, holdSeconds: 3 })
  await bird.start()
  const program = fileURLToPath(new URL("speaker-program.ts", import.meta.url))
  const peers = [peer("bird", bird.link, [route("198.51.100.7/32")])]
  const speaker = spawn(process.execPath, [program, JSON.stringify(peers)], { stdio: "inherit" })
  try {
    await until(() => bird.count() === 1, "route")
    speaker.kill("SIGSTOP")
    await until(() => bird.count() === 0, "withdrawn")
    t.regex(bird.query("show", "protocols", "all", "speaker"), /Last error:\s+BGP Error: Hold timer expired/)
    speaker.kill("SIGCONT")
    await until(() => bird.count() === 1, "route again")
  } finally {
    speaker.kill("SIGKILL")
  }
  await bird.stop()
})

test("a wrong ASN in the local configuration is reported with the reason", async (t) => {
  const bird = new Bird(addLink(), { asn: 64513, peerAsn: 64512 })
  await bird.start()
  const speaker = startSpeaker()
  speaker.want(peer("bird", bird.link, [], { peerASN: 64999 }))
  await until(() => speaker.session("bird")?.lastError?.includes("64999") === true, "reason")
  t.true(
    speaker
      .session("bird")
      ?.lastError?.endsWith("unexpected peer ASN 64513, want 64999; sent NOTIFICATION OPEN Message Error/Bad Peer AS"),
  )
  await until(
    () => /Received: Bad peer AS/.test(bird.query("show", "protocols", "all", "speaker")),
    "BIRD has received it",
  )
  await speaker.system.stop()
  await bird.stop()
})

test("a wrong ASN in BIRD's configuration is reported with its NOTIFICATION", async (t) => {
  const bird = new Bird(addLink(), { asn: 64513, peerAsn: 64999 })
  await bird.start()
  const speaker = startSpeaker()
  speaker.want(peer("bird", bird.link, []))
  await until(() => speaker.session("bird")?.lastError?.includes("NOTIFICATION") === true, "reason")
  t.true(speaker.session("bird")?.lastError?.endsWith("peer sent NOTIFICATION OPEN Message Error/Bad Peer AS"))
  // BIRD now refuses connections for a while. That must not overwrite the original error.
  await until(() => (speaker.session("bird")?.lastError ?? "").includes("; before that: "), "more tries")
  t.true(speaker.session("bird")?.lastError?.endsWith("peer sent NOTIFICATION OPEN Message Error/Bad Peer AS"))
  t.true(speaker.lines.some(({ message }) => message === "peer sent notification, closing session"))
  await speaker.system.stop()
  await bird.stop()
})

test("exceeding BIRD's prefix limit is reported as Cease/Maximum Number of Prefixes Reached", async (t) => {
  const bird = new Bird(addLink(), { asn: 64513, peerAsn: 64512, channel: "import limit 2 action disable;" })
  await bird.start()
  const speaker = startSpeaker()
  const routes = [route("198.51.100.7/32"), route("198.51.100.8/32"), route("198.51.100.9/32")]
  speaker.want(peer("bird", bird.link, routes))
  await until(() => speaker.session("bird")?.lastError?.includes("NOTIFICATION") === true, "reason")
  t.regex(speaker.session("bird")?.lastError ?? "", /Cease\/Maximum Number of Prefixes Reached/)
  await speaker.system.stop()
  await bird.stop()
})

test("a changed hold time restarts the session, which sends its routes again", async (t) => {
  const bird = new Bird(addLink(), { asn: 64513, peerAsn: 64512 })
  await bird.start()
  const speaker = startSpeaker()
  const routes = [route("198.51.100.7/32")]
  speaker.want(peer("bird", bird.link, routes))
  await until(() => bird.count() === 1, "route")
  speaker.want(peer("bird", bird.link, routes, { holdSeconds: 30 }))
  await until(() => /Hold timer:\s+[\d.]+\/30/.test(bird.query("show", "protocols", "all", "speaker")), "new hold time")
  await until(() => bird.count() === 1, "route again")
  t.pass()
  await speaker.system.stop()
  await bird.stop()
})

test("after a GoBGP restart, the session reconnects and sends all routes", async (t) => {
  const gobgp = new GoBgp(addLink(), { asn: 64513, peerAsn: 64512 })
  await gobgp.start()
  const speaker = startSpeaker()
  speaker.want(peer("gobgp", gobgp.link, [route("198.51.100.7/32")]))
  const there = (): boolean => gobgp.query("global", "rib").includes("198.51.100.7/32")
  await until(there, "route")
  await speaker.reached("gobgp", "established")
  await gobgp.stop()
  await until(() => speaker.session("gobgp")?.prefixesSent === 0, "down")
  await gobgp.start()
  await until(there, "route again")
  t.pass()
  await speaker.system.stop()
  await gobgp.stop()
})

test("all of 10,000 routes arrive, and half of them are withdrawn", async (t) => {
  const bird = new Bird(addLink(), { asn: 64513, peerAsn: 64512 })
  await bird.start()
  const speaker = startSpeaker()
  const routes = Array.from({ length: 10_000 }, (_, i) => route(`10.1.${i >> 8}.${i & 255}/32`, 0, [`65000:${i % 4}`]))
  speaker.want(peer("bird", bird.link, routes))
  await until(() => bird.count() === 10_000, "all")
  // Four sets of attributes of 2500 prefixes each, four UPDATEs a set, and End-of-RIB.
  await until(
    () => speaker.session("bird")?.updatesSent === 17,
    () => `report: ${String(speaker.session("bird")?.updatesSent)}`,
    5_000,
  )
  speaker.want(peer("bird", bird.link, routes.slice(0, 5_000)))
  await until(() => bird.count() === 5_000, "half")
  t.is(bird.route("10.1.39.15/32"), "")
  await speaker.system.stop()
  await bird.stop()
})
