// The kernel's part is tested in test/e2e/lab/connection-draining.test.ts. These clusters are too large for a lab.
import test from "ava"
import type { Probe } from "../../../../actors/draining/table-keeper.ts"
import { proofMs, Sweeper } from "../../../../actors/draining/sweeper.ts"
import { Tables } from "../../../../actors/draining/tables.ts"
import { checkDraining, summarizeDraining } from "../../../../command/admin/status/draining.ts"
import { setOrDelete } from "../../../../common/collections.ts"
import type { NetworkError, NetworkInterface } from "../../../../common/host-network.ts"
import type { PassEntry, PassLink, PassTableApi, TrackedState } from "../../../../common/pass-table.ts"
import { err, ok } from "../../../../common/result.ts"
import {
  type Announcers,
  type Approach,
  type DrainingAddress,
  describeAddress,
} from "../../../../decisions/draining/announcers.ts"
import { busyMs, restIntervalMs, roundMs } from "../../../../decisions/draining/probes.ts"
import type { DrainingNode } from "../../../../decisions/draining/segment.ts"
import type { Ip } from "../../../../protocols/ip.ts"
import { bgp, endpoints, ip, pool, service, snapshot, view } from "../../../support/announcer/objects.ts"

const web = ip("192.0.2.200")
const getAddress = (node: string, subnet = "192.0.2") => ip(`${subnet}.${node.slice(1)}`)
const getName = (address: string) => `n${address.split(".")[3]}`
const listNames = (count: number) => Array.from({ length: count }, (_, i) => `n${i + 1}`)
const toNode = (name: string): DrainingNode => ({
  name,
  internalIps: [getAddress(name)],
  linkIps: [getAddress(name, "203.0.113"), ip("172.17.0.1")],
  macs: [name],
  state: "up",
})
const toLink = (name: string, index: number, address?: string, up = true) =>
  ({ name, index, up, addresses: address ? [{ address, prefixLength: 24 }] : [] }) as unknown as NetworkInterface

interface Table {
  link: PassLink | undefined
  readonly entries: Map<string, PassEntry>
  readonly answeredMs: Map<string, number>
}

