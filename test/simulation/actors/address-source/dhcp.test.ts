import ava from "ava"
import type { Ip } from "../../../../protocols/ip.ts"
import { SimulatedDhcpServer } from "../../../support/address-source/server.ts"
import { listRange, start } from "../../../support/address-source/start.ts"
import { SourceCluster } from "../../../support/address-source/world.ts"

const test = ava.serial
const leaseMs = 120_000

test("Services get leases under made-up MACs and their names, and spares are kept", async (t) => {
  const { server, cluster, before, findMac } = await start(t)
  t.is(cluster.pool?.spec.addresses.length, 4)
  t.regex(cluster.condition("Ready"), /^True/)
  t.regex(cluster.condition("Renewed"), /^True/)
  t.true(server.received.every(({ mac, source, clientAddress }) => mac !== source && clientAddress === undefined))
  const findName = (name: string) => server.received.findLast(({ mac }) => mac === findMac(before[name]))?.hostname
  t.deepEqual([findName("a"), findName("b")], ["a-ns", "wiki"])
})

test("Services at once get distinct addresses up to the maximum, with at most five packets a second", async (t) => {
  const { sim, server, cluster } = await start(t, { dhcp: { maximum: 12 } })
  for (let i = 0; i < 11; i++) cluster.add(`more${i}`)
  await sim.runFor(30_000)
  t.is(new Set(Object.values(cluster.addresses()).filter(Boolean)).size, 12)
  t.is(server.leases.size, 12)
  t.regex(cluster.condition("Ready"), /^False MaximumReached .*spec.dhcp.maximum is 12/)
  t.true(server.received.every(({ atMs }, i) => atMs - (server.received[i - 6]?.atMs ?? -2_000) > 1_000))
})

test("two clusters on one segment get disjoint addresses", async (t) => {
  const { sim, cluster } = await start(t)
  const other = new SourceCluster(sim, { dhcp: {} }, 2)
  other.add("a")
  await sim.runFor(20_000)
  t.is(new Set([cluster, other].flatMap(({ pool }) => pool?.spec.addresses)).size, 4 + 3)
})

test("two installations in one cluster get disjoint addresses", async (t) => {
  const spec = { dhcp: { identity: "one-cluster" } }
  const { sim, cluster } = await start(t, spec)
  const other = new SourceCluster(sim, spec, 2, "second")
  other.add("a")
  await sim.runFor(20_000)
  t.is(new Set([cluster, other].flatMap(({ pool }) => pool?.spec.addresses)).size, 4 + 3)
})

test("a new identity keeps the addresses", async (t) => {
  const { sim, cluster, findMac, before, expectNoChange } = await start(t, { dhcp: { spare: 30 } }, listRange(100, 99))
  await sim.runFor(30_000)
  const mac = findMac(before["a"])
  cluster.setSource({ name: "lan", spec: { dhcp: { spare: 30, identity: "home" } }, status: cluster.status })
  await sim.runFor(leaseMs)
  t.not(findMac(before["a"]), mac)
  t.regex(cluster.condition("Renewed"), /^True/)
  expectNoChange()
})

test("a speaker in another subnet of the same server moves no Service there", async (t) => {
  const { sim, server, cluster, expectNoChange } = await start(t, { dhcp: {}, interface: "eth0" })
  const addresses = cluster.pool?.spec.addresses
  for (const node of cluster.nodes) cluster.killSpeaker(node)
  server.leases.clear()
  server.range = listRange(100, 50, "198.51.100") as Ip[]
  cluster.startSpeaker("node-11", "198.51.100.11" as Ip)
  cluster.add("c")
  await sim.runFor(leaseMs)
  t.deepEqual(cluster.pool?.spec.addresses, addresses)
  await sim.runUntil(
    () => /^False NotRenewed .*set spec.within to 198.51.100.0\/24/.test(cluster.condition("Renewed")),
    {
      withinMs: 2 * leaseMs,
    },
  )
  expectNoChange()

  const spec = { dhcp: {}, interface: "eth0", within: ["198.51.100.0/24"] }
  cluster.setSource({ name: "lan", spec, status: cluster.status })
  await sim.runFor(2 * leaseMs)
  t.regex(cluster.addresses()["a"] ?? "", /^198\.51\.100\./)
})

