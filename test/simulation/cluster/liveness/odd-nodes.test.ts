// Whole speakers on nodes that lose kube-proxy, have a tunnel, cannot answer NDP, or are slow.
import test from "ava"
import { checkStatuses } from "../../../../command/admin/health/speakers.ts"
import { ok } from "../../../../common/result.ts"
import { rankCandidates } from "../../../../decisions/announcement/election.ts"
import { decodeArpClaim } from "../../../../protocols/arp/claim.ts"
import type { Ip } from "../../../../protocols/ip.ts"
import type { Environment, SocketApi } from "../../../../supervision/environment.ts"
import { ip } from "../../../support/announcer/objects.ts"
import { type Cluster, cluster, hostNames, web } from "../../../support/liveness/cluster.ts"
import { put } from "../../../support/speaker/harness.ts"

const hosts = hostNames(3)
const web6 = ip("2001:db8::10")
const rank = (address: Ip) => rankCandidates(hosts, address, () => 0).map(({ node }) => node)

async function listStatuses(it: Cluster) {
  const statuses = []
  for (const host of hosts) statuses.push(await it.status(host))
  return statuses.filter((status) => status !== undefined)
}

/** Returns the nodes that any speaker has elected. */
const listLeaders = async (it: Cluster) => [
  ...new Set((await listStatuses(it)).flatMap(({ services }) => services[0]?.layer2.leader ?? [])),
]

function withKubeProxy(environment: Environment, address: string, isUp: () => boolean): Environment {
  const { network } = environment
  const at = { address, port: 10_256 }
  void network.listenTcp(at, {
    connection: (connection) => ({
      opened() {},
      data: () => void connection.send(Buffer.from(`HTTP/1.0 ${isUp() ? 200 : 503}\r\n\r\n`)),
      closed() {},
    }),
    error() {},
  })
  const connectTcp: SocketApi["connectTcp"] = (to, on) =>
    network.connectTcp(to.port === at.port ? { ...to, ...at } : to, on)
  return { ...environment, network: { ...network, connectTcp } }
}

