// The heartbeat protocol on the fast model of a segment.
import test from "ava"
import type { Heartbeat } from "../../../../protocols/heartbeat/message.ts"
import { ip } from "../../../support/arp/frames.ts"
import { Model, peakPerSecond } from "../../../support/liveness/model.ts"
import { comparePair, describeScenario, scenarioOf } from "../../../support/liveness/pairs.ts"

const address = ip("192.0.2.1")
const start = (nodes: number, ranking = [0, 1, 2], loss = 0) =>
  new Model({ seed: 1, nodes, loss, rankings: new Map([[address, ranking]]) }).run(6000)
const takeovers = ({ events }: Model) => events.filter(({ kind: what }) => what === "taken-over")

function powerOff(model: Model, ...indexes: readonly number[]): void {
  for (const index of indexes) {
    model.node(index).isPowered = false
    model.node(index).stop()
  }
}

test("clients are served at least as well as with gossip alone, 300 seeds", (t) => {
  for (let seed = 1; seed <= 300; seed++) {
    const { violations, secondFailures } = comparePair(scenarioOf(seed))
    t.deepEqual([...violations, ...secondFailures], [], describeScenario(scenarioOf(seed)))
  }
})

test("replayed heartbeats do not keep a dead leader alive, nor bring it back after a restart", (t) => {
  const model = start(3)
  const recorded: Heartbeat[] = []
  model.tap = (from, frame) => void (from.index === 0 && "kind" in frame && recorded.push(frame))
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

test("among 50 nodes, a standby that is no monitor takes over in 0.25 s, within the frame limit", (t) => {
  const model = start(50, [10, 30, 40])
  const times = model.nodes.map((): number[] => [])
  model.tap = (from, frame) => void ("kind" in frame && times[from.index]?.push(model.nowMs))
  powerOff(model.run(2010), 10)
  t.deepEqual(model.run(250).answering(address), [30])
  model.run(2000)
  t.true(Math.max(...times.map(peakPerSecond)) <= 70)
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
  t.deepEqual(model.run(250).answering(address), [15])
})

test("of two nodes, one that cannot receive takes nothing over, and one that can replaces its dead peer", (t) => {
  const model = start(2, [0, 1])
  model.node(1).canReceive = false
  t.deepEqual(takeovers(model.run(4000)), [])
  model.node(1).canReceive = true
  powerOff(model.run(2000), 0)
  t.deepEqual(model.run(500).answering(address), [1])
})

test("a leader that stops receiving during its announcements does not get the address back", (t) => {
  const model = start(3)
  model.node(0).start()
  model.run(800).node(0).canReceive = false
  t.deepEqual(model.run(4000).answering(address), [1])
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