/** The tables of node n1, with a kernel in memory. `left` are the hops of `web` that the previous speaker left. */
function createSite(count: number, left: readonly string[] = []) {
  const byName = new Map<string | undefined, Table>()
  const kernel = {
    failure: undefined as NetworkError | undefined,
    nowMs: 0,
    writes: 0,
    entries: 0,
    probes: 0,
    passed: 0,
    scans: 0,
  }
  const conntrack = new Set<
    readonly [source: string, destination: string, state: TrackedState, isTranslated?: boolean]
  >([["198.51.100.2", web, "established"]])
  function open(family: string, name?: string): PassTableApi {
    const table: Table = { link: undefined, entries: new Map(), answeredMs: new Map() }
    const update: PassTableApi["update"] = (link, changes) => {
      kernel.writes++
      kernel.entries += changes.size
      if (family === "ipv4") byName.set(name, Object.assign(table, { link }))
      for (const [address, entry] of changes) setOrDelete(table.entries, address, entry)
      return kernel.failure ? err(kernel.failure) : ok(undefined)
    }
    const listAges = () => [...table.answeredMs].map(([mac, ms]) => [mac, kernel.nowMs - ms] as const)
    return {
      readHops: () => ok(new Map([[web, left]])),
      create: update,
      update,
      read: () => ok({ packets: { passed: kernel.passed, limited: 0 }, answeredAgoMs: new Map(listAges()) }),
      remove: () => ok(void byName.delete(name)),
      scanConnections(visit) {
        kernel.scans++
        for (const entry of conntrack)
          if (visit(entry[0], entry[1], entry[2], entry[3] ?? true)) conntrack.delete(entry)
        return ok(undefined)
      },
    }
  }

  const addresses = new Map<Ip, DrainingAddress>()
  const tables = new Tables("n1", open, addresses)
  const listKeepers = () => tables.listKeepers().map(([, keeper]) => keeper)

  /** Names of nodes, single addresses of them, or a Service's `address:port`. */
  const silent = new Set<string>()
  function answer({ interfaceIndex, node, trial }: Probe): void {
    kernel.probes++
    if (silent.has(`${trial?.address}:${trial?.port}`)) return
    const table = byName.values().find(({ link }) => link?.interfaceIndex === interfaceIndex)
    const address = table?.link?.nodes[node - 1] ?? ""
    if (!silent.has(getName(address)) && !silent.has(address)) table?.answeredMs.set(getName(address), kernel.nowMs)
  }

  const write = () => listKeepers().forEach((keeper) => keeper.write(kernel.nowMs))
  return {
    tables,
    byName,
    kernel,
    conntrack,
    silent,
    write,

    setAnnouncers(address: Ip, announcers: Announcers | undefined, ...approaches: readonly Approach[]) {
      setOrDelete(addresses, address, announcers && { announcers, tcpPorts: [80], endpoints: [], approaches })
      tables.onAddress(address)
    },

    change(address: Ip, change: Partial<DrainingAddress>) {
      const known = addresses.get(address)
      setOrDelete(addresses, address, known && { ...known, ...change })
      tables.onAddress(address)
    },

    setNodes(changes: Readonly<Record<string, Partial<DrainingNode>>> = {}, links = [toLink("eth0", 2, "192.0.2.1")]) {
      const nodes = listNames(count).map((name) => ({ ...toNode(name), ...changes[name] }))
      tables.setNetwork(nodes, links)
    },

    run(ms: number) {
      for (const endMs = kernel.nowMs + ms; kernel.nowMs < endMs; write()) {
        write()
        for (const keeper of listKeepers()) keeper.startProbes(kernel.nowMs).forEach(answer)
        kernel.nowMs += 100
        for (const keeper of listKeepers()) keeper.checkProbes(() => kernel.nowMs)
        tables.sweep(
          () => (source) => !source.startsWith("10.244."),
          () => kernel.nowMs,
        )
      }
    },

    getKeeper: () => listKeepers()[0],
    listHops: () => byName.get(undefined)?.entries.get(web)?.hops.map(getName),
  }
}

const layer2 = (leader: string, standby: string): Announcers => ({ active: [leader], standby })

function startSite(count: number, announcers: Announcers) {
  const site = createSite(count)
  site.setAnnouncers(web, announcers)
  site.setNodes()
  site.run(2_000)
  return site
}

test("among 100 nodes, a packet visits the recent announcers, the last one first", (t) => {
  const site = startSite(100, layer2("n50", "n60"))
  for (const announcers of [layer2("n60", "n70"), layer2("n1", "n70")]) site.setAnnouncers(web, announcers)
  site.run(100)
  t.deepEqual(site.listHops(), ["n60", "n50", "n70"])
  for (const leader of listNames(30).toReversed()) site.setAnnouncers(web, layer2(leader, "n70"))
  site.run(100)
  t.deepEqual(site.listHops(), ["n2", "n3", "n4", "n5", "n6", "n7", "n70"])
})

test("among 100 nodes, the BGP nodes that a roll-out has just left stay hops, however many came before", (t) => {
  const site = startSite(100, { active: ["n1"] })
  for (let i = 10; i <= 30; i++) site.setAnnouncers(web, { active: ["n1", `n${i}`, `n${i + 1}`] })
  site.run(100)
  t.deepEqual(site.listHops(), ["n30", "n31", "n29", "n28", "n27", "n26", "n25"])
})

test("an address that the node has itself is passed too, because kube-vip's node gets packets of the announcer's connections", (t) => {
  const site = startSite(3, layer2("n1", "n2"))
  site.setAnnouncers(ip("192.0.2.1"), layer2("n1", "n2"))
  site.run(100)
  t.deepEqual([...(site.byName.get(undefined)?.entries.keys() ?? [])], [web, "192.0.2.1"])
})

test("a drain does not wait for connections that the move has reset", (t) => {
  const site = startSite(3, layer2("n2", "n3"))
  t.is(
    site.getKeeper()?.countConnections(() => true),
    1,
  )
  site.silent.add("n2").add("n3")
  site.run(6_000)
  t.is(
    site.getKeeper()?.countConnections(() => true),
    0,
  )
})

