// The kernel's part is tested in test/e2e/lab/connection-draining.test.ts. These clusters are too large for a lab.
import test from "ava"
import { TableKeeper } from "../../../../actors/draining/table-keeper.ts"
import type { NetworkError, NetworkInterface } from "../../../../common/host-network.ts"
import type { PassTable, PassTableApi } from "../../../../common/pass-table.ts"
import { err, ok } from "../../../../common/result.ts"
import { type Announcers, listAnnouncers } from "../../../../decisions/draining/announcers.ts"
import { type DrainingNode, findSegment } from "../../../../decisions/draining/segment.ts"
import { findBypass } from "../../../../decisions/draining/status.ts"
import { bgp, endpoints, ip, pool, service, snapshot, view } from "../../../support/announcer/objects.ts"

const web = ip("192.0.2.200")
const getAddress = (node: string) => `192.0.2.${node.slice(1)}`
const listNames = (count: number) => Array.from({ length: count }, (_, i) => `n${i + 1}`)
const toNode = (name: string): DrainingNode => ({ name, addresses: [getAddress(name)], macs: [name], state: "up" })
const eth0 = { name: "eth0", index: 2, addresses: [{ address: "192.0.2.1", prefixLength: 24 }] }

/** The keeper of node n1, with a kernel in memory. */
function createSite(count: number, left?: PassTable) {
  const answeredMs = new Map<string, number>()
  const kernel = { table: left, failure: undefined as NetworkError | undefined, nowMs: 0, writes: 0, probes: 0 }
  const api: PassTableApi = {
    readHops: () => ok(kernel.table?.hops ?? new Map()),
    write(table) {
      kernel.writes++
      kernel.table = table
      return kernel.failure ? err(kernel.failure) : ok(undefined)
    },
    read: () =>
      ok({ passedPackets: 0, answeredAgoMs: new Map([...answeredMs].map(([at, ms]) => [at, kernel.nowMs - ms])) }),
    remove: () => ok(void (kernel.table = undefined)),
    scanConnections: (visit) => ok(visit("203.0.113.2", web)),
  }
  const keeper = new TableKeeper("ipv4", "n1", api)
  const silent = new Set<string>()
  return {
    keeper,
    kernel,
    silent,
    setNodes(changes: Readonly<Record<string, Partial<DrainingNode>>> = {}, up = true) {
      const nodes = listNames(count).map((name) => ({ ...toNode(name), ...changes[name] }))
      keeper.setSegment(findSegment("ipv4", "n1", nodes, [{ ...eth0, up } as unknown as NetworkInterface]))
    },
    run(ms: number) {
      for (const endMs = kernel.nowMs + ms; kernel.nowMs < endMs; ) {
        keeper.write(kernel.nowMs)
        for (const address of keeper.startProbes(kernel.nowMs)) {
          kernel.probes++
          if (!silent.has(`n${address.split(".")[3]}`)) answeredMs.set(address, kernel.nowMs)
        }
        kernel.nowMs += 100
        keeper.checkProbes(kernel.nowMs)
        keeper.write(kernel.nowMs)
      }
    },
    listHops: () => kernel.table?.hops.get(web)?.map((address) => `n${address.split(".")[3]}`),
  }
}

const layer2 = (leader: string, standby: string): Announcers => ({ active: [leader], standby })

function startSite(count: number, announcers: Announcers, left?: PassTable) {
  const site = createSite(count, left)
  site.keeper.setAnnouncers(web, announcers)
  site.setNodes()
  site.run(2_000)
  return site
}

test("among 100 nodes, a packet visits the recent announcers, the last one first", (t) => {
  const site = startSite(100, layer2("n50", "n60"))
  for (const announcers of [layer2("n60", "n70"), layer2("n1", "n70")]) site.keeper.setAnnouncers(web, announcers)
  site.run(100)
  t.deepEqual(site.listHops(), ["n60", "n50", "n70"])
  for (const leader of listNames(30).toReversed()) site.keeper.setAnnouncers(web, layer2(leader, "n70"))
  site.run(100)
  t.deepEqual(site.listHops(), ["n2", "n3", "n4", "n5", "n6", "n7", "n70"])
})

test("among 100 nodes, the BGP nodes that a roll-out has just left stay hops, however many came before", (t) => {
  const site = startSite(100, { active: ["n1"] })
  for (let i = 10; i <= 30; i++) site.keeper.setAnnouncers(web, { active: ["n1", `n${i}`, `n${i + 1}`] })
  site.run(100)
  t.deepEqual(site.listHops(), ["n30", "n31", "n29", "n28", "n27", "n26", "n25"])
})

