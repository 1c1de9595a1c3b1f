import ava, { type ExecutionContext } from "ava"
import type { SourceSpec } from "../../../../config/address-source/source.ts"
import { type DhcpMessage, encodeDhcpFrame } from "../../../../protocols/dhcp/packet.ts"
import type { Ip } from "../../../../protocols/ip.ts"
import type { Simulator } from "../../../../supervision/simulator/environment.ts"
import { type AdvertisedPrefix, encodeAdvertisement, toRouterFrame } from "../../../support/address-source/router.ts"
import { listRange, start } from "../../../support/address-source/start.ts"
import type { SourceCluster } from "../../../support/address-source/world.ts"
import { isNightly } from "../../../support/requires.ts"

const test = ava.serial
const minuteMs = 60_000
const startHome = (t: ExecutionContext, spec?: SourceSpec, hours = 12) => start(t, spec, undefined, hours * 3_600)

/** Returns a function that puts a frame on the segment. */
function addHost(sim: Simulator): (frame: Uint8Array) => void {
  const { packets } = sim.environment("host", { addresses: ["192.0.2.99"] })
  const socket = packets.open({ interfaceIndex: 2, frames: "bfd" }, { frame: () => undefined, error: () => undefined })
  return (frame) => void (socket.ok && socket.value.send(frame))
}

const fromPhone = (fields: Pick<DhcpMessage, "type" | "requestedAddress">) =>
  encodeDhcpFrame({ ...fields, xid: 1, mac: "02:00:00:00:07:07" }, Uint8Array.of(2, 0, 0, 0, 7, 7))

for (const [spare, minutes] of [
  [2, 1],
  [30, 5],
] as const)
  test(`a router that forgets ${spare + 2} leases knows them after ${minutes} min, which costs no write`, async (t) => {
    const { sim, server, cluster } = await startHome(t, { dhcp: { spare } })
    await sim.runFor(minuteMs)
    const [leases, { stored }] = [Object.fromEntries(server.leases), cluster.exchange]
    server.onUnknown = "ack"
    server.leases.clear()
    await sim.runFor(minutes * minuteMs)
    t.deepEqual(Object.fromEntries(server.leases), leases)
    t.is(cluster.exchange.stored, stored)
  })

test("a host that joins causes renewals at once, but a host that keeps asking causes no more", async (t) => {
  const { sim, server, count } = await startHome(t)
  const send = addHost(sim)
  server.received.length = 0
  for (let second = 0; second < 30; second++) {
    send(fromPhone({ type: "discover" }))
    await sim.runFor(1_000)
    t.is(count("request"), 4)
  }
})

test("a Service leaves within 20 s an address that the router has given away", async (t) => {
  const { sim, server, cluster, before } = await startHome(t)
  server.onUnknown = "ack"
  server.leases.clear()
  addHost(sim)(fromPhone({ type: "request", requestedAddress: before["a"] as Ip }))
  server.range = listRange(100, 60) as Ip[]
  await sim.runFor(20_000)
  t.deepEqual(cluster.addresses(), { ...before, a: "192.0.2.159" })
})

test("a host that keeps asking for a Service's address causes a renewal every ten seconds", async (t) => {
  const { sim, server, before, findMac } = await startHome(t)
  const send = addHost(sim)
  server.received.length = 0
  for (let second = 0; second < 25; second++) {
    send(fromPhone({ type: "request", requestedAddress: before["a"] as Ip }))
    await sim.runFor(1_000)
  }
  t.is(server.received.filter(({ mac }) => mac === findMac(before["a"])).length, 3)
})

test("after an outage that outlasts the leases, a rogue server that returns first changes nothing", async (t) => {
  const { sim, server, cluster, addServer, expectNoChange } = await start(t)
  server.isSilent = true
  await sim.runFor(13 * minuteMs)
  addServer("192.0.2.66", listRange(200, 20))
  addHost(sim)(fromPhone({ type: "discover" }))
  await sim.runFor(20_000)
  server.isSilent = false
  await sim.runFor(2 * minuteMs)
  t.regex(cluster.condition("Renewed"), /^True/)
  expectNoChange()
})

