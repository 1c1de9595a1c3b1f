// A node that is reported as silent loses its endpoints. One that is not reported keeps getting clients.
import test from "ava"
import {
  applyHeartbeats,
  applyProbeResults,
  initialNodeWatch,
  type NodeSilence,
  nodeProbeTimeoutMs,
  planProbeRound,
  type ProbeRound,
  withWatchedNodes,
} from "../../../../cluster/node-watch/watch.ts"

const detectionMs = 1500
const names = ["a", "b", "c", "d", "e", "f"]

/** Runs a speaker's schedule as `actors/node-watch/` does. All nodes have answered once, except those that are `down`. */
function start({ self = "a", nodes = names, down = new Set<string>() } = {}) {
  let schedule = withWatchedNodes({ ...initialNodeWatch, detectionMs }, self, nodes, new Set(nodes))
  let nowMs = 0
  let next = planProbeRound(schedule, nowMs)
  const stalled = new Set<string>()

  function probe(pausedMs = 0): { readonly round: ProbeRound; readonly report: NodeSilence | undefined } {
    const round = next
    const requestedAtMs = nowMs + round.inMs
    const answered = new Set(round.nodes).difference(down)
    nowMs = requestedAtMs + (answered.size < round.nodes.length ? nodeProbeTimeoutMs : 1) + pausedMs
    const result = applyProbeResults(schedule, { probeRound: round, answered, stalled, requestedAtMs, nowMs })
    schedule = result.schedule
    next = result.nextRound
    return { round, report: result.report }
  }

  probe()
  return {
    down,
    stalled,
    probe,

    /** Runs the rounds that begin within `forMs`. */
    run(forMs: number) {
      const results = []
      for (const endMs = nowMs + forMs; nowMs + next.inMs <= endMs;) results.push(probe())
      const rounds = results.map(({ round }) => round)
      const reports = results.flatMap(({ report }) => report ?? [])
      const silent = new Set(reports.flatMap(({ silentForMs }) => [...silentForMs.keys()]))
      return { rounds, reports, silent: [...silent], probed: [...new Set(rounds.flatMap(({ nodes }) => nodes))] }
    },

    setNodes(probed: readonly string[], existing = probed) {
      schedule = withWatchedNodes(schedule, self, probed, new Set(existing))
      next = planProbeRound(schedule, nowMs)
    },

    hearHeartbeats(responsive: readonly string[], silent: readonly string[] = [], shorterMs = {}) {
      const result = applyHeartbeats(schedule, { responsive, silent, shorterMs }, nowMs)
      schedule = result.schedule
      next = result.nextRound
      return next
    },
  }
}

test("every node is watched by the three before it, so no death goes unnoticed", (t) => {
  const watched = names.map((self) => start({ self }).run(5000).probed.join(""))
  t.deepEqual(watched, ["bcd", "cde", "def", "efa", "fab", "abc"])
})

test("a dead node is reported soon after the detection time, with the nodes that still answer", (t) => {
  const watch = start()
  t.deepEqual(watch.run(5000).reports, [])
  watch.down.add("b")
  t.deepEqual(watch.run(750 + detectionMs).reports, [])
  const { silent, reports } = watch.run(700)
  t.deepEqual(silent, ["b"])
  t.deepEqual(reports[0]?.answered, ["c", "d", "e", "f"])
})

test("a node with a shorter detection time is reported after its own", (t) => {
  const watch = start()
  watch.hearHeartbeats(["b", "c"], [], { b: 300 })
  for (const name of ["b", "c"]) watch.down.add(name)
  watch.hearHeartbeats([], ["b", "c"])
  t.deepEqual(watch.run(detectionMs - 500).silent, ["b"])
})

test("a node that returns gets its clients back, by one last report", (t) => {
  const watch = start()
  watch.down.add("b")
  watch.run(5000)
  watch.down.clear()
  const { reports, silent } = watch.run(5000)
  t.deepEqual([reports.length, silent], [1, []])
})

test("a node keeps its clients behind a firewall that has always dropped the probes", (t) => {
  const { reports, rounds } = start({ down: new Set(["b"]) }).run(10_000)
  t.deepEqual(reports, [])
  t.false(rounds.some(({ isThorough }) => isThorough))
})

