// Whole speakers on nodes with two cards. eth0 carries gossip and the traffic between Pods.
import test from "ava"
import { replugGraceMs } from "../../../../cluster/liveness/claims.ts"
import type { NetworkInterface } from "../../../../common/host-network.ts"
import { ok } from "../../../../common/result.ts"
import { rankCandidates } from "../../../../decisions/announcement/election.ts"
import type { Environment } from "../../../../supervision/environment.ts"
import { endpoints, ip } from "../../../support/announcer/objects.ts"
import { type Cluster, cluster, type Options, web } from "../../../support/liveness/cluster.ts"
import { type NetworkOptions, switchedNetwork } from "../../../support/liveness/switched-network.ts"
import { isNightly } from "../../../support/requires.ts"
import { seed } from "../../../support/seed.ts"
import { put } from "../../../support/speaker/harness.ts"

/** Gossip has given a node up by then. */
const verdictMs = 20_000
/** By then, a node that reaches no other has given up two, or the parts of a ring have merged. */
const calmMs = 60_000

const rank = ({ hosts }: Cluster, address = web) => rankCandidates(hosts, address, () => 0).map(({ node }) => node)

function unplug({ sim }: Cluster, host: string): void {
  sim.network.setLink(host, "eth0", false)
  sim.network.partition(host, undefined, "tcp-udp")
}

function replug({ sim }: Cluster, host: string): void {
  sim.network.setLink(host, "eth0", true)
  sim.network.heal(host)
}

/** Changes what each speaker finds out about its interfaces. */
const editLinks =
  (edit: (link: NetworkInterface) => NetworkInterface) =>
  (_host: string, environment: Environment): Environment => {
    const interfaces = () => {
      const links = environment.packets.interfaces()
      return links.ok ? ok(links.value.map(edit)) : links
    }
    return { ...environment, packets: { ...environment.packets, interfaces } }
  }

const listTakeovers = (it: Cluster) => it.logged("takeOver").map(({ host }) => host)

