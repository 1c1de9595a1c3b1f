import anyTest, { type ExecutionContext } from "ava"
import { execFileSync, spawn, spawnSync, type ChildProcess } from "node:child_process"
import { once } from "node:events"
import { createInterface } from "node:readline"
import { fileURLToPath } from "node:url"
import type { BgpReport, DesiredBgpPeer, BgpSessionReport } from "../../../../actors/session/messages.ts"
import type { PeerImportSettings } from "../../../../config/snapshot.ts"
import { birdRouter, frrRouter, gobgpRouter } from "../../../support/prerequisites.ts"
import { requires } from "../../../support/requires.ts"
import { Bird, cleanUp, Frr, GoBgp, type Link } from "../../../support/session/routers.ts"
import type { LogLine } from "../../../support/session/system.ts"
import { until } from "../../../support/until.ts"
import { addNamespace } from "../../../support/add-namespace.ts"

/*
 *                    ┌── up1 ── router1 (BIRD) ──┐
 *  lo: 198.51.100.7  │                           ├── client  203.0.113.10
 *  node (speaker) ───┼── up2 ── router2 (BIRD) ──┘
 *                    └── mgmt ── no peer: the node's default route
 */

const test = requires(birdRouter, gobgpRouter).serial
const withFrr = requires(birdRouter, frrRouter).serial

const ip = (...args: string[]): string =>
  execFileSync("ip", args, { encoding: "utf8", stdio: ["ignore", "pipe", "pipe"] })
const space = (what: string): string => `troupe-test-${process.pid}-${what}`
const [node, one, two, client] = ["node", "r1", "r2", "client"].map(space) as [string, string, string, string]
const inside = (namespace: string, ...command: string[]): string =>
  execFileSync("ip", ["netns", "exec", namespace, ...command], {
    encoding: "utf8",
    stdio: ["ignore", "pipe", "ignore"],
  })

function join(a: string, nameA: string, b: string, nameB: string): void {
  ip("link", "add", nameA, "netns", a, "type", "veth", "peer", "name", nameB, "netns", b)
  for (const [namespace, device] of [
    [a, nameA],
    [b, nameB],
  ] as const)
    ip("-n", namespace, "link", "set", device, "up")
}
const address = (namespace: string, device: string, ...all: string[]): void => {
  for (const text of all)
    ip("-n", namespace, "addr", "add", text, "dev", device, ...(text.includes(":") ? ["nodad"] : []))
}

anyTest.before(() => {
  for (const namespace of [node, one, two, client]) {
    addNamespace(namespace)
    ip("-n", namespace, "link", "set", "lo", "up")
    inside(namespace, "sysctl", "-qw", "net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1")
    // Routing is asymmetric, so strict reverse path filtering would drop the requests.
    inside(namespace, "sysctl", "-qw", "net.ipv4.conf.all.rp_filter=0", "net.ipv4.conf.default.rp_filter=0")
  }
  join(node, "up1", one, "to-node")
  join(node, "up2", two, "to-node")
  join(node, "mgmt", client, "none")
  join(one, "lan", client, "lan1")
  join(two, "lan", client, "lan2")
  address(node, "lo", "198.51.100.7/32", "2001:db8:7::1/128")
  address(node, "up1", "100.64.1.1/30", "fd64:1::1/64")
  address(node, "up2", "100.64.2.1/30", "fd64:2::1/64")
  address(node, "mgmt", "100.64.3.1/30", "fd64:3::1/64")
  address(one, "to-node", "100.64.1.2/30", "fd64:1::2/64")
  address(two, "to-node", "100.64.2.2/30", "fd64:2::2/64")
  address(one, "lan", "203.0.113.1/25", "2001:db8:c::1/64")
  address(client, "lan1", "203.0.113.10/25", "2001:db8:c::10/64")
  // Replies that take the default route are lost.
  ip("-n", node, "route", "add", "default", "via", "100.64.3.2")
  ip("-n", node, "-6", "route", "add", "default", "via", "fd64:3::2")
  ip("-n", one, "route", "add", "198.51.100.0/24", "via", "100.64.1.1")
  ip("-n", one, "-6", "route", "add", "2001:db8:7::/64", "via", "fd64:1::1")
  ip("-n", client, "route", "add", "default", "via", "203.0.113.1")
  ip("-n", client, "-6", "route", "add", "default", "via", "2001:db8:c::1")
})
anyTest.after.always(() => {
  for (const child of programs) child.kill("SIGKILL")
  cleanUp()
  for (const namespace of [node, one, two, client]) spawnSync("ip", ["netns", "delete", namespace])
})

