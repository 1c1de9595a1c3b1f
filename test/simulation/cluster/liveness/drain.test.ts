// Tests planned hand-overs with whole speakers, for several seeds. A client that keeps sending requests always gets a reply.
import test, { type ExecutionContext } from "ava"
import type { DrainStatus } from "../../../../actors/announcer/drain-messages.ts"
import type { ParsedNode } from "../../../../config/objects.ts"
import { ip } from "../../../support/arp/frames.ts"
import { type Cluster, quickCluster as cluster, type Options, web } from "../../../support/liveness/cluster.ts"
import { listVictims } from "../../../support/supervision/victims.ts"

const seeds = [1, 2, 3]

async function bySeed(options: Options, body: (it: Cluster, seed: number) => Promise<void>): Promise<void> {
  for (const seed of seeds) {
    const it = cluster(seed, options)
    await it.settled()
    await it.answeredBy("charlie", 1000)
    await body(it, seed)
  }
}

/** Returns the sequence of answering nodes, and the number of unanswered requests. */
async function requestRepeatedly(it: Cluster, ms: number, address = web) {
  const by: string[] = []
  let unanswered = 0
  const endMs = it.sim.nowMs() + ms
  while (it.sim.nowMs() < endMs) {
    const answers = await it.client.resolve(address, it.sim)
    if (answers.length === 0) unanswered++
    const text = answers.toSorted().join("+")
    if (text !== by.at(-1)) by.push(text)
    await it.sim.runFor(10)
  }
  return { by, unanswered }
}

function goesTo(
  t: ExecutionContext,
  found: Awaited<ReturnType<typeof requestRepeatedly>>,
  to: string,
  seed: number,
): void {
  t.is(found.unanswered, 0, `seed ${seed}: ${found.by.join(", ")}`)
  t.is(found.by.at(-1), to, `seed ${seed}: ${found.by.join(", ")}`)
}

const layer2Of = ({ services }: DrainStatus) => services.find(({ protocol }) => protocol === "layer2")

const taint = (key: string): Partial<ParsedNode> => ({ taints: [{ key, value: "", effect: "NoSchedule" }] })

test("the status right after a drain does not say that the address cannot move", async (t) => {
  await bySeed({}, async (it) => {
    it.drain("charlie", true)
    t.not(layer2Of(await it.drainStatus("charlie"))?.state, "retained")
  })
})

test("a stopping speaker answers until its successor has started", async (t) => {
  await bySeed({}, async (it, seed) => {
    const fromMs = it.sim.nowMs()
    const left = it.leave("charlie").then(() => it.sim.nowMs() - fromMs)
    goesTo(t, await requestRepeatedly(it, 3000), "bravo", seed)
    const tookMs = await left
    t.true(tookMs < 1000, `seed ${seed}: ${tookMs}`)
    t.deepEqual(
      it.logged("handOver").flatMap(({ host, fields }) => (fields["ip"] === web ? [[host, fields["to"]]] : [])),
      [["charlie", "bravo"]],
    )
    t.deepEqual(it.logged("takeOver"), [])
  })
})

test("the only speaker stops without waiting", async (t) => {
  const it = cluster(1, { hosts: 1 })
  await it.settled()
  await it.answeredBy("alpha", 1000)
  const fromMs = it.sim.nowMs()
  await it.shutDown("alpha")
  t.true(it.sim.nowMs() - fromMs < 200, String(it.sim.nowMs() - fromMs))
  t.true(
    it.lines.some(
      ({ fields }) =>
        fields["message"] ===
        "this speaker is stopping, but some of its layer 2 Services have no other node to announce them",
    ),
  )
})

test("a drain by command loses no request and survives actor crashes", async (t) => {
  await bySeed({}, async (it, seed) => {
    t.like(layer2Of(await it.drainStatus("charlie")), { state: "announced", to: "bravo", isOnlyCandidate: false })

    it.drain("charlie", true)
    goesTo(t, await requestRepeatedly(it, 3000), "bravo", seed)
    const status = await it.drainStatus("charlie")
    t.like(status, { command: true, ineligibleReason: "drain-command", done: true, routes: {} })
    t.like(layer2Of(status), { service: "default/web-0", protocol: "layer2", state: "moved", to: "bravo" })
    t.deepEqual(
      it.api.events.filter(({ reason }) => reason === "handedOver").map(({ message }) => message),
      [
        `Node "charlie" gave up ${web} on eth0 because the node was drained with \`troupe drain\`. Node "bravo" took over.`,
      ],
    )

    // Children go first, because a parent starts some only on demand.
    for (const path of (await listVictims(it.systemOf("charlie"))).toSorted((a, b) => b.length - a.length)) {
      t.true(await it.killActor("charlie", path), path)
      goesTo(t, await requestRepeatedly(it, 4000), "bravo", seed)
      t.true((await it.drainStatus("charlie")).command, path)
    }

    // The drained node does not take over when its successor fails.
    it.sim.network.killProcess("bravo")
    await it.answeredBy("alpha", 2000)
    it.start("bravo")
    await it.answeredBy("bravo", 10_000)

    it.drain("charlie", false)
    goesTo(t, await requestRepeatedly(it, 3000), "charlie", seed)
    t.deepEqual(
      it.logged("takeOver").map(({ host }) => host),
      ["alpha"],
      `seed ${seed}`,
    )
  })
})

