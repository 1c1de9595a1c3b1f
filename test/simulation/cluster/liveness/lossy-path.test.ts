// Two whole speakers, and a path from one to the other that loses most frames.
import test from "ava"
import { ip } from "../../../support/announcer/objects.ts"
import { seed } from "../../../support/seed.ts"
import { Fleet } from "../../../support/simulated/fleet.ts"

/** Returns how often four addresses move in three minutes. The speakers of `plainHosts` have only gossip. */
async function countMoves(run: number, plainHosts: readonly string[]): Promise<number> {
  const addresses = [10, 11, 12, 13].map((last) => ip(`192.0.2.${last}`))
  const fleet = new Fleet({ seed: seed + run, hosts: 2, addresses, loss: 0, plainHosts, isOnLink: true, faults: [] })
  const cache = new Map<string, string>()
  let moves = 0
  fleet.onAnnouncement = (host, address) => {
    if (cache.get(address) !== host) moves++
    cache.set(address, host)
  }
  await fleet.run(15_000)
  moves = 0
  await fleet.inject({ kind: "bad-cable", from: "bravo", to: "alpha", share: 0.93, atMs: 15_000, forMs: 180_000 })
  for (let step = 0; step < 360; step++) await fleet.run(500)
  return moves
}

test("with a loss of 93 %, the addresses move less often than with gossip alone", async (t) => {
  let [own, plain] = [0, 0]
  for (let run = 0; run < 5; run++) {
    own += await countMoves(run, [])
    plain += await countMoves(run, ["alpha", "bravo"])
  }
  t.true(own < plain, `${own} moves, and ${plain} with gossip alone`)
})
