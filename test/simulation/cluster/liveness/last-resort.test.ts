// Tests last-resort nodes with whole speakers. With all nodes as usual, charlie announces `web`, and bravo is next.
import test from "ava"
import type { ParsedNode } from "../../../../config/objects.ts"
import type { Environment } from "../../../../supervision/environment.ts"
import { ip } from "../../../support/arp/frames.ts"
import { type Cluster, cluster, type Options, web } from "../../../support/liveness/cluster.ts"

/** Returns who answers the client's requests over time, without repetitions. "" stands for an unanswered request. */
async function watchAnswers(it: Cluster, ms: number): Promise<readonly string[]> {
  const by: string[] = []
  for (const endMs = it.sim.nowMs() + ms; it.sim.nowMs() < endMs; await it.sim.runFor(40)) {
    const answers = await it.client.resolve(web, it.sim)
    // Both nodes answer for a moment during a hand-over.
    if (answers.length < 2 && by.at(-1) !== answers.join()) by.push(answers.join())
  }
  return by
}

async function start(options: Options = {}): Promise<Cluster> {
  const it = cluster(1, options)
  await it.settled()
  return it
}

const mark = (it: Cluster, host: string, over: Partial<ParsedNode> = {}) => it.api.putNode(it.nodeOf(host, over))
const shuttingDown = { departure: "shutting-down" } as const
const notReady = { notReady: "KubeletNotReady: cni plugin not initialized" }

for (const gossip of [true, false])
  test(`a node that shuts down hands over without a gap, ${gossip ? "with" : "without"} gossip`, async (t) => {
    const it = await start({ gossip })
    mark(it, "charlie", shuttingDown)
    t.deepEqual(
      (await watchAnswers(it, 3000)).filter((node) => node !== "charlie"),
      ["bravo"],
    )
    t.is((await it.status("charlie"))?.lastResort, "shutting-down")
    mark(it, "charlie")
    t.deepEqual(
      (await watchAnswers(it, 3000)).filter((node) => node !== "bravo"),
      ["charlie"],
    )
  })

test("nothing moves if every node is the last resort, or beside a MetalLB speaker", async (t) => {
  const all = await start()
  for (const host of all.hosts) mark(all, host, shuttingDown)
  t.deepEqual(await watchAnswers(all, 3000), ["charlie"])
  const mixed = await start({ plainHosts: ["alpha"] })
  mark(mixed, "charlie", shuttingDown)
  t.deepEqual(await watchAnswers(mixed, 3000), ["charlie"])
})

test("a last-resort node takes over when the others die", async (t) => {
  const it = await start({ hosts: 2 })
  mark(it, "bravo", { departure: "maintenance" })
  await it.answeredBy("alpha", 1000)
  it.drain("alpha", true)
  await t.notThrowsAsync(it.answeredBy("bravo", 3000))
})

test("NotReady moves nothing from a running speaker, even if its actors crash", async (t) => {
  const it = await start()
  mark(it, "charlie", notReady)
  for (const path of ["/speaker/announcer", "/speaker/node-health"]) void it.killActor("charlie", path)
  t.deepEqual(await watchAnswers(it, 4000), ["charlie"])
})

/** Starts charlie beside two running speakers. A Pod on alpha answers once `pod.isReachable` is set. */
async function join(over: Partial<ParsedNode>, hasJustBooted: boolean) {
  const pod = { isReachable: false }
  const boot = { isRecent: hasJustBooted }
  const environmentOf = (_: string, environment: Environment): Environment => ({
    ...environment,
    network: {
      ...environment.network,
      connectTcp: (to, on) =>
        environment.network.connectTcp(
          to.address === "10.244.1.5" && pod.isReachable ? { ...to, address: "10.0.0.1" } : to,
          on,
        ),
    },
  })
  const it = cluster(1, {
    environmentOf,
    speakerOf: (host) => ({ healthChecks: { hasJustBooted: () => boot.isRecent && host === "charlie" } }),
  })

  const endpoints = ["10.244.1.5", "10.0.0.1"].map((address) => ({
    addresses: [address],
    nodeName: "alpha",
    ports: [{ name: "", protocol: "TCP", port: 80 }],
  }))
  it.api.putEndpoints({ key: "default/web-0", endpoints })
  mark(it, "charlie", over)

  for (const host of ["alpha", "bravo"]) it.start(host)
  await it.sim.runFor(8000)
  await it.answeredBy("bravo", 1000)
  it.start("charlie")
  return { it, pod, boot }
}

test("an address does not return to a node before it is Ready", async (t) => {
  const { it } = await join(notReady, false)
  t.deepEqual(await watchAnswers(it, 8000), ["bravo"])
  mark(it, "charlie")
  await it.answeredBy("charlie", 1000)
})

test("an address returns to a booted node once it reaches a Pod, also after crashes", async (t) => {
  const { it, pod } = await join({}, true)
  t.deepEqual(await watchAnswers(it, 5000), ["bravo"])
  for (const path of ["/speaker/announcer", "/speaker/node-health"]) void it.killActor("charlie", path)
  t.deepEqual(await watchAnswers(it, 5000), ["bravo"])
  t.is((await it.metrics("charlie"))?.lastResort, "warming-up")
  pod.isReachable = true
  t.deepEqual(await watchAnswers(it, 4000), ["bravo", "charlie"])
})

test("a booted node that reaches a Pod at once is never the last resort", async (t) => {
  const { it, pod } = await join({}, true)
  pod.isReachable = true
  await it.answeredBy("charlie", 10_000)
  t.deepEqual(it.logged("lastResort"), [])
})

test("a crash of the root actor long after the boot starts no second warm-up", async (t) => {
  const { it, pod, boot } = await join({}, true)
  pod.isReachable = true
  await it.answeredBy("charlie", 10_000)
  pod.isReachable = false
  boot.isRecent = false
  void it.killActor("charlie", "/speaker")
  await it.sim.runFor(10_000)
  t.deepEqual(await watchAnswers(it, 1000), ["charlie"])
  t.deepEqual(it.logged("lastResort"), [])
})

test("the warm-up ends after 90 s if no Pod ever answers", async (t) => {
  const { it } = await join({}, true)
  await it.sim.runFor(85_000)
  t.deepEqual(await watchAnswers(it, 10_000), ["bravo", "charlie"])
})

for (const address of [web, ip("2001:db8::10")])
  test(`${address} goes to the only node that has the advertisement's interface`, async (t) => {
    const secondInterface = (host: number) => ({
      name: host === 1 ? "eth1" : "eno1",
      segment: "clients",
      addresses: [`10.1.0.${host}`, `fe80::1:${host}`],
    })
    const it = await start({ ipv6: true, addresses: [address], secondInterface, interfaces: ["eth1"] })
    const statuses = []
    for (const host of it.hosts) statuses.push(await it.status(host))
    t.deepEqual(
      statuses.map((status) => [status?.services[0]?.layer2.leader, status?.lastResort]),
      [
        ["alpha", undefined],
        ["alpha", "no-interface"],
        ["alpha", "no-interface"],
      ],
    )
  })