test("speakers that do not see each other rarely overwrite each other's report", async (t) => {
  const { sim, cluster, expectNoChange } = await start(t)
  cluster.isGossipDown = true
  await sim.runFor(leaseMs)
  const countWrites = () => Number(cluster.exchange.stored?.resourceVersion)
  const writes = countWrites()
  await sim.runFor(5 * leaseMs)
  t.true(countWrites() - writes < 100, `${countWrites() - writes} writes`)
  t.regex(cluster.condition("Renewed"), /^True/)
  expectNoChange()
})

test("a silent server takes no address away, shows in the condition, and is asked in both ways until it returns", async (t) => {
  const { sim, server, cluster, before, findMac, expectNoChange } = await start(t)
  for (const node of cluster.nodes) if (node !== cluster.status.node) cluster.killSpeaker(node)
  server.isSilent = true
  server.received.length = 0
  await sim.runFor(5 * leaseMs)
  t.regex(cluster.condition("Renewed"), /^False NotRenewed .*No DHCP server answers on eth0 of node-/)
  const own = server.received.filter(({ mac }) => mac === findMac(before["a"]))
  t.true(
    own.every(
      ({ type, requestedAddress }, i) => type === (i % 2 ? "discover" : "request") && requestedAddress === before["a"],
    ),
  )
  t.deepEqual(
    own.slice(1, 8).map(({ atMs }, i) => Math.ceil((atMs - (own[i]?.atMs ?? 0)) / 4_000 - 0.2) * 4),
    [4, 8, 16, 32, 64, 64, 64],
  )
  server.isSilent = false
  await sim.runFor(70_000)
  t.regex(cluster.condition("Renewed"), /^True/)
  expectNoChange()
})

for (const onUnknown of ["ack", "nak", "silence"] as const)
  for (const ignoresWishes of [false, true])
    test(`a server that lost its leases gives them back: ${onUnknown}, ${ignoresWishes ? "other" : "same"} offers`, async (t) => {
      const { sim, server, cluster, expectNoChange } = await start(t)
      const leases = new Map(server.leases)
      Object.assign(server, { onUnknown, ignoresWishes, range: listRange(100, 100) })
      server.leases.clear()
      await sim.runFor(leaseMs)
      t.deepEqual(Object.fromEntries(server.leases), Object.fromEntries(leases))
      t.regex(cluster.condition("Renewed"), /^True/)
      expectNoChange()
    })

test("a Service, and the record of a deleted one, follow their leases to reserved addresses", async (t) => {
  const { sim, server, cluster, before, findMac } = await start(t)
  cluster.api.deleteService("ns/b")
  server.reservations.set(findMac(before["a"]), "192.0.2.250" as Ip).set(findMac(before["b"]), "192.0.2.50" as Ip)
  await sim.runFor(leaseMs)
  cluster.add("c")
  await sim.runFor(5_000)
  cluster.add("b")
  await sim.runFor(5_000)
  t.like(cluster.addresses(), { a: "192.0.2.250", b: "192.0.2.50" })
  t.true(
    cluster.api.events.some(
      ({ key, message }) => key === "ns/a" && message.endsWith(`${before["a"]} with 192.0.2.250`),
    ),
  )
})

for (const [title, address, message, declines] of [
  ["an address outside the subnet", "198.51.100.7", /198.51.100.7, which is in no subnet on eth0/, 0],
  ["a node's address", "192.0.2.12", /another host answers/, 1],
  ["the router's address", "192.0.2.1", /another host answers/, 1],
  ["an address of another pool", "192.0.2.200", /already in the pool other/, 0],
  ["another lease's address", undefined, /already in the pool lan/, 0],
] as const)
  test(`an offer of ${title} is refused, and declined only if a host answers`, async (t) => {
    const { sim, server, cluster, before, count, findMac, expectNoChange } = await start(t)
    const pools = [
      ...cluster.api.configuration.pools,
      { name: "other", labels: {}, spec: { addresses: ["192.0.2.200/30"] } },
    ]
    cluster.api.configure({ pools })
    const addresses = cluster.pool?.spec.addresses
    server.reservations.set(findMac(before["a"]), (address ?? before["b"]) as Ip)
    server.range = []
    await sim.runFor(leaseMs)
    t.regex(cluster.condition("Renewed"), /^False NotRenewed .*192\.0\.2\.1 offers/)
    t.regex(cluster.condition("Renewed"), message)
    t.is(Math.min(1, count("decline")), declines)
    t.deepEqual(cluster.pool?.spec.addresses, addresses)
    expectNoChange()
  })

test("without an offer there is no pool, and the condition says why", async (t) => {
  const { cluster } = await start(t, { dhcp: {} }, [])
  t.is(cluster.pool, undefined)
  t.regex(cluster.condition("Ready"), /^False NoOffer/)
})