test("a Service address that the node has itself is left alone, because other nodes connect to the host there", (t) => {
  const site = startSite(3, layer2("n1", "n2"))
  site.keeper.setAnnouncers(ip("192.0.2.1"), layer2("n1", "n2"))
  site.run(100)
  t.deepEqual([...(site.kernel.table?.hops.keys() ?? [])], [web])
})

test("a drain does not wait for connections that the move has reset", (t) => {
  const site = startSite(3, layer2("n2", "n3"))
  t.is(
    site.keeper.countConnections(() => true),
    1,
  )
  site.silent.add("n2").add("n3")
  site.run(5_000)
  t.is(
    site.keeper.countConnections(() => true),
    0,
  )
})

test("among 100 nodes, one at rest sends 14 probes a second, and writes once in 10 s", (t) => {
  const site = startSite(100, { active: ["n1", "n2", "n3"] })
  const { kernel } = site
  Object.assign(kernel, { probes: 0, writes: 0 })
  site.run(100_000)
  t.is(Math.round(kernel.probes / 100), 14)
  t.is(kernel.writes, 10)
})

test("a node that has just booted reaches the connections of any node of a small cluster", (t) => {
  t.deepEqual(startSite(4, layer2("n1", "n3")).listHops(), ["n3", "n2", "n4"])
})

test("a new speaker goes on passing to the nodes that only its predecessor knew", (t) => {
  const left = { interfaceIndex: 2, peers: new Map(), hops: new Map([[web, [getAddress("n90")]]]) }
  const site = createSite(100, left)
  site.keeper.setAnnouncers(web, layer2("n1", "n2"))
  site.setNodes()
  site.keeper.write(0)
  t.deepEqual(site.listHops(), ["n90"])
})

test("a node that pauses for 3 s keeps its connections, and those of a dead one are reset after 5 s", (t) => {
  const site = startSite(3, layer2("n1", "n2"))
  site.silent.add("n2")
  site.run(3_500)
  t.deepEqual(site.listHops(), ["n2", "n3"])
  site.run(1_500)
  t.deepEqual(site.listHops(), ["n3"])
})

test("while its own link is down, a node sends no probe that would prolong the outage, and keeps its hops", (t) => {
  const site = startSite(3, layer2("n1", "n2"))
  site.setNodes({}, false)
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
  site.setNodes({ n2: { addresses: ["198.51.100.2"] }, n3: { macs: ["n3", "same"] }, n4: { macs: ["same", "n4"] } })
  site.run(100)
  t.deepEqual(site.listHops(), ["n3", "n4"])
  t.deepEqual([...(site.kernel.table?.peers.keys() ?? [])], ["n3", "n4"])
})

test("an address with too many next hops behaves as without connection draining, and is counted", (t) => {
  const names = listNames(20)
  const cluster = view({
    snapshot: snapshot(pool({ bgpAdvertisements: [bgp({ nodes: new Set(names) })] })),
    speakerNodes: new Set(names),
  })
  const list = (externalTrafficPolicy: "Local" | "Cluster") => {
    const announced = { ips: [web], endpoints: endpoints("n4", "n9") }
    return listAnnouncers([{ ...announced, service: service({ externalTrafficPolicy }) }], cluster)
  }
  t.deepEqual(startSite(20, list("Local")).listHops(), ["n4", "n9"])
  const site = startSite(20, list("Cluster"))
  t.deepEqual(site.listHops(), [])
  t.is(site.keeper.getStatus(undefined)?.skipped, 1)
})

test("a kernel without the modules is named, keeps no table, and is asked again only every 10 s", (t) => {
  const site = createSite(3)
  site.kernel.failure = { code: "ENOENT", message: "cannot write" }
  site.keeper.setAnnouncers(web, layer2("n1", "n2"))
  site.setNodes()
  site.run(25_000)
  t.deepEqual(site.keeper.getStatus(undefined)?.problem, { rule: "no-kernel-support", error: "cannot write" })
  t.like(site.kernel, { table: undefined, writes: 3, probes: 0 })
  t.true(site.keeper.isSettled(), "BGP does not wait")
})

test("an eBPF data plane is named, but not Cilium beside kube-proxy", (t) => {
  const { keeper } = startSite(3, layer2("n1", "n2"))
  const findProblem = (device: string, isKubeProxyUp: boolean) =>
    keeper.getStatus(findBypass(["eth0", device], isKubeProxyUp))?.problem
  t.deepEqual(findProblem("cilium_host", false), { rule: "bypassed", device: "cilium_host" })
  t.deepEqual(findProblem("bpfin.cali", true), { rule: "bypassed", device: "bpfin.cali" })
  t.is(findProblem("cilium_host", true), undefined)
})