const programs = new Set<ChildProcess>()

interface Speaker {
  want(...peers: DesiredBgpPeer[]): void
  kill(path: string): void
  report(): BgpReport | undefined
  session(peer: string): BgpSessionReport | undefined
  readonly log: LogLine[]
  shutDown(): Promise<void>
  die(): Promise<void>
}

function startOnNode(t: ExecutionContext): Speaker {
  const script = fileURLToPath(new URL("import-program.ts", import.meta.url))
  const child = spawn("ip", ["netns", "exec", node, process.execPath, script], { stdio: ["pipe", "pipe", "inherit"] })
  programs.add(child)
  const exited = once(child, "exit").then(() => void programs.delete(child))

  let last: BgpReport | undefined
  const log: LogLine[] = []
  createInterface({ input: child.stdout }).on("line", (line) => {
    const parsed = JSON.parse(line) as { report: BgpReport } | { log: LogLine }
    if ("report" in parsed) last = parsed.report
    else log.push(parsed.log)
  })
  t.teardown(() => child.kill("SIGKILL"))

  const send = (command: unknown): void => void child.stdin.write(`${JSON.stringify(command)}\n`)
  return {
    want: (...want) => send({ want }),
    kill: (path) => send({ kill: path }),
    report: () => last,
    session: (peer) => last?.sessions.find((session) => session.name === peer),
    log,
    async shutDown() {
      send("shutdown")
      await exited
    },
    async die() {
      child.kill("SIGKILL")
      await exited
    },
  }
}

const linkTo = (namespace: string, n: number): Link => ({
  namespace,
  ours: `100.64.${n}.1`,
  theirs: `100.64.${n}.2`,
  ours6: `fd64:${n}::1`,
  theirs6: `fd64:${n}::2`,
})
const links = [linkTo(one, 1), linkTo(two, 2)] as const
const statics = (...prefixes: string[]): string => {
  const of = (family: "ipv4" | "ipv6") => prefixes.filter((prefix) => prefix.includes(":") === (family === "ipv6"))
  return (["ipv4", "ipv6"] as const)
    .filter((family) => of(family).length > 0)
    .map(
      (family) =>
        `protocol static { ${family}; ${of(family)
          .map((p) => `route ${p} unreachable;`)
          .join(" ")} }`,
    )
    .join("\n")
}
const both = ["ipv4", "ipv6"] as const
const router = (link: Link, asn: number, prefixes: readonly string[], channel = ""): Bird =>
  new Bird(link, {
    asn,
    peerAsn: 64512,
    families: both,
    channel: `export all; ${channel}`,
    extraProtocols: statics(...prefixes),
  })
/** Starts the routers, and stops them after the test even if it fails. */
async function setUp(t: ExecutionContext, ...routers: readonly { start(): Promise<void>; stop(): Promise<void> }[]) {
  t.teardown(() => Promise.all(routers.map((one) => one.stop())))
  await Promise.all(routers.map((one) => one.start()))
}
const peer = (
  title: string,
  link: Link,
  peerASN: number,
  settings: Partial<PeerImportSettings> = {},
): DesiredBgpPeer => ({
  name: title,
  session: {
    myASN: 64512,
    peerASN,
    address: link.theirs,
    port: 179,
    holdSeconds: 90,
    families: both,
    import: { prefixes: ["0.0.0.0/0+", "::/0+"], maximum: 100, beyondMaximum: "warn", table: 1790, ...settings },
  },
  routes: [{ localPref: 0, communities: [], prefixes: ["198.51.100.7/32", "2001:db8:7::1/128"] }],
})

const table = (family: "-4" | "-6" = "-4", id = "1790"): string =>
  spawnSync("ip", ["-n", node, family, "route", "show", "table", id], { encoding: "utf8" }).stdout
const rules = (family: "-4" | "-6" = "-4"): string => ip("-n", node, family, "rule", "show")
const answers = (target: string): boolean =>
  spawnSync("ip", ["netns", "exec", client, "ping", "-c", "1", "-W", "1", target]).status === 0
