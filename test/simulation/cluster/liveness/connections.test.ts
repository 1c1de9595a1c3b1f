// Everyday disturbances, with whole speakers and the default settings. A move of an address resets its open connections.
import test from "ava"
import { checkStatuses } from "../../../../command/admin/health/speakers.ts"
import { rankCandidates } from "../../../../decisions/announcement/election.ts"
import { endpoints, ip } from "../../../support/announcer/objects.ts"
import { cluster } from "../../../support/liveness/cluster.ts"
import { type NetworkOptions, switchedNetwork } from "../../../support/liveness/switched-network.ts"
import { put } from "../../../support/speaker/harness.ts"

test("a node without a carrier probes no other node, so its kernel can resolve them as soon as the link is back", async (t) => {
  const connects: string[] = []
  const it = cluster(1, {
    nodeWatch: true,
    environmentOf: (host, { network, ...rest }) => ({
      ...rest,
      network: { ...network, connectTcp: (to, on) => (connects.push(host), network.connectTcp(to, on)) },
    }),
  })
  await it.settled()
  it.sim.network.setLink("charlie", "eth0", false)
  await it.sim.runFor(60)
  connects.length = 0
  await it.sim.runFor(1200)
  t.deepEqual([...new Set(connects)].sort(), ["alpha", "bravo"])
})

