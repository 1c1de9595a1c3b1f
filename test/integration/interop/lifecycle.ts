import { agreed, arrives, established, lacksIn, type Outcome, works } from "./checks.ts"
import type { Feature } from "./features.ts"
import { inside } from "./network.ts"
import { prefixesOf, routesOf } from "./variants.ts"
import { pathOf, type Session, type Testbed } from "./testbed.ts"

/** Session lifecycle features. They run in order, and those that end a session come last. */

async function once(session: Session): Promise<Outcome> {
  await arrives(session, "ipv4", () => true)
  await established(session)
  const { ups } = session.report() ?? {}
  if (ups !== 1) throw new Error(`came up ${ups} times`)
  return works
}

const dialled: readonly Feature[] = [
  {
    title: "the router also tries to connect, but the node does not listen",
    source: "",
    variant: "dials",
    check: once,
  },
  {
    title: "passive: only the router connects",
    source: "RFC 4271 §8.1.1",
    variant: "passive",
    check: (session) => arrives(session, "ipv4", () => true),
  },
  {
    title: "passive, with TCP MD5",
    source: "RFC 2385",
    variant: "passiveMd5",
    check: (session) => arrives(session, "ipv4", () => true),
  },
  {
    title: "both sides connect, and one connection is kept",
    source: "RFC 4271 §6.8",
    variant: "collision",
    check: (session) => arrives(session, "ipv4", () => true),
  },
]

/** Advertises the same prefix over two sessions, as two nodes would. */
async function multipath({ router, neighbor, internal, want }: Session, testbed: Testbed): Promise<Outcome> {
  const prefix = `10.201.${internal ? 1 : 0}.9/32`
  const other = testbed.session(router.name, "second", internal)
  if (typeof other === "string") throw new Error(other)
  const group = { localPref: 100, communities: [], prefixes: [prefix] }
  want(group)
  other.want(group)
  await other.until("both sent it", () => other.report()?.prefixesSent === 1)
  await other.until("a route", () => router.route(prefix) !== undefined)
  if (router.name === "GoBGP") return { lacks: "peer has no forwarding table: it puts no routes into the kernel" }
  if (router.name === "OpenBGPD") return { lacks: "peer has no ECMP: it puts only the best route into the kernel" }
  const hops = (): string[] =>
    [...inside(router.site, "ip", "route", "show", prefix).matchAll(/via (\S+)/g)].map(([, hop = ""]) => hop).sort()
  const expected = [neighbor.ourAddress, other.neighbor.ourAddress].sort().join()
  await other.until("two next hops in the kernel", () => hops().join() === expected)
  other.want()
  await other.until("one is left", () => hops().join() === neighbor.ourAddress)
  return works
}

async function bfd(session: Session, { bfdMonitor }: Testbed): Promise<Outcome> {
  const { router, neighbor } = session
  await arrives(session, "ipv4", () => true)
  const path = (): string | undefined => bfdMonitor?.session(pathOf(session))?.state
  await session.until("up on our side", () => path() === "up")
  await session.until("up on the router's", () => router.bfdUp?.(neighbor) === true)
  const downs = session.report()?.downs ?? 0
  // Drop only the router's packets to the speaker. Without BFD, detection would take 90 seconds.
  const on = [neighbor.ourAddress, "dev", router.site.devices.both.theirs]
  inside(router.site, "ip", "neigh", "replace", ...on, "lladdr", "02:00:00:00:00:99", "nud", "permanent")
  await session.until("BGP is down for it", () => (session.report()?.downs ?? 0) > downs, 20_000)
  inside(router.site, "ip", "neigh", "del", ...on)
  await session.until("both up again", () => path() === "up" && session.report()?.state === "established")
  return works
}

/** Checks that the smaller hold time applies, and that the session with a silent router expires and recovers. */
async function hold(session: Session, testbed: Testbed): Promise<Outcome> {
  await agreed(session, ({ holdSeconds, keepaliveSeconds }) => holdSeconds === 3 && keepaliveSeconds === 1)
  const { router } = session
  const expired = (one: Session): boolean =>
    one.report()?.lastError === "no message from the peer within the hold time; sent NOTIFICATION Hold Timer Expired"
  await testbed.once(`silence of ${router.name}`, async () => {
    const both = testbed.all("hold").filter((one) => one.router === router)
    // A session that is not up yet has no short hold time that could expire.
    await session.until("both up", () => both.every((one) => one.report()?.state === "established"))
    router.signal("SIGSTOP")
    try {
      await session.until("given up", () => both.every(expired), 15_000)
    } finally {
      router.signal("SIGCONT")
    }
  })
  await established(session)
  return works
}

/** Cuts the node off. The restart time outlasts the wait, so a route that goes was not kept. */
async function deadNode(session: Session): Promise<Outcome> {
  const { router, neighbor } = session
  const [prefix] = prefixesOf(neighbor).stay
  await agreed(session, ({ restart }) => restart?.notifications === false)
  await arrives(session, "ipv4", () => true)
  const rule = `ip saddr ${neighbor.ourAddress} drop`
  inside(router.site, "/usr/sbin/nft", `table ip dead { chain input { type filter hook input priority 0; ${rule}; }; }`)
  if (router.name === "GoBGP") {
    await session.until("given up", () => /BGP state = (IDLE|ACTIVE)/.test(router.describe(neighbor)))
    if (session.route(prefix) !== undefined) return { lacks: "peer keeps them for two minutes" }
  }
  await session.until("gone", () => session.route(prefix) === undefined)
  return works
}