for (const address of [web, web6]) {
  const [first = "", second = ""] = rank(address)
  const base = { ipv6: true, addresses: [address] }

  test(`${address} stays when kube-proxy stops, with a warning only while another node has one`, async (t) => {
    const running = new Set(hosts)
    const it: Cluster = cluster(1, {
      ...base,
      environmentOf: (host, environment) => withKubeProxy(environment, it.addressOf(host), () => running.has(host)),
      speakerOf: () => ({ healthChecks: { hasJustBooted: () => false } }),
    })
    await it.settled()
    running.delete(first)
    await it.sim.runFor(10_000)
    running.clear()
    await it.sim.runFor(58_000)
    t.deepEqual(await listLeaders(it), [first])
    t.like(checkStatuses(await listStatuses(it)), [{ kind: "kube-proxy-down", result: "warning", nodes: [first] }])
    await it.sim.runFor(10_000)
    t.deepEqual(checkStatuses(await listStatuses(it)), [])
  })

  test(`${address} leaves a node without kube-proxy once a Pod is replaced, despite crashes of the announcer`, async (t) => {
    const running = new Set(hosts)
    const it: Cluster = cluster(1, {
      ...base,
      environmentOf: (host, environment) => withKubeProxy(environment, it.addressOf(host), () => running.has(host)),
      speakerOf: () => ({ healthChecks: { hasJustBooted: () => false } }),
    })
    const runPod = (pod: string) =>
      it.api.putEndpoints({
        key: "default/web-0",
        endpoints: [{ addresses: [ip(pod)], nodeName: second, ready: true }],
      })
    runPod("10.244.0.1")
    await it.settled()
    await it.sim.runFor(70_000)
    running.delete(first)
    await it.sim.runFor(100_000)
    runPod("10.244.0.1")
    await it.sim.settle(it.killActor(first, "/speaker/announcer"), { withinMs: 2_000 })
    await it.sim.runFor(30_000)
    t.deepEqual(await listLeaders(it), [first], "the old rules still work")

    runPod("10.244.0.2")
    await it.sim.runFor(2_000)
    t.deepEqual(await listLeaders(it), [second])
    await it.sim.settle(it.killActor(first, "/speaker/announcer"), { withinMs: 2_000 })
    await it.sim.runFor(30_000)
    t.deepEqual(await listLeaders(it), [second])

    running.add(first)
    await it.sim.runFor(20_000)
    t.deepEqual(await listLeaders(it), [first])

    runPod("10.244.0.3")
    await it.sim.runFor(55_000)
    running.delete(first)
    await it.sim.runFor(100_000)
    t.deepEqual(await listLeaders(it), [second], "the change on which kube-proxy got stuck")

    running.clear()
    await it.sim.runFor(100_000)
    t.deepEqual(await listLeaders(it), [first], "no node is better")
  })

  test(`the handover of ${address} does not time out on a tunnel that no announcement crosses`, async (t) => {
    const secondInterface = (host: number) => ({
      name: "overlay",
      segment: `own-${host}`,
      addresses: [`fe80::1:${host}`],
    })
    const it = cluster(1, { ...base, secondInterface })
    await it.settled()
    it.drain(first, true)
    await it.sim.runFor(12_000)
    t.deepEqual((await it.metrics(first))?.handovers, { confirmed: 1, timeout: 0 })
    t.deepEqual(
      it.api.events.filter(({ reason }) => reason === "handedOver").map(({ type }) => type),
      ["Normal"],
    )
  })

  test(`${address} leaves a node whose link-local address is a duplicate, and a restart changes nothing`, async (t) => {
    let isTentative = false
    let notify = () => {}
    const environmentOf = (host: string, environment: Environment): Environment => {
      if (host !== first) return environment
      const { packets } = environment
      const interfaces: typeof packets.interfaces = () => {
        const links = packets.interfaces()
        if (!links.ok || !isTentative) return links
        return ok(
          links.value.map((link) => ({
            ...link,
            addresses: link.addresses.map((each) => ({ ...each, tentative: each.address.startsWith("fe80:") })),
          })),
        )
      }
      const watchInterfaces: typeof packets.watchInterfaces = (onChange) => {
        notify = onChange
        return packets.watchInterfaces(onChange)
      }
      return { ...environment, packets: { ...packets, interfaces, watchInterfaces } }
    }

    const extra = Object.fromEntries(hosts.map((host, i) => [host, [`2001:db8::1:${i}`]]))
    const it = cluster(1, { ...base, extra, environmentOf })
    // The IPv4 address belongs to a dual-stack Service.
    if (address === web) put(it.api, "web-0", web, { ingress: [{ ip: web }, { ip: web6 }] })
    await it.settled()
    const electAfter = async (ms: number) => {
      notify()
      await it.sim.runFor(ms)
      return listLeaders(it)
    }

    isTentative = true
    t.deepEqual(await electAfter(2500), [first], "duplicate address detection may still succeed")
    t.deepEqual(await electAfter(3000), [second])

    await it.shutDown(first)
    it.start(first)
    await it.sim.runFor(3000)
    t.deepEqual(await listLeaders(it), [second])

    isTentative = false
    t.deepEqual(await electAfter(2000), [first])
  })

  test(`a speaker that waits seconds for its first gossip reply does not elect itself for ${address}`, async (t) => {
    const it = cluster(1, base)
    for (const host of hosts) if (host !== second) it.start(host)
    await it.sim.runFor(6000)
    for (const host of hosts) if (host !== second) it.sim.network.pause(host, "process")
    it.start(second)
    await it.sim.runFor(8000)
    t.is((await it.status(second))?.services[0]?.layer2.leader, undefined)
    await it.sim.runFor(4000)
    t.is((await it.status(second))?.services[0]?.layer2.leader, second, "the others may be dead")
  })

  test(`${address} does not move to a speaker whose layer 2 thread is still loading`, async (t) => {
    const it = cluster(1, { ...base, layer2LoadMs: { [first]: 10_000 } })
    await it.settled()
    t.deepEqual(await listLeaders(it), [second])
    await it.sim.runFor(6000)
    t.deepEqual(await listLeaders(it), [first])
  })
}

