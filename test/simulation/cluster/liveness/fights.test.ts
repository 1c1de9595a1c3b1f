// Whole speakers that lack each other's heartbeats, and a router that counts how often it is pulled to another node.
import test from "ava"
import { rankCandidates } from "../../../../decisions/announcement/election.ts"
import type { Environment } from "../../../../supervision/environment.ts"
import { ip } from "../../../support/announcer/objects.ts"
import { cluster, web } from "../../../support/liveness/cluster.ts"
import { type NetworkOptions, switchedNetwork } from "../../../support/liveness/switched-network.ts"
import { seed } from "../../../support/seed.ts"

function create(options: NetworkOptions = {}) {
  const it = switchedNetwork(seed, options)
  /** Returns the router's moves. It asks for some other host once a second. */
  async function run(seconds: number) {
    for (let i = 0; i < seconds; i++) {
      await it.resolve(ip("10.0.0.251"))
      await it.sim.runFor(990)
    }
    return it.moves.splice(0)
  }
  const [leader = "", standby = ""] = rankCandidates(it.hosts, web, () => 0).map(({ node }) => node)
  return { ...it, run, leader, standby }
}

async function start(options: NetworkOptions = {}) {
  const it = create(options)
  await it.settled()
  await it.run(10)
  return it
}

for (const hosts of [2, 3])
  test(`${hosts} nodes: one that receives nothing announces nothing, until it receives again`, async (t) => {
    const it = await start({ hosts })
    const setLoss = (host: string, share: number) => {
      for (const other of [...it.hosts, "router"]) if (other !== host) it.sim.network.setLoss(other, host, share)
    }
    setLoss(it.standby, 1)
    t.deepEqual(await it.run(90), [])
    setLoss(it.standby, 0)
    t.deepEqual(await it.run(90), [])

    setLoss(it.leader, 1)
    t.deepEqual(await it.run(90), [it.standby])
    setLoss(it.leader, 0)
    t.deepEqual(await it.run(120), [it.leader])
  })

test("on a path that works one way, the fight ends after one defense, until the winner dies", async (t) => {
  const it = await start({ hosts: 2 })
  it.sim.network.setLoss(it.leader, it.standby, 1)
  t.deepEqual(await it.run(600), [it.standby, it.leader, it.standby])
  it.sim.network.kill(it.standby)
  t.deepEqual(await it.run(45), [it.leader])
})

test("on isolated switch ports, only the first rank reminds", async (t) => {
  const it = create()
  for (const host of it.hosts) for (const other of it.hosts) if (other !== host) it.sim.network.setLoss(host, other, 1)
  await it.settled()
  await it.run(40)
  t.deepEqual(await it.run(600), [])
  t.is(it.cache.get(web), it.leader)
})

test("the last of eight nodes has the address after 35 s", async (t) => {
  const it = await start({ hosts: 8 })
  const survivor = rankCandidates(it.hosts, web, () => 0).at(-1)?.node
  for (const host of it.hosts) if (host !== survivor) it.sim.network.kill(host)
  t.deepEqual(await it.run(35), [survivor])
})

test("an interface that receives only broadcasts, as an ipvlan does, takes no address", async (t) => {
  const environmentOf = (_: string, environment: Environment): Environment => {
    const open: Environment["packets"]["open"] = (at, on) => {
      const frame = (bytes: Uint8Array) => void ((at.interfaceIndex === 2 || bytes[0] === 0xff) && on.frame(bytes))
      return environment.packets.open(at, { ...on, frame })
    }
    return { ...environment, packets: { ...environment.packets, open } }
  }
  const secondInterface = () => ({ name: "shim", segment: "lan", addresses: [], parent: "eth0" })
  const it = cluster(seed, { secondInterface, environmentOf })
  await it.settled()
  for (let i = 0; i < 30; i++) {
    await it.client.resolve(web, it.sim)
    await it.sim.runFor(990)
  }
  t.deepEqual(it.logged("takeOver"), [])
})

test("a virtual machine that cannot drain keeps its address through a pause of 3 s, and slows no other verdict", async (t) => {
  const it = await start({ speakerOf: (host) => (host === "charlie" ? { mayPause: true } : {}) })
  t.like((await it.status("charlie"))?.liveness, { detectionMs: 5_000, patience: "off" })
  it.sim.network.pause("charlie", "machine")
  await it.run(3)
  it.sim.network.resume("charlie")
  t.deepEqual(await it.run(10), [])

  it.sim.network.kill("charlie")
  t.deepEqual([await it.run(4), await it.run(2)], [[], ["bravo"]])
  it.sim.network.kill("bravo")
  t.deepEqual(await it.run(2), ["alpha"])
})