test("a rogue server changes nothing, even while the real one is down and all speakers restart", async (t) => {
  const { sim, server, cluster, addServer, expectNoChange } = await start(t)
  const rogue = addServer("192.0.2.66", listRange(200, 20))
  const addresses = cluster.pool?.spec.addresses
  await sim.runFor(leaseMs)
  server.isSilent = true
  for (const node of cluster.nodes) cluster.startSpeaker(node)
  cluster.add("c")
  await sim.runFor(3 * leaseMs)
  t.true(rogue.leases.size > 0, "it has made offers")
  t.deepEqual(cluster.pool?.spec.addresses, addresses)
  t.regex(cluster.condition("Renewed"), /Only the DHCP server 192\.0\.2\.66 answers/)
  expectNoChange()
})

for (const [title, maxSeconds, withinMs] of [
  ["both answer a client that has waited", 3, 10_000],
  ["neither answers the other's", Number.POSITIVE_INFINITY, 120_000],
] as const)
  test(`two servers share the clients, and ${title}: all Services get an address`, async (t) => {
    const { sim, server, cluster, addServer, expectNoChange } = await start(t, { dhcp: { spare: 0 } })
    const own = new Set(server.leases.keys())
    const isFirst = (mac: string) => own.has(mac) || Number.parseInt(mac.slice(-1), 16) % 2 === 0
    for (const one of [server, addServer("192.0.2.2", listRange(200, 50))])
      one.serves = ({ mac, elapsedSeconds = 0 }) => elapsedSeconds > maxSeconds || isFirst(mac) === (one === server)
    for (let i = 0; i < 8; i++) cluster.add(`more${i}`)
    await sim.runFor(withinMs)
    t.is(new Set(Object.values(cluster.addresses()).filter(Boolean)).size, 10)
    await sim.runFor(leaseMs)
    t.regex(cluster.condition("Ready"), /^True/)
    t.regex(cluster.condition("Renewed"), /^True/)
    expectNoChange()
  })

test("a rogue server beside a full one gives no address, sees few MACs, and is named", async (t) => {
  const { sim, cluster, addServer } = await start(t, { dhcp: { spare: 0 } }, listRange(100, 2))
  const rogue = addServer("192.0.2.66", listRange(200, 50))
  cluster.add("c")
  await sim.runFor(4 * leaseMs)
  t.is(cluster.addresses()["c"], "")
  t.is(rogue.leases.size, 21)
  t.regex(cluster.condition("Ready"), /^False .*Only the DHCP server 192.0.2.66 answers/)
})

test("a forger in the server's name moves no lease while the server misses two requests", async (t) => {
  const { sim, server, before, findMac, expectNoChange } = await start(t)
  const mac = findMac(before["a"])
  const forger = new SimulatedDhcpServer(
    sim.environment("forger", { addresses: ["192.0.2.66"] }),
    "192.0.2.1" as Ip,
    [],
  )
  forger.serves = (message) => message.mac === mac
  forger.reservations.set(mac, "192.0.2.77" as Ip)
  let renewals = 0
  server.serves = (message) => message.mac !== mac || (message.type === "request" && !message.server && ++renewals > 2)
  await sim.runUntil(() => renewals > 2, { withinMs: 2 * leaseMs })
  await sim.runFor(20_000)
  expectNoChange()
})

for (const failure of ["API server", "controller"])
  test(`while the ${failure} is down, renewals go on, also on the next speaker`, async (t) => {
    const { sim, server, cluster, count, expectNoChange } = await start(t)
    if (failure === "controller") cluster.killController()
    else cluster.setApiDown(true)
    cluster.killSpeaker(cluster.status.node ?? "")
    server.received.length = 0
    await sim.runFor(3 * leaseMs)
    t.true(count("request") >= 4 * 6)
    t.is(count("request"), server.received.length)
    if (failure === "controller") cluster.startController()
    else cluster.setApiDown(false)
    await sim.runFor(40_000)
    t.regex(cluster.condition("Renewed"), /^True/)
    expectNoChange()
  })

test("no address changes in 20 lease periods, each with the elected node killed", async (t) => {
  const { sim, server, cluster, count, expectNoChange } = await start(t)
  const leases = new Map(server.leases)
  for (let period = 0; period < 20; period++) {
    const { node = "" } = cluster.status
    cluster.killSpeaker(node)
    await sim.runFor(leaseMs / 2)
    t.not(cluster.status.node, node)
    cluster.startSpeaker(node)
    await sim.runFor(leaseMs / 2)
    t.regex(cluster.condition("Renewed"), /^True/)
  }
  t.deepEqual(server.leases, leases)
  t.is(count("release") + count("decline"), 0)
  expectNoChange()
})