test("a speaker that starts without kube-proxy gives its address up after three missed checks", async (t) => {
  const [first = "", second] = rank(web)
  const it: Cluster = cluster(1, {
    environmentOf: (host, environment) => withKubeProxy(environment, it.addressOf(host), () => host !== first),
    speakerOf: () => ({ healthChecks: { hasJustBooted: () => false } }),
  })
  await it.settled()
  await it.shutDown(first)
  it.start(first)
  await it.sim.runFor(25_000)
  t.deepEqual(await listLeaders(it), [second])
})

test("an address passes a node without kube-proxy and one whose replies are dropped, and stays on the third", async (t) => {
  const [first = "", second, third] = rank(web)
  const running = new Set(hosts)
  const environmentOf = (host: string, environment: Environment): Environment => {
    const open: Environment["packets"]["open"] = (at, on) => {
      const opened = environment.packets.open(at, on)
      if (!opened.ok || host !== second) return opened
      const send = (frame: Uint8Array) => {
        const claim = decodeArpClaim(frame)
        return claim.ok && claim.value.ip === web ? ok(undefined) : opened.value.send(frame)
      }
      return ok({ ...opened.value, send })
    }
    const filtered = { ...environment, packets: { ...environment.packets, open } }
    return withKubeProxy(filtered, it.addressOf(host), () => running.has(host))
  }
  const it: Cluster = cluster(1, { environmentOf, speakerOf: () => ({ healthChecks: { hasJustBooted: () => false } }) })
  await it.settled()
  running.delete(first)
  await it.sim.runFor(100_000)
  const endpoints = [{ addresses: [ip("10.244.0.2")], nodeName: first, ready: true }]
  it.api.putEndpoints({ key: "default/web-0", endpoints })
  await it.sim.runFor(120_000)
  t.deepEqual(await listLeaders(it), [third])
})

test("a dual-stack Service leaves a node whose link is down, even if no node has a link-local address", async (t) => {
  const [first = "", second] = rank(web)
  const addressesOf = (host: number) => [`192.0.2.10${host}`, `2001:db8::1:${host}`]
  const secondInterface = (host: number) => ({ name: "eth1", segment: "clients", addresses: addressesOf(host) })
  const it = cluster(1, { ipv6: true, secondInterface })
  put(it.api, "web-0", web, { ingress: [{ ip: web }, { ip: web6 }] })
  await it.settled()
  t.deepEqual(await listLeaders(it), [first])
  it.sim.network.setLink(first, "eth1", false)
  await it.sim.runFor(4000)
  t.deepEqual(await listLeaders(it), [second])
})

test("status advises nodeSelectors for a standby on another segment", async (t) => {
  const [first, second] = rank(web)
  const secondInterface = (host: number) =>
    hosts[host - 1] === second
      ? { name: "eth1", segment: "annex", addresses: ["198.51.100.1"] }
      : { name: "eth1", segment: "clients", addresses: [`192.0.2.10${host}`] }
  // The first interface stands for a routed network, which carries only gossip.
  const environmentOf = (_: string, { packets, ...rest }: Environment): Environment => {
    const interfaces: typeof packets.interfaces = () => {
      const links = packets.interfaces()
      return links.ok ? ok(links.value.slice(1)) : links
    }
    return { ...rest, packets: { ...packets, interfaces } }
  }
  const it = cluster(1, { secondInterface, environmentOf })
  await it.settled()
  await it.sim.runFor(10_000)
  const [finding, ...others] = checkStatuses(await listStatuses(it))
  t.regex(finding?.message ?? "", new RegExp(`^a standby is probably on another segment .*${second} to ${first}`))
  t.regex(finding?.fix?.[0]?.text ?? "", /nodeSelectors/)
  t.deepEqual(others, [])
})
