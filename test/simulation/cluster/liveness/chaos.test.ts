// Injects seeded faults of every kind in sequence. One node must answer in the end. While all nodes are connected, two may
// answer only until the conflict is resolved.
import test from "ava"
import { type Cluster, quickCluster as cluster, web } from "../../../support/liveness/cluster.ts"
import { isNightly } from "../../../support/requires.ts"

type Fault = (it: Cluster, host: string) => Promise<void>
const withDuration = (inject: (it: Cluster, host: string) => void, ms: number, end: Fault): Fault =>
  async function fault(it, host) {
    inject(it, host)
    await watched(it, ms)
    await end(it, host)
  }

const faults: Readonly<Record<string, Fault>> = {
  kill: withDuration(
    ({ sim }, host) => sim.network.killProcess(host),
    4000,
    async (it, host) => it.start(host),
  ),
  "kill, back at once": withDuration(
    ({ sim }, host) => sim.network.killProcess(host),
    300,
    async (it, host) => it.start(host),
  ),
  "pause 300 ms": withDuration(
    ({ sim }, host) => sim.network.pause(host, "process"),
    300,
    async ({ sim }, host) => sim.network.resume(host),
  ),
  "pause 2 s": withDuration(
    ({ sim }, host) => sim.network.pause(host, "process"),
    2000,
    async ({ sim }, host) => sim.network.resume(host),
  ),
  "pause 10 s": withDuration(
    ({ sim }, host) => sim.network.pause(host, "process"),
    10_000,
    async ({ sim }, host) => sim.network.resume(host),
  ),
  "gossip cut": withDuration(
    (it, host) => it.cutGossip(host),
    20_000,
    async (it) => it.mendGossip(),
  ),
  leave: async (it, host) => {
    await it.shutDown(host)
    await watched(it, 1000)
    it.start(host)
  },
}

/** The longest continuous time in which two nodes answered. */
const maxOutageMs = new WeakMap<Cluster, number>()

async function watched(it: Cluster, ms: number): Promise<void> {
  const endMs = it.sim.nowMs() + ms
  let sinceMs: number | undefined
  while (it.sim.nowMs() < endMs) {
    const beganMs = it.sim.nowMs()
    const twice = (await it.client.resolve(web, it.sim)).length > 1
    sinceMs = twice ? (sinceMs ?? beganMs) : undefined
    if (sinceMs !== undefined) maxOutageMs.set(it, Math.max(maxOutageMs.get(it) ?? 0, it.sim.nowMs() - sinceMs))
    await it.sim.runFor(40)
  }
}

for (let seed = 1; seed <= (isNightly ? 12 : 6); seed++) {
  test(`seed ${seed}: the invariants hold under random faults`, async (t) => {
    const it = cluster(seed, { hosts: seed % 2 === 0 ? 3 : 5, loss: seed % 3 === 0 ? 0.02 : 0 })
    await it.settled()
    await it.answeredBy("charlie", 5000)
    const faultLog: string[] = []
    const random = (below: number) => it.random.u32() % below
    const kinds = Object.keys(faults)
    for (let i = 0; i < 6; i++) {
      const kind = kinds[random(kinds.length)] ?? "kill"
      // Usually choose the leader.
      const host = random(3) > 0 ? "charlie" : (it.hosts[random(it.hosts.length)] ?? "charlie")
      faultLog.push(`${kind} of ${host}`)
      await faults[kind]?.(it, host)
      await watched(it, 4000)
    }
    await it.sim.runFor(60_000)
    // With frame loss, the request may be lost too.
    await t.notThrowsAsync(it.answeredBy("charlie", 1000), faultLog.join(", "))
    const maxMs = maxOutageMs.get(it) ?? 0
    t.log(`${faultLog.join(", ")}: two answered for ${Math.round(maxMs)} ms at the longest`)
    t.true(maxMs <= 400, `two answered for ${maxMs} ms: ${faultLog.join(", ")}`)
  })
}
