// Whole speakers ask their segment which addresses of a pool other hosts have.
import test from "ava"
import { askMs, holdMs, refreshMs } from "../../../../actors/layer2/host-search.ts"
import { ok } from "../../../../common/result.ts"
import { lookAhead } from "../../../../decisions/allocation/scouting.ts"
import { arpOperations, buildArpFrame, decodeArp } from "../../../../protocols/arp/packet.ts"
import { formatMac } from "../../../../protocols/ethernet/mac.ts"
import type { Ip } from "../../../../protocols/ip.ts"
import { respondToNdp } from "../../../../protocols/ndp/respond.ts"
import type { Environment } from "../../../../supervision/environment.ts"
import { ip } from "../../../support/arp/frames.ts"
import { bgpNamed, l2Named, poolNamed } from "../../../support/configuration.ts"
import { type Cluster, cluster, type Options, web } from "../../../support/liveness/cluster.ts"
import { seed } from "../../../support/seed.ts"
import { put } from "../../../support/speaker/harness.ts"

const at = (host: number) => ip(`10.0.0.${host}`)
const between = (first: number, last: number) => (address: Ip) =>
  address.startsWith("10.0.0.") && Number(address.split(".")[3]) >= first && Number(address.split(".")[3]) <= last

/** Adds a host that answers ARP for some addresses. It also records each request and announcement that it hears. */
function addHost({ sim }: Cluster, has: (address: Ip) => boolean, { delayMs = 0 } = {}) {
  const { packets, timers, random } = sim.environment("printer", { addresses: ["10.0.0.200"] })
  const links = packets.interfaces()
  const link = links.ok ? links.value[0] : undefined
  if (link === undefined) throw new Error("no interface")
  const heard = { asked: [] as Ip[], probed: [] as Ip[], announced: [] as Ip[] }
  const host = { mac: formatMac(link.mac), bytes: link.mac, has, ...heard }
  const frame = (bytes: Uint8Array) => {
    const request = decodeArp(bytes.subarray(14))
    if (!request.ok || !opened.ok) return
    const { operation, senderIp, senderMac, targetIp } = request.value
    if (senderIp === targetIp) return void host.announced.push(targetIp)
    if (operation !== arpOperations.request) return
    host.asked.push(targetIp)
    if (senderIp === "0.0.0.0") host.probed.push(targetIp)
    const reply = { senderMac: link.mac, senderIp: targetIp, targetMac: senderMac, targetIp: senderIp }
    const answer = buildArpFrame(senderMac, link.mac, { operation: arpOperations.reply, ...reply })
    if (host.has(targetIp))
      timers.after((delayMs * random.u32()) / 2 ** 32, (): undefined => void opened.value.send(answer))
  }
  const opened = packets.open({ interfaceIndex: link.index, frames: "arp" }, { frame, error: () => undefined })
  return host
}

const listReported = ({ api }: Cluster) =>
  [...new Map([...api.otherHosts.values()].flatMap((hosts) => [...hosts]))].sort(([a], [b]) => (a < b ? -1 : 1))

/** Starts speakers whose only pool is in their subnet, without BGP. `neighbors` stands for the kernel's table. */
async function start(range: string, options: Options = {}) {
  const neighbors: { address: string; mac: Uint8Array }[] = []
  const host = {
    addresses: () => [],
    neighbors: () => ok(neighbors),
    defaultRoutes: () => ok([{ gateway: "10.0.0.253" }]),
  }
  const environmentOf = (_: string, environment: Environment) => ({
    ...environment,
    host: new Proxy(host, { get: (known, name) => Reflect.get(known, name) ?? (() => ({ ok: false })) }) as never,
  })
  const it = cluster(seed, { addresses: [], environmentOf, ...options })
  it.api.configure({ pools: [], bgpAdvertisements: [] })
  await it.settled()
  const addPool = () => it.api.configure({ pools: [poolNamed("lan", { addresses: [range] })] })
  return { it, neighbors, addPool }
}

/** Runs the cluster, and returns each entry that was ever reported. */
async function watchReports(it: Cluster, forMs: number): Promise<ReadonlySet<string>> {
  const seen = new Set<string>()
  for (let ms = 0; ms < forMs; ms += 100) {
    await it.sim.runFor(100)
    for (const entry of listReported(it)) seen.add(entry.join("="))
  }
  return seen
}

test("one speaker reports the hosts on the next free addresses, and forgets one that has gone", async (t) => {
  const it = cluster(seed)
  const host = addHost(it, (address) => ["192.0.2.3", "192.0.2.12"].includes(address))
  await it.settled()
  await it.sim.runFor(10_000)
  t.deepEqual(listReported(it), [
    ["192.0.2.12", host.mac],
    ["192.0.2.3", host.mac],
  ])

  host.has = (address) => address === "192.0.2.3"
  host.asked.length = 0
  await it.sim.runFor(refreshMs + 3_000)
  t.deepEqual(listReported(it), [["192.0.2.3", host.mac]])
  // Two windows, and three requests each for the host that has gone and for an end of the pool.
  const asked = host.asked.filter((address) => address !== web)
  t.true(asked.length <= 2 * (2 * lookAhead + 2 * 3), `${asked.length} requests`)
})