for (const address of isNightly ? [web, ip("2001:db8::10")] : [web]) {
  const start = async (options: NetworkOptions = {}) => {
    const it = switchedNetwork(seed, { second: "card", interfaces: ["eth1"], addresses: [address], ...options })
    await it.settled()
    await it.sim.runFor(6000)
    it.moves.length = 0
    const [leader = "", standby = ""] = rank(it, address)
    return { ...it, leader, standby }
  }

  for (const hosts of isNightly ? [2, 3, 5] : [3])
    test(`${address}, ${hosts} nodes: the address leaves an unplugged node, and returns with one move`, async (t) => {
      const it = await start({ hosts })
      unplug(it, it.leader)
      await it.sim.runFor(verdictMs)
      t.deepEqual(await it.resolve(address), [it.standby])
      t.regex(
        it.api.events.find(({ reason }) => reason === "takenOver")?.message ?? "",
        /link to the cluster's network/,
      )
      await it.sim.runFor(calmMs)
      t.deepEqual(await it.resolve(address), [it.standby])

      replug(it, it.leader)
      await it.sim.runFor(calmMs)
      t.deepEqual(await it.resolve(address), [it.leader])
      t.deepEqual(it.moves, [it.standby, it.leader])
    })

  test(`${address}: an unplugged standby takes nothing`, async (t) => {
    const it = await start()
    unplug(it, it.standby)
    await it.sim.runFor(calmMs)
    t.deepEqual(await it.resolve(address), [it.leader])
    replug(it, it.standby)
    await it.sim.runFor(calmMs)
    t.deepEqual(it.moves, [])
  })

  for (const [detectionMs, outMs] of [
    [1500, 1200],
    [30_000, 25_000],
  ] as const)
    test(`${address}: a cable that is out for less than a detection time of ${detectionMs} ms moves nothing`, async (t) => {
      const it = await start({ detectionMs })
      unplug(it, it.leader)
      await it.sim.runFor(outMs)
      replug(it, it.leader)
      await it.sim.runFor(calmMs)
      t.deepEqual(it.moves, [])
    })

  for (const hosts of isNightly ? [2, 3] : [2])
    test(`${address}: nothing moves if all ${hosts} nodes lose their link, and the leader's port returns last`, async (t) => {
      const it = await start({ hosts })
      for (const host of it.hosts) unplug(it, host)
      await it.sim.runFor(calmMs)
      t.deepEqual(await it.resolve(address), [it.leader])

      for (const host of it.hosts) if (host !== it.leader) replug(it, host)
      await it.sim.runFor(replugGraceMs - 1000)
      replug(it, it.leader)
      await it.sim.runFor(calmMs)
      t.deepEqual(await it.resolve(address), [it.leader])
      t.deepEqual(it.moves, [])
    })

  test(`${address}: the address moves if all nodes lose their link, and only the leader's does not return`, async (t) => {
    const it = await start()
    for (const host of it.hosts) unplug(it, host)
    await it.sim.runFor(calmMs)
    for (const host of it.hosts) if (host !== it.leader) replug(it, host)
    await it.sim.runFor(calmMs)
    t.deepEqual(await it.resolve(address), [it.standby])
    t.deepEqual(it.moves, [it.standby])
  })

  test(`${address}: an unplugged node keeps a Local Service whose only Pod it has`, async (t) => {
    const it = await start()
    it.api.putEndpoints({ ...endpoints(it.leader), key: "default/web-0" })
    put(it.api, "web-0", address, { externalTrafficPolicy: "Local" })
    unplug(it, it.leader)
    await it.sim.runFor(calmMs)
    t.deepEqual(await it.resolve(address), [it.leader])
    replug(it, it.leader)
    await it.sim.runFor(calmMs)
    t.deepEqual(it.moves, [])
  })

  test(`${address}: an unplugged node draws no client while its successor stalls or restarts`, async (t) => {
    const it = await start({ hosts: 2 })
    unplug(it, it.leader)
    await it.sim.runFor(verdictMs)

    it.sim.network.pause(it.standby, "process")
    await it.sim.runFor(4000)
    it.sim.network.resume(it.standby)
    await it.sim.runFor(6000)
    t.deepEqual(it.moves, [it.standby])

    void it.leave(it.standby, true)
    await it.sim.runFor(10_000)
    it.start(it.standby)
    await it.sim.runFor(10_000)
    t.deepEqual(await it.resolve(address), [it.standby])
    t.deepEqual(it.moves, [it.standby])
  })

  test(`${address}: an unplugged node draws no client from a drained successor, but does once all others are dead`, async (t) => {
    const it = await start()
    const third = rank(it, address)[2]
    unplug(it, it.leader)
    await it.sim.runFor(verdictMs)
    it.drain(it.standby, true)
    await it.sim.runFor(6000)
    t.deepEqual(it.moves, [it.standby, third])

    for (const host of it.hosts.filter((each) => each !== it.leader)) {
      it.sim.network.kill(host)
      it.blocked.set(host, "all")
    }
    await it.sim.runFor(verdictMs)
    t.deepEqual(it.moves, [it.standby, third, it.leader])
  })

  for (const [hosts, who] of [
    [2, "the standby"],
    [3, "every node"],
  ] as const)
    test(`${address}, ${hosts} nodes: the router follows a drain although ${who} is unplugged`, async (t) => {
      const it = await start({ hosts })
      for (const host of who === "every node" ? it.hosts : [it.standby]) unplug(it, host)
      await it.sim.runFor(calmMs)
      it.drain(it.leader, true)
      await it.sim.runFor(verdictMs)
      t.is(it.moves.length, 1)
      t.deepEqual(await it.resolve(address), it.moves)
    })

  test(`${address}: an unplugged node behind a drained one draws no client in a stall, but does after a death`, async (t) => {
    const it = await start()
    const third = rank(it, address)[2] ?? ""
    it.drain(it.leader, true)
    await it.sim.runFor(6000)
    unplug(it, third)
    await it.sim.runFor(calmMs)

    it.sim.network.pause(it.standby, "process")
    await it.sim.runFor(4000)
    it.sim.network.resume(it.standby)
    await it.sim.runFor(verdictMs)
    t.deepEqual(it.moves, [it.standby])

    it.sim.network.kill(it.standby)
    it.blocked.set(it.standby, "all")
    await it.sim.runFor(verdictMs)
    t.deepEqual(it.moves, [it.standby, third])
  })

  test(`${address}: an unplugged node does not take the address back when its layer 2 thread restarts`, async (t) => {
    const it = await start()
    unplug(it, it.leader)
    await it.sim.runFor(calmMs)
    t.true(await it.killActor(it.leader, "/speaker/layer2"))
    await it.sim.runFor(verdictMs)
    t.deepEqual(await it.resolve(address), [it.standby])
    t.deepEqual(it.moves, [it.standby])
  })
}

/** The client is on the segment of eth0, which is also that of each node's second card. */
async function startOnOneSegment(addressesOf: (host: number) => readonly string[], options: Options = {}) {
  const secondInterface = (host: number) => ({ name: "eth1", segment: "lan", addresses: addressesOf(host) })
  const it = cluster(seed, { secondInterface, ...options })
  await it.settled()
  const [leader = "", standby = ""] = rank(it)
  return { ...it, leader, standby }
}

const listAnswering = async (it: Cluster) => {
  const names = await it.client.resolve(web, it.sim)
  const statuses = []
  for (const host of it.hosts) statuses.push(await it.status(host))
  return {
    names,
    yielding: statuses.flatMap((status) => (status?.liveness?.report?.yielded.length ? status.node : [])),
  }
}