test("leases are renewed when the link returns", async (t) => {
  const { sim, server, cluster, count } = await startHome(t)
  cluster.killController()
  server.received.length = 0
  for (const isUp of [false, true]) {
    sim.network.setLink(cluster.status.node ?? "", "eth0", isUp)
    await sim.runFor(7_000)
  }
  t.is(count("request"), 4)
})

for (const spare of [0, 2])
  test(`Services that come and go hold no more leases than existed at once, plus ${spare} spares`, async (t) => {
    const { sim, server, cluster } = await startHome(t, { dhcp: { spare } })
    for (let i = 0; i < 7; i++) {
      cluster.add(`preview${i}`)
      await sim.runFor(10_000)
      t.truthy(cluster.addresses()[`preview${i}`])
      cluster.api.deleteService(`ns/preview${i}`)
      await sim.runFor(10_000)
      t.is(server.leases.size, 3 + spare)
    }
  })

for (const hours of isNightly ? [0.25, 12] : [0.25])
  test(`a server that has moved is followed when the leases of ${hours} h have ended, and not before`, async (t) => {
    t.timeout(600_000)
    const { sim, server, cluster, addServer, expectNoChange } = await startHome(t, { dhcp: { spare: 0 } }, hours)
    server.isSilent = true
    addServer("192.0.2.2", listRange(100, 60))
    cluster.add("c")
    await sim.runFor(2 * minuteMs)
    for (let minute = 2; minute < hours * 60; minute++) {
      await sim.runFor(minuteMs)
      t.regex(cluster.condition("Ready"), /^False .*Only the DHCP server 192.0.2.2 .* when 192.0.2.1 has been silent/)
    }
    t.is(cluster.addresses()["c"], "")
    await sim.runFor(3 * minuteMs)
    t.deepEqual(
      cluster.status.leases?.map((lease) => lease.server),
      Array(3).fill("192.0.2.2"),
    )
    t.regex(cluster.condition("Ready"), /^True/)
    expectNoChange()
  })

test("a listed server is never replaced, and the advice works at once", async (t) => {
  const { sim, server, cluster, addServer, expectNoChange } = await start(t, { dhcp: { servers: ["192.0.2.1"] } })
  server.isSilent = true
  addServer("192.0.2.2", listRange(100, 50))
  await sim.runFor(13 * minuteMs)
  t.regex(cluster.condition("Ready"), /^False .*192.0.2.2 .*If it is yours, add it to spec.dhcp.servers/)
  cluster.edit({ dhcp: { servers: ["192.0.2.1", "192.0.2.2"] } })
  await sim.runFor(10_000)
  t.regex(cluster.condition("Renewed"), /^True/)
  expectNoChange()
})

function moveNodes(cluster: SourceCluster): void {
  const nodes = cluster.api.configuration.nodes.map((node, i) => ({
    ...node,
    internalIPs: [`198.51.100.1${i}` as Ip],
  }))
  cluster.api.configure({ nodes })
  for (const { name, internalIPs } of nodes) cluster.startSpeaker(name, internalIPs[0])
}

for (const within of [[], ["192.0.2.0/24"]])
  test(`a new router moves all nodes to another subnet: Services ${within[0] ? "stay in their range" : "follow"}`, async (t) => {
    const { sim, server, cluster, addServer, expectNoChange } = await startHome(t, { dhcp: {}, within })
    server.isSilent = true
    addServer("198.51.100.1", listRange(100, 50, "198.51.100"))
    moveNodes(cluster)
    await sim.runFor(9 * minuteMs)
    t.regex(cluster.condition("Ready"), /^False .*198.51.100.1 answers/)
    expectNoChange()
    await sim.runFor(3 * minuteMs)
    if (within.length > 0) return expectNoChange()
    for (const address of Object.values(cluster.addresses())) t.regex(address, /^198.51.100/)
    t.regex(cluster.condition("Ready"), /^True/)
  })

