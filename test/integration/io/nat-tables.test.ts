// The rules of `io/nftables/nat-tables.ts` in a real kernel. A few DNAT rules play the Service proxy here.
// `test/e2e/cluster/dead-pods-nightly.ts` has the real one.
import { fileURLToPath } from "node:url"
import type { ExecutionContext } from "ava"
import { type AvoidedAddress, clientsPerSecond, type Sources } from "../../../common/nat-tables.ts"
import { Wire } from "../../support/io/namespaces.ts"
import { namespaces } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"
import { eventually } from "../../support/until.ts"
import type { Command } from "./programs/nat-tables.ts"

const test = requires(namespaces, "/usr/sbin/nft", "conntrack", "ping").serial
const plans = {
  ipv4: {
    ip: "ip",
    client: "192.0.2.1",
    host: "192.0.2.10",
    length: 24,
    service: "198.51.100.1",
    pod: "10.244.0.",
    other: "203.0.113.0",
  },
  ipv6: {
    ip: "ip6",
    client: "2001:db8::1",
    host: "2001:db8::10",
    length: 64,
    service: "2001:db8:2::1",
    pod: "fd00::",
    other: "2001:db8:9::",
  },
} as const

/** Sends requests from new ports, one first and then the others at once. Prints the distinct outcomes of the latter. */
const client = `const [protocol, host, port, waitMs] = process.argv.slice(1)
const ask = (ms) => new Promise((done) => {
  setTimeout(done, ms, "lost")
  if (protocol === "TCP") return require("net").connect(port, host).on("data", (pod) => done(String(pod))).on("error", () => done("lost")).write("?")
  require("dgram").createSocket(host.includes(":") ? "udp6" : "udp4").on("message", (pod) => done(String(pod))).send("?", port, host)
})
ask(100).then(() => Promise.all(Array.from({ length: 60 }, () => ask(Number(waitMs))))).then((all) => { console.log([...new Set(all)].sort().join(" ")); process.exit() })`

/** Sends one datagram from each of so many addresses of this namespace. */
const crowd = `const [host, count] = process.argv.slice(1), six = host.includes(":")
const send = (i) => new Promise((done) => {
  const socket = require("dgram").createSocket(six ? "udp6" : "udp4")
  socket.bind(0, six ? "fd09::1:" + i : "10.9." + (i >> 7) + "." + (1 + i % 128), () => socket.send("?", 80, host, () => socket.close(done)))
})
;(async () => { for (let i = 0; i < count; i += 200) await Promise.all(Array.from({ length: 200 }, (_, j) => send(i + j))) })()`
const generation = fileURLToPath(new URL("./programs/generation.ts", import.meta.url))

/** How long a request waits for an answer that must not come. */
const briefMs = 200