test("only a pool's addresses are asked about, and an ARP Probe only where the node has no address", async (t) => {
  const { it, addPool } = await start("10.0.0.160-10.0.0.163")
  const host = addHost(it, between(160, 160))
  addPool()
  await it.sim.runFor(20_000)
  t.deepEqual([...new Set(host.asked)].sort(), [160, 161, 162, 163].map(at))
  t.deepEqual([host.probed, listReported(it)], [[], [[at(160), host.mac]]])

  it.api.configure({ pools: [poolNamed("routed", { addresses: ["198.51.100.7/32"] })] })
  await it.sim.runFor(5_000)
  t.deepEqual([...new Set(host.probed)], ["198.51.100.7"])
})

test("the search goes on beyond a block of addresses that one slow host has", async (t) => {
  const { it, addPool } = await start("10.0.0.10-10.0.0.99")
  const host = addHost(it, between(10, 89), { delayMs: 1_500 })
  addPool()
  await it.sim.runFor(90_000)
  t.deepEqual(
    listReported(it),
    Array.from({ length: 80 }, (_, i) => [at(10 + i), host.mac]),
  )
})

test("the node that announces a Service finds a quiet host on its address, and keeps announcing", async (t) => {
  const far = ip("192.0.2.99")
  const it = cluster(seed, { addresses: [web, far, ip("192.0.2.200")] })
  const host = addHost(it, (address) => address === far)
  await it.settled()
  await it.sim.runFor(15_000)
  t.deepEqual(listReported(it), [[far, host.mac]])
  t.true(host.announced.includes(far))
})

for (const [name, address, manner, spares] of [
  ["a gateway", "10.0.0.253", {}, false],
  ["a slow BGP router", "10.0.0.254", { delayMs: 800 }, false],
  ["a gateway that leaves out the Services", "10.0.0.253", { delayMs: 800 }, true],
] as const)
  test(`proxy ARP by ${name} is neither reported nor a conflict`, async (t) => {
    const { it, neighbors, addPool } = await start("10.0.0.128/25")
    const used = new Set<Ip>()
    const host = addHost(it, (asked) => between(128, 254)(asked) && !(spares && used.has(asked)), manner)
    neighbors.push({ address, mac: host.bytes })
    addPool()
    for (const number of [129, 130, 131]) {
      put(it.api, `web-${number}`, at(number))
      t.deepEqual(await watchReports(it, holdMs - 1_000), new Set())
      t.true(host.announced.includes(at(number)))
      used.add(at(number))
    }
    t.deepEqual([await watchReports(it, 2 * refreshMs), it.logged("conflict")], [new Set(), []])
  })

test("another host that answers for a whole pool is only a reason to warn", async (t) => {
  const { it, addPool } = await start("10.0.0.132/30")
  const host = addHost(it, between(132, 135))
  addPool()
  put(it.api, "site", at(132))
  const seen = await watchReports(it, 10_000)
  t.deepEqual(seen, new Set([132, 133, 134, 135].map((number) => `${at(number)}=${host.mac} proxied`)))
  t.true(host.announced.includes(at(132)))
})

for (const [name, isProxy] of [
  ["a router's anycast address is reported, although it is the first of its subnet", false],
  ["a host that answers for a whole IPv6 pool but the anycast address is only a reason to warn", true],
] as const)
  test(name, async (t) => {
    const extra = { alpha: ["fc00:1::a1"], bravo: ["fc00:1::a2"], charlie: ["fc00:1::a3"] }
    const { it, addPool } = await start("fc00:1::/124", { ipv6: true, extra })
    const { packets } = it.sim.environment("router", { addresses: ["fe80::99"] })
    const links = packets.interfaces()
    const link = links.ok ? links.value[0] : undefined
    if (link === undefined) throw new Error("no interface")
    const table = {
      get: (asked: Ip) => ((asked === "fc00:1::") === isProxy ? undefined : ("on-this-interface" as const)),
    }
    const frame = (bytes: Uint8Array) => {
      const verdict = respondToNdp(bytes, link.mac, table)
      if (verdict.decision === "reply" && opened.ok) opened.value.send(verdict.frame)
    }
    const opened = packets.open(
      { interfaceIndex: link.index, frames: "neighbor-solicitation" },
      { frame, error: () => undefined },
    )
    for (let host = 0; host < 16 && opened.ok; host++)
      opened.value.joinGroup(Uint8Array.of(0x33, 0x33, 0xff, 0, 0, host))
    addPool()
    await it.sim.runFor(30_000)
    const mac = formatMac(link.mac)
    if (isProxy) t.deepEqual(new Set(listReported(it).map(([, user]) => user)), new Set([`${mac} proxied`]))
    else t.deepEqual(listReported(it), [["fc00:1::", mac]])
  })

