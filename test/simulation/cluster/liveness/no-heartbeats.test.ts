// Whole speakers on a network that carries only IP and ARP, so that no heartbeat arrives.
import test from "ava"
import { ip } from "../../../support/announcer/objects.ts"
import { web } from "../../../support/liveness/cluster.ts"
import { switchedNetwork } from "../../../support/liveness/switched-network.ts"
import { ApiView } from "../../../support/simulated/api-view.ts"
import { put } from "../../../support/speaker/harness.ts"

/** charlie leads, and bravo has the other Pod. */
async function start({ liveness = true } = {}) {
  const view: ApiView = new ApiView(() => it.sim.nowMs())
  const it: ReturnType<typeof switchedNetwork> = switchedNetwork(1, {
    liveness,
    speakerOf: (host) => (host === "charlie" ? { api: view.connect(it.api) } : {}),
  })
  const placePods = (...nodes: string[]) =>
    it.api.putEndpoints({
      key: "default/web-0",
      endpoints: nodes.map((nodeName, i) => ({
        addresses: [ip(`10.244.0.${i + 1}`)],
        nodeName,
        ready: true,
        serving: true,
      })),
    })
  /** Returns the router's moves. It asks for some other host once a second, without which no reminder is sent. */
  const run = async (seconds: number) => {
    for (let i = 0; i < seconds; i++) {
      await it.resolve(ip("10.0.0.251"))
      await it.sim.runFor(990)
      view.deliver()
    }
    return it.moves.splice(0)
  }

  put(it.api, "web-0", web, { externalTrafficPolicy: "Local" })
  placePods("bravo", "charlie")
  for (const host of it.hosts) it.blocked.set(host, "heartbeats")
  await it.settled()
  await run(10)
  return { ...it, view, placePods, run, ask: () => it.resolve(web) }
}

for (const [liveness, maxMoves] of [
  // The new leader, one defense, and its next repeat.
  [true, 3],
  [false, 1],
] as const)
  test(`if the leader loses the API server and then its Pod, the moves end (liveness: ${liveness})`, async (t) => {
    const { cache, view, placePods, run } = await start({ liveness })
    view.setLag(Infinity)
    t.deepEqual(await run(50), [])

    placePods("bravo")
    const { length } = await run(20)
    t.true(length <= maxMoves, `${length} moves`)
    t.is((await run(180)).length, 0)
    t.is(cache.get(web), "bravo")
  })

test("the address follows a Pod that goes and returns", async (t) => {
  const { placePods, ask, run } = await start()
  placePods("bravo")
  t.deepEqual(await run(40), ["bravo"])

  placePods("bravo", "charlie")
  t.deepEqual(await run(70), ["charlie"])
  t.deepEqual(await ask(), ["charlie"])
})

test("a reminder still reaches a router that has missed the leader's death", async (t) => {
  const { sim, blocked, run } = await start()
  blocked.set("router", "all")
  sim.network.kill("charlie")
  t.deepEqual(await run(30), [])

  blocked.delete("router")
  t.deepEqual(await run(70), ["bravo"])
})

test("if gossip loses the leader, the moves end, and the standby takes over when the leader dies", async (t) => {
  const { sim, ask, run } = await start()
  sim.network.partition("charlie", undefined, "tcp-udp")
  await run(60)
  t.deepEqual(await run(140), [])
  t.deepEqual(await ask(), ["charlie"])

  sim.network.kill("charlie")
  t.deepEqual(await run(20), ["bravo"])
})