test("a node keeps its clients while only its speaker hangs", (t) => {
  const watch = start()
  watch.down.add("b")
  watch.stalled.add("b")
  t.deepEqual(watch.run(10_000).reports, [])
})

test("a silent node is not reported while a hanging one is silent too, because both may be cut off", (t) => {
  const watch = start()
  watch.stalled.add("b")
  watch.down.add("b").add("c")
  t.deepEqual(watch.run(10_000).reports, [])
  watch.down.delete("b")
  t.deepEqual(watch.run(3_000).silent, ["c"], "the kernel of the hanging node answers")
})

test("a node keeps its clients while it answers heartbeats", (t) => {
  const watch = start()
  watch.hearHeartbeats(["b"])
  watch.down.add("b")
  t.deepEqual(watch.run(15_000).reports, [])
})

test("a node keeps its clients when the prober itself was paused", (t) => {
  const watch = start()
  watch.down.add("b")
  for (let round = 0; round < 5; round++) t.is(watch.probe(2000).report, undefined)
})

test("a lost probe is repeated at once, so that a death is reported without delay", (t) => {
  const watch = start()
  watch.down.add("b")
  watch.probe()
  t.like(watch.probe().round, { isThorough: true, inMs: 0 })
})

test("a paused prober does not flood a node that it knows to be silent", (t) => {
  const watch = start()
  watch.down.add("b")
  watch.run(10_000)
  watch.probe(2000)
  t.is(watch.probe().round.inMs, 1000)
})

test("a node whose heartbeats stop is probed at once, and only once", (t) => {
  const watch = start({ down: new Set(["f"]) })
  t.false(watch.hearHeartbeats(["b", "c", "f"]).isThorough)
  t.false(watch.hearHeartbeats(["b", "c"], ["f"]).isThorough, "f has never answered a probe")
  t.like(watch.hearHeartbeats(["c"], ["b"]), { isThorough: true, inMs: 0 })
  t.false(watch.hearHeartbeats(["c"], ["b"]).isThorough)
})

test("a node that answers heartbeats is probed every 5 s, and the others as often as before", (t) => {
  const watch = start()
  watch.hearHeartbeats(["b"])
  const { rounds } = watch.run(12_000)
  const count = (node: string) => rounds.filter(({ nodes }) => nodes.includes(node)).length
  t.deepEqual([count("b"), count("c")], [2, 15])
})

test("the probes of a dead node slow down", (t) => {
  const watch = start()
  watch.down.add("b")
  const pauses = watch.run(100_000).rounds.map(({ inMs }) => inMs)
  t.deepEqual([...new Set(pauses)], [750, 0, 100, 1000, 15_000])
})

test("up to 32 nodes are probed once a minute, so that a failure of many can be told from a partition", (t) => {
  const nodes = ["a", ...Array.from({ length: 40 }, (_, i) => `n${i + 10}`)]
  const watch = start({ nodes })
  watch.setNodes(nodes)
  const sizes = watch.run(70_000).rounds.map((round) => round.nodes.length)
  t.deepEqual(
    sizes.filter((size) => size !== 3),
    [32],
  )
  t.true(sizes.indexOf(32) > 70)
})

test("a new node is probed at once, so that its death can be reported", (t) => {
  const watch = start()
  watch.setNodes([...names, "g"])
  t.true(watch.probe().round.nodes.includes("g"))
})

test("a node that Kubernetes has given up is not probed for, and is reported if it is Ready again but silent", (t) => {
  const watch = start()
  watch.down.add("b")
  watch.run(5000)
  watch.setNodes(names.toSpliced(1, 1), names)
  t.false(watch.probe().round.isThorough)
  watch.setNodes(names)
  t.deepEqual(watch.run(5000).silent, ["b"])
})

test("a new node with the name of a deleted one must answer before it can be reported", (t) => {
  const watch = start()
  watch.down.add("b")
  watch.setNodes(names.toSpliced(1, 1))
  watch.setNodes(names)
  t.deepEqual(watch.run(5000).reports, [])
})