for (const mute of [undefined, 0, 1])
  test(`a node that the server does not hear passes the job on${mute === undefined ? "" : `, past mute speaker ${mute}`}`, async (t) => {
    const { sim, server, cluster, expectNoChange } = await startHome(t)
    const first = cluster.status.node
    if (mute !== undefined) sim.network.kill(cluster.nodes.filter((node) => node !== first)[mute] ?? "")
    server.deafTo.add(server.received.at(-1)?.source ?? "")
    await sim.runFor(3 * minuteMs)
    t.not(cluster.status.node, first)
    t.regex(cluster.condition("Renewed"), /^True/)
    const { stored } = cluster.exchange
    cluster.startController()
    await sim.runFor(2 * minuteMs)
    t.is(cluster.exchange.stored, stored)
    expectNoChange()
  })

test("a speaker keeps the job while it reports, and loses it before the leases end once it is mute", async (t) => {
  const { sim, cluster, expectNoChange } = await start(t, undefined, undefined, 600)
  const { node: first = "" } = cluster.status
  await sim.runFor(10 * minuteMs)
  t.is(cluster.status.node, first)
  // Gossip still lists it.
  sim.network.kill(first)
  const endMs = Math.min(...(cluster.status.leases ?? []).map(({ expires = "" }) => Date.parse(expires)))
  const { clock } = sim.environment("host", { addresses: ["192.0.2.99"] })
  await sim.runFor(endMs - clock.wallMs())
  t.regex(cluster.condition("Renewed"), /^True/)
  t.not(cluster.status.node, first)
  expectNoChange()
})

test("while no server answers, the nodes take ever longer turns, and the condition stays False", async (t) => {
  const { sim, server, cluster } = await startHome(t)
  server.isSilent = true
  await sim.runFor(2 * minuteMs)
  const listTransitions = () => cluster.status.conditions?.map(({ lastTransitionTime }) => lastTransitionTime)
  const [transitions, version] = [listTransitions(), Number(cluster.exchange.stored?.resourceVersion)]
  await sim.runFor(15 * minuteMs)
  t.regex(cluster.condition("Renewed"), /^False/)
  t.deepEqual(listTransitions(), transitions)
  t.true(Number(cluster.exchange.stored?.resourceVersion) - version <= 12)
})

test("a single node says that it cannot reach a server on itself", async (t) => {
  const { sim, cluster } = await start(t, { dhcp: {} }, [])
  t.notRegex(cluster.condition("Ready"), /own node/)
  cluster.api.configure({ nodes: cluster.api.configuration.nodes.slice(0, 1) })
  await sim.runFor(20_000)
  t.regex(cluster.condition("Ready"), /^False NoOffer .*cannot reach a server on its own node/)
})

for (const hours of [-24, 24])
  test(`a controller whose clock is off by ${hours} h tells renewed leases from expired ones`, async (t) => {
    const { sim, cluster } = await start(t)
    cluster.skewMs = hours * 60 * minuteMs
    await sim.runFor(3 * minuteMs)
    t.regex(cluster.condition("Renewed"), /^True/)
    for (const node of cluster.nodes) cluster.killSpeaker(node)
    await sim.runFor(3 * minuteMs)
    t.regex(cluster.condition("Renewed"), /^False Expired/)
  })

const routerPrefix = { hosts: "::100-::1ff" }
const old = { prefix: "2001:db8:a::/64", preferredSeconds: 86_400 }
const fresh = { prefix: "2001:db8:b::/64" }

/** `advertise` runs for some minutes, in which these routers advertise so often that each solicitation has an answer. */
async function startRouters(t: ExecutionContext, spec: SourceSpec = {}) {
  const home = await startHome(t, { ...spec, routerPrefix })
  const send = addHost(home.sim)
  const advertise = async (minutes: number, routers: Readonly<Record<string, AdvertisedPrefix>>) => {
    for (let ms = 0; ms < minutes * minuteMs; ms += 3_000) {
      for (const [router, prefix] of Object.entries(routers)) send(toRouterFrame(router, encodeAdvertisement([prefix])))
      await home.sim.runFor(3_000)
    }
  }
  return { ...home, advertise }
}

