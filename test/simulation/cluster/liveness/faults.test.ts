// Whole speakers, of which one looks healthy but cannot serve an address.
import test from "ava"
import { faultCheckMs } from "../../../../actors/node-health/faults.ts"
import { checkStatuses } from "../../../../command/admin/health/speakers.ts"
import type { NetworkInterface } from "../../../../common/host-network.ts"
import { ok } from "../../../../common/result.ts"
import { rankCandidates } from "../../../../decisions/announcement/election.ts"
import { retryMs } from "../../../../decisions/announcement/unanswered.ts"
import { decodeArpClaim } from "../../../../protocols/arp/claim.ts"
import type { Ip } from "../../../../protocols/ip.ts"
import type { Environment } from "../../../../supervision/environment.ts"
import { ip } from "../../../support/announcer/objects.ts"
import { l2Named } from "../../../support/configuration.ts"
import { type Cluster, cluster, type Options, web } from "../../../support/liveness/cluster.ts"
import { seed } from "../../../support/seed.ts"
import { plain } from "../../../support/speaker/harness.ts"

/** No fault that a speaker can see leaves an address dark for longer. */
const limitMs = 90_000

const rank = ({ hosts }: Cluster, address = web) => rankCandidates(hosts, address, () => 0).map(({ node }) => node)

async function listStatuses(it: Cluster) {
  const statuses = []
  for (const host of it.hosts) statuses.push(await it.status(host))
  return statuses.filter((status) => status !== undefined)
}

/** Returns the nodes that have begun to announce the first Service since the last call. */
function listMoves({ lines }: Cluster): string[] {
  const announced = lines.splice(0).filter(({ fields }) => fields["event"] === "serviceAnnounced")
  return announced.flatMap(({ host, fields }) => (fields["service"] === "default/web-0" ? host : []))
}

/** Gives the speaker a kernel to read. What `over` lacks is empty. */
function withKernel(environment: Environment, over: Record<string, unknown>): Environment {
  const none = () => ok([])
  const host = { addresses: () => [], listRoutes: none, defaultRoutes: none, neighbors: none, ...over }
  return { ...environment, host: { reach: () => ok({ interfaceIndex: 1 }), ...host } as never }
}

/** Starts speakers behind switch ports that drop their ARP packets for the addresses that `isDropped` accepts. */
async function startFiltered(isDropped: (host: string, address: Ip) => boolean, options: Options = {}) {
  let isOn = false
  const environmentOf = (host: string, environment: Environment): Environment => {
    const open: Environment["packets"]["open"] = (at, on) => {
      const opened = environment.packets.open(at, on)
      if (!opened.ok) return opened
      const send = (frame: Uint8Array) => {
        const claim = decodeArpClaim(frame)
        return isOn && claim.ok && isDropped(host, claim.value.ip) ? ok(undefined) : opened.value.send(frame)
      }
      return ok({ ...opened.value, send })
    }
    return { ...environment, packets: { ...environment.packets, open } }
  }
  const it = cluster(seed, { environmentOf, ...options })
  await it.settled()
  listMoves(it)
  isOn = true
  return it
}

for (const hosts of [2, 3])
  test(`${hosts} nodes: an address leaves a node whose replies for it are dropped, and the others stay`, async (t) => {
    const addresses = Array.from({ length: 6 }, (_, i) => ip(`192.0.2.${10 + i}`))
    let faulty = ""
    const it = await startFiltered((host, address) => host === faulty && address === web, { hosts, addresses })
    const [first = "", second = ""] = rank(it)
    faulty = first
    await it.sim.runFor(limitMs)

    t.deepEqual(await it.client.resolve(web, it.sim), [second])
    for (const address of addresses.slice(1))
      t.deepEqual(await it.client.resolve(address, it.sim), rank(it, address).slice(0, 1))
    t.like(checkStatuses(await listStatuses(it)), [{ kind: "node-fault", nodes: [first] }])
    t.regex(it.api.events.find(({ reason }) => reason === "handedOver")?.message ?? "", /replies .* do not reach/)
  })

test("all of many addresses leave such a node, which is tried again later", async (t) => {
  const addresses = Array.from({ length: 60 }, (_, i) => ip(`192.0.2.${10 + i}`))
  let faulty = "charlie"
  const it = await startFiltered((host, address) => host === faulty && address.startsWith("192."), { addresses })
  await it.sim.runFor(limitMs)
  for (const address of addresses)
    t.deepEqual(await it.client.resolve(address, it.sim), [rank(it, address).find((host) => host !== faulty)])

  faulty = ""
  await it.sim.runFor(retryMs)
  t.deepEqual(await it.client.resolve(web, it.sim), ["charlie"])
})

test("an address tries three nodes if the replies of all five are dropped", async (t) => {
  const it = await startFiltered((_, address) => address === web, { hosts: 5 })
  await it.sim.runFor(4 * limitMs)
  t.deepEqual(listMoves(it), rank(it).slice(1, 3))
})

