import test from "ava"
import { drainTaint, excludeLabel } from "../../../../decisions/announcement/fitness.ts"
import { ip, node } from "../../../support/announcer/objects.ts"
import { bgpNamed, poolNamed } from "../../../support/configuration.ts"
import { cluster, web } from "../../../support/liveness/cluster.ts"
import { apiIp, ScriptedServer } from "../../../support/own-server.ts"
import { plain, put, speaker } from "../../../support/speaker/harness.ts"

const names = ["alpha", "bravo", "charlie"]

/** Three nodes with a server, and the worker delta. */
function build(seed = 1) {
  const servers = new Map<string, ScriptedServer>()
  const of = (name: string) => servers.getOrInsertComputed(name, () => new ScriptedServer())
  of("delta").answer = undefined
  const it = cluster(seed, { hosts: 4, speakerOf: (host) => ({ apiAddress: of(host).config }) })
  const ask = async () => (await it.client.resolve(apiIp, it.sim)).join()
  /** Returns each change of who answers. */
  async function follow(ms: number) {
    const seen: string[] = []
    for (const untilMs = it.sim.nowMs() + ms; it.sim.nowMs() < untilMs; await it.sim.runFor(100)) {
      const now = await ask()
      if (now !== seen.at(-1) && !now.includes(",")) seen.push(now)
    }
    return seen
  }
  return { it, of, ask, follow }
}

async function start(seed?: number) {
  const built = build(seed)
  await built.it.settled()
  const holder = await built.ask()
  return { ...built, holder, others: names.filter((name) => name !== holder) }
}

