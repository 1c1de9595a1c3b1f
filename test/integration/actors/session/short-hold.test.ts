// The short hold time with real routers: what it gains, and which disturbances it must survive.
import anyTest, { type ExecutionContext } from "ava"
import { execFileSync, spawn } from "node:child_process"
import fs from "node:fs"
import os from "node:os"
import { setTimeout as sleep } from "node:timers/promises"
import { fileURLToPath } from "node:url"
import { bgpWatchdog } from "../../../../actors/speaker.ts"
import type { DesiredBgpPeer } from "../../../../actors/session/messages.ts"
import { expectCrashes } from "../../../support/crashes.ts"
import { limitCpu } from "../../../support/limit-cpu.ts"
import { birdRouter, frrRouter } from "../../../support/prerequisites.ts"
import { isNightly, requires } from "../../../support/requires.ts"
import { network } from "../../../support/session/network.ts"
import { addLink, Bird, cleanUp, Frr, type Link } from "../../../support/session/routers.ts"
import { startSpeaker } from "../../../support/session/system.ts"
import { until } from "../../../support/until.ts"

anyTest.after.always(cleanUp)
expectCrashes(/^the worker thread /)

const live = requires(birdRouter, frrRouter, "/usr/sbin/nft").serial
const prefix = "198.51.100.7/32"
const asns = { asn: 64513, peerAsn: 64512 }

const buildPeer = ({ theirs }: Link, more: Partial<DesiredBgpPeer> = {}): DesiredBgpPeer => ({
  name: "router",
  session: {
    myASN: 64512,
    peerASN: 64513,
    address: theirs,
    port: 179,
    holdSeconds: 90,
    hasDefaultTimers: true,
    gracefulRestart: { seconds: 120 },
  },
  routes: [{ localPref: 100, communities: [], prefixes: [prefix] }],
  prefersShortHold: true,
  ...more,
})

async function startRouter(t: ExecutionContext, name: string, extra = "", holdSeconds = 9) {
  const link = addLink()
  const router = name === "FRR" ? new Frr(link, { ...asns, extra }) : new Bird(link, { ...asns, holdSeconds, extra })
  await router.start()
  t.teardown(() => router.stop())
  const hasRoute = () => router.route(prefix) !== ""
  /** Returns false if the router lacks the route at any of its polls during this time. */
  async function keepsRoute(ms: number): Promise<boolean> {
    for (let polls = ms / 200; polls > 0; polls--, await sleep(200)) if (!hasRoute()) return false
    return true
  }
  return { link, router, hasRoute, keepsRoute }
}

function connect(t: ExecutionContext, peer: DesiredBgpPeer, options?: Parameters<typeof startSpeaker>[0]) {
  const speaker = startSpeaker({ parts: { network }, ...options })
  t.teardown(() => speaker.system.stop())
  speaker.want(peer)
  return speaker
}

/** Drops all of the router's packets, until the result is called. */
function cut({ namespace }: Link): () => void {
  const nft = (text: string) => void execFileSync("ip", ["netns", "exec", namespace, "/usr/sbin/nft", text])
  const chains = ["input", "output"].map((hook) => `chain ${hook} { type filter hook ${hook} priority 0; drop; };`)
  nft(`table ip cut { ${chains.join(" ")} }`)
  return () => nft("delete table ip cut")
}

live(
  "FRR with a minimum refuses one OPEN of each speaker, and keeps the route of the last one meanwhile",
  async (t) => {
    const { link, hasRoute, keepsRoute } = await startRouter(t, "FRR", "bgp minimum-holdtime 30")
    const refused = {
      negotiated: { holdSeconds: 90, holdCause: "refused", restart: { notifications: true } },
      messages: { received: { notifications: 1 } },
    }
    const first = connect(t, buildPeer(link))
    t.like(await first.reached("router", "established"), refused)
    await until(hasRoute, "the route")
    await first.system.stop()
    const next = connect(t, buildPeer(link))
    t.true(await keepsRoute(3_000))
    t.like(await next.reached("router", "established"), { negotiated: refused.negotiated })
  },
)

