// Any actor of a speaker may crash, the root too. The victims come from the live tree, so a new actor is tested without an entry here.
import test from "ava"
import { bfdActor } from "../../../../actors/bfd/bfd.ts"
import { drainingActor } from "../../../../actors/draining/draining.ts"
import { observerActor } from "../../../../actors/probe/observer.ts"
import { bgpActor } from "../../../../actors/session/bgp.ts"
import { drainTaint } from "../../../../decisions/announcement/fitness.ts"
import { endpoints, ip, node } from "../../../support/announcer/objects.ts"
import { peerNamed, poolNamed } from "../../../support/configuration.ts"
import { cluster, web } from "../../../support/liveness/cluster.ts"
import { startRouter } from "../../../support/session/simulated-router.ts"
import { natInMemory } from "../../../support/nat.ts"
import { withoutKernel } from "../../../support/speaker/environment.ts"
import { put } from "../../../support/speaker/harness.ts"
import { compareCrashes, type Story } from "../../../support/supervision/victims.ts"
import { MemoryWitness } from "../../../support/witness/memory-store.ts"

const shop = ip("198.51.100.1")
const old = ip("192.0.2.11")
const labels = { rack: "a" }
/** Longer than the wait of a new speaker for the member list, and than gossip needs to give up a node with another key. */
const settleMs = 10_000

/** Three speakers with every feature. Charlie's actors crash, and only charlie has BGP peers. */
async function begin(): Promise<Story> {
  const it = cluster(1, {
    addresses: [web, old],
    nodeWatch: true,
    nat: natInMemory,
    keyOf: () => "0123456789abcdef",
    witness: (nowMs) => new MemoryWitness(nowMs).store(),
    environmentOf(_, environment) {
      // Another bfdd has the port.
      environment.datagrams.open({ address: "0.0.0.0", port: 3784, ttl: 255 }, { datagram: () => {}, error: () => {} })
      return withoutKernel(environment)
    },
    threads: {
      bgp: { kind: "inline", actor: bgpActor, config: {} },
      bfd: { kind: "inline", actor: bfdActor, config: {} },
      draining: { kind: "inline", actor: drainingActor, config: { nodeName: "charlie", tableName: "troupe" } },
      observer: { kind: "inline", actor: observerActor, config: {} },
    },
  })
  const { api, sim } = it
  const identity = { asn: 64501, peerAsn: 64500, identifier: ip("10.0.0.254"), holdSeconds: 90 }
  const router = await startRouter(sim.environment("router", { addresses: ["10.0.0.254"] }), "10.0.0.254", identity)
  const session = { myASN: 64500, peerASN: 64501, nodeSelectors: [{ matchLabels: labels }] }
  const reachable = peerNamed("router", { ...session, peerAddress: "10.0.0.254" })
  const silent = peerNamed("silent", { ...session, peerAddress: "10.0.0.253", bfdProfile: "bfd" })
  api.configure({ peers: [silent], bfdProfiles: [{ name: "bfd", labels: {}, spec: {} }] })
  api.putNode(it.nodeOf("charlie", { labels }))
  api.putNode(node("retired", { internalIPs: [ip("10.0.0.9")] }))
  sim.environment("retired", { addresses: ["10.0.0.9"] })
  await it.settled()

  async function observe() {
    const answers: Record<string, readonly string[]> = {}
    for (const address of [web, old, shop]) answers[address] = await it.client.resolve(address, sim)
    const status = await it.status("charlie")
    const other = await it.status("alpha")
    const statusObjects = [...api.serviceStatuses].map(([name, { services }]) => [name, Object.fromEntries(services)])
    const states = api.sessionStateSets.findLast(({ nodeName }) => nodeName === "charlie")?.sessions ?? []
    const silence = api.silentNodeReports.findLast(({ nodeName }) => nodeName === "charlie")
    return {
      answers,
      routes: router.routes(),
      rings: [status?.gossip, other?.gossip].map((ring) =>
        typeof ring === "object" ? ring.speakers.toSorted() : ring,
      ),
      ineligible: status?.ineligibleReason,
      lastResort: status?.lastResort,
      configuration: status?.configuration,
      services: status?.services.map(({ key, layer2, bgp }) => [key, layer2.leader, bgp.announced]),
      silentNodes: [...(silence?.silentForMs.keys() ?? [])],
      bfdPortsTaken: status?.bfd.map(({ portTaken = false }) => portTaken),
      statusObjects: Object.fromEntries(statusObjects),
      sessionStates: [...states].map(([name, { bgpStatus }]) => [name, bgpStatus === "Established"]),
      configurationState: api.configurationReports.get("speaker-charlie")?.condition,
    }
  }

  const steps: Story["steps"] = {
    async "the key, BFD's ports, a pool, a peer, the Nodes and the Services change"(crash) {
      for (const host of it.hosts) it.rotateKey(host, "fedcba9876543210")
      it.sharePorts("charlie")
      await sim.runFor(100)
      await crash()
      api.deleteService("default/web-1")
      api.deleteNode("retired")
      sim.network.kill("retired")
      const pools = [...api.configuration.pools, poolNamed("second", { addresses: ["198.51.100.0/24"] })]
      api.configure({ pools, peers: [reachable, silent] })
      put(api, "shop", shop, { externalTrafficPolicy: "Local" })
      api.putEndpoints({ ...endpoints("charlie"), key: "default/shop" })
      await sim.runFor(settleMs)
    },
    async "the node is drained by its socket"(crash) {
      it.drain("charlie", true)
      await sim.runFor(100)
      await crash()
      api.putEndpoints({ ...endpoints("bravo", "charlie"), key: "default/shop" })
      await sim.runFor(settleMs)
    },
    async "the drain ends, and a peer and another node go"(crash) {
      it.drain("charlie", false)
      await sim.runFor(100)
      await crash()
      api.putNode(it.nodeOf("bravo", { taints: [{ key: drainTaint, value: "", effect: "NoSchedule" }] }))
      api.configure({ peers: [reachable] })
      await sim.runFor(settleMs)
    },
    async "the configuration becomes invalid"(crash) {
      api.configure({ pools: [...api.configuration.pools, poolNamed("broken", { addresses: ["nonsense"] })] })
      await sim.runFor(100)
      // The last valid configuration ends with the root, as it does with the process.
      await crash("/speaker")
      await sim.runFor(settleMs)
    },
  }
  return { system: it.systemOf("charlie"), steps, observe }
}

test("a crash of any actor of a speaker changes nothing that clients, routers or operators see", async (t) => {
  t.timeout(300_000)
  const ring = ["alpha", "bravo", "charlie"]
  const serving = {
    answers: { [web]: ["charlie"], [old]: [], [shop]: ["charlie"] },
    routes: [`${web}/32`, `${shop}/32`],
    rings: [ring, ring],
  }
  const drained = { answers: { [web]: ["bravo"], [shop]: ["bravo"] }, ineligible: "drain-command" }
  t.like(Object.values(await compareCrashes(t, begin)), [
    { ...serving, bfdPortsTaken: [false] },
    drained,
    serving,
    { ...serving, configuration: { stale: true } },
  ])
})
