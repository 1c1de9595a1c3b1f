// The heartbeat protocol on the fast model of a segment.
import test from "ava"
import type { Heartbeat } from "../../../../protocols/heartbeat/message.ts"
import { ip } from "../../../support/arp/frames.ts"
import { defaultDetectionMs } from "../../../../cluster/liveness/settings.ts"
import { Model } from "../../../support/liveness/model.ts"
import {
  comparePair,
  cutClients,
  describeScenario,
  minGossipMs,
  ordinaryWeekOf,
  prolong,
  runScenario,
  type Scenario,
  scenarioOf,
} from "../../../support/liveness/pairs.ts"
import { measureRates, modelWithAddresses } from "../../../support/liveness/rates.ts"
import { isNightly } from "../../../support/requires.ts"
import { getSeedRange } from "../../../support/seed.ts"

const address = ip("192.0.2.1")
const quick = { detectionMs: 100, restartMs: 0 }
const start = (nodes: number, ranking = [0, 1, 2], loss = 0) =>
  new Model({ ...quick, seed: 1, nodes, loss, rankings: new Map([[address, ranking]]) }).run(6000)
const takeovers = ({ events }: Model) => events.filter(({ kind }) => kind === "taken-over")

function powerOff(model: Model, ...indexes: readonly number[]): void {
  for (const index of indexes) {
    model.node(index).isPowered = false
    model.node(index).stop()
  }
}

function listScenarios(): readonly Scenario[] {
  const [first = 1, last = first] = getSeedRange(isNightly ? 300 : 150)
    .split("-")
    .map(Number)
  return Array.from({ length: last - first + 1 }, (_, i) => scenarioOf(first + i))
}

const listSingleFaults = () => listScenarios().filter(({ faults }) => faults.length === 1)

// With two or three faults, about one pair in a hundred is out for longer. Heartbeats also save moves, but only the
// thousands of pairs in `nightly.ts` show that for any seeds.
test("outages are shorter in total than with gossip alone, and each address returns to its owner", (t) => {
  const total = { outageMs: 0, baselineMs: 0 }
  for (const scenario of listScenarios()) {
    const pair = comparePair(scenario)
    t.deepEqual(pair.failures, [], describeScenario(scenario))
    total.outageMs += pair.outageMs
    total.baselineMs += pair.baselineMs
  }
  t.true(total.outageMs < total.baselineMs, JSON.stringify(total))
})

// docs/reference/limits.md names the exception in each of the next two titles.
test("one fault costs at most 0.5 s more than with gossip alone, unless a node sends but receives nothing", (t) => {
  for (const scenario of listSingleFaults()) {
    if (scenario.faults[0]?.kind === "cannot-receive") continue
    t.is(comparePair(scenario).excessMs, 0, describeScenario(scenario))
  }
})

test("one fault causes no needless move, unless it is a pause that gossip can notice", (t) => {
  for (const scenario of listSingleFaults()) {
    if (scenario.faults.some(({ kind, forMs }) => kind === "pause" && forMs >= minGossipMs)) continue
    t.false(comparePair(scenario).hasNeedlessMove, describeScenario(scenario))
  }
})

// The seeds of the next three tests are chosen because they generate the rare situation in the title.
test("a stand-in whose replies are dropped does not hold back a node that gossip has elected", (t) => {
  t.deepEqual(comparePair(scenarioOf(1605)).violations, [], describeScenario(scenarioOf(1605)))
})

test("clients leave a node that has handed an address over, although its successor missed its announcement", (t) => {
  t.deepEqual(comparePair(scenarioOf(315)).violations, [], describeScenario(scenarioOf(315)))
})

test("clients do not stay with a node that has taken over and failed, once the only other one is back", (t) => {
  for (const scenario of [103816, 104392, 104767, 104844].map((seed) => prolong(scenarioOf(seed))))
    t.deepEqual(comparePair(scenario).failures, [], describeScenario(scenario))
})