/** Starts speakers that do not get the ARP requests that `isDropped` accepts. Each of the three nodes leads some addresses. */
async function startUnasked(
  isDropped: (host: string, isFromNode: boolean, address: Ip) => boolean,
  options: Options = {},
) {
  let isOn = false
  const environmentOf = (host: string, environment: Environment): Environment => {
    const open: Environment["packets"]["open"] = (at, on) => {
      const frame = (bytes: Uint8Array) => {
        const isFromNode = bytes[28] === 10 && (bytes[31] ?? 0) <= 3
        if (isOn && bytes[21] === 1 && isDropped(host, isFromNode, ip(bytes.subarray(38, 42).join(".")))) return
        on.frame(bytes)
      }
      return environment.packets.open(at, at.frames === "arp" ? { ...on, frame } : on)
    }
    return { ...environment, packets: { ...environment.packets, open } }
  }
  const addresses = Array.from({ length: 6 }, (_, i) => ip(`192.0.2.${10 + i}`))
  const it = cluster(seed, { environmentOf, addresses, ...options })
  await it.settled()
  listMoves(it)
  isOn = true
  return it
}

for (const [which, isDropped] of Object.entries<Parameters<typeof startUnasked>[0]>({
  "all requests of the nodes": (_, isFromNode) => isFromNode,
  "the nodes' requests for it": (_, isFromNode, address) => isFromNode && address === web,
}))
  test(`an address stays, without a warning, if the switch drops only ${which}`, async (t) => {
    const it = await startUnasked(isDropped)
    await it.sim.runFor(2 * limitMs)
    t.deepEqual(listMoves(it), [])
    t.deepEqual(checkStatuses(await listStatuses(it)), [])
    t.deepEqual(await it.client.resolve(web, it.sim), rank(it).slice(0, 1))
  })

test("an address leaves a node that gets nobody's requests", async (t) => {
  const it = await startUnasked((host) => host === "charlie")
  await it.sim.runFor(limitMs)
  t.deepEqual(listMoves(it), rank(it).slice(1, 2))
  t.deepEqual(await it.client.resolve(web, it.sim), rank(it).slice(1, 2))
})

/** The client asks for the first address every two seconds. */
async function keepAsking(it: Cluster, forMs: number): Promise<void> {
  for (const endMs = it.sim.nowMs() + forMs; it.sim.nowMs() < endMs; await it.sim.runFor(2000))
    await it.client.resolve(web, it.sim)
}

for (const hosts of [2, 3])
  test(`${hosts} nodes: the only address leaves a node that misses a client's requests, but not just the nodes'`, async (t) => {
    let deaf = ""
    const it = await startUnasked((host, isFromNode) => isFromNode || host === deaf, { hosts, addresses: [web] })
    await keepAsking(it, limitMs)
    t.deepEqual(listMoves(it), [])
    deaf = rank(it)[0] ?? ""
    await keepAsking(it, limitMs)
    t.deepEqual(await it.client.resolve(web, it.sim), rank(it).slice(1, 2))
  })

test("a crash of the announcer does not bring an unanswered address back", async (t) => {
  const it = await startFiltered((host, address) => host === "charlie" && address === web)
  await it.sim.runFor(limitMs)
  t.deepEqual(listMoves(it), rank(it).slice(1, 2))
  await it.sim.settle(it.killActor("charlie", "/speaker/announcer"), { withinMs: 2_000 })
  await it.sim.runFor(5_000)
  t.deepEqual(await it.client.resolve(web, it.sim), rank(it).slice(1, 2))
})

test("one of two monitors moves nothing", async (t) => {
  const it = cluster(seed, {
    environmentOf: (host, environment) => {
      const open: Environment["packets"]["open"] = (at, on) =>
        environment.packets.open(at, host === "alpha" && at.frames === "arp-claim" ? { ...on, frame() {} } : on)
      return { ...environment, packets: { ...environment.packets, open } }
    },
  })
  await it.settled()
  listMoves(it)
  await it.sim.runFor(limitMs)
  t.deepEqual((await it.status("alpha"))?.liveness?.report?.silentLeaders, { [web]: "charlie" })
  t.deepEqual(listMoves(it), [])
})

/** Builds speakers whose Service has a Pod, on nodes that forward unless they are in `off`. */
function buildForwarding(off: ReadonlySet<string>, options: Options = {}): Cluster {
  const it: Cluster = cluster(seed, {
    ...options,
    environmentOf: (name, environment) =>
      withKernel(environment, {
        addresses: () => [{ address: it.addressOf(name), device: "eth0", cidr: `${it.addressOf(name)}/24` }],
        isForwarding: () => !off.has(name),
      }),
  })
  const endpoints = [{ addresses: [ip("10.244.0.1")], nodeName: "alpha", ready: true }]
  it.api.putEndpoints({ key: "default/web-0", endpoints })
  return it
}