const seen = (): string => `${table()}${table("-6")}${rules()}${rules("-6")}`

test("routes from BIRD are installed with a rule, carry the return traffic, and are removed on stop", async (t) => {
  const bird = router(links[0], 64513, ["0.0.0.0/0", "203.0.113.0/24", "::/0", "2001:db8:c::/48"])
  await setUp(t, bird)
  t.false(answers("198.51.100.7"), "the node's own default route leads nowhere")
  const speaker = startOnNode(t)
  speaker.want(peer("r1", links[0], 64513))
  await until(
    () => speaker.report()?.kernel?.routes === 4 && speaker.report()?.kernel?.rules === 2,
    () => `routes and rules: ${JSON.stringify(speaker.report())} ${seen()}`,
    30_000,
  )
  t.regex(table(), /^default via 100\.64\.1\.2 dev up1 proto 179 metric 20/m)
  t.regex(table(), /^203\.0\.113\.0\/24 via 100\.64\.1\.2 dev up1 proto 179 metric 20/m)
  t.regex(table("-6"), /^default via \S+ dev up1 proto 179 metric 20/m)
  t.regex(table("-6"), /^2001:db8:c::\/48 via \S+ dev up1 proto 179 metric 20/m)
  t.regex(rules(), /^17900:\tfrom 198\.51\.100\.7 lookup 1790 proto 179/m)
  t.regex(rules("-6"), /^17900:\tfrom 2001:db8:7::1 lookup 1790 proto 179/m)
  await until(() => answers("198.51.100.7"), "IPv4 answers arrive")
  await until(() => answers("2001:db8:7::1"), "IPv6 answers arrive")
  t.regex(ip("-n", node, "route", "get", "203.0.113.10"), /via 100\.64\.3\.2/, "all else goes its own way")
  await until(() => speaker.session("r1")?.imported?.accepted === 4, "the report")
  t.like(speaker.session("r1")?.imported, { maximum: 100, surplus: false })
  t.true(speaker.log.some(({ message }) => message === "imported routes"))

  // Withdrawing a Service removes its rule, but no route.
  speaker.want({ ...peer("r1", links[0], 64513), routes: [] })
  await until(
    () => !seen().includes("17900"),
    () => `rules are gone: ${seen()}`,
    30_000,
  )
  t.regex(table(), /^default/m)
  speaker.want(peer("r1", links[0], 64513))
  await until(() => rules().includes("17900"), "rules again")

  // Withdrawn routes are removed too.
  bird.query("disable", "static1")
  await until(
    () => !/default/.test(table()) && /default/.test(table("-6")),
    () => `withdrawn: ${seen()}`,
    30_000,
  )
  bird.query("enable", "static1")
  await until(() => /default/.test(table()), "again")
  await speaker.shutDown()
  t.notRegex(seen(), /179/)
})

test("routes are removed with their session, and the next speaker removes those of a killed one", async (t) => {
  const bird = router(links[0], 64513, ["0.0.0.0/0", "::/0"])
  await setUp(t, bird)
  const first = startOnNode(t)
  first.want(peer("r1", links[0], 64513))
  await until(
    () => /default/.test(table()) && /default/.test(table("-6")),
    () => `routes: ${seen()}`,
    30_000,
  )
  await bird.stop("SIGKILL")
  await until(
    () => !/default/.test(table() + table("-6")),
    () => `gone with the session: ${seen()}`,
    30_000,
  )
  await bird.start()
  await until(
    () => /default/.test(table()),
    () => `back with it: ${seen()}`,
    30_000,
  )

  // A restarted actor reads the kernel's state.
  first.kill("/speaker/bgp/kernel:routes")
  await until(() => first.log.some(({ message }) => message === "actor crashed"), "restarted")
  await until(
    () => /default/.test(table()) && rules().includes("17900"),
    () => `routes and rules: ${seen()}`,
    30_000,
  )
  first.kill("/speaker/bgp/r1")
  await until(() => first.log.filter(({ message }) => message === "actor crashed").length === 2, "crashed")
  await first.die()
  await until(() => !bird.established(), "the router has noticed")
  const left = seen()
  t.regex(left, /17900:/, "the killed speaker left its rules")

  const second = startOnNode(t)
  await until(
    () => !/ 179|17900/.test(seen()),
    () => `removed: ${seen()}`,
    30_000,
  )
  second.want(peer("r1", links[0], 64513))
  await until(
    () => /default/.test(table()) && rules().includes("17900"),
    () => `and there again: ${seen()}`,
    30_000,
  )
  await second.shutDown()
  t.notRegex(seen(), /proto 179/)
})