test("adding and removing a drain taint causes no gap", async (t) => {
  await bySeed({}, async (it, seed) => {
    it.api.putNode(it.nodeOf("charlie", taint("troupe.dev/drain")))
    goesTo(t, await requestRepeatedly(it, 3000), "bravo", seed)
    t.is((await it.status("charlie"))?.ineligibleReason, "drain-taint")
    it.api.putNode(it.nodeOf("charlie"))
    goesTo(t, await requestRepeatedly(it, 3000), "charlie", seed)
  })
})

test("an announcer that crashes during a hand-over continues it", async (t) => {
  await bySeed({ gossip: false }, async (it, seed) => {
    // The next leader is slow to start.
    it.sim.network.pause("bravo", "process")
    it.api.putNode(it.nodeOf("charlie", taint("troupe.dev/drain")))
    await it.sim.runFor(100)
    t.true(await it.killActor("charlie", "/speaker/announcer"))
    goesTo(t, await requestRepeatedly(it, 1200), "charlie", seed)
    it.sim.network.resume("bravo")
    goesTo(t, await requestRepeatedly(it, 3000), "bravo", seed)
  })
})

test("a drain taint hands over without gossip", async (t) => {
  await bySeed({ gossip: false }, async (it, seed) => {
    it.api.putNode(it.nodeOf("charlie", taint("troupe.dev/drain")))
    goesTo(t, await requestRepeatedly(it, 3000), "bravo", seed)
    t.is(it.logged("handOver")[0]?.fields["afterMs"] !== 2000, true)
    it.api.putNode(it.nodeOf("charlie"))
    goesTo(t, await requestRepeatedly(it, 3000), "charlie", seed)
  })
})

test("a drain hands over without heartbeats", async (t) => {
  await bySeed({ liveness: false }, async (it, seed) => {
    it.drain("charlie", true)
    goesTo(t, await requestRepeatedly(it, 3000), "bravo", seed)
  })
})

test("the out-of-service taint moves the address at once", async (t) => {
  await bySeed({}, async (it, seed) => {
    it.sim.network.kill("charlie")
    it.api.putNode(it.nodeOf("charlie", taint("node.kubernetes.io/out-of-service")))
    const tookMs = await it.answeredBy("bravo", 1000)
    t.true(tookMs < 50, `seed ${seed}: ${tookMs}`)
  })
  await bySeed({}, async (it, seed) => {
    it.api.putNode(it.nodeOf("charlie", taint("node.kubernetes.io/out-of-service")))
    await it.sim.runFor(100)
    t.deepEqual((await requestRepeatedly(it, 3000)).by, ["bravo"], `seed ${seed}`)
    t.is((await it.status("charlie"))?.ineligibleReason, "out-of-service")
  })
})

test("a drain skips a MetalLB speaker for a Troupe speaker, and without one the drained node keeps answering", async (t) => {
  await bySeed({ plainHosts: ["bravo"] }, async (it, seed) => {
    it.drain("charlie", true)
    await it.sim.runFor(500)
    // The MetalLB-like speaker of this test uses Troupe's decisions, so it is not checked here.
    t.like(layer2Of(await it.drainStatus("charlie")), { state: "moved", to: "alpha" }, `seed ${seed}`)
  })
  const it = cluster(7, { hosts: 3, plainHosts: ["alpha", "bravo"] })
  await it.settled()
  await it.answeredBy("charlie", 1000)
  t.like(layer2Of(await it.drainStatus("charlie")), { state: "announced", isOnlyCandidate: true })
  it.drain("charlie", true)
  await it.sim.runFor(1000)
  const status = await it.drainStatus("charlie")
  t.like(layer2Of(status), { state: "retained", isOnlyCandidate: true })
  t.false(status?.done, "the drain is not complete while the node answers")
  t.true((await it.client.resolve(web, it.sim)).includes("charlie"))
})

test("an unsolicited advertisement ends the hand-over of an IPv6 address", async (t) => {
  const address = ip("2001:db8::10")
  const it = cluster(5, { ipv6: true, addresses: [address] })
  await it.settled()
  const statuses = await Promise.all(it.hosts.map(async (host) => it.status(host)))
  const layer2 = statuses[0]?.services[0]?.layer2
  const leader = layer2?.leader ?? ""
  it.drain(leader, true)
  await it.sim.runFor(1500)
  const handed = it.logged("handOver")
  t.deepEqual(
    handed.map(({ host, fields }) => [host, fields["ip"]]),
    [[leader, address]],
  )
  const next = String(handed[0]?.fields["to"])
  t.true((await it.status(next))?.services[0]?.layer2.announced)
  t.true(Number(handed[0]?.fields["afterMs"]) < 500)
})

test("all addresses of a node are handed over at once", async (t) => {
  const addresses = Array.from({ length: 250 }, (_, i) => ip(`192.0.2.${i}`))
  const it = cluster(3, { hosts: 2, addresses })
  await it.settled()
  const leads = async (host: string) =>
    (await it.status(host))?.services.flatMap(({ ips, layer2 }) => (layer2.announced ? ips : [])) ?? []
  const led = await leads("bravo")
  t.true(led.length > 50 && led.length < 200, String(led.length))
  const fromMs = it.sim.nowMs()
  const left = it.leave("bravo").then(() => it.sim.nowMs() - fromMs)
  await it.sim.runFor(3000)
  t.true((await left) < 1000)
  t.deepEqual(
    it
      .logged("handOver")
      .flatMap(({ fields }) => (fields["to"] === "alpha" ? [String(fields["ip"])] : []))
      .sort(),
    led.toSorted(),
  )
  t.is((await leads("alpha")).length, 250)
})