test("leases that no speaker renews show as expired", async (t) => {
  const { sim, cluster, expectNoChange } = await start(t)
  for (const node of cluster.nodes) cluster.killSpeaker(node)
  await sim.runFor(2 * leaseMs)
  t.regex(cluster.condition("Renewed"), /^False Expired/)
  cluster.startController()
  await sim.runFor(10_000)
  t.regex(cluster.condition("Renewed"), /^False Expired/)
  cluster.startSpeaker("node-11")
  await sim.runFor(10_000)
  t.regex(cluster.condition("Renewed"), /^True/)
  expectNoChange()
})

test("a lease stays while its address is retained, then leaves the pool, and is released after that", async (t) => {
  const { sim, server, cluster, before, count } = await start(t, { dhcp: { spare: 0 } })
  cluster.api.deleteService("ns/b")
  await sim.runFor(500_000)
  t.is(count("release"), 0)
  await sim.runUntil(() => cluster.pool?.spec.addresses.length === 1 || count("release") > 0, { withinMs: 300_000 })
  t.is(count("release"), 0)
  await sim.runFor(5_000)
  t.like(
    server.received.findLast(({ type }) => type === "release"),
    { clientAddress: before["b"] },
  )
  t.deepEqual([...server.leases.values()], [before["a"]])
})

test("a deleted source leaves its pool and releases nothing; a new one without a status takes the leases over", async (t) => {
  const { sim, server, cluster, count, expectNoChange } = await start(t)
  const [{ pool }, leases] = [cluster, new Map(server.leases)]
  cluster.setSource(undefined)
  await sim.runFor(5_000)
  server.received.length = 0
  await sim.runFor(leaseMs)
  t.deepEqual([server.received, cluster.pool, cluster.exchange.stored?.data], [[], pool, { requests: "[]" }])
  cluster.setSource({ name: "lan", spec: { dhcp: {} }, status: {} })
  await sim.runFor(10_000)
  t.deepEqual([server.leases, count("discover"), cluster.status.leases?.length], [leases, 0, 4])
  expectNoChange()
})

test("a deleted pool comes back from the status", async (t) => {
  const { sim, cluster, before } = await start(t)
  const addresses = cluster.pool?.spec.addresses
  cluster.api.configure({ pools: [] })
  await sim.runFor(10_000)
  t.deepEqual([cluster.pool?.spec.addresses, cluster.addresses()], [addresses, before])
})

test("a hand-made pool of the same name, and an invalid spec, change nothing", async (t) => {
  const { sim, cluster, count, expectNoChange } = await start(t)
  const { pool } = cluster
  cluster.setSource({ name: "lan", spec: { dhcp: {}, within: ["home"] }, status: cluster.status })
  const requests = count("request")
  await sim.runFor(leaseMs)
  t.regex(cluster.condition("Ready"), /^False Invalid spec.within: "home" is not a CIDR/)
  t.true(count("request") >= requests + 4, "renewals go on")
  const handMade = { name: "lan", labels: {}, spec: { addresses: pool?.spec.addresses ?? [] } }
  cluster.api.configure({ pools: [handMade] })
  cluster.setSource({ name: "lan", spec: { dhcp: { spare: 9 } }, status: cluster.status })
  await sim.runFor(leaseMs)
  t.regex(cluster.condition("Ready"), /^False PoolNotOwned/)
  t.is(cluster.pool, handMade)
  expectNoChange()
})

test("a pool whose record has a newer version stays as it is, and its leases are renewed", async (t) => {
  const { sim, cluster, count } = await start(t)
  const annotations = { "troupe.dev/learned": '{"version":2,"held":[]}' }
  const newer = { name: "lan", labels: {}, spec: { addresses: [] }, ...cluster.pool, annotations }
  cluster.api.configure({ pools: [newer] })
  const requests = count("request")
  await sim.runFor(leaseMs)
  t.regex(cluster.condition("Ready"), /^False PoolNotOwned A newer version/)
  t.is(cluster.pool, newer)
  t.true(count("request") >= requests + 4)
})

test("a missing interface is named", async (t) => {
  const { cluster } = await start(t, { dhcp: {}, interface: "eth7" })
  t.regex(cluster.condition("Ready"), /^False NoInterface .*no Ethernet interface eth7/)
})