test("equal routes from two peers use ECMP, a better route wins, and a lost one falls back to the other", async (t) => {
  const first = router(links[0], 64513, ["0.0.0.0/0", "10.1.0.0/16"])
  const second = router(
    links[1],
    64514,
    ["0.0.0.0/0", "10.1.0.0/16"],
    "export filter { if net = 10.1.0.0/16 then bgp_path.prepend(64514); accept; };",
  )
  await setUp(t, first, second)
  const speaker = startOnNode(t)
  speaker.want(peer("r1", links[0], 64513), peer("r2", links[1], 64514))

  const shared =
    /^default proto 179 metric 20 *\n\tnexthop via 100\.64\.1\.2 dev up1 weight 1 *\n\tnexthop via 100\.64\.2\.2 dev up2 weight 1/m
  // The longer path comes in an UPDATE of its own.
  await until(
    () => speaker.session("r2")?.imported?.accepted === 2,
    () => `both routes: ${JSON.stringify(speaker.report())}`,
    30_000,
  )
  await until(
    () => shared.test(table()),
    () => `both ways: ${seen()}`,
    30_000,
  )
  await until(
    () => /^10\.1\.0\.0\/16 via 100\.64\.1\.2 dev up1/m.test(table()),
    () => `the shorter path: ${seen()}`,
    30_000,
  )

  await first.stop()
  await until(
    () => !table().includes("100.64.1.2"),
    () => `the other alone: ${seen()}`,
    30_000,
  )
  t.regex(table(), /^default via 100\.64\.2\.2 dev up2/m)
  t.regex(table(), /^10\.1\.0\.0\/16 via 100\.64\.2\.2 dev up2/m)

  await first.start()
  await until(
    () => shared.test(table()),
    () => `both again: ${seen()}`,
  )
  await speaker.shutDown()
})

test("filtered and looped routes are rejected and counted by reason", async (t) => {
  const bird = router(
    links[0],
    64513,
    ["0.0.0.0/0", "10.1.0.0/16", "10.2.0.0/16", "192.168.0.0/16"],
    "export filter { if net = 10.2.0.0/16 then bgp_path.prepend(64512); accept; };",
  )
  await setUp(t, bird)
  const speaker = startOnNode(t)
  speaker.want(peer("r1", links[0], 64513, { prefixes: ["0.0.0.0/0", "10.0.0.0/8{16,24}"], table: 200 }))
  // The looped route has other attributes, so it comes in an UPDATE of its own.
  const imported = () => speaker.session("r1")?.imported
  const handled = (): number =>
    Object.values(imported()?.rejected ?? {}).reduce((sum, count) => sum + count, imported()?.accepted ?? 0)
  await until(
    () => handled() >= 4,
    () => `all four routes: ${JSON.stringify(imported())}`,
  )
  t.like(imported(), { accepted: 2, rejected: { filtered: 1, loop: 1, maximum: 0 } })
  await until(
    () => /10\.1\.0\.0\/16/.test(table("-4", "200")),
    () => `in the kernel: ${seen()}`,
    30_000,
  )
  t.notRegex(table("-4", "200"), /10\.2|192\.168/)
  await speaker.shutDown()
})

test("other sources, such as Pods, use imported routes where the main table has only a default route", async (t) => {
  const bird = router(links[0], 64513, ["0.0.0.0/0"])
  await setUp(t, bird)
  address(node, "lo", "10.244.1.2/32")
  ip("-n", node, "route", "add", "10.244.2.0/24", "via", "100.64.2.2")
  const way = (to: string): string => ip("-n", node, "route", "get", to, "from", "10.244.1.2")
  t.regex(way("203.0.113.10"), /via 100\.64\.3\.2 /)
  const speaker = startOnNode(t)
  speaker.want(peer("r1", links[0], 64513, { sources: ["10.244.1.0/24"] }))
  await until(
    () => way("203.0.113.10").includes("via 100.64.1.2 "),
    () => `the table's: ${seen()}`,
    30_000,
  )
  t.regex(way("10.244.2.5"), /via 100\.64\.2\.2 /, "what the main table knows is left to it")
  t.regex(rules(), /^17899:\tfrom 10\.244\.1\.0\/24 lookup main suppress_prefixlength 0 proto 179/m)
  await speaker.shutDown()
  t.regex(way("203.0.113.10"), /via 100\.64\.3\.2 /)
  t.notRegex(rules(), /proto 179/)
})