for (const [count, perMinute] of [
  // Each node has two peers, which get a probe and a trial.
  [3, 19],
  [100, 481],
] as const)
  test(`among ${count} nodes, one at rest sends ${perMinute} probes a minute, and writes twice`, (t) => {
    const site = startSite(count, { active: ["n1", "n2", "n3"] })
    site.run(busyMs)
    const { kernel } = site
    Object.assign(kernel, { probes: 0, writes: 0 })
    site.run(100 * restIntervalMs)
    t.deepEqual([Math.round(kernel.probes / 21), kernel.writes / 21], [perMinute, 2])
  })

test("at rest, all probes share one round, and all trials the next", (t) => {
  const site = startSite(100, { active: ["n1", "n2", "n3"] })
  site.run(busyMs)
  const rounds = Array.from({ length: (10 * restIntervalMs) / 100 }, () => {
    site.kernel.probes = 0
    site.run(100)
    return site.kernel.probes
  })
  t.is(rounds.filter((probes) => probes > 0).length, 20)
})

test("a rule that drops one port of one address is found, and only that address is no longer passed", (t) => {
  const site = startSite(3, layer2("n1", "n2"))
  const other = ip("192.0.2.201")
  site.setAnnouncers(other, layer2("n1", "n2"))
  site.change(web, { tcpPorts: [80, 443] })
  site.run(2 * busyMs)
  const getState = () => [
    site.getKeeper()?.getStatus(undefined).problem,
    site.listHops(),
    site.byName.get(undefined)?.entries.get(other)?.hops.length,
  ]
  t.deepEqual(getState(), [undefined, ["n2", "n3"], 2])

  site.silent.add(`${web}:443`)
  site.run(5 * restIntervalMs)
  const error = `a firewall or switch drops the packets for ${web} port 443 between the nodes`
  t.deepEqual(getState(), [{ rule: "failed", error }, [], 2])

  site.silent.clear()
  site.run(3 * restIntervalMs)
  t.deepEqual(getState(), [undefined, ["n2", "n3"], 2])
})

test("a node that dies or pauses bars no address", (t) => {
  for (const silentMs of [100, 200, 3_000, 60_000])
    for (let phaseMs = 0; phaseMs < roundMs; phaseMs += 100) {
      const site = startSite(3, layer2("n1", "n2"))
      site.run(phaseMs)
      site.silent.add("n2")
      site.run(silentMs)
      t.is(site.getKeeper()?.getStatus(undefined).problem, undefined)
    }
})

test("a node forgets its clients' closed connections to an address that has left it, until none is open", (t) => {
  const site = startSite(3, layer2("n1", "n2"))
  site.conntrack.clear()
  site.change(web, { approaches: [{ neighbor: web }] })
  const [closed, open, ownPod, foreign] = [
    ["198.51.100.2", web, "closed"],
    ["198.51.100.3", web, "established"],
    ["10.244.1.2", web, "closed"],
    ["198.51.100.2", "192.0.2.1", "closed"],
  ] as const
  for (const entry of [closed, open, ownPod, foreign]) site.conntrack.add(entry)
  site.kernel.scans = 0
  site.run(60_000)
  t.deepEqual([site.conntrack.size, site.kernel.scans], [4, 0])

  site.change(web, { approaches: [] })
  site.run(60_000)
  t.deepEqual([...site.conntrack], [open, ownPod, foreign])
  site.conntrack.delete(open)
  site.conntrack.add([open[0], web, "closed"])
  site.run(10_000)
  site.kernel.scans = 0
  site.run(60_000)
  t.deepEqual([[...site.conntrack], site.kernel.scans], [[ownPod, foreign], 0])
})

const getPod = (index: number) => ip(`10.244.0.${index}`)

