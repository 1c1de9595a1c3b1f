import test from "ava"
import { suspicionRange } from "../../../../cluster/swim/formulas.ts"
import { swimProfiles } from "../../../../cluster/swim/settings.ts"
import { Ring } from "./ring.ts"
import { isNightly } from "../../../support/requires.ts"

const seeds = Array.from({ length: isNightly ? 12 : 3 }, (_, i) => i + 1)
const nameOf = (i: number) => `node-${String(i).padStart(3, "0")}`

const { gossipNodes, pushPullIntervalMs } = swimProfiles.lan
/** A node's first exchange of states comes within two intervals. It needs another if its partner lacks the same news. */
const syncMs = 3 * pushPullIntervalMs

/** All nodes know the first one's address, as speakers know the addresses of their Pods. */
function started(seed: number, size: number): Ring {
  const ring = new Ring(seed)
  for (let i = 0; i < size; i++) ring.start(nameOf(i), i + 1, i === 0 ? [] : [nameOf(0)])
  return ring
}

function formed(seed: number, size: number): Ring {
  const ring = started(seed, size)
  if (!ring.run(syncMs, () => ring.agreed())) throw new Error(`seed ${seed}: the ring has not formed`)
  return ring
}

/** Gossip tells `gossipNodes` random peers at a time. With more peers than that, it can miss some, as memberlist does. */
function hasSpread(ring: Ring, member: string, state: "alive" | "left"): boolean {
  const { size } = ring.stations
  const informed = [...ring.stations.keys()].filter((name) => ring.view(name, member) === state).length
  return size - 1 <= gossipNodes ? informed === size : informed > size / 2
}

const errors = (ring: Ring) =>
  [...ring.stations.values()].flatMap(({ name, events }) =>
    events.filter(({ what }) => /^(leave|conflict)/.test(what)).map(({ atMs, what }) => `${name} at ${atMs}: ${what}`),
  )

for (const size of [2, 3, 5, 10, 40]) {
  const seedsOfSize = size > 20 ? seeds.slice(0, isNightly ? 3 : 1) : seeds
  const who = size - 1 <= gossipNodes ? "all" : "most"
  test(`${size} nodes: ${who} hear of a join within 2 s, the ring converges, and none is declared dead`, (t) => {
    for (const seed of seedsOfSize) {
      const ring = started(seed, size)
      ring.run(2000)
      for (const name of ring.stations.keys()) t.true(hasSpread(ring, name, "alive"), `seed ${seed}: ${name}`)
      ring.run(syncMs)
      t.deepEqual(errors(ring), [], `seed ${seed}`)
      t.true(ring.agreed(), `seed ${seed}`)
    }
  })

  test(`${size} nodes: all detect a failure within memberlist's bounds, and none earlier`, (t) => {
    const { minMs } = suspicionRange(swimProfiles.lan, size)
    for (const seed of seedsOfSize) {
      const ring = formed(seed, size)
      ring.run(10_000 + seed * 137)
      const victim = nameOf(seed % size)
      const killedMs = ring.nowMs
      ring.kill(victim)
      const gone = () => [...ring.stations.values()].every(({ name, up }) => !up || ring.view(name, victim) === "dead")
      // Some node probes the victim, soon on average and after two rounds at worst. The probe and the suspicion follow.
      t.true(ring.run(minMs + 10_000, gone), `seed ${seed}: not within ${minMs + 10_000} ms`)
      t.true(ring.nowMs - killedMs >= minMs, `seed ${seed}: after ${ring.nowMs - killedMs} ms already`)
      t.deepEqual(
        errors(ring).filter((error) => !error.endsWith(`leave ${victim}`)),
        [],
        `seed ${seed}`,
      )
    }
  })

  const leaveMs = size > 20 ? 1500 : 1000
  test(`${size} nodes: ${who} hear of a leave within ${leaveMs / 1000} s, and the ring converges`, (t) => {
    for (const seed of seedsOfSize) {
      const ring = formed(seed, size)
      ring.run(5000)
      const leaver = nameOf(seed % size)
      ring.leave(leaver)
      ring.run(leaveMs)
      t.true(hasSpread(ring, leaver, "left"), `seed ${seed}`)
      ring.kill(leaver)
      ring.run(60_000)
      t.true(ring.agreed(), `seed ${seed}`)
    }
  })
}