const many = Array.from({ length: 20 }, (_, i) => `10.9.${i}.0/24`)
test("above the prefix limit with warn, the session stays up and further routes are ignored", async (t) => {
  const bird = router(links[0], 64513, many)
  await setUp(t, bird)
  const speaker = startOnNode(t)
  speaker.want(peer("r1", links[0], 64513, { maximum: 15 }))
  await until(() => speaker.session("r1")?.imported?.surplus === true, "full")
  await until(
    () => table().trim().split("\n").length === 15,
    () => `in the kernel: ${seen()}`,
    30_000,
  )
  t.like(speaker.session("r1"), { state: "established" })
  t.like(speaker.session("r1")?.imported, { accepted: 15, maximum: 15, surplus: true })
  t.true(
    speaker.log.some(
      ({ message, fields }) =>
        message === "BGP peer exceeded the prefix limit for imported routes" && fields["maximum"] === 15,
    ),
  )
  await speaker.shutDown()
})

test("above the prefix limit with shutdown, the session ends with Cease/Maximum Number of Prefixes Reached and stays down", async (t) => {
  const bird = router(links[0], 64513, many)
  await setUp(t, bird)
  const speaker = startOnNode(t)
  speaker.want(peer("r1", links[0], 64513, { maximum: 15, beyondMaximum: "shutdown" }))
  const want = "the peer exceeded the import limit of 15 routes, so the session stays down until its settings change"
  await until(() => speaker.session("r1")?.lastError === want, "ended")
  t.is(speaker.session("r1")?.state, "idle")
  t.is(speaker.session("r1")?.lastNotification?.text, "Cease/Maximum Number of Prefixes Reached")
  const status = (): string => bird.query("show", "protocols", "all", "speaker")
  await until(() => /Received: Maximum number of prefixes reached/i.test(status()), status)
  t.is(table(), "")
  speaker.want(peer("r1", links[0], 64513, { maximum: 30, beyondMaximum: "shutdown" }))
  await until(() => speaker.session("r1")?.imported?.accepted === 20, "all of them")
  await speaker.shutDown()
})

test("a route with an unreachable next hop is reported, and installed once the next hop is reachable", async (t) => {
  const bird = router(links[0], 64513, ["10.1.0.0/16"], "export filter { bgp_next_hop = 10.77.0.1; accept; };")
  await setUp(t, bird)
  ip("-n", node, "route", "add", "unreachable", "10.77.0.0/16")
  const speaker = startOnNode(t)
  speaker.want(peer("r1", links[0], 64513))
  await until(() => speaker.report()?.kernel?.unreachable === 1, "named")
  t.regex(speaker.report()?.kernel?.error ?? "", /^cannot look up the route to 10\.77\.0\.1: /)
  t.is(table(), "")
  ip("-n", node, "route", "replace", "10.77.0.0/16", "via", "100.64.2.2")
  await until(
    () => /^10\.1\.0\.0\/16 via 100\.64\.2\.2 dev up2/m.test(table()),
    () => `by the router that leads there: ${seen()}`,
    30_000,
  )
  // The kernel silently removes the routes of an interface that goes down.
  ip("-n", node, "link", "set", "up2", "down")
  ip("-n", node, "link", "set", "up2", "up")
  t.is(table(), "")
  ip("-n", node, "route", "replace", "10.77.0.0/16", "via", "100.64.2.2")
  await until(
    () => /^10\.1\.0\.0\/16 via 100\.64\.2\.2 dev up2/m.test(table()),
    () => `put right: ${seen()}`,
    30_000,
  )
  ip("-n", node, "route", "del", "10.77.0.0/16")
  ip("-n", node, "addr", "replace", "fd64:2::1/64", "dev", "up2", "nodad")
  await speaker.shutDown()
})