test("while only Pods change, the table is written six times a minute, so that iptables-save can finish", (t) => {
  const site = startSite(3, { active: ["n1", "n2", "n3"] })
  site.kernel.writes = 0
  for (let i = 1; i <= 120; i++) {
    // With the policy Local, the order of the nodes follows that of the Pods.
    const active = i % 2 === 0 ? ["n1", "n2", "n3"] : ["n3", "n2", "n1"]
    site.change(web, { endpoints: [getPod(i)], announcers: { active } })
    site.run(500)
  }
  t.is(site.kernel.writes, 6)
  site.run(10_000)
  t.deepEqual(site.byName.get(undefined)?.entries.get(web)?.endpoints, [getPod(120)])
})

for (const [what, change] of Object.entries<Partial<DrainingAddress>>({
  "a move": { announcers: layer2("n2", "n1") },
  "a new port": { tcpPorts: [80, 443] },
  "the end of this node's announcement": { approaches: [] },
}))
  test(`${what} is written at once, with the newest Pods`, (t) => {
    const site = startSite(3, layer2("n1", "n2"))
    site.change(web, { approaches: [{ neighbor: web }] })
    site.write()
    site.change(web, { ...change, endpoints: [getPod(1)] })
    site.write()
    t.deepEqual(site.byName.get(undefined)?.entries.get(web)?.endpoints, [getPod(1)])
  })

test("a node that has just booted reaches the connections of any node of a small cluster", (t) => {
  t.deepEqual(startSite(4, layer2("n1", "n3")).listHops(), ["n3", "n2", "n4"])
})

test("a new speaker goes on passing to the nodes that only its predecessor knew", (t) => {
  const site = createSite(100, [getAddress("n90")])
  site.setAnnouncers(web, layer2("n1", "n2"))
  site.setNodes()
  site.write()
  t.deepEqual(site.listHops(), ["n90"])
})

test("a node that pauses for 3 s keeps its connections, and those of a dead one are reset within 6 s", (t) => {
  for (let phaseMs = 0; phaseMs < roundMs; phaseMs += 100) {
    const site = startSite(3, layer2("n1", "n2"))
    site.run(phaseMs)
    site.silent.add("n2")
    site.run(3_800)
    t.deepEqual(site.listHops(), ["n2", "n3"])
    site.run(2_200)
    t.deepEqual(site.listHops(), ["n3"])
  }
})

test("at rest, missed heartbeats or a passed packet make a dead node's probes frequent", (t) => {
  for (let phaseMs = 0; phaseMs < restIntervalMs; phaseMs += 700)
    for (const sign of ["heartbeats", "packet"]) {
      const site = startSite(3, layer2("n1", "n2"))
      site.run(2 * busyMs + phaseMs)
      site.silent.add("n2")
      site.run(1_500)
      if (sign === "heartbeats") site.getKeeper()?.stir()
      else site.kernel.passed++
      site.run(2_300)
      t.deepEqual(site.listHops(), ["n2", "n3"])
      site.run(2_400)
      t.deepEqual(site.listHops(), ["n3"], `${sign} ${phaseMs}`)
    }
})

test("while its own link is down, a node sends no probe that would prolong the outage, and keeps its hops", (t) => {
  const site = startSite(3, layer2("n1", "n2"))
  site.setNodes({}, [toLink("eth0", 2, "192.0.2.1", false)])
  site.kernel.probes = 0
  site.run(10_000)
  t.is(site.kernel.probes, 0)
  t.deepEqual(site.listHops(), ["n2", "n3"])
})

test("a node that has said that it goes keeps its connections while it is there, and no longer", (t) => {
  const site = startSite(3, layer2("n1", "n2"))
  site.setNodes({ n2: { state: "leaving" } })
  site.run(10_000)
  t.deepEqual(site.listHops(), ["n2", "n3"])
  site.silent.add("n2")
  site.run(300)
  t.deepEqual(site.listHops(), ["n3"])
})

test("a dead node whose kernel still answers gets no packets, because it would swallow them", (t) => {
  const site = startSite(3, layer2("n1", "n2"))
  site.setNodes({ n2: { state: "down" } })
  site.run(100)
  t.deepEqual(site.listHops(), ["n3"])
})