live("BIRD is offered 90 s, also if it sends its host name, and may choose less", async (t) => {
  for (const [extra, theirs, holdSeconds, holdCause] of [
    ["", 240, 90, "unforgiving"],
    ["advertise hostname on;", 180, 90, "unforgiving"],
    ["", 9, 9, "router"],
  ] as const) {
    const { link } = await startRouter(t, "BIRD", extra, theirs)
    const report = await connect(t, buildPeer(link)).reached("router", "established")
    t.like(report, { negotiated: { holdSeconds, holdCause, keepaliveSeconds: 1 } })
    t.is(
      report.received?.some(({ code }) => code === 73),
      extra !== "",
    )
  }
})

live("the speaker notices that a cut-off router has given up, and returns after the repair", async (t) => {
  const { link, hasRoute } = await startRouter(t, "BIRD", "", 3)
  const speaker = connect(t, buildPeer(link), { config: {} })
  await until(hasRoute, "the route")
  const repair = cut(link)
  await until(() => speaker.session("router")?.downs === 1, "the end of the session")
  t.regex(JSON.stringify(speaker.lines), /the peer has acknowledged nothing for the hold time of 3 s/)
  await until(() => /within 1000 ms/.test(speaker.session("router")?.lastError ?? ""), "a quick attempt")
  repair()
  await until(() => speaker.session("router")?.ups === 2 && hasRoute(), "the route's return")
})

live("a frozen router keeps its session when its window closes, but a node's own firewall ends it", async (t) => {
  const { link, router, hasRoute } = await startRouter(t, "BIRD", "", 3)
  const peer = buildPeer(link)
  const speaker = connect(t, peer)
  await until(hasRoute, "the route")
  router.signal("SIGSTOP")
  t.teardown(() => router.signal("SIGCONT"))
  // 500 kB, which is more than the router's receive buffer holds.
  const communities = Array.from({ length: 250 }, (_, i) => `65000:${i}`)
  const routes = Array.from({ length: 500 }, (_, med) => ({
    localPref: 0,
    med,
    communities,
    prefixes: [`10.0.${med >> 8}.${med & 255}/32`],
  }))
  speaker.want({ ...peer, routes })
  const countKeepalives = () => speaker.session("router")?.messages?.sent.keepalives ?? 0
  const before = countKeepalives()
  await until(() => countKeepalives() >= before + 5, "more than the hold time")
  t.like(speaker.session("router"), { state: "established", downs: 0 })

  const second = await startRouter(t, "BIRD", "", 3)
  const blocked = connect(t, buildPeer(second.link))
  await blocked.reached("router", "established")
  const table = `ip block${process.pid}`
  const chains = Object.entries({ output: "daddr", input: "saddr" }).map(
    ([hook, field]) =>
      `chain ${hook} { type filter hook ${hook} priority 0; ip ${field} ${second.link.theirs} drop; };`,
  )
  execFileSync("/usr/sbin/nft", [`table ${table} { ${chains.join(" ")} }`])
  t.teardown(() => void execFileSync("/usr/sbin/nft", [`delete table ${table}`]))
  await until(() => JSON.stringify(blocked.lines).includes("acknowledged nothing"), "the end of the session")
})

live("a new node or BFDProfile restarts no session, and counts from the next OPEN", async (t) => {
  const { link, hasRoute } = await startRouter(t, "FRR")
  const { prefersShortHold: _, ...alone } = buildPeer(link)
  const speaker = connect(t, alone)
  await speaker.reached("router", "established")
  await until(hasRoute, "the route")
  speaker.want(buildPeer(link, { routes: [] }))
  await until(() => !hasRoute(), "the withdrawal")
  t.like(speaker.session("router"), {
    ups: 1,
    downs: 0,
    negotiated: { holdSeconds: 90, restart: { notifications: true } },
  })
  execFileSync("ip", ["netns", "exec", link.namespace, "ss", "--kill", "--tcp", "dst", link.ours])
  await until(() => speaker.session("router")?.ups === 2, "the next session")
  t.like(speaker.session("router"), {
    negotiated: { holdSeconds: 9, keepaliveSeconds: 1, restart: { notifications: false } },
  })
})

