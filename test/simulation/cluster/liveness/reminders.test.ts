// Whole speakers, and a router that misses their announcements. Its cache entries never expire.
import test from "ava"
import { rankCandidates } from "../../../../decisions/announcement/election.ts"
import type { Ip } from "../../../../protocols/ip.ts"
import { ip } from "../../../support/announcer/objects.ts"
import { switchedNetwork } from "../../../support/liveness/switched-network.ts"

async function start(hosts: number, address: Ip) {
  const network = switchedNetwork(1, { hosts, addresses: [address] })
  await network.settled()
  const [first = "", second = ""] = rankCandidates(network.hosts, address, () => 0).map(({ node }) => node)
  /** The router asks for some other host once a second, which shows a lone node that its link works. */
  const run = async (seconds: number) => {
    for (let i = 0; i < seconds; i++) {
      await network.resolve(ip("10.0.0.251"))
      await network.sim.runFor(990)
    }
  }
  return { ...network, first, second, run }
}

for (const address of [ip("192.0.2.10"), ip("2001:db8::10")])
  test(`a router that is cut off for 30 s while the node of ${address} dies finds the next node`, async (t) => {
    const { sim, blocked, cache, moves, first, second } = await start(3, address)
    blocked.set("router", "all")
    sim.network.kill(first)
    await sim.runFor(30_000)
    blocked.clear()
    t.is(cache.get(address), first)
    await sim.runFor(30_000)
    t.deepEqual(moves, [second])
  })

test("the router finds the last node, whose port forwards nothing for 30 s after its link is back", async (t) => {
  const address = ip("192.0.2.10")
  const { sim, blocked, cache, first, second, run } = await start(2, address)
  sim.network.setLink(first, "eth0", false)
  sim.network.partition(first, undefined, "tcp-udp")
  await run(15)
  sim.network.kill(second)
  await run(3)
  blocked.set(first, "all")
  sim.network.setLink(first, "eth0", true)
  await run(30)
  blocked.clear()
  t.is(cache.get(address), second)
  await run(30)
  t.is(cache.get(address), first)
})

/** Counts the router's moves in the fourth minute in which one node loses all frames of another, and in all four. */
async function countOneWayMoves(hosts: number, deaf: "first" | "second") {
  const { sim, moves, first, second, run } = await start(hosts, ip("192.0.2.10"))
  if (deaf === "first") sim.network.setLoss(second, first, 1)
  else sim.network.setLoss(first, second, 1)
  await run(180)
  const early = moves.length
  await run(60)
  return { all: moves.length, late: moves.length - early }
}

for (const deaf of ["first", "second"] as const) {
  test(`if the ${deaf} of two nodes hears only the router, the moves die down`, async (t) => {
    t.like(await countOneWayMoves(2, deaf), { late: 0 })
  })

  test(`if the ${deaf} of three nodes loses the frames of one other, nothing moves`, async (t) => {
    t.like(await countOneWayMoves(3, deaf), { all: 0 })
  })
}