async function peerShutdownMessage(session: Session): Promise<Outcome> {
  await arrives(session, "ipv4", () => true)
  session.router.disable(session.neighbor, "closed for the night")
  const expected = 'Cease/Administrative Shutdown ("closed for the night")'
  await session.until("the peer's shutdown message", () => {
    const { lastNotification } = session.report() ?? {}
    return lastNotification?.direction === "received" && lastNotification.text === expected
  })
  return works
}

/** Kills the BGP thread, and checks that routes withdrawn meanwhile are removed after its restart. */
async function restart(session: Session, testbed: Testbed): Promise<Outcome> {
  await established(session)
  const lack = lacksIn(session, 64, "graceful restart")
  if (lack !== undefined) return lack
  const { stay, go } = prefixesOf(session.neighbor)
  await testbed.once("restart", async () => {
    const sessions = testbed.all("restart")
    for (const one of sessions) {
      await agreed(one, ({ gracefulRestart }) => gracefulRestart)
      await one.until("all routes", () => [...stay, ...go].length === one.report()?.prefixesSent)
      const its = prefixesOf(one.neighbor)
      await one.until("all there", () => [...its.stay, ...its.go].every((prefix) => one.route(prefix) !== undefined))
    }
    if (!(await testbed.speakers.restart.system.kill("/speaker/bgp"))) throw new Error("no actor to kill")
    for (const one of sessions) one.want(routesOf(one.neighbor).stay)
  })
  let missing = 0
  await session.until("withdrawn after End-of-RIB", () => {
    missing += stay.filter((prefix) => session.route(prefix) === undefined).length
    return go.every((prefix) => session.route(prefix) === undefined)
  })
  if (missing > 0) throw new Error(`a route was away ${missing} times`)
  await session.until("back", () => session.report()?.prefixesSent === 2)
  return works
}

const gracefulShutdown = "65535:0"

/** Checks that routes are deprioritized before shutdown, by community or by local preference. */
async function gracefulShutdownRoutes(session: Session, testbed: Testbed): Promise<Outcome> {
  const [prefix] = prefixesOf(session.neighbor).stay
  await testbed.once("shutdown", async () => void testbed.speakers.main.shutDown())
  await session.until("last choice", () => {
    const { communities = [], localPref } = session.route(prefix) ?? {}
    return communities.includes(gracefulShutdown) && (!session.internal || localPref === 0)
  })
  await session.until("gone", () => session.route(prefix) === undefined)
  return works
}

async function ownShutdownMessage(session: Session): Promise<Outcome> {
  const { router, neighbor } = session
  if (router.name === "GoBGP") return { lacks: "peer has no command that shows the text message" }
  await session.until("the speaker's shutdown message", () =>
    router.describe(neighbor).includes("speaker is shutting down"),
  )
  return works
}

/** Removing the BGPPeer withdraws the routes at once, despite graceful restart. */
async function hardReset(session: Session, testbed: Testbed): Promise<Outcome> {
  const { notifications } = session.report()?.negotiated?.restart ?? {}
  await testbed.once("end", async () => testbed.speakers.restart.want())
  const { stay } = prefixesOf(session.neighbor)
  await session.until("gone", () => stay.every((prefix) => session.route(prefix) === undefined), 15_000)
  return notifications === true
    ? works
    : { lacks: "peer lacks RFC 8538, and drops the routes whenever the speaker ends the session with a NOTIFICATION" }
}

export const lifecycleFeatures: readonly Feature[] = [
  ...dialled,
  { title: "equal routes of two nodes, both used (ECMP)", source: "", variant: "first", check: multipath },
  { title: "BFD: a path that is lost ends the session", source: "RFC 5880, RFC 9384", variant: "bfd", check: bfd },
  {
    title: "the session uses the lower hold time of the two sides",
    source: "RFC 4271 §6.5",
    variant: "hold",
    check: hold,
  },
  {
    title: "a short hold time drops a dead node's routes despite graceful restart",
    source: "",
    variant: "dead",
    check: deadNode,
  },
  {
    title: "the router ends the session with a text message",
    source: "RFC 8203",
    variant: "words",
    check: peerShutdownMessage,
  },
  {
    title: "graceful restart: routes survive a restart of the speaker",
    source: "RFC 4724",
    variant: "restart",
    check: restart,
  },
  {
    title: "a stopping speaker first makes the router prefer other nodes",
    source: "RFC 8326",
    variant: "plain",
    check: gracefulShutdownRoutes,
  },
  {
    title: "the speaker ends the session with a text message",
    source: "RFC 8203",
    variant: "plain",
    check: ownShutdownMessage,
  },
  {
    title: "deleting the BGPPeer removes its routes at once, even with graceful restart",
    source: "RFC 8538",
    variant: "restart",
    check: hardReset,
  },
]