for (const name of isNightly ? ["BIRD", "FRR"] : []) {
  live(`${name} drops a silent node's route despite graceful restart, but not in a fault of 4 s`, async (t) => {
    const { link, hasRoute, keepsRoute } = await startRouter(t, name)
    const speaker = connect(t, buildPeer(link))
    await until(hasRoute, "the route")
    const repair = cut(link)
    await sleep(4_000)
    repair()
    t.true(await keepsRoute(8_000))
    t.is(speaker.session("router")?.downs, 0)
    cut(link)
    // With the usual hold time, or with the Notification bit, this takes 90 s or more.
    await until(() => !hasRoute(), "the end of the route", 30_000)
  })

  live(`${name} keeps the route when the node's password changes, also without the Notification bit`, async (t) => {
    const { link, hasRoute, keepsRoute } = await startRouter(t, name)
    const peer = buildPeer(link)
    const speaker = connect(t, peer)
    await until(hasRoute, "the route")
    t.like(await speaker.reached("router", "established"), { negotiated: { restart: { notifications: false } } })
    speaker.want({ ...peer, session: { ...peer.session, password: "only-here" } })
    t.true(await keepsRoute(10_000))
    t.not(speaker.session("router")?.state, "established")
  })

  live(`${name} is frozen for 20 s, and this side keeps the session`, async (t) => {
    const { link, router, hasRoute } = await startRouter(t, name)
    const speaker = connect(t, buildPeer(link))
    await until(hasRoute, "the route")
    router.signal("SIGSTOP")
    await sleep(20_000)
    const frozen = speaker.session("router")
    router.signal("SIGCONT")
    t.like(frozen, { state: "established", downs: 0, negotiated: { holdSeconds: 9 } })
    await sleep(5_000)
    t.like(speaker.session("router"), { state: "established", messages: { sent: { notifications: 0 } } })
    t.log(`the router has ended ${speaker.session("router")?.downs} sessions`)
  })

  live(`${name} keeps the route while the watchdog restarts a BGP thread that hangs`, async (t) => {
    const { link, hasRoute, keepsRoute } = await startRouter(t, name)
    const file = `${os.tmpdir()}/troupe-hang-${process.pid}`
    const url = new URL("hanging-thread.ts", import.meta.url).href
    const speaker = connect(t, buildPeer(link), { backend: { kind: "module", url, config: {} }, liveness: bgpWatchdog })
    await until(hasRoute, "the route")
    fs.writeFileSync(file, "")
    t.true(await keepsRoute(13_000))
    t.regex(JSON.stringify(speaker.lines), /did not respond/)
    t.like(speaker.session("router"), { state: "established", negotiated: { holdSeconds: 9 } })
  })

  live(`${name} keeps the route of a speaker with 5 % of a core`, async (t) => {
    const { link, router, hasRoute, keepsRoute } = await startRouter(t, name)
    const program = fileURLToPath(new URL("speaker-program.ts", import.meta.url))
    const child = spawn(process.execPath, [program, JSON.stringify([buildPeer(link)])], { stdio: "ignore" })
    t.teardown(() => void child.kill("SIGKILL"))
    await until(hasRoute, "the route")
    t.teardown(limitCpu(child.pid))
    t.true(await keepsRoute(20_000))
    t.regex(
      router instanceof Frr ? router.query("show bgp neighbors") : router.query("show", "protocols", "all"),
      /Hold time is 9\b|Hold timer: +[\d.]+\/9\b/,
    )
  })
}
