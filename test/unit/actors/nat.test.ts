import test from "ava"
import { natTopic, type ServedUpdate, servedTopic } from "../../../actors/nat/messages.ts"
import { type NatConfig, natActor } from "../../../actors/nat/nat.ts"
import { deadNodesTopic } from "../../../actors/node-watch/messages.ts"
import { peersReportTopic, type PeersStatus } from "../../../actors/peers/messages.ts"
import type { HostNetworkConfigReader, NetworkInterface } from "../../../common/host-network.ts"
import { noLog } from "../../../common/log.ts"
import type { Flow } from "../../../common/nat-tables.ts"
import { ok } from "../../../common/result.ts"
import { listNatNotes } from "../../../command/admin/status/nat.ts"
import type { SpeakerStatus } from "../../../actors/announcer/messages.ts"
import type { ServedAddress } from "../../../decisions/nat/address.ts"
import type { Ip } from "../../../protocols/ip.ts"
import type { ActorContext } from "../../../supervision/actor.ts"
import { simulate } from "../../../supervision/simulator/environment.ts"
import { startActorSystem } from "../../../supervision/system.ts"
import { buildLink, buildServed, openMemoryTables, pod, serviceIp } from "../../support/nat.ts"
import { type Inside, scripted } from "../../support/supervision/harness.ts"

const web = buildServed([pod(1), pod(2), pod(3)])

async function start(config: Partial<NatConfig> = {}, links: readonly NetworkInterface[] = []) {
  const simulator = simulate(1)
  const base = simulator.environment("n1")
  const interfaces = () => ok([buildLink("eth0", "192.0.2.11/24"), ...links])
  const host = { reach: () => ok({ interfaceIndex: 2 }) } as unknown as HostNetworkConfigReader
  const system = startActorSystem({
    name: "n1",
    environment: { ...base, packets: { ...base.packets, interfaces }, host },
    log: noLog,
  })
  const { avoidance, ping, loop, apiServer } = openMemoryTables()
  const counts = { seen: 1, crowded: 0 }
  const flows: readonly Flow[] = ["10.0.0.1", "10.0.0.3"].map((target) => ({
    protocol: "TCP",
    address: serviceIp,
    port: 80,
    target,
  }))
  const forgotten: string[] = []
  const events: string[] = []
  system.spawn({
    id: "nat",
    actor: natActor,
    config: {
      nodeName: "n1",
      api: { recordNodeEvent: ({ node, reason }) => void events.push(`${reason} ${node}`) },
      openTables: (family) => ({
        ...(family === "ipv4" ? { avoidance, ping, loop, apiServer } : openMemoryTables()),
        readCounts: () => ok(counts),
        forgetFlows: (kind, isStale) =>
          ok(
            void forgotten.push(
              `${kind} ${flows
                .filter(isStale)
                .map(({ target }) => target)
                .join()}`,
            ),
          ),
      }),
      avoidance: "on",
      ping: "on",
      ...config,
    },
  })
  const others = system.spawn({ id: "others", actor: scripted({}), config: undefined })
  async function run(work: (context: ActorContext<Inside>) => void): Promise<void> {
    system.send(others, work)
    await simulator.runFor(500)
  }
  function serve(address: ServedAddress | undefined): Promise<void> {
    const update: ServedUpdate["update"] = {
      isFull: true,
      header: { zone: undefined, nodeIps: [] },
      entries: new Map([[serviceIp, address]]),
    }
    return run((context) => context.publish(servedTopic, { kind: "served", update }))
  }
  /** Changes one address, and leaves the others. */
  function change(ip: Ip, address: ServedAddress | undefined): Promise<void> {
    const message: ServedUpdate = { kind: "served", update: { isFull: false, entries: new Map([[ip, address]]) } }
    return run((context) => context.publish(servedTopic, message))
  }
  const find = (nodes: readonly string[], givenUp: readonly string[] = []) =>
    run((context) =>
      context.publish(deadNodesTopic, {
        kind: "found-dead",
        groups: nodes.map((node) => `${node} ipv4 pods`),
        nodes,
        givenUp,
      }),
    )
  async function readNotes(): Promise<readonly string[]> {
    const statuses: unknown[] = []
    await run((context) => void statuses.push({ node: "n1", nat: context.read(natTopic)?.status }))
    return listNatNotes(statuses as SpeakerStatus[])
  }
  return { simulator, avoidance, ping, loop, counts, run, forgotten, events, serve, change, find, readNotes }
}

