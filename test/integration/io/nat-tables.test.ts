// The rules of `io/avoidance-rules.ts` and `io/ping-rules.ts` in a real kernel. A few DNAT rules play the Service proxy here.
// `test/e2e/cluster/dead-pods-nightly.ts` has the real one.
import type { ExecutionContext } from "ava"
import type { AvoidedPort, Sources } from "../../../common/nat-tables.ts"
import { Wire } from "../../support/io/namespaces.ts"
import { namespaces } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"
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
  async function send(command: Command): Promise<string> {
    const id = ++lastId
    program.send({ id, ...command })
    return (await program.line<{ id: number; outcome: string }>((line) => line.id === id)).outcome
  }
  // The Pods listen once the program replies.
  await send({ call: "check", table: "ping" })
  const bracket = (address: string) => (family === "ipv4" ? address : `[${address}]`)
  /** Sends each connection to the dead Pod, so that any answer shows a detour. Without its mark, a connection is dropped. */
  const loadProxy = (mark: string, target = dead) =>
    sh(`nft 'add table ${plan.ip} proxy; delete table ${plan.ip} proxy; table ${plan.ip} proxy {
      chain services { type nat hook prerouting priority -100
        ${plan.ip} daddr ${plan.service} meta l4proto { tcp, udp } th dport 80 meta mark set ${mark} dnat to ${bracket(target)}:8080; }
      chain input { type filter hook input priority 0; ct state new th dport 8080 meta mark != ${mark} drop; }; }'`)
  const ask = async (protocol: string, waitMs = 10_000, port = 80) =>
    (
      await wire.onClient(process.execPath, "--eval", client, protocol, plan.service, String(port), String(waitMs))
    ).trim()
  const buildPorts = (sources?: NonNullable<AvoidedPort["detour"]>["sources"]): readonly AvoidedPort[] =>
    (["TCP", "UDP"] as const).map((protocol) => ({
      address: plan.service,
      protocol,
      port: 80,
      dead: [dead],
      ...(sources && { detour: { sources, pods: [first, second].map((address) => ({ address, port: 8080 })) } }),
    }))
  const countFlows = async (target: string) =>
    Number(await sh(`conntrack --dump --family ${family} --reply-src ${target} 2>/dev/null | wc -l`))
  const ping = async (...options: readonly string[]) =>
    Number(/(\d+) received/.exec(await wire.clientTries("ping", "-q", "-W0.3", "-c1", ...options, plan.service))?.[1])
  const reload = () => sh("nft list ruleset > /run/$$.nft; nft flush ruleset; nft --file /run/$$.nft; rm /run/$$.nft")
  return { ...plan, first, second, dead, wire, sh, send, loadProxy, ask, buildPorts, countFlows, ping, reload }
}