test("clients that are cut off while an address moves find its node", (t) => {
  for (let seed = 3; seed <= 60; seed += 3) {
    const scenario = cutClients(prolong(scenarioOf(seed)))
    t.deepEqual(comparePair(scenario).failures, [], describeScenario(scenario))
  }
})

// This seed is chosen because its router is cut off during the last defense, which is rare.
test("a router that misses a defense against a speaker gets no reminder, and keeps the other node", (t) => {
  const scenario = cutClients(prolong(scenarioOf(12317886)))
  t.like(comparePair(scenario), { failures: [], isStranded: true }, describeScenario(scenario))
})

test("the events of an ordinary week move nothing, in any order", (t) => {
  for (let seed = 1; seed <= (isNightly ? 150 : 50); seed++)
    t.is(runScenario(ordinaryWeekOf(seed), true).model.moves.size, 0, describeScenario(ordinaryWeekOf(seed)))
})

for (const [nodes, ranking] of [
  [2, [0, 1]],
  [3, [0, 1, 2]],
  [50, [10, 30, 40]],
] as const)
  for (const detectionMs of [100, defaultDetectionMs])
    test(`${nodes} nodes: a dead one is replaced within 0.25 s after a detection time of ${detectionMs} ms, not sooner`, (t) => {
      for (let phaseMs = 0; phaseMs < 150; phaseMs += nodes === 50 ? 75 : 10) {
        const model = new Model({ seed: 1, nodes, detectionMs, rankings: new Map([[address, ranking]]) })
        powerOff(model.run(6000 + phaseMs), ranking[0])
        t.deepEqual(model.run(detectionMs).answering(address), [], `${phaseMs} ms`)
        t.deepEqual(model.run(250).answering(address), [ranking[1]], `${phaseMs} ms`)
      }
    })

test("jitter above a short detection time is no flap, so a hold-down ends", (t) => {
  const model = new Model({ ...quick, seed: 1, nodes: 2, delayMs: [100, 200], rankings: new Map([[address, [0, 1]]]) })
  t.deepEqual(
    model.run(60_000).events.filter(({ atMs }) => atMs > 5000),
    [],
  )
})

test("of two nodes, one whose own link returns does not replace its peer", (t) => {
  for (let outageMs = 700; outageMs < 1400; outageMs += 7) {
    const model = start(2, [0, 1])
    model.node(1).canReceive = false
    model.run(outageMs).node(1).canReceive = true
    t.deepEqual(takeovers(model.run(1000)), [], `${outageMs} ms`)
  }
})

test("replayed heartbeats do not keep a dead leader alive, nor bring it back after a restart", (t) => {
  const model = start(3)
  const recorded: Heartbeat[] = []
  model.tap = (from, frame) => void (from.index === 0 && !("type" in frame) && recorded.push(...frame))
  model.run(3000)
  powerOff(model, 0)
  const replay = (forMs: number) => {
    for (let i = 0; i < forMs / 50; i++) {
      for (const message of recorded.slice(-12))
        model.deliver(model.node(0), undefined, (each) => each.onHeartbeat(message))
      model.run(50)
    }
  }
  replay(1000)
  t.deepEqual(model.answering(address), [1])
  model.node(1).start()
  replay(2000)
  t.deepEqual(model.answering(address), [1])
})

test("no node sends more than 70 heartbeats a second while all start, one fails, returns and restarts", (t) => {
  const model = modelWithAddresses(60, 3000, quick)
  const leader = model.node(7)
  const led = [...model.options.rankings].filter(([, [first]]) => first === leader.index)
  const expectRank = (rank: number) =>
    t.deepEqual(
      led.map(([each]) => model.answering(each)),
      led.map(([, ranking]) => [ranking[rank]]),
    )

  const { heartbeats, arp } = measureRates(model, () => {
    model.run(15_000)
    leader.canSend = leader.canReceive = false
    model.run(500)
    expectRank(1)
    leader.canSend = leader.canReceive = true
    // The model has no gossip here, so the hold-down ends with the handover.
    model.run(12_000)
    expectRank(0)
    leader.isRunning = false
    leader.stop()
    model.run(1000)
    leader.isRunning = true
    leader.start()
    model.run(1000)
    expectRank(0)
  })

  t.true(heartbeats <= 70, `${heartbeats} heartbeats`)
  t.true(arp <= 10, `${arp} ARP packets`)
  t.is(takeovers(model).length, 2 * led.length)
})

