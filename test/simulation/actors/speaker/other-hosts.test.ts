// Whole speakers ask their segment which addresses of a pool other hosts have.
import test from "ava"
import { holdMs, refreshMs } from "../../../../actors/layer2/host-search.ts"
import { lookAhead } from "../../../../decisions/allocation/scouting.ts"
import { arpOperations, buildArpFrame, decodeArp } from "../../../../protocols/arp/packet.ts"
import { formatMac } from "../../../../protocols/ethernet/mac.ts"
import type { Ip } from "../../../../protocols/ip.ts"
import { ip } from "../../../support/arp/frames.ts"
import { l2Named, poolNamed } from "../../../support/configuration.ts"
import { type Cluster, cluster, web } from "../../../support/liveness/cluster.ts"
import { seed } from "../../../support/seed.ts"
import { put } from "../../../support/speaker/harness.ts"

/** Adds a host that answers ARP for some addresses. It also records each probe and announcement that it hears. */
function addHost({ sim }: Cluster, has: (address: Ip) => boolean) {
  const { packets } = sim.environment("printer", { addresses: ["10.0.0.200"] })
  const links = packets.interfaces()
  const link = links.ok ? links.value[0] : undefined
  if (link === undefined) throw new Error("no interface")
  const host = { mac: formatMac(link.mac), has, probes: [] as Ip[], announced: [] as Ip[] }
  const frame = (bytes: Uint8Array) => {
    const request = decodeArp(bytes.subarray(14))
    if (!request.ok || !opened.ok) return
    const { senderIp, senderMac, targetIp } = request.value
    if (senderIp === targetIp) return void host.announced.push(targetIp)
    if (senderIp !== "0.0.0.0") return
    host.probes.push(targetIp)
    const reply = { senderMac: link.mac, senderIp: targetIp, targetMac: senderMac, targetIp: senderIp }
    if (host.has(targetIp))
      opened.value.send(buildArpFrame(senderMac, link.mac, { operation: arpOperations.reply, ...reply }))
  }
  const opened = packets.open({ interfaceIndex: link.index, frames: "arp" }, { frame, error: () => undefined })
  return host
}

const listReported = ({ api }: Cluster) =>
  [...api.otherHosts.values()].flatMap((hosts) => [...hosts]).sort(([a], [b]) => (a < b ? -1 : 1))

function addPool({ api }: Cluster, range: string): void {
  const { pools, l2Advertisements } = api.configuration
  api.configure({
    pools: [...pools, poolNamed("new", { addresses: [range] })],
    l2Advertisements: [...l2Advertisements, l2Named("new", { ipAddressPools: ["new"] })],
  })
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
  host.probes.length = 0
  await it.sim.runFor(refreshMs)
  t.deepEqual(listReported(it), [["192.0.2.3", host.mac]])
  // Two windows, and the two hosts with a control for each.
  t.true(host.probes.length <= 2 * lookAhead + 2 * 2, `${host.probes.length} probes`)
})

test("the node that announces a Service finds a quiet host on its address, and keeps announcing", async (t) => {
  const far = ip("192.0.2.99")
  const it = cluster(seed, { addresses: [web, far, ip("192.0.2.200")] })
  const host = addHost(it, (address) => address === far)
  await it.settled()
  await it.sim.runFor(15_000)
  t.deepEqual(listReported(it), [[far, host.mac]])
  t.is((await it.client.resolve(far, it.sim)).length, 1)
})

for (const [name, has] of Object.entries({
  everything: () => true,
  "the whole pool": (address: Ip) => Number(address.split(".")[3]) < 64,
}))
  test(`a router that answers for ${name} is neither reported nor a conflict`, async (t) => {
    const it = cluster(seed, { hosts: 1 })
    const host = addHost(it, has)
    await it.settled()
    await it.sim.runFor(2 * refreshMs)
    t.true(host.probes.includes(web))
    t.deepEqual([listReported(it), it.logged("conflict")], [[], []])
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
  t.true(host.probes.includes(web))
  t.deepEqual(listReported(it), [])
})

test("an address of a new pool is announced only once nobody has answered for it", async (t) => {
  const it = cluster(seed)
  const [taken, free] = [ip("198.51.100.1"), ip("198.51.100.2")]
  const host = addHost(it, (address) => address === taken)
  await it.settled()
  addPool(it, "198.51.100.1-198.51.100.9")
  put(it.api, "first", taken)
  await it.sim.runFor(2_000)
  t.deepEqual(listReported(it)[0], [taken, host.mac])
  t.deepEqual(await it.client.resolve(taken, it.sim), [])

  put(it.api, "first", free)
  await it.sim.runFor(1_000)
  t.deepEqual([host.announced.includes(taken), host.announced.includes(free)], [false, true])
})

test("a Service that stays on another host's address of a new pool is announced after all", async (t) => {
  const it = cluster(seed)
  const taken = ip("198.51.100.1")
  const host = addHost(it, (address) => address === taken)
  await it.settled()
  addPool(it, "198.51.100.1-198.51.100.9")
  put(it.api, "static", taken)
  await it.sim.runFor(holdMs + 1_000)
  t.true(host.announced.includes(taken))
})