test("nodes in another subnet get no packets, and a shared MAC sends none back to the wrong node", (t) => {
  const site = startSite(4, layer2("n1", "n2"))
  site.setNodes({
    n2: { internalIps: [ip("198.51.100.2")] },
    n3: { macs: ["n3", "same"] },
    n4: { macs: ["same", "n4"] },
  })
  site.run(100)
  t.deepEqual(site.listHops(), ["n3", "n4"])
  t.deepEqual([...(site.byName.get(undefined)?.link?.peers.keys() ?? [])], ["n3", "n4"])
})

test("an address with too many next hops behaves as without connection draining, and is counted", (t) => {
  const names = listNames(20)
  const cluster = view({
    snapshot: snapshot(pool({ bgpAdvertisements: [bgp({ nodes: new Set(names) })] })),
    speakerNodes: new Set(names),
  })
  const list = (externalTrafficPolicy: "Local" | "Cluster") => {
    const announced = { ips: [web], endpoints: endpoints("n4", "n9") }
    return describeAddress(web, [{ ...announced, service: service({ externalTrafficPolicy }) }], cluster).announcers
  }
  t.deepEqual(startSite(20, list("Local")).listHops(), ["n4", "n9"])
  const site = startSite(20, list("Cluster"))
  t.deepEqual(site.listHops(), [])
  t.is(site.getKeeper()?.getStatus(undefined)?.skipped, 1)
})

test("a kernel without the modules is named, keeps no table, and is asked again only every 10 s", (t) => {
  const site = createSite(3)
  site.kernel.failure = { code: "ENOENT", message: "cannot write" }
  site.setAnnouncers(web, layer2("n1", "n2"))
  site.setNodes()
  site.run(25_000)
  t.deepEqual(site.getKeeper()?.getStatus(undefined)?.problem, { rule: "no-kernel-support", error: "cannot write" })
  t.like(site.kernel, { writes: 3, probes: 0 })
  t.is(site.byName.size, 0)
  t.true(site.getKeeper()?.isSettled(), "BGP does not wait")
})

test("beside a data plane that can bypass netfilter, a client's connection must prove that it does not", (t) => {
  const site = startSite(3, layer2("n1", "n2"))
  site.change(web, { approaches: [{ neighbor: web }] })
  function findProblem(device: string, isKubeProxyUp = true, provenPlanes?: number) {
    site.setNodes({ n2: { provenPlanes } }, [toLink("eth0", 2, "192.0.2.1"), toLink(device, 3)])
    site.run(65_000)
    return site.tables.listStatuses(isKubeProxyUp)[0]?.problem
  }
  const unproven = (device: string) => ({ rule: "bypassed", device, unproven: true })
  site.conntrack.clear()
  // Neither is a proof: one comes from a Pod, and the other ends on the node itself.
  site.conntrack.add(["10.244.1.2", web, "established"]).add(["198.51.100.9", web, "established", false])
  site.run(proofMs)
  t.is(findProblem("flannel.1"), undefined)
  for (const device of ["cilium_host", "cali0123456789a", "ovs-system"])
    t.deepEqual(findProblem(device), unproven(device))

  site.conntrack.add(["198.51.100.2", web, "closed"])
  t.is(findProblem("cilium_host"), undefined)
  const tag = site.tables.provenPlanes
  t.deepEqual(findProblem("cilium_host", false), { rule: "bypassed", device: "cilium_host" })
  t.deepEqual(findProblem("bpfin.cali"), { rule: "bypassed", device: "bpfin.cali" })

  site.conntrack.clear()
  site.run(proofMs)
  t.deepEqual(findProblem("cilium_host"), unproven("cilium_host"))
  // Another node's proof counts for the same data plane, and is not passed on.
  t.deepEqual([findProblem("cilium_host", true, tag), site.tables.provenPlanes], [undefined, undefined])
  t.deepEqual(findProblem("vxlan.calico", true, tag), unproven("vxlan.calico"))
})