async function setUp(t: ExecutionContext, family: keyof typeof plans) {
  const plan = plans[family]
  const [first, second, dead] = [`${plan.pod}1`, `${plan.pod}2`, `${plan.pod}9`]
  const wire = new Wire("nat")
  wire.up()
  t.teardown(() => wire.down())
  const sh = (script: string) => wire.onHost("sh", "-ec", `PATH=/usr/sbin:$PATH; ${script}`)
  await sh(`sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1
    ip address add ${plan.host}/${plan.length} dev eth0; ip address add ${first} dev lo; ip address add ${second} dev lo
    ip link add pods up type veth peer name void; ip link set void up; ip link set pods arp off; ip route add ${dead} dev pods
    ip route add ${plan.service} dev pods`)
  await wire.onClient("ip", "route", "add", plan.service, "via", plan.host)

  const program = wire.start(new URL("./programs/nat-tables.ts", import.meta.url), family, first, second)
  let lastId = 0
  async function send(command: Command): Promise<unknown> {
    const id = ++lastId
    program.send({ id, ...command })
    return (await program.line<{ id: number; outcome: unknown }>((line) => line.id === id)).outcome
  }
  // The Pods listen once the program replies.
  await send({ call: "check", table: "ping" })
  const bracket = (address: string) => (family === "ipv4" ? address : `[${address}]`)
  /** Sends each connection to the dead Pod, so that any answer shows a detour. Without its mark, a connection is dropped. */
  const loadProxy = (mark: string, target = dead, hostRule = "") =>
    sh(`nft 'add table ${plan.ip} proxy; delete table ${plan.ip} proxy; table ${plan.ip} proxy {
      chain services { type nat hook prerouting priority -100
        ${hostRule}
        ${plan.ip} daddr ${plan.service} meta l4proto { tcp, udp } th dport 80 meta mark set mark | ${mark} dnat to ${bracket(target)}:8080; }
      chain own { type nat hook output priority -100
        ${plan.ip} daddr ${plan.service} tcp dport 80 meta mark set mark | ${mark} dnat to ${bracket(target)}:8080; }
      chain out { type nat hook postrouting priority 100; meta mark & ${mark} != 0 masquerade fully-random; }
      chain input { type filter hook input priority 0; ct state new th dport 8080 meta mark & ${mark} == 0 drop; }; }'`)
  const ask = async (protocol: string, waitMs = 10_000, port = 80) =>
    (
      await wire.onClient(process.execPath, "--eval", client, protocol, plan.service, String(port), String(waitMs))
    ).trim()
  const targets = [first, second].map((address) => ({ address, port: 8080 }))
  function buildRules(more: Partial<AvoidedAddress["ports"][number]> = {}): AvoidedAddress {
    const ports = (["TCP", "UDP"] as const).map((protocol) => ({
      protocol,
      port: 80,
      isSticky: false,
      targets,
      ...more,
    }))
    return { dead: [dead], living: more.isSticky ? [] : [first, second], ports }
  }
  /** A new table remembers no client. */
  const avoid = (rules = buildRules()) =>
    send({ table: "avoidance", call: "create", entries: { [plan.service]: rules } })
  /** A client that reuses a port would meet its old entry. */
  const forgetAll = () => sh("conntrack --flush 2>&1")
  const countFlows = async (target: string) =>
    Number(await sh(`conntrack --dump --family ${family} --reply-src ${target} 2>/dev/null | wc -l`))
  const ping = async (...options: readonly string[]) =>
    Number(/(\d+) received/.exec(await wire.clientTries("ping", "-q", "-W0.3", "-c1", ...options, plan.service))?.[1])
  const reload = () => sh("nft list ruleset > /run/$$.nft; nft flush ruleset; nft --file /run/$$.nft; rm /run/$$.nft")
  return {
    ...plan,
    first,
    second,
    dead,
    wire,
    sh,
    send,
    loadProxy,
    ask,
    targets,
    buildRules,
    avoid,
    forgetAll,
    countFlows,
    ping,
    reload,
  }
}