for (const family of ["ipv4", "ipv6"] as const) {
  test(`${family}: a detour shares the clients among the living Pods, and admits none that the proxy would not`, async (t) => {
    const { first, second, dead, send, loadProxy, ask, buildPorts, countFlows, sh, reload, ...plan } = await setUp(
      t,
      family,
    )
    const both = `${first} ${second}`
    t.is(await send({ avoid: buildPorts("all") }), "ok")
    t.is(await ask("TCP", briefMs), "lost", "no proxy serves the port")
    await loadProxy("0x100")
    t.is(await ask("TCP", briefMs), "lost", "the proxy has another mark")
    t.is(await countFlows(first), 0)

    await loadProxy("0x4000")
    t.is(await ask("TCP"), both)
    t.is(await ask("UDP"), both)
    t.is(await ask("TCP", briefMs, 8080), "lost", "the Service lacks the port")
    t.is(await countFlows(dead), 0)

    await send({ avoid: buildPorts([{ address: plan.other, length: plan.length }]) })
    t.regex(await sh(`nft list set ${plan.ip} troupe_avoid proven`), /tcp \. 80/, "the proof outlasts a write")
    t.is(await ask("TCP", briefMs), "lost", "the client is outside the source range")
    await send({ avoid: buildPorts([{ address: plan.client.slice(0, -1).concat("0"), length: plan.length + 3 }]) })
    t.is(await ask("TCP"), both)

    t.is(await send({ call: "renew", table: "avoidance" }), "ok")
    await reload()
    t.is(await ask("UDP"), both, "nft reads the rules back")
    await send({ call: "renew", table: "avoidance" })
    t.regex(await sh(`nft list set ${plan.ip} troupe_avoid lease`), /timeout 1m30s.*tcp expires /s)
    await sh(`nft flush set ${plan.ip} troupe_avoid lease`)
    t.is(await ask("TCP", briefMs), "lost", "the lease is over")
    t.is(await countFlows(dead), 61)
  })

  test(`${family}: the drop leaves no trace in conntrack, and only the chosen flows are forgotten`, async (t) => {
    const { first, dead, send, loadProxy, ask, buildPorts, countFlows } = await setUp(t, family)
    await loadProxy("0x4000", first)
    await Promise.all([ask("TCP"), ask("UDP")])
    await loadProxy("0x4000")
    await Promise.all([ask("TCP", briefMs), ask("UDP", briefMs)])
    const answered = await countFlows(first)
    t.true((await countFlows(dead)) > 100)

    await send({ avoid: buildPorts() })
    for (const target of [first, dead]) t.is(await send({ forget: "unanswered", target }), "ok")
    t.is(await ask("TCP", briefMs), "lost")
    t.deepEqual([await countFlows(first), await countFlows(dead)], [answered, 0])
    await send({ forget: "udp", target: first })
    t.is(await countFlows(first), 61, "the TCP connections stay")

    t.is(await send({ call: "check", table: "avoidance" }), "ok")
    await send({ avoid: null })
    t.is(await send({ call: "check", table: "avoidance" }), "ok")
    await ask("TCP", briefMs)
    t.is(await countFlows(dead), 61)
  })

  test(`${family}: an address answers ping to its sources, at a limited rate, also on an interface without an address`, async (t) => {
    const { service, host, first, wire, send, ping, sh, reload, ...plan } = await setUp(t, family)
    const rules = { addresses: { [service]: "all" as const }, interfaces: ["eth0"], fallback: first }
    t.is(await ping(), 0)
    t.is(await send({ ping: rules }), "ok")
    t.is(await ping("-W10"), 1)
    t.regex(await sh(`ping -c1 -W10 ${service}`), /1 received/, "from the node itself")
    await reload()
    t.is(await ping("-W10"), 1, "nft reads the rules back")
    const flood = await wire.clientTries("ping", "-q", "-i0", "-l500", "-w1", service)
    const [, replies, ms] = /(\d+) received.* time (\d+)ms/.exec(flood) ?? []
    t.true(Number(replies) <= 1_100 + Math.max(1_000, Number(ms)), flood)

    await send({ ping: { ...rules, addresses: { [service]: [{ address: plan.other, length: plan.length }] } } })
    t.is(await ping("-e7"), 0)
    await send({
      ping: { ...rules, addresses: { [service]: [{ address: plan.client, length: family === "ipv4" ? 32 : 128 }] } },
    })
    t.is(await ping("-e8", "-W10"), 1)
    await send({ ping: { ...rules, addresses: { [plan.other]: "all" } } })
    t.is(await ping("-e8", "-W10"), 1, "conntrack knows a running ping")
    t.is(await send({ forget: "ping", target: host }), "ok")
    t.is(await ping("-e8"), 0)

    await wire.onClient("ip", "neighbor", "replace", host, "lladdr", Wire.hostMac, "dev", "eth0")
    await sh(`ip address delete ${host}/${plan.length} dev eth0; ip route add ${plan.client} dev eth0`)
    await send({ ping: { ...rules, interfaces: [] } })
    t.is(await ping("-e9", "-W10"), 1)
    await sh(`nft flush set ${plan.ip} troupe_ping lease`)
    t.deepEqual([await ping("-e9"), await ping()], [0, 0], "the lease is over")
    await sh("nft flush ruleset")
    t.is(await send({ call: "check", table: "ping" }), "ESTALE")
  })

  test(`${family}: an address that comes or goes leaves the rest of the ping table in place`, async (t) => {
    const { service, first, second, send, ping, sh, reload, ...plan } = await setUp(t, family)
    const limited = [{ address: plan.other, length: plan.length }]
    async function write(addresses: Readonly<Record<string, Sources>>, toggled?: readonly string[]) {
      const rules = { addresses: { ...addresses, [second]: limited }, interfaces: ["eth0"], fallback: first }
      t.is(await send({ ping: rules, toggled }), "ok")
      t.is(await send({ call: "check", table: "ping" }), "ok")
      const listing = await sh(`nft --handle list table ${plan.ip} troupe_ping`)
      return { handle: /handle \d+/.exec(listing)?.[0], count: listing.split(service).length - 1 }
    }

    const { handle } = await write({ [plan.other]: "all" })
    t.deepEqual(await write({ [service]: "all" }, [plan.other, service]), { handle, count: 1 })
    t.is(await ping("-e1", "-W10"), 1)
    t.deepEqual(await write({}, [service]), { handle, count: 0 })
    t.is(await ping("-e2"), 0)
    await reload()
    await write({ [service]: "all" }, [service])
    t.is(await ping("-e3", "-W10"), 1)
    await write({ [service]: limited })
    t.is(await ping("-e4"), 0)
    await write({})
    await sh("nft flush ruleset")
    await write({ [service]: "all" }, [service])
    t.is(await ping("-e5", "-W10"), 1, "a deleted table comes back whole")
  })
}