test("one node with a server answers, each of those has the rules, and no object tells of the address", async (t) => {
  const { it, of, holder } = await start()
  t.true(names.includes(holder))
  for (const name of names) t.is(of(name).tables.apiServer.head, it.addressOf(name))
  t.is(of("delta").tables.apiServer.entries, undefined)
  t.true(of("delta").questions * 2 < of("alpha").questions)
  t.like(await it.status(holder), {
    apiAddress: { ip: apiIp, announced: true, offer: "ready" },
    counts: { services: 1 },
  })
  t.deepEqual([...new Set(it.api.events.map(({ key }) => key))], ["default/web-0"])
  t.regex(it.api.nodeEvents[0]?.message ?? "", /^The API server's address 192.0.2.100: announcing/)
})

for (const [fault, answer, withinMs, resets] of [
  ["is killed", undefined, 1_500, 0],
  ["is frozen", "late", 4_000, 1],
  ["loses etcd", 500, 4_000, 1],
] as const)
  test(`the address leaves a server that ${fault}, and returns once that has proven itself`, async (t) => {
    const { it, of, ask, follow, holder, others } = await start()
    of(holder).answer = answer
    await it.sim.runFor(withinMs)
    const next = await ask()
    t.true(others.includes(next))
    t.like(of(holder), { resets, isShunned: resets > 0 })
    t.is(of(holder).tables.apiServer.entries, undefined)

    of(holder).answer = 200
    t.deepEqual(await follow(4_000), [next])
    t.deepEqual(await follow(4_000), [next, holder])
    t.is(of(next).resets, 0)
  })

for (const status of [401, 403, 429])
  test(`the answer ${status} moves nothing`, async (t) => {
    const { of, follow, holder } = await start()
    of(holder).answer = status
    t.deepEqual(await follow(10_000), [holder])
  })

test("the answer 429 does not make an unready server draw the address", async (t) => {
  const { it, of, follow, holder, others } = await start()
  for (const name of names) of(name).answer = 500
  await it.sim.runFor(5_000)
  for (const name of others) of(name).answer = 429
  t.deepEqual(await follow(6_000), [holder])
  t.is(of(holder).resets, 0)
})

test("a server keeps the address through three answers that it is not ready, and loses it in the round after the fourth", async (t) => {
  const { it, of, follow, holder } = await start()
  const server = of(holder)
  async function refuse(questions: number) {
    server.answer = 500
    for (const until = server.questions + questions; server.questions < until;) await it.sim.runFor(50)
  }
  await refuse(3)
  server.answer = 200
  t.deepEqual(await follow(5_000), [holder])
  await refuse(5)
  t.is(server.resets, 1)
})

test("a fault of two seconds moves nothing", async (t) => {
  const { it, of, follow, holder } = await start()
  of(holder).answer = "late"
  await it.sim.runFor(2_000)
  of(holder).answer = 200
  t.deepEqual(await follow(5_000), [holder])
  t.is(of(holder).resets, 0)
})

test("the address stays while no server is ready, although its own is the first to fail and the last to recover", async (t) => {
  for (let seed = 1; seed <= 5; seed++) {
    const { of, follow, holder, others } = await start(seed)
    const seen = []
    for (const [hosts, answer, ms] of [
      [[holder], 500, 1_000],
      [others, 500, 8_000],
      [others, 200, 1_000],
      [[holder], 200, 8_000],
    ] as const) {
      for (const host of hosts) of(host).answer = answer
      seen.push(...(await follow(ms)))
    }
    t.deepEqual([...new Set(seen)], [holder], `seed ${seed}`)
  }
})

test("a server that has given the address up does not get it back while the others are unready too", async (t) => {
  const { it, of, ask, follow, holder, others } = await start()
  of(holder).answer = 500
  await it.sim.runFor(5_000)
  const next = await ask()
  for (const name of others) of(name).answer = 500
  t.deepEqual(await follow(8_000), [next])
  for (const name of others) of(name).answer = undefined
  await it.sim.runFor(3_000)
  t.is(await ask(), holder, "it is the last that listens")
})

test("a drained node is no reason to give the address up, and the last node is not drained", async (t) => {
  const { it, of, follow, holder, others } = await start()
  for (const name of others) it.drain(name, true)
  await it.sim.runFor(2_000)
  const [own] = (await it.drainStatus(holder)).services.filter(({ service }) => service === "api-server")
  t.like(own, { state: "announced", isOnlyCandidate: true })
  of(holder).answer = 500
  t.deepEqual(await follow(8_000), [holder])
})

test("a drained node has the address while no other can, and gives it back", async (t) => {
  const { it, of, ask, holder, others } = await start()
  for (const name of others) it.drain(name, true)
  await it.sim.runFor(2_000)
  of(holder).answer = undefined
  await it.sim.runFor(2_000)
  t.true(others.includes(await ask()))
  of(holder).answer = 200
  await it.sim.runFor(8_000)
  t.is(await ask(), holder)
  it.sim.network.kill(holder)
  await it.sim.runFor(10_000)
  t.true(others.includes(await ask()))
  t.deepEqual(await it.client.resolve(web, it.sim), ["delta"])
})

for (const key of [drainTaint, "node.kubernetes.io/out-of-service"])
  test(`the taint ${key} on all servers leaves the address, through which it is removed`, async (t) => {
    const { it, ask, holder } = await start()
    for (const name of names) it.api.putNode(it.nodeOf(name, { taints: [{ key, value: "", effect: "NoExecute" }] }))
    await it.sim.runFor(5_000)
    t.is(await ask(), holder)
  })

test("a standby takes over within the detection time", async (t) => {
  const { it, ask, holder, others } = await start()
  it.sim.network.kill(holder)
  await it.sim.runFor(2_000)
  t.true(others.includes(await ask()))
})

test("neither NetworkUnavailable, nor the label, nor a Node that is not Ready keeps the address away", async (t) => {
  const { it, ask } = build()
  for (const host of it.hosts)
    it.api.putNode(it.nodeOf(host, { networkUnavailable: true, notReady: "no CNI", labels: { [excludeLabel]: "" } }))
  await it.settled()
  t.true(names.includes(await ask()))
  t.deepEqual(await it.client.resolve(web, it.sim), [])
})

test("speakers that start beside an invalid pool announce the address, and take no Service from one that runs", async (t) => {
  const { it, ask } = build()
  it.start("delta")
  await it.sim.runFor(6_000)
  it.api.configure({ ...plain, pools: [poolNamed("first", { addresses: ["wrong"] })] })
  for (const name of names) it.start(name)
  await it.sim.runFor(8_000)
  t.true(names.includes(await ask()))
  t.deepEqual(await it.client.resolve(web, it.sim), ["delta"])
})

test("a node that cannot write the rules is no candidate, and says why", async (t) => {
  const { it, of, ask } = build()
  for (const name of ["alpha", "charlie"]) of(name).tables.apiServer.isDenied = true
  await it.settled()
  t.is(await ask(), "bravo")
  t.like((await it.status("alpha"))?.apiAddress, { offer: "none", server: "ready", problem: "denied" })
})

test("a Service that has the address gets no election of its own", async (t) => {
  const { it, follow, holder } = await start()
  put(it.api, "thief", apiIp)
  t.deepEqual(await follow(3_000), [holder])
  const status = await it.status(holder)
  t.is(status?.apiAddress?.service, "default/thief")
  t.deepEqual(status?.services.find(({ key }) => key === "default/thief")?.reasons, [
    `${apiIp} is the API server's address`,
  ])
})

for (const path of ["/speaker/api-address", "/speaker/announcer"])
  test(`a crash of ${path} moves nothing`, async (t) => {
    const { it, of, follow, holder } = await start()
    t.true(await it.killActor(holder, path))
    t.deepEqual(await follow(6_000), [holder])
    t.is(of(holder).tables.apiServer.head, it.addressOf(holder))
  })

test("a crash of the actor does not make a failed server look ready", async (t) => {
  const { it, of, follow, holder, others } = await start()
  for (const name of names) of(name).answer = 500
  await it.sim.runFor(5_000)
  for (const name of others) {
    t.true(await it.killActor(name, "/speaker/api-address"))
    t.deepEqual(await follow(1_200), [holder])
  }
  t.deepEqual(await follow(3_000), [holder])
  t.is(of(holder).resets, 0)
})

test("a crash of the actor does not spare a failed server its proof", async (t) => {
  const { it, of, ask, follow, holder } = await start()
  of(holder).answer = 500
  await it.sim.runFor(5_000)
  const next = await ask()
  of(holder).answer = 200
  t.true(await it.killActor(holder, "/speaker/api-address"))
  t.deepEqual(await follow(3_000), [next])
})

test("a restart of the speaker moves nothing, and leaves the rules", async (t) => {
  const { it, of, ask, holder } = await start()
  await it.sim.settle(it.leave(holder, true), { withinMs: 4_000 })
  // A client that keeps asking would end the stand-in.
  await it.sim.runFor(10_000)
  t.is(await ask(), holder)
  t.is(of(holder).tables.apiServer.head, it.addressOf(holder))
  it.start(holder)
  await it.sim.runFor(10_000)
  t.is(await ask(), holder)
  t.deepEqual(it.logged("takeOver"), [])
})

test("with BGP, the route outlasts an invalid change of its advertisement, and ends with its server", async (t) => {
  const server = new ScriptedServer()
  const configure = (spec: Parameters<typeof bgpNamed>[1]) => ({ ...plain, bgpAdvertisements: [bgpNamed("api", spec)] })
  const it = await speaker({
    apiAddress: { ...server.config, address: { ...server.config.address, advertisement: "api" } },
    before(api) {
      api.putNode(node("charlie", { internalIPs: [ip("10.0.0.3")] }))
      api.configure(configure({}))
    },
  })
  const isAdvertised = async () => {
    await it.pass(2_000)
    return JSON.stringify(it.peers()).includes(`${apiIp}/32`)
  }
  await it.members(...names)
  t.true(await isAdvertised())
  await it.change((api) => api.configure(configure({ communities: ["unknown"] })))
  t.true(await isAdvertised())
  server.answer = undefined
  t.false(await isAdvertised())
})