test("a host stays one when Services have the rest of the pool", async (t) => {
  const { it, addPool } = await start("10.0.0.130-10.0.0.135")
  const host = addHost(it, between(132, 135))
  addPool()
  for (const number of [130, 131]) put(it.api, `web-${number}`, at(number))
  await it.sim.runFor(3 * refreshMs)
  t.deepEqual(
    listReported(it),
    [132, 133, 134, 135].map((number) => [at(number), host.mac]),
  )
})

test("a node's own MAC is not reported", async (t) => {
  const it = cluster(seed)
  const host = addHost(it, () => false)
  await it.settled()
  // The address is free for a moment, as far as one speaker knows, while another still answers for it.
  for (const name of it.hosts) await it.killActor(name, "/speaker/scout")
  const watch = it.api.watch.bind(it.api)
  it.api.watch = (selection, handlers) => watch(selection, { ...handlers, service: () => undefined })
  it.api.configure({ pools: [poolNamed("first", { addresses: [`${web}/32`] })] })
  await it.sim.runFor(10_000)
  t.true(host.probed.includes(web))
  t.deepEqual(listReported(it), [])
})

test("a node without a speaker that answers for each Service takes no address away", async (t) => {
  const { it, neighbors, addPool } = await start("10.0.0.130-10.0.0.139")
  const host = addHost(it, between(130, 130))
  it.api.putNode({ ...it.nodeOf("alpha"), name: "control-plane", internalIPs: [at(200)] })
  neighbors.push({ address: at(200), mac: host.bytes })
  addPool()
  put(it.api, "web", at(130))
  t.deepEqual(await watchReports(it, 10_000), new Set())
  t.true(host.announced.includes(at(130)))
})

test("a new address is announced only once nobody has answered for it, however late its Pods start", async (t) => {
  const { it, addPool } = await start("10.0.0.130-10.0.0.139")
  const host = addHost(it, () => false)
  addPool()
  it.api.putEndpoints({ key: "default/first", endpoints: [] })
  put(it.api, "first", at(130))
  await it.sim.runFor(600_000)

  host.has = between(130, 130)
  it.api.putEndpoints({ key: "default/first", endpoints: [{ addresses: ["10.1.0.1"], nodeName: "alpha" }] })
  await it.sim.runFor(3_000)
  t.deepEqual(listReported(it), [[at(130), `${host.mac} withheld`]])

  put(it.api, "first", at(131))
  await it.sim.runFor(askMs + 200)
  t.deepEqual([...new Set(host.announced)], [at(131)])
  t.deepEqual(listReported(it), [[at(130), host.mac]])
})

test("a Service that stays on another host's address is announced after all, and no longer offered for a move", async (t) => {
  const { it, addPool } = await start("10.0.0.130-10.0.0.139")
  const host = addHost(it, between(130, 130))
  addPool()
  put(it.api, "static", at(130))
  await it.sim.runFor(holdMs - 1_000)
  t.deepEqual([host.announced, listReported(it)], [[], [[at(130), host.mac]]])
  await it.sim.runFor(2_000)
  t.true(host.announced.includes(at(130)))
})

for (const [name, act] of Object.entries({
  "its Pods were gone for a while": async (it: Cluster) => {
    const before = it.api.endpoints.get("default/web")
    it.api.putEndpoints({ key: "default/web", endpoints: [] })
    await it.sim.runFor(20_000)
    if (before !== undefined) it.api.putEndpoints(before)
  },
  "its node is drained": async (it: Cluster) => it.drain((await it.client.resolve(at(130), it.sim))[0] ?? "", true),
  "the layer 2 threads restart": (it: Cluster) =>
    Promise.all(it.hosts.map((host) => it.killActor(host, "/speaker/layer2"))),
  "the announcers restart": (it: Cluster) =>
    Promise.all(it.hosts.map((host) => it.killActor(host, "/speaker/announcer"))),
}))
  test(`an address that was announced is never withheld when ${name}`, async (t) => {
    const { it, addPool } = await start("10.0.0.130-10.0.0.139")
    const host = addHost(it, () => false)
    addPool()
    put(it.api, "web", at(130))
    await it.sim.runFor(2_000)
    await act(it)
    host.has = between(130, 130)
    host.announced.length = 0
    t.false([...(await watchReports(it, 15_000))].some((entry) => entry.endsWith("withheld")))
    t.true((await it.client.resolve(at(130), it.sim)).some((answer) => it.hosts.includes(answer)))
  })

test("a requested address, and one that BGP announces too, are announced at once", async (t) => {
  const { it } = await start("")
  const host = addHost(it, (address) => [at(130), at(140)].includes(address))
  it.api.configure({
    pools: [130, 140].map((first) => poolNamed(`p${first}`, { addresses: [`${at(first)}-${at(first + 5)}`] })),
    l2Advertisements: [l2Named("all", {})],
    bgpAdvertisements: [bgpNamed("bgp", { ipAddressPools: ["p140"] })],
  })
  await it.sim.runFor(2_000)
  put(it.api, "requested", at(130), { loadBalancerIP: at(130) })
  put(it.api, "routed", at(140))
  await it.sim.runFor(askMs - 100)
  t.deepEqual([...new Set(host.announced)].sort(), [at(130), at(140)])
})