for (const family of ["ipv4", "ipv6"] as const) {
  test(`${family}: a client that the proxy has admitted is detoured over all living Pods, until its memory or the lease ends`, async (t) => {
    const { first, second, dead, send, loadProxy, ask, avoid, countFlows, sh, reload, ...it } = await setUp(t, family)
    const both = `${first} ${second}`
    t.is(await avoid(), "ok")
    t.is(await ask("TCP", briefMs), "lost", "no proxy serves the port")
    t.deepEqual(await send({ read: "counts" }), { seen: 0, crowded: 0 })
    await loadProxy("0x4000")
    await it.forgetAll()
    t.is(await ask("TCP"), both)
    t.is(await ask("UDP"), both)
    t.is(await ask("TCP", briefMs, 8080), "lost", "the Service lacks the port")
    t.is(await countFlows(dead), 0)
    t.is((await sh(`${process.execPath} --eval '${client}' TCP ${it.service} 80 10000`)).trim(), both, "from the node")

    await loadProxy("0x4000", first)
    await avoid()
    t.is(await ask("TCP"), both, "a first connection to a living Pod admits the client too")
    await reload()
    t.is(await ask("UDP"), both, "nft reads the rules back")
    const entries = { [it.service]: it.buildRules({ targets: it.targets.slice(1) }) }
    t.is(await send({ table: "avoidance", call: "update", entries }), "ok")
    await it.forgetAll()
    t.is(await ask("TCP"), second)
    t.deepEqual((await sh("nft list ruleset")).match(/chain random-\d/g), ["chain random-1"])

    await loadProxy("0x4000", first, "tcp dport 80 return")
    await eventually(t, async (t) => {
      await it.forgetAll()
      t.is(await ask("TCP", briefMs), "lost", "use does not prolong the memory")
    })
    await loadProxy("0x4000")
    await it.forgetAll()
    await sh(`nft flush set ${it.ip} troupe_avoid lease`)
    t.is(await ask("TCP", briefMs), "lost", "the lease is over")
    t.is(await countFlows(dead), 61)
  })

  test(`${family}: no client is detoured that the host's own rules stop, also after another was admitted`, async (t) => {
    const { first, second, dead, ip, service, loadProxy, ask, avoid, sh, ...it } = await setUp(t, family)
    const elsewhere = `${it.pod}7`
    await avoid()
    for (const verdict of ["return", "drop", `meta mark set 0x4000 dnat to ${elsewhere}`]) {
      await loadProxy("0x4000", dead, `${ip} saddr ${it.client} tcp dport 80 ${verdict}`)
      await sh(`${process.execPath} --eval '${client}' TCP ${service} 80 10000`)
      t.is(await ask("UDP"), `${first} ${second}`, "the same client, with another protocol")
      t.is(await ask("TCP", briefMs), "lost", verdict)
    }

    await loadProxy("0x4000")
    await it.forgetAll()
    t.is(await ask("TCP"), `${first} ${second}`)
    for (const hook of ["prerouting priority raw", "input priority filter"]) {
      await sh(
        `nft 'table ${ip} host { chain stop { type filter hook ${hook}; ${ip} saddr ${it.client} meta l4proto tcp drop; }; }'`,
      )
      t.is(await ask("TCP", briefMs), "lost", hook)
      await sh(`nft delete table ${ip} host`)
    }
  })

  test(`${family}: a mark that the proxy has not set starts no detour`, async (t) => {
    const { first, second, ip, service, loadProxy, ask, avoid, countFlows, sh, ...it } = await setUp(t, family)
    await loadProxy("0x2000", first)
    await avoid()
    t.is(await ask("TCP"), first)
    await sh(
      `nft 'table ${ip} other { chain in { type filter hook prerouting priority mangle; meta mark set 0x4000; }; }'`,
    )
    t.is(await ask("TCP"), first)
    t.is(await countFlows(second), 0)

    // A nat rule sets it, and a detour would leave the node without masquerading.
    await sh(`nft delete table ${ip} other; ip route add ${it.pod}7 dev pods`)
    await loadProxy("0x2000", first, `${ip} daddr ${service} meta mark set 0x4000`)
    await avoid(it.buildRules({ targets: [{ address: `${it.pod}7`, port: 8080 }] }))
    await it.forgetAll()
    t.is(await ask("TCP"), first)
  })

  test(`${family}: a sticky client leaves only an avoided Pod, and stays with one other`, async (t) => {
    const { first, second, loadProxy, ask, avoid, buildRules, forgetAll } = await setUp(t, family)
    for (const pod of [first, second]) {
      await loadProxy("0x4000", pod)
      await forgetAll()
      await avoid(buildRules({ isSticky: true }))
      t.is(await ask("TCP"), pod)
    }
    await loadProxy("0x4000")
    await forgetAll()
    const chosen = await ask("TCP")
    t.true([first, second].includes(chosen), chosen)
    await avoid(buildRules({ isSticky: true }))
    t.is(await ask("UDP"), chosen)
  })

  test(`${family}: many clients of one address leave room for those of another, and a full set still drops`, async (t) => {
    const { first, second, dead, ip, service, wire, send, loadProxy, ask, sh, ...it } = await setUp(t, family)
    const flooded = `${service}1`
    await loadProxy("0x4000", dead, `${ip} daddr ${flooded} meta mark set 0x4000 dnat to ${dead}`)
    await send({
      table: "avoidance",
      call: "create",
      entries: { [service]: it.buildRules(), [flooded]: it.buildRules() },
    })
    await wire.onClient("ip", "route", "add", flooded, "via", it.host)
    await wire.onClient("ip", "route", "add", "local", family === "ipv4" ? "10.9.0.0/16" : "fd09::/64", "dev", "lo")
    await wire.onClient("sysctl", "-qw", "net.ipv6.ip_nonlocal_bind=1")
    await ask("UDP")
    await eventually(t, async (t) => {
      await wire.onClient(process.execPath, "--eval", crowd, flooded, String(4 * clientsPerSecond))
      t.not(((await send({ read: "counts" })) as { crowded: number }).crowded, 0)
    })
    t.is(await ask("TCP"), `${first} ${second}`)
    t.is(await it.countFlows(dead), 0)

    // A saved copy can have a smaller set, which the client's UDP then fills.
    await it.avoid()
    await sh(
      `nft list ruleset | sed 's/size 262144/size 1/' > /run/$$.nft; nft flush ruleset; nft --file /run/$$.nft; rm /run/$$.nft`,
    )
    await it.forgetAll()
    t.is(await ask("UDP"), `${first} ${second}`)
    t.is(await ask("TCP", briefMs), "lost")
    t.is(await it.countFlows(dead), 0)
  })

  test(`${family}: only a listening port accepts a SYN, which carries the proxy's mark and reaches no application`, async (t) => {
    const { first, dead, send, loadProxy, ask } = await setUp(t, family)
    await loadProxy("0x4000", first)
    t.true(await send({ syn: { address: first, port: 8080 }, waitMs: 10_000 }))
    t.false(await send({ syn: { address: first, port: 8081 }, waitMs: briefMs }), "a reset")
    t.false(await send({ syn: { address: dead, port: 8080 }, waitMs: briefMs }))
    await ask("UDP")
    t.is(await send({ read: "connections" }), 0)
  })

  test(`${family}: a packet for a closed port does not return to the router, and others do`, async (t) => {
    const { ip, service, wire, send, loadProxy, ask, sh, reload, ...it } = await setUp(t, family)
    const neighbor = `${service}1`
    for (const address of [service, neighbor]) await sh(`ip route replace ${address} via ${it.client}`)
    await wire.onClient("ip", "route", "add", neighbor, "via", it.host)
    await sh(
      `nft 'table ${ip} count { chain out { type filter hook postrouting priority 0; udp dport 81 counter; }; }'`,
    )
    async function countReturned(run: typeof wire.onClient, address: string): Promise<number> {
      const read = async () => Number(/packets (\d+)/.exec(await sh(`nft list table ${ip} count`))?.[1])
      const before = await read()
      await run(process.execPath, "--eval", client, "UDP", address, "81", String(briefMs))
      return (await read()) - before
    }
    await loadProxy("0x4000", it.first)
    t.is(await countReturned(wire.onClient, service), 61)
    t.is(await send({ table: "loop", call: "create", head: ["eth0"], entries: { [service]: true } }), "ok")
    await reload()
    t.is(await countReturned(wire.onClient, service), 0)
    t.is(await ask("TCP"), it.first)
    t.is(await countReturned(wire.onClient, neighbor), 61, "another address of an aggregate")
    t.is(await countReturned(wire.onHost, service), 61, "a client on the node")
    await sh(`ip route replace ${service} dev pods`)
    t.is(await countReturned(wire.onClient, service), 61, "a local interface takes it untranslated, as with Antrea")
  })

  test(`${family}: the tables renew their leases in one transaction, except one that nobody checks`, async (t) => {
    const { ip, service, first, send, avoid, sh, wire } = await setUp(t, family)
    const ping = { table: "ping", head: { interfaces: [], fallback: first } } as const
    const loop = { table: "loop", head: ["eth0"] } as const
    await avoid()
    await send({ ...ping, call: "create", entries: { [service]: "all" } })
    await send({ ...loop, call: "create", entries: { [service]: true } })
    await sh(`for table in avoid ping loop; do nft flush set ${ip} troupe_$table lease; done`)
    await send({ skipMs: 30_000 })
    const readGeneration = async () => Number(await wire.onHost(process.execPath, generation))
    const before = await readGeneration()
    for (const call of ["check", "update"] as const)
      for (const table of [ping, loop]) t.is(await send({ ...table, call }), "ok")
    t.is(await readGeneration(), before + 1)
    const hasLease = async (table: string) => (await sh(`nft list set ${ip} troupe_${table} lease`)).includes("expires")
    t.deepEqual([await hasLease("ping"), await hasLease("loop"), await hasLease("avoid")], [true, true, false])
  })

  test(`${family}: the drop leaves no trace in conntrack, and only the chosen flows are forgotten`, async (t) => {
    const { first, dead, send, loadProxy, ask, avoid, buildRules, countFlows } = await setUp(t, family)
    await loadProxy("0x4000", first)
    await Promise.all([ask("TCP"), ask("UDP")])
    await loadProxy("0x4000")
    await Promise.all([ask("TCP", briefMs), ask("UDP", briefMs)])
    const answered = await countFlows(first)
    t.true((await countFlows(dead)) > 100)

    await avoid(buildRules({ targets: [] }))
    for (const target of [first, dead]) t.is(await send({ forget: "unanswered", target }), "ok")
    t.is(await ask("TCP", briefMs), "lost")
    t.deepEqual([await countFlows(first), await countFlows(dead)], [answered, 0])
    await send({ forget: "udp", target: first })
    t.is(await countFlows(first), 61, "the TCP connections stay")

    t.is(await send({ call: "check", table: "avoidance" }), "ok")
    await send({ call: "remove", table: "avoidance" })
    t.is(await send({ call: "check", table: "avoidance" }), "ok")
    await ask("TCP", briefMs)
    t.is(await countFlows(dead), 61)
  })

  test(`${family}: an address answers ping to its sources, at a limited rate, also on an interface without an address`, async (t) => {
    const { service, host, first, wire, send, ping, sh, reload, ...plan } = await setUp(t, family)
    const write = (entries: Readonly<Record<string, Sources>>, interfaces = ["eth0"]) =>
      send({ table: "ping", call: "create", head: { interfaces, fallback: first }, entries })
    t.is(await ping(), 0)
    t.is(await write({ [service]: "all" }), "ok")
    t.is(await ping("-W10"), 1)
    t.regex(await sh(`ping -c1 -W10 ${service}`), /1 received/, "from the node itself")
    await reload()
    t.is(await ping("-W10"), 1, "nft reads the rules back")
    const flood = await wire.clientTries("ping", "-q", "-i0", "-l500", "-w1", service)
    const [, replies, ms] = /(\d+) received.* time (\d+)ms/.exec(flood) ?? []
    t.true(Number(replies) <= 1_100 + Math.max(1_000, Number(ms)), flood)

    await write({ [service]: [{ address: plan.other, length: plan.length }] })
    t.is(await ping("-e7"), 0)
    await write({ [service]: [{ address: plan.client, length: family === "ipv4" ? 32 : 128 }] })
    t.is(await ping("-e8", "-W10"), 1)
    await write({ [plan.other]: "all" })
    t.is(await ping("-e8", "-W10"), 1, "conntrack knows a running ping")
    t.is(await send({ forget: "ping", target: host }), "ok")
    t.is(await ping("-e8"), 0)

    await wire.onClient("ip", "neighbor", "replace", host, "lladdr", Wire.hostMac, "dev", "eth0")
    await sh(`ip address delete ${host}/${plan.length} dev eth0; ip route add ${plan.client} dev eth0`)
    await write({ [service]: "all" }, [])
    t.is(await ping("-e9", "-W10"), 1)
    await sh(`nft flush set ${plan.ip} troupe_ping lease`)
    t.deepEqual([await ping("-e9"), await ping()], [0, 0], "the lease is over")
    await sh("nft flush ruleset")
    t.is(await send({ call: "check", table: "ping" }), "ESTALE")
  })

  test(`${family}: an address that comes or goes leaves the rest of the ping table in place`, async (t) => {
    const { service, first, second, send, ping, sh, reload, ...plan } = await setUp(t, family)
    const limited = [{ address: plan.other, length: plan.length }]
    const head = { interfaces: ["eth0"], fallback: first }
    async function write(entries: Readonly<Record<string, Sources | null>>, call: "create" | "update" = "update") {
      t.is(await send({ table: "ping", call, head, entries }), "ok")
      t.is(await send({ call: "check", table: "ping" }), "ok")
      const listing = await sh(`nft --handle list table ${plan.ip} troupe_ping`)
      return [
        /handle \d+/.exec(listing)?.[0],
        listing.split(service).length - 1,
        listing.split("chain sources-").length - 1,
      ]
    }

    const [handle] = await write({ [plan.other]: "all", [second]: limited }, "create")
    t.deepEqual(await write({ [plan.other]: null, [service]: "all" }), [handle, 1, 1])
    t.is(await ping("-e1", "-W10"), 1)
    t.deepEqual(await write({ [service]: null }), [handle, 0, 1])
    t.is(await ping("-e2"), 0)
    await reload()
    await write({ [service]: [{ address: plan.client, length: family === "ipv4" ? 32 : 128 }] })
    t.is(await ping("-e3", "-W10"), 1)
    t.like(await write({ [service]: limited }), { 1: 2, 2: 1 }, "equal ranges share a chain")
    t.is(await ping("-e4"), 0)
    t.like(await write({ [service]: null, [second]: "all" }), { 1: 0, 2: 0 })
    t.is(await send({ table: "ping", call: "update", head: { ...head, fallback: second } }), "ESTALE", "other rules")
    await sh("nft flush ruleset")
    t.is(await send({ table: "ping", call: "update", head, entries: { [service]: "all" } }), "ENOENT")
  })
}

