// Tests whole speakers with a witness. In a layer 2 partition both sides announce and the split brain is detected. Nothing
// else depends on the witness.
import test from "ava"
import { omitUndefined } from "../../../../common/omit-undefined.ts"
import { type Cluster, quickCluster as cluster, web } from "../../../support/liveness/cluster.ts"
import { put, speaker } from "../../../support/speaker/harness.ts"
import { MemoryWitness } from "../../../support/witness/memory-store.ts"

const seeds = [1, 2, 3]

async function bySeed(body: (it: Cluster, memory: MemoryWitness, seed: number) => Promise<void>) {
  for (const seed of seeds) {
    const made: MemoryWitness[] = []
    const it = cluster(seed, {
      witness(nowMs) {
        const memory = new MemoryWitness(nowMs)
        made.push(memory)
        return memory.store()
      },
    })
    await it.settled()
    await it.answeredBy("charlie", 1000)
    const [memory] = made
    if (memory !== undefined) await body(it, memory, seed)
  }
}
const part = (it: Cluster) => {
  for (const other of ["alpha", "bravo"]) it.sim.network.partition("charlie", other)
}
const answering = async (it: Cluster) => (await it.client.resolve(web, it.sim)).toSorted()
const splits = (it: Cluster) => it.api.events.filter(({ reason }) => reason === "splitBrain")

test("in a partition each side serves its clients and both nodes are reported, and after healing one is left and the witness agrees", async (t) => {
  await bySeed(async (it, memory, seed) => {
    t.deepEqual(memory.holders(web), ["charlie"])
    part(it)
    await it.sim.runFor(20_000)
    t.deepEqual(await answering(it), ["bravo", "charlie"], `seed ${seed}`)
    const events = splits(it)
    t.is(events.length, 2, `seed ${seed}: one from each`)
    for (const { type, message } of events) {
      t.is(type, "Warning")
      t.regex(
        message,
        /^split brain: Redis \(--witness\) shows that node "(bravo|charlie)" \(02:.*\) and node "(bravo|charlie)" \(02:.*\) both announce/,
      )
      t.true(message.includes("bravo") && message.includes("charlie"))
    }
    for (const host of ["bravo", "charlie"]) {
      const witness = (await it.status(host))?.witness
      t.like(witness, { up: true, claims: 1, counts: { splits: 1 } }, `seed ${seed}: ${host}`)
      t.is(witness?.conflicts.length, 1)
    }
    it.sim.network.heal()
    await it.answeredBy("charlie", 70_000)
    await it.sim.runFor(10_000)
    t.deepEqual(memory.holders(web), ["charlie"], `seed ${seed}`)
    t.deepEqual((await it.status("charlie"))?.witness?.conflicts, [])
  })
})

for (const mode of ["refuses", "hangs"] as const) {
  test(`a witness that ${mode} from the start: failover is as fast, and nothing is withdrawn`, async (t) => {
    for (const seed of seeds) {
      const it = cluster(seed, {
        witness(nowMs) {
          const memory = new MemoryWitness(nowMs)
          memory.mode = mode
          return memory.store()
        },
      })
      await it.settled()
      await it.answeredBy("charlie", 1000)
      it.sim.network.killProcess("charlie")
      const tookMs = await it.answeredBy("bravo", 1000)
      t.true(tookMs < 400, `seed ${seed}: ${tookMs}`)
      await it.sim.runFor(30_000)
      t.deepEqual(await answering(it), ["bravo"])
      t.is((await it.status("bravo"))?.witness?.up, false)
      t.is(it.lines.filter(({ host, fields }) => host === "bravo" && fields["op"] === "witness").length, 1)
    }
  })
}

test("kills and restarts without a partition are not a split brain", async (t) => {
  await bySeed(async (it, _, seed) => {
    for (const _round of [1, 2]) {
      it.sim.network.killProcess("charlie")
      await it.answeredBy("bravo", 1000)
      await it.sim.runFor(9000)
      it.start("charlie")
      await it.answeredBy("charlie", 15_000)
      await it.sim.runFor(9000)
    }
    t.deepEqual(splits(it), [], `seed ${seed}`)
  })
})

test("another node's newer claim is reported, and withdraws nothing", async (t) => {
  let nowMs = 0
  const memory = new MemoryWitness(() => nowMs)
  const wire = { liveness: false, conflictPolicy: "defend", detectionMs: 1500, restartMs: 0 } as const
  const it = await speaker({ livenessConfig: wire, witness: memory.store() })
  const pass = async (ms: number) => {
    for (let left = ms; left > 0; left -= 500) {
      nowMs += 500
      await it.pass(500)
    }
  }

  await it.change((api) => put(api, "web", web))
  await it.members("alpha", "bravo", "charlie")
  await it.layer2Report({ macs: ["02:00:00:00:00:0c"] })
  await pass(5000)
  t.deepEqual(it.addresses(), [web])
  t.deepEqual(memory.holders(web), ["charlie"])

  // bravo has different facts, and announces the same address.
  const store = memory.store()
  const renew = async (epoch?: number) =>
    store.exchange({ node: "bravo", macs: ["02:00:00:00:00:0b"], ttlMs: 5000 }, [
      { ip: web, operation: omitUndefined({ kind: "claim", epoch }) },
    ])
  await renew()
  const both = async (seconds: number) => {
    for (let i = 0; i < seconds; i++) {
      await pass(1000)
      await renew(2)
    }
  }

  await both(25)
  t.deepEqual(it.addresses(), [web])
  t.true(
    it
      .events()
      .some((event) =>
        event.startsWith('splitBrain: split brain: Redis (--witness) shows that node "charlie" (02:00:00:00:00:0c)'),
      ),
  )

  await it.kill("/speaker/witness")
  await pass(2000)
  t.deepEqual(memory.holders(web), ["bravo", "charlie"], "a restarted witness actor gets the state again")
})