for (const [family, address] of [
  ["IPv4", ip("192.0.2.10")],
  ["IPv6", ip("2001:db8::10")],
] as const) {
  const start = async (options: NetworkOptions = {}, seed = 1) => {
    const it = switchedNetwork(seed, { addresses: [address], ...options })
    await it.settled()
    it.moves.length = 0
    const leader = it.cache.get(address) ?? ""
    const { network } = it.sim

    return {
      ...it,
      network,
      leader,
      others: it.hosts.filter((host) => host !== leader),

      /** Lets ten new clients a second ask once each, and returns the distinct results. */
      async ask(forMs: number): Promise<readonly string[]> {
        const results = new Set<string>()
        for (let i = 0; i < forMs / 100; i++) {
          results.add([...new Set(await it.resolve(address, "new client"))].join())
          await it.sim.runFor(90)
        }
        return [...results]
      },

      /** Lets one host ask until it has a reply, as its kernel would. Returns the number of unanswered requests. */
      async insist(intervalMs: number): Promise<number> {
        let misses = 0
        for (; misses < 20 && (await it.resolve(address)).length === 0; misses++) await it.sim.runFor(intervalMs)
        return misses
      },

      deletePod: () => it.sim.settle(it.leave(leader, true), { withinMs: 4000 }),
      async repeat(times: number, set: (isOn: boolean) => void, onMs: number, offMs: number) {
        for (let i = 0; i < times; i++) {
          set(true)
          await it.sim.runFor(onMs)
          set(false)
          await it.sim.runFor(offMs)
        }
      },
    }
  }
  type Started = Awaited<ReturnType<typeof start>>
  const pause = (it: Started) => (isOn: boolean) =>
    isOn ? it.network.pause(it.leader, "machine") : it.network.resume(it.leader)
  /** The simulator's gossip does not depend on a link. */
  const unplug = (it: Started) => (isOn: boolean) => {
    it.network.setLink(it.leader, "eth0", !isOn)
    if (isOn) it.network.partition(it.leader)
    else it.network.heal()
  }
  const loseCard = (it: Started) => (isOn: boolean) => it.network.setLink(it.leader, "eth1", !isOn)

  for (const [what, disturb, options] of [
    ["pauses of the node", pause, {}],
    ["flaps of its link", unplug, {}],
    ["flaps of its link to the clients", loseCard, { second: "card" }],
  ] as const) {
    test(`${family}: ${what} for 1.4 s move nothing`, async (t) => {
      const it = await start(options)
      await it.repeat(4, disturb(it), 1400, 2330)
      t.deepEqual([it.moves, await it.ask(100)], [[], [it.leader]])
    })

    test(`${family}: ${what} for 2.5 s cost one move, and the address returns when the node has been well`, async (t) => {
      const it = await start(options)
      await it.repeat(2, disturb(it), 2500, 18_000)
      await it.sim.runFor(20_000)
      t.is(it.moves.length, 1)
      t.deepEqual(await it.ask(100), it.moves)
      t.is((await it.status(it.leader))?.lastResort, "hold-down")
      await it.sim.runFor(25_000)
      t.deepEqual([it.moves.slice(1), await it.ask(100)], [[it.leader], [it.leader]])
    })
  }

  test(`${family}: an outage of a network without clients moves nothing`, async (t) => {
    const it = await start({ second: "card" })
    await it.repeat(2, (isOn) => it.network.setLink(it.leader, "eth0", !isOn), 3000, 3000)
    t.deepEqual([it.moves, await it.ask(100)], [[], [it.leader]])
    t.true(it.logged("replaced").length > 0)
  })

  test(`${family}: heartbeats that are filtered on the way to the leader move nothing`, async (t) => {
    const it = await start({ second: "card", restartMs: 10_000 })
    it.blocked.set(it.leader, "heartbeats-in")
    t.deepEqual(await it.ask(12_000), [it.leader])
    t.deepEqual([it.moves, await it.resolve(address)], [[], [it.leader]])
  })

  test(`${family}: blips of a trunk do not move the clients on the leader's side`, async (t) => {
    const it = await start()
    const cutTrunk = (isOn: boolean) => {
      if (!isOn) return it.network.heal()
      for (const far of it.others) for (const near of [it.leader, "router", "client"]) it.network.partition(far, near)
    }
    // The leader learns of a neighbor with which it can test its link. It notes one requester in 100 ms, which may be a monitor.
    for (const pauseMs of [150, 0]) await it.resolve(ip("192.0.2.99")).then(() => it.sim.runFor(pauseMs))
    for (const blipMs of [1200, 1900, 2300, 2650, 3700]) await it.repeat(1, cutTrunk, blipMs, 5000)
    t.deepEqual([it.moves, await it.ask(100)], [[], [it.leader]])
    t.true(it.logged("takeOver").length > 0, "the far side has served its own clients")
  })

  for (const hosts of [2, 3])
    test(`${family}: an upgrade of ${hosts} speakers moves nothing and leaves no request unanswered`, async (t) => {
      const it = await start({ hosts })
      for (const host of [...it.others.slice(0, 1), it.leader]) {
        const stopped = it.leave(host, true)
        t.deepEqual(await it.ask(12_000), [it.leader], `without ${host}`)
        await stopped
        it.start(host)
        t.deepEqual(await it.ask(3000), [it.leader], `with the new ${host}`)
      }
      t.deepEqual([it.moves, it.logged("takeOver")], [[], []])
    })

  // With this many peers, gossip can miss the standby. The second seed is chosen because that happens, which is rare.
  for (const seed of family === "IPv4" ? [1, 658_860_155] : [1])
    test(`${family}: an upgrade of 7 speakers moves nothing if gossip tells the standby; seed ${seed}`, async (t) => {
      const it = await start({ hosts: 7 }, seed)
      const [, standby = ""] = rankCandidates(it.hosts, address, () => 0).map(({ node }) => node)
      const answers = new Set<string>()
      const replace = async (host: string) => {
        const [stopped, fromMs] = [it.leave(host, true), it.sim.nowMs()]
        for (const answer of await it.ask(12_000)) answers.add(answer)
        const told = it.lines.filter(
          ({ atMs, fields }) => atMs >= fromMs && fields["node event"] === "NodeUpdate" && fields["node name"] === host,
        )
        await stopped
        it.start(host)
        for (const answer of await it.ask(3000)) answers.add(answer)
        return told.map((line) => line.host)
      }

      await replace(it.others[0] ?? "")
      const told = await replace(it.leader)
      t.true(told.length > it.hosts.length / 2, told.join())
      // A standby that was not told sees a crash, so it takes over when gossip gives the leader up.
      if (told.includes(standby)) t.deepEqual([[...answers], it.moves, it.logged("takeOver")], [[it.leader], [], []])
      else t.deepEqual([answers.has(""), it.moves], [false, [standby, it.leader]])
    })

  test(`${family}: nothing moves if the standby restarts together with the leader, and is back first`, async (t) => {
    const it = await start()
    await it.shutDown(it.leader)
    const [standby = ""] = it.moves
    it.start(it.leader)
    await it.sim.runFor(6000)
    it.moves.length = 0
    for (const host of [it.leader, standby]) it.network.killProcess(host)
    await it.sim.runFor(800)
    it.start(standby)
    t.deepEqual(await it.ask(2700), [it.leader], "the third node goes on standing in")
    it.start(it.leader)
    await it.sim.runFor(6000)
    t.deepEqual([it.moves, await it.ask(100)], [[], [it.leader]])
  })

  for (const second of ["card", "vlan"] as const)
    test(`${family}: a hung speaker keeps its clients until gossip, on another ${second}, gives it up`, async (t) => {
      const it = await start({ second })
      it.network.pause(it.leader, "process")
      await it.sim.runFor(400)
      t.deepEqual([await it.ask(4000), it.moves], [[it.leader], []])
      await it.sim.runFor(4000)
      t.is(it.moves.length, 1)
      t.deepEqual(await it.ask(100), it.moves)
    })

  test(`${family}: a speaker that stops for a reboot hands over at once`, async (t) => {
    const it = await start()
    await it.shutDown(it.leader)
    t.is(it.moves.length, 1)
    t.deepEqual(await it.ask(3000), it.moves)
  })

  test(`${family}: the address returns to a rebooted node only when that is Ready`, async (t) => {
    const it = await start()
    await it.shutDown(it.leader)
    it.api.putNode(it.nodeOf(it.leader, { notReady: "KubeletNotReady" }))
    it.start(it.leader)
    await it.sim.runFor(5000)
    t.is(it.moves.length, 1)
    t.deepEqual(await it.ask(100), it.moves)
    it.api.putNode(it.nodeOf(it.leader))
    await it.sim.runFor(2000)
    t.deepEqual([it.moves.slice(1), await it.ask(100)], [[it.leader], [it.leader]])
  })

  for (const [dropsStandIns, hosts, intervalMs] of [
    ["switch", 2, 2000],
    ["switch", 3, 1000],
    ["client", 3, 1000],
  ] as const)
    test(`${family}: if the ${dropsStandIns} drops a stand-in's replies in an upgrade, one of ${hosts} nodes takes over at the third request`, async (t) => {
      const it = await start({ hosts, dropsStandIns })
      await it.deletePod()
      t.is(await it.insist(intervalMs), 3)
      t.deepEqual([it.moves.length, await it.ask(100)], [1, it.moves])
      t.is(it.logged("standInUnheard").length, 1)
      it.start(it.leader)
      await it.sim.runFor(3000)
      t.deepEqual([it.moves.slice(1), await it.ask(100)], [[it.leader], [it.leader]])
    })

  test(`${family}: a dropping switch moves nothing until a client needs a reply`, async (t) => {
    const it = await start({ dropsStandIns: "switch" })
    await it.deletePod()
    await it.sim.runFor(12_000)
    t.is(it.moves.length, 0)
    t.deepEqual([await it.insist(1000), it.moves.length], [3, 1])
  })

  test(`${family}: copies of a request, and a host that asks now and then, do not end a stand-in`, async (t) => {
    const it = await start()
    await it.deletePod()
    for (let round = 0; round < 3; round++) {
      for (let copy = 0; copy < 3; copy++) t.deepEqual(await it.resolve(address), [it.leader])
      await it.sim.runFor(6000)
    }
    t.deepEqual(it.moves, [])
  })

  for (const firewall of ["drop", "reject"] as const) {
    test(`${family}: behind a firewall that ${firewall}s, a slow upgrade and a quick crash move nothing`, async (t) => {
      const it = await start({ firewall })
      await it.deletePod()
      // Gossip forgets a dead member after 30 s.
      await it.sim.runFor(45_000)
      t.deepEqual(await it.ask(100), [it.leader])
      it.start(it.leader)
      await it.sim.runFor(3000)
      it.network.killProcess(it.leader)
      await it.sim.runFor(3500)
      it.start(it.leader)
      t.deepEqual([await it.ask(6000), it.moves, it.denied], [[it.leader], [], []])
    })

    test(`${family}: behind a firewall that ${firewall}s, a crashed speaker that stays away loses its address, also after an upgrade`, async (t) => {
      const it = await start({ firewall })
      await it.deletePod()
      it.start(it.leader)
      await it.sim.runFor(3000)
      it.network.killProcess(it.leader)
      await it.sim.runFor(500)
      t.deepEqual(await it.ask(2000), [it.leader])
      await it.sim.runFor(6000)
      t.deepEqual([it.moves.length, await it.ask(100), it.denied], [1, it.moves, []])
    })
  }

  test(`${family}: a deleted Pod that is not replaced keeps its clients for the restart time`, async (t) => {
    const it = await start({ restartMs: 15_000 })
    await it.deletePod()
    t.deepEqual([await it.ask(14_000), it.moves], [[it.leader], []])
    await it.sim.runFor(1500)
    t.deepEqual([it.moves.length, await it.ask(100)], [1, it.moves])
  })

  for (const hosts of [3, 9])
    test(`${family}: an address that moves to a node without a speaker is announced, among ${hosts} nodes`, async (t) => {
      const it = await start({ hosts })
      await it.shutDown(it.leader)
      it.start(it.leader)
      await it.sim.runFor(8000)
      const [standby = ""] = it.moves
      const third = it.others.find((host) => host !== standby) ?? ""
      const place = (...nodes: string[]) => it.api.putEndpoints({ ...endpoints(...nodes), key: "default/web-0" })
      place(third)
      put(it.api, "web-0", address, { externalTrafficPolicy: "Local" })
      await it.sim.runFor(8000)
      t.is(it.cache.get(address), third)
      it.network.killProcess(it.leader)
      await it.sim.runFor(1000)
      place(it.leader, standby)
      await it.sim.runFor(7000)
      t.deepEqual([it.cache.get(address), await it.ask(100)], [standby, [standby]])
    })

  test(`${family}: a new speaker stands in for a node whose announcements it has never heard, among many nodes`, async (t) => {
    const it = await start({ hosts: 9 })
    for (const host of it.others) {
      await it.sim.settle(it.leave(host, true), { withinMs: 4000 })
      it.start(host)
      await it.sim.runFor(2000)
    }
    const stopped = it.leave(it.leader, true)
    t.deepEqual([await it.ask(9000), it.moves], [[it.leader], []])
    await stopped
  })

  for (const second of [undefined, "card"] as const)
    test(`${family}: where heartbeats are filtered, an upgrade hands over at once (second network: ${second})`, async (t) => {
      const it = switchedNetwork(1, { addresses: [address], ...(second && { second }) })
      for (const host of it.hosts) it.blocked.set(host, "heartbeats")
      await it.settled()
      const leader = it.cache.get(address) ?? ""
      await it.sim.settle(it.leave(leader, true), { withinMs: 4000 })
      t.not(it.cache.get(address), leader)
      t.deepEqual([...new Set(await it.resolve(address))], [it.cache.get(address)])
    })

  for (const where of ["on all ports from the start", "on the leader's port"] as const)
    test(`${family}: status warns while the clients' segment filters heartbeats ${where}`, async (t) => {
      const it = switchedNetwork(1, { addresses: [address], second: "card" })
      const listFindings = async (afterMs: number) => {
        await it.sim.runFor(afterMs)
        const statuses = []
        for (const host of it.hosts) statuses.push((await it.status(host)) ?? [])
        return checkStatuses(statuses.flat()).map(({ result, message }) => `${result}: ${message}`)
      }
      if (where !== "on the leader's port") for (const host of it.hosts) it.blocked.set(host, "heartbeats")
      await it.settled()
      const leader = it.cache.get(address) ?? ""
      it.blocked.set(leader, "heartbeats")
      t.regex((await listFindings(10_000)).join(), new RegExp(`^warning: heartbeats do not pass .* to ${leader}\\)`))
      it.blocked.clear()
      t.deepEqual(await listFindings(17_000), [])
    })

  test(`${family}: a node in its hold-down announces at once when it has the only Pod`, async (t) => {
    const it = await start()
    const place = (...nodes: string[]) => it.api.putEndpoints({ ...endpoints(...nodes), key: "default/web-0" })
    place(...it.hosts)
    put(it.api, "web-0", address, { externalTrafficPolicy: "Local" })
    await it.repeat(1, pause(it), 2500, 4000)
    t.not(it.cache.get(address), it.leader)
    place(it.leader)
    await it.sim.runFor(200)
    t.is(it.cache.get(address), it.leader)
  })

  test(`${family}: a node that was cut off for long does not announce the others' addresses when it returns`, async (t) => {
    const it = await start()
    for (const cutMs of [20_000, 25_000]) {
      it.network.partition(it.others[0] ?? "")
      await it.sim.runFor(cutMs)
      it.network.heal()
      await it.sim.runFor(10_000)
    }
    t.deepEqual(it.moves, [])
  })
}