test("a flood of replayed pings neither exceeds the limit nor makes the leader look dead", (t) => {
  const model = start(5)
  const recorded: Heartbeat[] = []
  model.tap = (_, frame, to) => void (to === model.node(0).mac && !("type" in frame) && recorded.push(...frame))
  model.run(1000)
  const { heartbeats } = measureRates(model, () => {
    for (let i = 0; i < 2000; i++)
      for (const message of recorded)
        model
          .run(Number(message === recorded[0]))
          .node(0)
          .run((each) => each.onHeartbeat(message))
  })
  t.true(heartbeats <= 70, `${heartbeats} heartbeats`)
  t.deepEqual(takeovers(model), [])
})

test("a killed speaker that is slow to exit is replaced soon after its port is closed", (t) => {
  for (let exitMs = 150; exitMs < 300; exitMs += 10) {
    const model = start(3)
    model.node(0).stop()
    model.run(exitMs).node(0).isRunning = false
    t.deepEqual(model.run(220).answering(address), [1], `${exitMs} ms`)
  }
})

test("a leader that fails together with all its monitors is replaced", (t) => {
  const model = start(20, [10, 15, 0])
  powerOff(model, 7, 8, 9, 10)
  t.deepEqual(model.run(2500).answering(address), [15])
})

test("a candidate that died long ago does not delay a take-over", (t) => {
  const model = start(20, [10, 5, 15])
  powerOff(model, 5)
  for (const node of model.run(5000).nodes) {
    node.dead.add(5)
    node.elect()
  }
  powerOff(model.run(1010), 10)
  t.deepEqual(model.run(350).answering(address), [15])
})

test("of two nodes, one that cannot receive takes nothing over, and one that can replaces its dead peer", (t) => {
  const model = start(2, [0, 1])
  model.node(1).canReceive = false
  t.deepEqual(takeovers(model.run(4000)), [])
  model.node(1).canReceive = true
  powerOff(model.run(2000), 0)
  t.deepEqual(model.run(500).answering(address), [1])
})

test("a leader that stops receiving during its announcements is replaced when they end", (t) => {
  const model = start(3)
  model.node(0).start()
  model.run(800).node(0).canReceive = false
  t.deepEqual(model.run(6000).answering(address), [1])
  t.is(model.cache.get(address), model.node(1).mac)
})

test("an outage of the whole switch moves nothing", (t) => {
  const model = start(5)
  for (const outageMs of [130, 300, 777, 3000]) {
    for (const node of model.nodes) node.canSend = false
    model.run(outageMs)
    for (const node of model.nodes) node.canSend = true
    model.run(2000)
  }
  t.deepEqual(takeovers(model), [])
})

for (const nodes of [2, 3, 6])
  test(`${nodes} nodes: 300 pauses of 300 ms with 5 % loss move nothing`, (t) => {
    const model = start(nodes, [0, 1], 0.05)
    for (let i = 0; i < 300; i++) {
      model.node(0).setPaused(true)
      model.run(300).node(0).setPaused(false)
      model.run(1511)
    }
    t.deepEqual(takeovers(model), [])
  })

test("a client that keeps asking ends a stand-in, and a speaker does not", (t) => {
  const model = new Model({ seed: 1, nodes: 3, rankings: new Map([[address, [0, 1, 2]]]) }).run(6000)
  const [owner, standIn] = [model.node(0), model.node(1)]
  owner.stop()
  model.run(5000)
  standIn.restarting.add(owner.index)
  standIn.dead.add(owner.index)
  standIn.elect()
  for (let i = 0; i < 5; i++) model.run(1000).node(2).resolve(address, undefined)
  t.is(standIn.getReplyMac(address), owner.mac)
  for (let i = 0; i < 3; i++) model.run(1000).ask(address)
  t.is(model.run(10).cache.get(address), standIn.mac)
})