for (const [manager, edit] of [
  ["keeps", (link) => link],
  ["loses", (link) => (link.up ? link : { ...link, addresses: [] })],
] satisfies [string, (link: NetworkInterface) => NetworkInterface][])
  test(`a spare card does not hold the address of an unplugged node that ${manager} its own address`, async (t) => {
    const it = await startOnOneSegment(() => [], { environmentOf: editLinks(edit) })
    unplug(it, it.leader)
    await it.sim.runFor(calmMs)
    t.like(await listAnswering(it), { yielding: [it.leader] })
    replug(it, it.leader)
    await it.sim.runFor(calmMs)
    const { names, yielding } = await listAnswering(it)
    t.true(names.includes(it.leader) && !names.includes(it.standby), names.join())
    t.deepEqual(yielding, [])
  })

for (const [where, edit] of [
  ["a translated address", (link) => ({ ...link, addresses: [] })],
  [
    "a loopback address",
    (link) =>
      link.name === "eth1" ? { ...link, name: "lo", loopback: true, broadcast: false } : { ...link, addresses: [] },
  ],
] satisfies [string, (link: NetworkInterface) => NetworkInterface][])
  test(`a leader that gossips at ${where} keeps its address when gossip is cut`, async (t) => {
    const environmentOf = (host: string, environment: Environment) =>
      host === "charlie" ? editLinks(edit)(host, environment) : environment
    const it = await startOnOneSegment((host) => (host === 3 ? ["10.0.0.3"] : []), { environmentOf })
    t.is(it.leader, "charlie")
    it.cutGossip(it.leader)
    await it.sim.runFor(calmMs)
    t.deepEqual(listTakeovers(it), [])
    t.true((await it.client.resolve(web, it.sim)).includes(it.leader))
  })

const widen = (link: NetworkInterface): NetworkInterface =>
  link.name === "eth0" ? link : { ...link, addresses: link.addresses.map((each) => ({ ...each, prefixLength: 8 })) }

for (const [card, addressesOf, options] of [
  ["in the same subnet", (host) => [`10.0.0.${20 + host}`], {}],
  ["in a wider subnet", (host) => [`10.9.0.${host}`], { environmentOf: editLinks(widen) }],
  ["without an address", () => [], {}],
] satisfies [string, (host: number) => string[], Options][]) {
  /** Only the standby's second card is on the nodes' segment. */
  const start = async () => {
    const segmentOf = (host: number) => (host === 2 ? "lan" : `unused-${host}`)
    const secondInterface = (host: number) => ({ name: "eth1", segment: segmentOf(host), addresses: addressesOf(host) })
    return startOnOneSegment(addressesOf, { ...options, secondInterface })
  }

  test(`a speaker that stalls keeps its address, although the standby has a second card ${card}`, async (t) => {
    const it = await start()
    it.sim.network.pause(it.leader, "process")
    await it.sim.runFor(3000)
    it.sim.network.resume(it.leader)
    await it.sim.runFor(3000)
    t.deepEqual(listTakeovers(it), [])
  })

  test(`a node that dies loses its address to a standby with a second card ${card}`, async (t) => {
    const it = await start()
    it.sim.network.kill(it.leader)
    await it.sim.runFor(3000)
    t.deepEqual([...new Set(listTakeovers(it))], [it.standby])
  })
}

test("no ARP request names an address that has left the node", async (t) => {
  const floating = "192.0.2.140"
  const notify: (() => void)[] = []
  let hasLeft = false
  let requests = 0

  const remove = (link: NetworkInterface) =>
    hasLeft ? { ...link, addresses: link.addresses.filter(({ address }) => address !== floating) } : link
  const environmentOf = (host: string, bare: Environment): Environment => {
    const { packets } = editLinks(remove)(host, bare)
    const watchInterfaces: typeof packets.watchInterfaces = (changed) => {
      notify.push(changed)
      return packets.watchInterfaces(changed)
    }
    const open: typeof packets.open = (at, on) => {
      const opened = packets.open(at, on)
      if (!opened.ok) return opened
      const send = (frame: Uint8Array) => {
        if (frame[13] === 0x06 && frame.subarray(28, 32).join(".") === floating) requests++
        return opened.value.send(frame)
      }
      return ok({ ...opened.value, send })
    }
    return { ...bare, packets: { ...packets, watchInterfaces, open } }
  }

  const it = cluster(seed, { hosts: 2, extra: { alpha: [floating] }, environmentOf })
  await it.settled()
  await it.sim.runFor(5000)
  t.not(requests, 0)

  hasLeft = true
  for (const changed of notify) changed()
  await it.sim.runFor(100)
  requests = 0
  await it.sim.runFor(10_000)
  t.is(requests, 0)
})