test("among 5,000 addresses, one that moves or goes is the only one that is written", (t) => {
  const site = startSite(3, layer2("n1", "n2"))
  for (let i = 0; i < 5_000; i++) site.setAnnouncers(ip(`10.0.${i >> 8}.${i & 255}`), layer2("n2", "n3"))
  site.run(100)
  site.kernel.entries = 0
  site.setAnnouncers(web, layer2("n3", "n1"))
  site.setAnnouncers(ip("10.0.0.7"), undefined)
  site.run(30_000)
  t.is(site.kernel.entries, 2)
  t.deepEqual(site.listHops(), ["n3", "n2"])
  t.is(site.byName.get(undefined)?.entries.size, 5_000)
})

const vlan = ip("203.0.113.200")
const manyLinks = [
  toLink("eth0", 2, "192.0.2.1"),
  toLink("eth1", 3, "203.0.113.1"),
  toLink("docker0", 4, "172.17.0.1"),
  toLink("bare", 5),
  toLink("uplink", 6, "198.51.100.1"),
  toLink("unplugged", 7, undefined, false),
  { ...toLink("port", 8, "fe80::1"), hasMaster: true },
]

function startWithLinks(...approaches: readonly Approach[]) {
  const site = createSite(3)
  site.setAnnouncers(vlan, layer2("n1", "n2"), ...approaches)
  site.setNodes({}, manyLinks)
  site.run(2_000)
  const getStatus = () => ({ links: site.tables.listStatuses(true) })
  const listWarnings = () =>
    checkDraining([{ node: "n1", draining: getStatus() } as never], new Set()).map(({ message }) => message)
  return { ...site, listWarnings, summarize: () => summarizeDraining(getStatus()) }
}

test("packets are passed on the interface on which they arrive, and its table goes with it", (t) => {
  const site = startWithLinks({ neighbor: vlan })
  t.deepEqual([...site.byName.keys()], [undefined, "eth1"])
  t.deepEqual(site.byName.get("eth1")?.entries.get(vlan)?.hops, ["203.0.113.2", "203.0.113.3"])
  t.deepEqual([site.summarize(), site.listWarnings()], ["yes", []])
  site.setNodes()
  t.deepEqual([...site.byName.keys()], [undefined])
})

test("status names an address whose clients arrive where nothing can be passed, by layer 2 or from a router", (t) => {
  const reason = "is inactive because this node shares no subnet with another live node on that interface"
  const named = startWithLinks(...["bare", "missing", "unplugged", "port"].map((name) => ({ interface: name })))
  t.deepEqual(named.listWarnings(), [`n1: connection draining for ${vlan} on bare ${reason}`])
  t.is(named.summarize(), "partly")
  t.deepEqual(startWithLinks({ neighbor: ip("198.51.100.254") }).listWarnings(), [
    `n1: connection draining for ${vlan} on uplink ${reason}`,
  ])
})

test("a second network that drops probes is a warning only while an address is announced on it", (t) => {
  const site = startWithLinks({ neighbor: vlan })
  site.silent.add("203.0.113.3")
  site.run(10_000)
  t.deepEqual(site.listWarnings(), [
    `n1: connection draining for ${vlan} on eth1 leaves out n3, which returns no probes`,
  ])
  site.setAnnouncers(vlan, layer2("n2", "n1"))
  t.deepEqual(site.listWarnings(), [])
})

test("a node whose InternalIP is on a tunnel is told that nothing is passed", (t) => {
  const site = createSite(3)
  site.setNodes({}, [{ ...toLink("wg0", 2, "192.0.2.1"), noArp: true }])
  t.like(site.tables.listStatuses(true), [{ interface: "wg0", problem: { rule: "no-peers" } }])
})

test("a connection to the API server's address proves nothing about the data plane of Services", (t) => {
  const isProof = (key: string) => {
    const services = [{ service: { ...service(), key }, ips: [web], endpoints: undefined }]
    const sweeper = new Sweeper()
    sweeper.set(web, true, describeAddress(web, services, view()).isOwn)
    const scan: PassTableApi["scanConnections"] = (visit) => ok(void visit("198.51.100.2", web, "established", true))
    sweeper.run(
      scan,
      () => () => true,
      true,
      () => 1,
    )
    return sweeper.seenMs === 1
  }
  t.deepEqual(["default/web", "api-server"].map(isProof), [true, false])
})