test("a healthy cluster has no table of avoidance, and ping costs one write in 30 s", async (t) => {
  const it = await start()
  await it.serve(web)
  await it.serve(buildServed([pod(1), pod(2)]))
  await it.serve({ ...web, announced: "elsewhere" })
  await it.simulator.runFor(60_000)
  t.deepEqual([it.avoidance.writes, it.ping.writes, it.forgotten, it.events], [0, 3, [], []])
})

test("the rules last from the verdict to the answer, and an answered UDP flow waits for gossip", async (t) => {
  const it = await start()
  await it.serve(web)
  await it.find(["n3"])
  t.like(it.avoidance.entries?.get(serviceIp), { dead: ["10.0.0.3"] })
  t.deepEqual(it.forgotten, ["unanswered 10.0.0.3"])
  t.deepEqual(await it.readNotes(), ["n1 sends no new connections to the Pods of n3, which do not respond"])
  await it.find(["n3"], ["n3"])
  await it.simulator.runFor(5_000)
  t.deepEqual(it.forgotten, ["unanswered 10.0.0.3", "udp 10.0.0.3"])

  await it.serve(buildServed([pod(1), pod(3)]))
  t.deepEqual(it.avoidance.entries?.get(serviceIp)?.ports[0]?.targets, [{ address: "10.0.0.1", port: 8080 }])
  await it.find([])
  t.is(it.avoidance.entries, undefined)
  t.deepEqual(it.events, ["PodsAvoided n3", "AvoidanceEnded n3"])
})

test("a node that announces none of the addresses writes no Event", async (t) => {
  const it = await start()
  await it.serve({ ...web, announced: "elsewhere" })
  await it.find(["n3"])
  t.deepEqual([it.avoidance.entries?.size, it.events], [1, []])
})

test("nothing is claimed until the rules have seen a connection, and a lack of room is told", async (t) => {
  const it = await start()
  it.counts.seen = 0
  await it.serve(web)
  await it.find(["n3"])
  t.deepEqual(it.events, [])
  t.regex((await it.readNotes()).join(), /^the Pods of n3 do not answer n1\. Whether they are avoided there is unknown/)
  Object.assign(it.counts, { seen: 1, crowded: 1 })
  await it.simulator.runFor(2_000)
  t.deepEqual(it.events, ["PodsAvoided n3"])
  t.regex((await it.readNotes()).join(), /^n1 sends no new connections.*n1: some clients had to try more than twice/)
})

test("only an address that has changed is planned and written again", async (t) => {
  const it = await start()
  const other = "192.0.2.201" as Ip
  let reads = 0
  const get = <T extends object>(target: T, key: PropertyKey) => (reads++, Reflect.get(target, key))
  await it.serve({ ...web, services: web.services.map((one) => new Proxy(one, { get })) })
  await it.find(["n3"])
  t.true(reads > 0)
  reads = 0
  await it.change(other, web)
  t.deepEqual(it.avoidance.changed, [other])
  await it.simulator.runFor(60_000)
  t.is(reads, 0)
})

test("a removed Pod's rules go by themselves", async (t) => {
  const it = await start()
  await it.serve(web)
  await it.find(["n3"])
  await it.serve(buildServed([pod(1), pod(2)]))
  await it.simulator.runFor(8_000)
  t.is(it.avoidance.entries?.size, 1)
  await it.simulator.runFor(4_000)
  t.is(it.avoidance.entries, undefined)
})

