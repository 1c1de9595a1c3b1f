// Tests a link that works in only one direction. The node behind it loses its addresses at once. Neighbors accept the latest
// announcement, so the node's own announcements matter too.
import test from "ava"
import { decodeArpClaim } from "../../../../protocols/arp/claim.ts"
import { formatMac } from "../../../../protocols/ethernet/mac.ts"
import type { Ip } from "../../../../protocols/ip.ts"
import { ip } from "../../../support/announcer/objects.ts"
import { quickCluster as cluster, type Cluster } from "../../../support/liveness/cluster.ts"

const addresses = Array.from({ length: 12 }, (_, i) => ip(`192.0.2.${10 + i}`))
const half = "charlie"

/** A host on the segment, and its ARP cache. */
function neighbor(it: Cluster): ReadonlyMap<Ip, string> {
  const cache = new Map<Ip, string>()
  const { packets } = it.sim.environment("neighbor", { addresses: ["10.0.0.101"] })
  const links = packets.interfaces()
  if (!links.ok || links.value[0] === undefined) throw new Error("no interface")
  packets.open(
    { interfaceIndex: links.value[0].index, frames: "arp-claim" },
    {
      frame(bytes) {
        const claim = decodeArpClaim(bytes)
        if (claim.ok) cache.set(claim.value.ip, formatMac(claim.value.mac))
      },
      error: () => undefined,
    },
  )
  return cache
}

/** Returns how long the neighbor sends each address's traffic to the half-connected node. */
async function misled(it: Cluster, cache: ReadonlyMap<Ip, string>, mac: string, ms: number): Promise<number[]> {
  const tookMs = addresses.map(() => 0)
  for (const endMs = it.sim.nowMs() + ms; it.sim.nowMs() < endMs; await it.sim.runFor(100))
    for (const [i, address] of addresses.entries()) if (cache.get(address) === mac) tookMs[i] = (tookMs[i] ?? 0) + 100
  return tookMs
}

const directions = {
  "cannot send": (it: Cluster, other: string) => it.sim.network.setLoss(half, other, 1),
  "cannot receive": (it: Cluster, other: string) => it.sim.network.setLoss(other, half, 1),
}

for (const [what, cut] of Object.entries(directions))
  test(`a node whose link ${what} loses its addresses at once, and never takes another`, async (t) => {
    const it = cluster(1, { hosts: 4, addresses })
    const cache = neighbor(it)
    await it.settled()
    await it.sim.runFor(10_000)
    const mac = cache.get(addresses[0] as Ip) ?? ""
    t.deepEqual(await it.client.resolve(addresses[0] as Ip, it.sim), [half])
    for (const other of [...it.hosts, "client", "neighbor"]) if (other !== half) cut(it, other)
    const first = await misled(it, cache, mac, 2_000)
    t.true(Math.max(...first) <= 500, `for ${first.join(", ")} ms`)
    // Its gossip then declares all others dead, and elects it for every address.
    const later = await misled(it, cache, mac, 90_000)
    t.is(Math.max(...later), 0)
  })