test("a restarted node rejoins regardless of its previous state", (t) => {
  for (const seed of seeds) {
    for (const awayMs of [500, 2000, 10_000, 50_000]) {
      const ring = formed(seed, 4)
      ring.run(5000)
      ring.kill(nameOf(2))
      ring.run(awayMs)
      ring.start(nameOf(2), 3, [nameOf(0)])
      t.true(
        ring.run(3000, () => ring.agreed()),
        `seed ${seed}, away for ${awayMs} ms`,
      )
    }
  }
})

test("a node that left can rejoin", (t) => {
  for (const seed of seeds) {
    const ring = formed(seed, 4)
    ring.run(5000)
    ring.leave(nameOf(2))
    ring.run(1500)
    ring.kill(nameOf(2))
    ring.run(3000)
    ring.start(nameOf(2), 3, [nameOf(0)])
    t.true(
      ring.run(3000, () => ring.agreed()),
      `seed ${seed}`,
    )
  }
})

test("no member is declared dead at 20 % UDP loss while TCP works", (t) => {
  for (const seed of seeds) {
    const ring = formed(seed, 6)
    ring.loss = 0.2
    ring.run(300_000)
    t.deepEqual(errors(ring), [], `seed ${seed}`)
    ring.loss = 0
    t.true(
      ring.run(10_000, () => ring.agreed()),
      `seed ${seed}`,
    )
  }
})

test("indirect pings keep two nodes alive when UDP between them is blocked", (t) => {
  for (const seed of seeds) {
    const ring = formed(seed, 5)
    ring.run(5000)
    const pair = new Set([nameOf(1), nameOf(2)])
    ring.deaf = (from, to) => pair.has(from) && pair.has(to)
    ring.run(120_000)
    t.deepEqual(errors(ring), [], `seed ${seed}`)
    t.true(ring.agreed(), `seed ${seed}`)
  }
})

test("TCP pings keep a node alive that receives no datagrams", (t) => {
  const ring = formed(3, 3)
  ring.run(5000)
  ring.deaf = (_, to) => to === nameOf(1)
  ring.run(120_000)
  t.deepEqual(errors(ring), [])
})

for (const partedMs of [2000, 15_000, 120_000]) {
  test(`after a partition of ${partedMs / 1000} s, each side keeps its members and the ring merges again`, (t) => {
    for (const seed of seeds) {
      const ring = formed(seed, 6)
      ring.run(3000)
      const left = new Set([nameOf(0), nameOf(1), nameOf(2)])
      ring.parted = (from, to) => left.has(from) !== left.has(to)
      ring.run(partedMs)
      for (const { name } of ring.stations.values())
        for (const other of ring.stations.keys())
          if (left.has(name) === left.has(other)) t.is(ring.view(name, other), "alive", `seed ${seed}`)
      ring.parted = () => false
      // Nodes that know the first one's address try to join it at least once a minute. Gossip can then miss a node.
      t.true(
        ring.run(60_000 + syncMs, () => ring.agreed()),
        `seed ${seed}`,
      )
    }
  })
}

test("the same seed gives the same run", (t) => {
  const run = () => {
    const ring = formed(5, 7)
    ring.loss = 0.1
    ring.run(20_000)
    ring.kill(nameOf(3))
    ring.run(20_000)
    return [ring.datagrams, [...ring.stations.values()].map(({ events }) => events)]
  }
  t.deepEqual(run(), run())
})

test("100 nodes settle, drop a dead one, and stay quiet", (t) => {
  const ring = formed(1, 100)
  t.true(ring.run(5000, () => ring.agreed()))
  ring.run(10_000)
  ring.kill(nameOf(50))
  const gone = () => [...ring.stations.values()].every(({ name, up }) => !up || ring.view(name, nameOf(50)) === "dead")
  t.true(ring.run(20_000, gone))
  ring.run(10_000)
  const before = ring.datagrams
  ring.run(60_000)
  const eachPerSecond = (ring.datagrams - before) / 60 / 99
  t.true(eachPerSecond < 3, `${eachPerSecond} datagrams a second and node`)
})