test("a node that does not forward ranks behind a last resort that does, also if both have the taint", async (t) => {
  const off = new Set<string>()
  const it = buildForwarding(off, { hosts: 2, speakerOf: () => ({ lastResortTaints: ["old"] }) })
  const [first = "", second = ""] = rank(it)
  const taints = [{ key: "old", value: "", effect: "NoSchedule" }]
  const taint = (host: string) => it.api.putNode(it.nodeOf(host, { taints }))
  taint(second)
  await it.settled()
  off.add(first)
  await it.sim.runFor(limitMs)
  t.deepEqual(await it.client.resolve(web, it.sim), [second])
  taint(first)
  await it.sim.runFor(5_000)
  t.deepEqual(await it.client.resolve(web, it.sim), [second])
})

test("a node that announces no pool still reports that it does not forward, if it has a Pod", async (t) => {
  const off = new Set<string>()
  const it = buildForwarding(off)
  const nodeSelectors = [{ matchLabels: { "kubernetes.io/hostname": "charlie" } }]
  it.api.configure({ ...plain, l2Advertisements: [l2Named("l2", { nodeSelectors })], bgpAdvertisements: [], peers: [] })
  await it.settled()
  off.add("alpha").add("bravo")
  await it.sim.runFor(limitMs)
  t.like(checkStatuses(await listStatuses(it)), [{ kind: "node-not-forwarding", nodes: ["alpha"] }])
})

test("an address leaves a node that does not forward, unless no node does", async (t) => {
  const off = new Set<string>()
  const it = buildForwarding(off)
  // The leader is the first to check itself.
  for (const host of rank(it)) {
    it.start(host)
    await it.sim.runFor(3000)
  }
  await it.sim.runFor(20_000)
  listMoves(it)
  for (const host of it.hosts) off.add(host)
  await it.sim.runFor(limitMs)
  t.deepEqual(listMoves(it), [])
  t.is((await it.status("charlie"))?.lastResort, undefined)

  off.delete("alpha")
  await it.sim.runFor(20_000)
  t.deepEqual(listMoves(it), ["alpha"])
  t.is((await it.status("charlie"))?.lastResort, "not-forwarding")

  off.clear()
  await it.sim.runFor(20_000)
  t.deepEqual(await it.client.resolve(web, it.sim), ["charlie"])
})

test("an address of a routed pool leaves a node without a usable link-local address, and IPv4 stays", async (t) => {
  const web6 = ip("2001:db8::10")
  let faulty = ""
  const withoutIpv6 = (link: NetworkInterface) => ({
    ...link,
    addresses: link.addresses.map((one) => (one.address.startsWith("fe80") ? { ...one, tentative: true } : one)),
  })
  const environmentOf = (host: string, environment: Environment): Environment => {
    const interfaces = () => {
      const links = environment.packets.interfaces()
      return links.ok && host === faulty ? ok(links.value.map(withoutIpv6)) : links
    }
    return { ...environment, packets: { ...environment.packets, interfaces } }
  }
  const others = Array.from({ length: 6 }, (_, i) => ip(`192.0.2.${10 + i}`))
  const it = cluster(seed, { ipv6: true, addresses: [web6, ...others], environmentOf })
  const [first = "", second = ""] = rank(it, web6)
  faulty = first
  await it.settled()
  listMoves(it)
  await it.sim.runFor(limitMs)
  t.deepEqual(listMoves(it), [second])
  for (const address of others) t.deepEqual(await it.client.resolve(address, it.sim), rank(it, address).slice(0, 1))

  await it.sim.settle(it.leave(first, true), { withinMs: 4_000 })
  it.start(first)
  await it.sim.runFor(faultCheckMs)
  t.is((await it.status(first))?.lastResort, "no-link-local", "a new speaker waits for no regular check")
})

test("an address leaves a node whose card to the cluster passes nothing, but not one behind a firewall", async (t) => {
  let stalled = ""
  const environmentOf = (name: string, environment: Environment) => {
    const getState = (other: string) => ([name, other].includes(stalled) ? "failed" : "reachable")
    const neighbors = () =>
      ok(
        it.hosts.flatMap((other) =>
          other === name ? [] : { interfaceIndex: 1, address: it.addressOf(other), state: getState(other) },
        ),
      )
    return withKernel(environment, { neighbors })
  }
  const secondInterface = (host: number) => ({ name: "eth1", segment: "clients", addresses: [`192.0.2.24${host}`] })
  const it: Cluster = cluster(seed, { secondInterface, interfaces: ["eth1"], environmentOf })
  await it.settled()
  const [leader = "", standby = ""] = rank(it)
  const listAnswering = async () =>
    (await listStatuses(it)).flatMap(({ node, counts, liveness }) =>
      counts.layer2 > 0 && liveness?.report?.yielded.length === 0 ? node : [],
    )
  it.cutGossip(leader)
  await it.sim.runFor(limitMs)
  t.deepEqual(await listAnswering(), [leader])

  stalled = leader
  await it.sim.runFor(30_000)
  t.deepEqual(await listAnswering(), [standby])

  stalled = ""
  it.mendGossip()
  await it.sim.runFor(limitMs)
  t.deepEqual(await listAnswering(), [leader])
})