test("a new router's prefix is followed after ten minutes of the old one's silence, and shown until then", async (t) => {
  const { cluster, advertise } = await startRouters(t)
  await advertise(1, { "fe80::1": old })
  await advertise(5, { "fe80::2": fresh })
  await advertise(1, { "fe80::1": old, "fe80::2": fresh })
  t.regex(cluster.condition("Ready"), /^True/, "it was only a reboot")
  const next = { prefix: "2001:db8:c::/64" }
  for (let minute = 1; minute < 10; minute++) {
    await advertise(1, { "fe80::3": next })
    t.regex(
      cluster.condition("Ready"),
      /^False RouterSilent The router fe80::1 does not .*fe80::3 advertises 2001:db8:c::/,
    )
    t.is(cluster.status.prefix, old.prefix)
  }
  await advertise(2, { "fe80::3": next })
  t.like(cluster.status, { ...next, router: "fe80::3" })
  t.regex(cluster.condition("Ready"), /^True/)
})

test("a range keeps the prefix, and the condition names the one that was refused", async (t) => {
  const { cluster, advertise } = await startRouters(t, { within: [old.prefix] })
  await advertise(1, { "fe80::1": old })
  await advertise(1, { "fe80::1": fresh })
  t.regex(
    cluster.condition("Ready"),
    /^False PrefixRefused .*no longer advertises 2001:db8:a::.*b::\/64, but it is outside/,
  )
  await advertise(12, { "fe80::2": fresh })
  t.regex(
    cluster.condition("Ready"),
    /^False RouterSilent .*b::\/64, but it is outside spec.within \(2001:db8:a::\/64\)/,
  )
  cluster.edit({ routerPrefix, within: [fresh.prefix] })
  await advertise(0.25, { "fe80::2": fresh })
  t.is(cluster.status.prefix, fresh.prefix)
})

test("a first prefix that is refused is named with its reason", async (t) => {
  const { cluster, advertise } = await startRouters(t)
  cluster.api.configure({ pools: [{ name: "other", labels: {}, spec: { addresses: ["2001:db8:b::100/128"] } }] })
  for (const [prefix, reason] of [
    [{ prefix: "fd00::/64" }, "it is outside spec.within (2000::/3)"],
    [{ prefix: "2001:db8::/48" }, "it is shorter than spec.routerPrefix.prefixLength"],
    [{ ...fresh, flags: 0x40 }, "not as on-link"],
    [{ ...fresh, preferredSeconds: 0 }, "its preferred lifetime is over"],
    [fresh, "the pool other has addresses of this range"],
  ] as const) {
    await advertise(0.5, { "fe80::1": prefix })
    t.is(
      cluster.condition("Ready"),
      `False PrefixRefused The router fe80::1 advertises ${prefix.prefix}, but ${reason}.`,
    )
  }
})

for (const router of ["fe80::1", "fe80::2"])
  test(`a speaker in another segment, with the router ${router}, moves the prefix only on request`, async (t) => {
    const { cluster, advertise } = await startRouters(t, { interface: "eth0" })
    await advertise(1, { "fe80::1": old })
    for (const node of cluster.nodes) cluster.killSpeaker(node)
    cluster.startSpeaker(cluster.nodes.find((node) => node !== cluster.status.node) ?? "", "198.51.100.11" as Ip)
    cluster.startController()
    await advertise(12, { [router]: fresh })
    t.is(cluster.status.prefix, old.prefix)
    t.regex(cluster.condition("Ready"), /^False RouterSilent/)
    cluster.edit({ routerPrefix, interface: "eth0", within: [fresh.prefix] })
    await advertise(0.25, { [router]: fresh })
    t.is(cluster.status.prefix, fresh.prefix)
  })

test("a single lease follows a new router into its subnet", async (t) => {
  const { sim, server, cluster, addServer } = await startHome(t, { dhcp: { maximum: 1 } })
  server.isSilent = true
  addServer("198.51.100.1", ["198.51.100.100"])
  moveNodes(cluster)
  await sim.runFor(12 * minuteMs)
  t.is(cluster.addresses()["a"], "198.51.100.100")
})

