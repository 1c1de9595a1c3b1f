// The speakers announce each additional address by itself.
import test from "ava"
import { ip } from "../../../support/announcer/objects.ts"
import { bgpNamed, l2Named, poolNamed } from "../../../support/configuration.ts"
import { type Cluster, quickCluster } from "../../../support/liveness/cluster.ts"
import { seed } from "../../../support/seed.ts"
import { put, speaker } from "../../../support/speaker/harness.ts"
import { computeElectionDigest } from "../../../../decisions/announcement/election.ts"

const [old4, new4, old6, new6] = ["192.0.2.10", "192.0.2.11", "2001:db8::12", "2001:db8::11"]

async function show(it: Cluster, ...ips: readonly string[]): Promise<void> {
  put(it.api, "web-0", ips[0] ?? "", { ingress: ips.map((text) => ({ ip: text })) })
  await it.sim.runFor(3_000)
}

/** Maps each address to the nodes whose speakers announce it. */
async function readOwners(it: Cluster): Promise<Record<string, string>> {
  const owners: Record<string, string> = {}
  for (const host of it.hosts)
    for (const { ips, layer2 } of (await it.status(host))?.services ?? [])
      for (const address of layer2.announced ? ips : []) owners[address] = `${owners[address] ?? ""}${host}`
  return owners
}

const elect = (it: Cluster, address: string) =>
  it.hosts.reduce((a, b) => (computeElectionDigest(a, address) < computeElectionDigest(b, address) ? a : b))

for (const [title, before, during, after] of [
  ["one family", [old4], [new4, old4], [new4]],
  ["both families", [old4, old6], [new4, new6, old6, old4], [new4, new6]],
  ["with a new entry in front", [new4, new6, old4, old6], [new4, new6, "192.0.2.12", old4, old6], [new4, new6]],
  ["IPv6 alone", [old4, old6], [old4, new6, old6], [old4, new6]],
] as const)
  test(`renumbering ${title} moves no address to another node`, async (t) => {
    const it = quickCluster(seed, { hosts: 5, ipv6: true })
    t.false([new4, old6].some((address) => elect(it, address) === elect(it, old4)))
    await it.settled()
    await show(it, ...before)
    const first = await readOwners(it)
    await show(it, ...during)
    const second = await readOwners(it)
    t.deepEqual(Object.keys(second).sort(), during.map(String).sort())
    t.like(second, first)
    await show(it, ...after)
    t.deepEqual(await readOwners(it), Object.fromEntries(after.map((address) => [address, second[address]])))
  })

test("beside a speaker with MetalLB's rules, one node answers for all addresses of a pool", async (t) => {
  const it = quickCluster(seed, { hosts: 5, plainHosts: ["alpha"] })
  await it.settled()
  await show(it, new4, old4)
  for (const address of [new4, old4]) t.deepEqual(await it.client.resolve(ip(address), it.sim), [elect(it, new4)])
})

test("each address follows the advertisements of its own pool, and has its own status object", async (t) => {
  const it = await speaker({
    before(cluster) {
      cluster.configure({
        pools: [poolNamed("lan", { addresses: ["192.0.2.0/24"] }), poolNamed("wan", { addresses: ["203.0.113.0/24"] })],
        l2Advertisements: [l2Named("l2", { ipAddressPools: ["lan"] })],
        bgpAdvertisements: [bgpNamed("bgp", { ipAddressPools: ["wan"] })],
      })
      put(cluster, "web", old4, { ingress: [old4, "203.0.113.9", "10.9.9.9"].map((text) => ({ ip: text })) })
    },
  })
  await it.members()
  await it.pass(5_000)
  const { services } = await it.status({})
  t.deepEqual(
    services.map(({ additional, layer2, bgp }) => [additional, layer2.announced, bgp.announced]),
    [
      [undefined, true, false],
      ["203.0.113.9", false, true],
      ["10.9.9.9", false, false],
    ],
  )
  const listStatuses = (kind: "layer2" | "bgp") => [
    ...(it.cluster.serviceStatuses.get(`${kind} charlie`)?.services.keys() ?? []),
  ]
  t.deepEqual([listStatuses("layer2"), listStatuses("bgp")], [["default/web"], ["default/web/203.0.113.9"]])

  put(it.cluster, "web", old4)
  await it.pass(5_000)
  t.deepEqual(listStatuses("bgp"), [])
  await it.system.stop()
})