test("the rule for closed ports has the addresses that this node advertises, and the interfaces of its sessions", async (t) => {
  const it = await start()
  await it.serve({ ...web, isRouted: true })
  await it.change("192.0.2.201" as Ip, web)
  t.is(it.loop.writes, 0, "there is no session")
  const remote = { address: "192.0.2.1" }
  const sessions = [{ transport: { remote } }, { transport: { remote, interface: "eth1" } }]
  const status = { sessions } as unknown as PeersStatus
  await it.run((context) => context.publish(peersReportTopic, { kind: "peers-report", status }))
  await it.simulator.runFor(2_000)
  t.deepEqual([it.loop.head, it.loop.entries], [["eth0", "eth1"], new Map([[serviceIp, true as const]])])
  await it.serve(web)
  t.is(it.loop.entries, undefined)
})

test("a table that is left over goes once the Services are known, and a deleted one comes back", async (t) => {
  const it = await start()
  it.avoidance.entries = new Map()
  await it.simulator.runFor(10_000)
  t.deepEqual(it.avoidance.entries, new Map())
  await it.serve(web)
  t.is<unknown, undefined>(it.avoidance.entries, undefined)
  it.ping.entries = undefined
  await it.simulator.runFor(2_000)
  t.like(it.ping.head, { interfaces: ["eth0"] })
})

test("a running ping ends with the announcement", async (t) => {
  const it = await start()
  await it.serve(web)
  await it.serve({ ...web, announced: "no" })
  t.deepEqual([it.ping.entries, it.forgotten], [undefined, ["ping 10.0.0.1,10.0.0.3"]])
})

test("an address comes and goes alone, and a node's own never answers", async (t) => {
  const it = await start()
  const other = "192.0.2.201" as Ip
  const listAddresses = () => [...(it.ping.entries?.keys() ?? [])]
  await it.serve(web)
  await it.change(other, web)
  t.deepEqual([listAddresses(), it.ping.changed, it.forgotten], [[serviceIp, other], [other], []])
  await it.change("192.0.2.11" as Ip, web)
  await it.change(serviceIp, undefined)
  t.deepEqual([listAddresses(), it.ping.changed, it.forgotten], [[other], [serviceIp], ["ping 10.0.0.1,10.0.0.3"]])

  const services = web.services.map((one) => ({ ...one, service: { ...one.service, sourceRanges: ["10.0.0.0/8"] } }))
  await it.change(other, { ...web, services })
  t.deepEqual([it.ping.entries?.get(other), it.ping.changed], [[{ address: "10.0.0.0", length: 8 }], [other]])
})

test("where the rules cannot work, nothing is written and the status says why", async (t) => {
  const denied = await start()
  denied.avoidance.isDenied = denied.ping.isDenied = true
  const all = [
    denied,
    await start({ avoidance: "off", ping: "off" }),
    await start({}, [buildLink("kube-ipvs0", `${serviceIp}/32`)]),
    await start({ ping: "off" }, [buildLink("cilium_host")]),
  ]
  const notes: (readonly string[])[] = []
  for (const it of all) {
    await it.serve(web)
    await it.find(["n3"])
    t.deepEqual([it.avoidance.writes, it.ping.writes, it.forgotten, it.events], [0, 0, [], []])
    notes.push(await it.readNotes())
  }
  const opening = "n1: the Pods of a dead node are not avoided because the"
  const cure = "Only fencing (--set controller.deadNodes=fence) removes them within seconds"
  t.deepEqual(notes, [
    [
      `${opening} speaker lacks the capability NET_ADMIN`,
      "n1: addresses do not answer ping because the speaker lacks the capability NET_ADMIN",
    ],
    [],
    [
      `n1: the Pods of a dead node are not avoided because kube-proxy runs in IPVS mode. ${cure}`,
      "n1: addresses do not answer ping because kube-proxy runs in IPVS mode",
    ],
    [`${opening} interface cilium_host shows a data plane that handles Services outside netfilter. ${cure}`],
  ])
})