test("another provider's prefix is refused until the range or a Node has it", async (t) => {
  const { cluster, advertise } = await startRouters(t)
  await advertise(1, { "fe80::1": old })
  const prefix = "3fff:1::/64"
  await advertise(1, { "fe80::1": { prefix } })
  t.is(cluster.status.prefix, old.prefix)
  t.regex(
    cluster.condition("Ready"),
    /^False PrefixRefused .*3fff:1::\/64, but it is outside spec.within \(2001:db8::\/32/,
  )
  const { nodes } = cluster.api.configuration
  cluster.api.configure({ nodes: nodes.map((node) => ({ ...node, externalIPs: ["3fff:1::11" as Ip] })) })
  await advertise(0.25, { "fe80::1": { prefix } })
  t.is(cluster.status.prefix, prefix)
})

/** Writes a changed copy of the report, as any speaker's token may. */
function forgeReport({ exchange }: SourceCluster, changes: Readonly<Record<string, string>>): void {
  let report = exchange.stored?.data["report.lan"] ?? ""
  for (const [from, to] of Object.entries(changes)) report = report.replace(`"${from}"`, `"${to}"`)
  void exchange.patch({ "report.lan": report })
}

test("a forged report that the elected speaker replaces changes no lease, prefix or router", async (t) => {
  const { cluster, before, advertise, expectNoChange } = await startRouters(t, { dhcp: {} })
  await advertise(1, { "fe80::1": old })
  const addresses = cluster.pool?.spec.addresses
  for (const change of [
    { [before["a"] ?? ""]: "192.0.2.77" },
    { [old.prefix]: fresh.prefix },
    { "fe80::1": "fe80::2" },
  ]) {
    forgeReport(cluster, change)
    for (let step = 0; step < 4; step++) {
      await advertise(0.05, { "fe80::1": old })
      t.deepEqual([cluster.pool?.spec.addresses, cluster.status.router], [addresses, "fe80::1"])
    }
  }
  expectNoChange()
})

for (const [address, subnet, isAccepted] of [
  ["203.0.113.53", "192.0.2.0/24", false],
  ["203.0.113.53", "203.0.113.0/24", false],
  ["192.1.0.1", "0.0.0.0/0", false],
  ["192.0.3.1", "192.0.2.0/24", false],
  ["192.0.2.66", "192.0.2.0/24", false],
  ["192.0.2.77", "192.0.2.0/24", true],
] as const)
  test(`a lasting report of ${address} in ${subnet} is ${isAccepted ? "accepted" : "refused"}`, async (t) => {
    const { sim, cluster, before } = await startHome(t)
    cluster.add("kubernetes", { type: "ClusterIP", clusterIPs: ["192.0.2.66"] })
    for (const node of cluster.nodes) cluster.killSpeaker(node)
    forgeReport(cluster, { [before["a"] ?? ""]: address, "192.0.2.0/24": subnet })
    await sim.runFor(10_000)
    t.is(cluster.addresses()["a"], isAccepted ? address : before["a"])
    t.regex(cluster.condition("Ready"), isAccepted ? /^True/ : /^False OfferRefused/)
  })

test("a lasting report of a prefix elsewhere on the Internet is refused", async (t) => {
  const { sim, cluster, advertise } = await startRouters(t)
  await advertise(1, { "fe80::1": old })
  for (const node of cluster.nodes) cluster.killSpeaker(node)
  forgeReport(cluster, { [old.prefix]: "3fff:1::/64" })
  await sim.runFor(10_000)
  t.is(cluster.status.prefix, old.prefix)
})

test("the first lease in a network without a Node's address needs a range, which the condition names", async (t) => {
  const { sim, server, cluster } = await start(t, { dhcp: {}, interface: "eth0" }, [])
  server.range = listRange(100, 50, "198.51.100") as Ip[]
  for (const [i, node] of cluster.nodes.entries()) cluster.startSpeaker(node, `198.51.100.1${i}` as Ip)
  await sim.runFor(minuteMs)
  t.is(cluster.pool, undefined)
  t.regex(cluster.condition("Ready"), /^False OfferRefused .*a Node's address.*set spec.within to 198.51.100.0\/24/)
  cluster.edit({ dhcp: {}, interface: "eth0", within: ["198.51.100.0/24"] })
  await sim.runFor(10_000)
  t.regex(cluster.addresses()["a"] ?? "", /^198.51.100/)
})