for (const family of ["ipv4", "ipv6"] as const)
  test(`${family}: the API server's address leads only its ports to this node, and only whom the host admits`, async (t) => {
    const { first, service, send, ask, sh, reload, countFlows, ...it } = await setUp(t, family)
    t.is(await send({ table: "apiServer", call: "create", head: first, entries: { [service]: [8080] } }), "ok")
    await reload()
    t.is(await ask("TCP", 10_000, 8080), first)
    t.is(await ask("UDP", briefMs, 8080), "lost")
    t.is(await ask("TCP", briefMs, 80), "lost")
    t.is((await sh(`${process.execPath} --eval '${client}' TCP ${service} 8080 10000`)).trim(), first, "from the node")
    t.regex(
      await sh(`conntrack --dump --family ${family} --reply-dst ${it.client} 2>/dev/null`),
      /ASSURED/,
      "not masqueraded",
    )
    await send({ forget: "tcp", target: first })
    t.is(await countFlows(first), 0)

    await sh(`nft 'table inet host { chain input { type filter hook input priority 0; tcp dport 8080 drop; }; }'`)
    t.is(await ask("TCP", briefMs, 8080), "lost")
    await sh(`nft delete table inet host; nft flush set ${it.ip} troupe_api lease`)
    t.is(await ask("TCP", briefMs, 8080), "lost", "the lease has ended")
  })

for (const family of ["ipv4", "ipv6"] as const)
  test(`${family}: a connection from the time when an interface had the API server's address is reset once it is forgotten`, async (t) => {
    const { first, second, send, sh, wire, host } = await setUp(t, family)
    await wire.onClient("ip", "route", "add", second, "via", host)
    await send({ table: "apiServer", call: "create", head: first, entries: { [second]: [9] } })
    const talk = `const socket = require("net").connect(8080, "${second}").on("error", ({ code }) => { console.log(code); process.exit() })
      setInterval(() => socket.write("?"), 50); setTimeout(process.exit, 20_000)`
    const ended = wire.onClient(process.execPath, "--eval", talk)
    await eventually(t, async (t) => t.is(await send({ read: "connections" }), 1))
    await send({ table: "apiServer", call: "update", head: first, entries: { [second]: [8080] } })
    await sh(`ip route add ${second} dev pods metric 2000; ip address del ${second} dev lo 2>&1`)
    await send({ forget: "untranslated", target: second })
    t.is((await ended).trim(), "ECONNRESET")
  })
