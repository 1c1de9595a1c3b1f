// Tests how fast whole speakers report a node, with real gossip and real heartbeats. The controller needs two reports.
import test from "ava"
import { type Cluster, cluster, hostNames } from "../../../support/liveness/cluster.ts"

/** Disconnects the node, and returns the time until two other speakers have reported it. */
async function reportedAfterMs({ sim, api, hosts }: Cluster, node: string): Promise<number> {
  const [fromMs, before] = [sim.nowMs(), api.silentNodeReports.length]
  for (const other of hosts) if (other !== node) sim.network.partition(node, other)
  const reports = () => api.silentNodeReports.slice(before).filter(({ silentForMs }) => silentForMs.has(node))
  while (new Set(reports().map(({ nodeName }) => nodeName)).size < 2 && sim.nowMs() < fromMs + 5_000)
    await sim.runFor(10)
  return sim.nowMs() - fromMs
}

test("each of seven nodes is reported within 0.6 s, although only three are candidates for an address", async (t) => {
  for (const [i, node] of hostNames(7).entries()) {
    const it = cluster(i + 1, { hosts: 7, nodeWatch: true, detectionMs: 100 })
    await it.settled()
    await it.sim.runFor(i * 130)
    const afterMs = await reportedAfterMs(it, node)
    t.true(afterMs <= 600, `${node}: ${afterMs} ms`)
  }
})

test("a node is reported no sooner than after its detection time", async (t) => {
  const it = cluster(1, { nodeWatch: true })
  await it.settled()
  const afterMs = await reportedAfterMs(it, "charlie")
  t.true(afterMs >= 1500 && afterMs <= 2400, `${afterMs} ms`)
})

test("a node that was cut off for a minute is reported as fast when it is lost again", async (t) => {
  for (const [i, node] of hostNames(3).entries()) {
    const it = cluster(i + 1, { nodeWatch: true, detectionMs: 100 })
    await it.settled()
    for (let time = 1; time <= 4; time++) {
      const afterMs = await reportedAfterMs(it, node)
      t.true(afterMs <= 600, `${node}, time ${time}: ${afterMs} ms`)
      await it.sim.runFor(60_000 + time * 3_070)
      it.sim.network.heal()
      await it.sim.runFor(15_000)
    }
  }
})