test("a forwarding node imports IPv6 and IPv4 routes via the link-local address of an unnumbered peer (RFC 8950)", async (t) => {
  // BIRD accepts only these two addresses. The speaker could otherwise discover the one that the router's kernel has generated.
  ip("-n", node, "address", "flush", "dev", "up1", "scope", "link")
  ip("-n", one, "address", "flush", "dev", "to-node", "scope", "link")
  ip("-n", node, "-6", "neighbor", "flush", "dev", "up1")
  // The speaker would connect to the other address of a /30.
  address(node, "up1", "100.64.1.1/29")
  ip("-n", node, "address", "del", "100.64.1.1/30", "dev", "up1")
  address(node, "up1", "fe80::1/64")
  address(one, "to-node", "fe80::2/64")

  const bird = new Bird(
    { ...links[0], ours6: "fe80::1", theirs6: "fe80::2" },
    {
      asn: 64513,
      peerAsn: 64512,
      over: "ipv6",
      families: both,
      extra: `interface "to-node";`,
      channel: "extended next hop on; export all;",
      extraProtocols: `${statics("0.0.0.0/0", "::/0")}
protocol radv { interface "to-node" { min ra interval 3; max ra interval 4; }; }`,
    },
  )
  await setUp(t, bird)

  const speaker = startOnNode(t)
  const { session, routes } = peer("r1", links[0], 64513)
  speaker.want({
    name: "r1",
    routes,
    session: { ...session, address: "up1", interface: "up1", routerId: "10.9.8.7" },
  })

  const state = () => `${JSON.stringify(speaker.report())} ${seen()}`
  await until(
    () => /default/.test(table()) && /default/.test(table("-6")),
    () => `both: ${state()}`,
  )
  t.regex(table(), /^default via inet6 fe80::2 dev up1 proto 179/m)
  t.regex(table("-6"), /^default via fe80::2 dev up1 proto 179/m)
  await until(() => answers("198.51.100.7") && answers("2001:db8:7::1"), "answers arrive")
  await speaker.shutDown()
})

withFrr("a default route and a network from FRR are imported", async (t) => {
  const frr = new Frr(links[0], {
    asn: 64513,
    peerAsn: 64512,
    families: both,
    extra: `no bgp network import-check\n address-family ipv4 unicast\n  network 203.0.113.0/24\n  neighbor ${links[0].ours} default-originate\n exit-address-family\n address-family ipv6 unicast\n  network 2001:db8:c::/48\n exit-address-family`,
  })
  await setUp(t, frr)
  const speaker = startOnNode(t)
  speaker.want(peer("r1", links[0], 64513))
  await until(
    () => /default/.test(table()) && /203\.0\.113\.0/.test(table()) && /2001:db8:c::/.test(table("-6")),
    () => `routes: ${seen()}`,
    30_000,
  )
  await until(() => answers("198.51.100.7"), "answers arrive")
  t.pass()
  await speaker.shutDown()
})

test("LOCAL_PREF from GoBGP decides between two internal peers", async (t) => {
  const gobgp = new GoBgp(links[1], { asn: 64512, peerAsn: 64512, families: ["ipv4"] })
  const bird = router(links[0], 64512, ["0.0.0.0/0"], "export filter { bgp_local_pref = 50; accept; };")
  await setUp(t, gobgp, bird)
  const speaker = startOnNode(t)
  speaker.want(peer("r1", links[0], 64512), peer("r2", links[1], 64512))
  await until(
    () => /^default via 100\.64\.1\.2/m.test(table()),
    () => `the only one: ${seen()}`,
    30_000,
  )
  gobgp.query("global", "rib", "add", "0.0.0.0/0", "nexthop", "100.64.2.2", "local-pref", "200")
  await until(
    () => /^default via 100\.64\.2\.2/m.test(table()),
    () => `the better one: ${seen()}`,
    30_000,
  )
  gobgp.query("global", "rib", "del", "0.0.0.0/0")
  await until(
    () => /^default via 100\.64\.1\.2/m.test(table()),
    () => `the other again: ${seen()}`,
    30_000,
  )
  t.pass()
  await speaker.shutDown()
})
