// Whole speakers on the networks of real servers: managed switches, second cards, VLANs and slow links. The
// detection time is the shortest.
import test from "ava"
import { omitUndefined } from "../../../../common/omit-undefined.ts"
import { ip, node } from "../../../support/announcer/objects.ts"
import { peakPerSecond } from "../../../support/liveness/model.ts"
import { type NetworkOptions, switchedNetwork } from "../../../support/liveness/switched-network.ts"

for (const [family, prefix] of [
  ["IPv4", "192.0.2."],
  ["IPv6", "2001:db8::"],
]) {
  const address = ip(`${prefix}10`)
  const inSubnet = { alpha: [`${prefix}201`], bravo: [`${prefix}202`], charlie: [`${prefix}203`] }
  const many = (length: number) => Array.from({ length }, (_, i) => ip(`${prefix}${10 + i}`))

  const start = async (options: NetworkOptions = {}) => {
    const it = switchedNetwork(1, { addresses: [address], detectionMs: 100, ...options })
    await it.settled()
    const leader = it.cache.get(address) ?? ""
    const others = it.hosts.filter((host) => host !== leader)
    const restart = async (hosts: readonly string[]) => {
      for (const host of hosts) {
        await it.shutDown(host)
        it.start(host)
        await it.sim.runFor(3000)
      }
    }
    /** Exactly one node other than the leader answers, and the router's cache points to it. */
    const hasMoved = async () =>
      it.cache.get(address) !== leader && (await it.resolve(address)).join() === it.cache.get(address)
    return { ...it, leader, others, restart, hasMoved }
  }

  for (const answers of ["suppression", "proxy"] as const)
    test(`${family}: a switch that answers for a dead leader (${answers}) does not delay the failover`, async (t) => {
      const it = await start({ switch: { answers } })
      it.sim.network.kill(it.leader)
      await it.sim.runFor(350)
      t.true(await it.hasMoved())
    })

  test(`${family}: the clients stay while a restarted speaker has joined gossip on another segment and sends no heartbeats yet`, async (t) => {
    const it = await start({ second: "card" })
    it.sim.network.killProcess(it.leader)
    await it.sim.runFor(1000)
    it.blocked.set(it.leader, "heartbeats")
    it.start(it.leader)
    await it.sim.runFor(1500)
    t.is(it.cache.get(address), it.leader)
  })

  test(`${family}: the clients of a crashed speaker move as soon as its node is gone too`, async (t) => {
    const it = await start({ switch: { answers: "suppression" } })
    it.sim.network.killProcess(it.leader)
    await it.sim.runFor(1000)
    t.is(it.cache.get(address), it.leader)
    it.sim.network.kill(it.leader)
    await it.sim.runFor(600)
    t.true(await it.hasMoved())
  })

  test(`${family}: a port limit of 15 packets a second loses no reply`, async (t) => {
    const it = await start({ addresses: many(13), switch: { maxPacketsPerSecond: 15 } })
    const peak = () => {
      const packets = it.sent.splice(0).filter(({ type }) => type !== "announcement")
      return Math.max(
        ...it.hosts.map((name) => peakPerSecond(packets.filter(({ host }) => host === name).map(({ atMs }) => atMs))),
      )
    }
    await it.sim.runFor(3000)
    // A node checks two others, answers its two monitors, and searches for other hosts twice a second.
    t.true(peak() <= 6, "at rest")
    for (let i = 0; i < 30; i++) {
      t.deepEqual(await it.resolve(address), [it.leader])
      await it.sim.runFor(150)
    }
    t.deepEqual(it.logged("takeOver"), [])
    it.sent.length = 0
    it.sim.network.kill(it.leader)
    await it.sim.runFor(2000)
    t.true(peak() <= 10, "during a failure")
  })

  test(`${family}: the packet limit paces announcements and leaves room for replies`, async (t) => {
    const addresses = many(40)
    const it = switchedNetwork(1, { hosts: 1, addresses, layer2: { maxPacketsPerSecond: 12 } })
    it.start("alpha")
    await it.sim.runFor(1000)
    for (let i = 0; i < 70; i++) {
      t.deepEqual(await it.resolve(address), ["alpha"])
      await it.sim.runFor(300)
    }
    t.is(it.cache.size, addresses.length, "no announcement is repeated before all addresses have had one")
    for (let i = 0; i < 100; i++) await it.resolve(address)
    t.is(peakPerSecond(it.sent.filter(({ host }) => host === "alpha").map(({ atMs }) => atMs)), 12)
  })

  test(`${family}: after an outage with carrier, clients return to the leader when its hold-down ends`, async (t) => {
    const it = await start()
    for (const outageMs of [400, 1500]) {
      it.sim.network.partition(it.leader)
      await it.sim.runFor(outageMs)
      t.not(it.cache.get(address), it.leader)
      it.sim.network.heal()
      await it.sim.runFor(4000)
      t.true(await it.hasMoved(), `${outageMs} ms`)
      await it.sim.runFor(13_000)
      t.deepEqual([it.cache.get(address), await it.resolve(address)], [it.leader, [it.leader]])
    }
  })

  test(`${family}: with 3 speakers among 100 Nodes, each address moves once and at once`, async (t) => {
    const addresses = many(41)
    const it = await start({ addresses })
    for (let i = 0; i < 97; i++) it.api.putNode(node(`worker-${i}`))
    await it.restart(it.hosts)
    const led = addresses.filter((each) => it.cache.get(each) === it.leader)
    it.sim.network.kill(it.leader)
    await it.sim.runFor(1000)
    t.false([...it.cache.values()].includes(it.leader))
    t.deepEqual(
      it
        .logged("takeOver")
        .map(({ fields }) => String(fields["ip"]))
        .sort(),
      led.sort(),
    )
  })

  for (const [fault, second, hosts] of [
    ["link", "card", 3],
    ["link", "card", 2],
    ["link", "vlan", 3],
    ["trunk", "vlan", 3],
  ] as const)
    test(`${family}: the leader loses its ${second} (${fault}, ${hosts} nodes), and restarts do not undo the failover`, async (t) => {
      const it = await start({ second, hosts })
      if (fault === "link") it.sim.network.setLink(it.leader, "eth1", false)
      else it.blocked.set(it.leader, "all")
      await it.sim.runFor(1000)
      t.true(await it.hasMoved())
      if (second === "vlan") t.true(it.api.events.some(({ reason }) => reason === "takenOver"))
      await it.restart(it.others)
      t.true(await it.hasMoved(), "after the restarts")
      it.sim.network.setLink(it.leader, "eth1", true)
      it.blocked.clear()
      await it.sim.runFor(12_000)
      t.deepEqual([it.cache.get(address), await it.resolve(address)], [it.leader, [it.leader]])
    })

  test(`${family}: a router on an advertised interface recovers from a missed move, although another interface has the subnet`, async (t) => {
    const it = await start({ second: "vlan", interfaces: ["eth1"], extra: inSubnet })
    it.blocked.set("router", "all")
    it.sim.network.kill(it.leader)
    await it.sim.runFor(30_000)
    it.blocked.clear()
    t.is(it.cache.get(address), it.leader)
    await it.sim.runFor(30_000)
    t.true(await it.hasMoved())
  })

  test(`${family}: an advertised interface sends no reminders if another advertised one has the subnet`, async (t) => {
    const it = await start({ second: "vlan", interfaces: ["eth0", "eth1"], extra: inSubnet })
    await it.sim.runFor(6000)
    const countAnnouncements = () => it.sent.splice(0).filter(({ type }) => type === "announcement").length
    t.not(countAnnouncements(), 0)
    await it.sim.runFor(30_000)
    t.is(countAnnouncements(), 0)
  })

  test(`${family}: a delay of 150 ± 50 ms with 2 % loss moves nothing, and failover still works`, async (t) => {
    const it = await start({ detectionMs: 1500 })
    it.sim.network.shape({ delayMs: [100, 200], loss: 0.02 })
    await it.sim.runFor(30_000)
    t.deepEqual(it.logged("takeOver"), [])
    it.sim.network.kill(it.leader)
    await it.sim.runFor(4500)
    t.not(it.cache.get(address), it.leader)
  })

  for (const second of [undefined, "vlan"] as const)
    test(`${family}: a speaker that answers without heartbeats and then dies has a stand-in at once (${second ?? "one segment"})`, async (t) => {
      const it = await start(omitUndefined({ second }))
      it.blocked.set(it.leader, "heartbeats")
      await it.sim.runFor(3000)
      it.sim.network.killProcess(it.leader)
      t.deepEqual([await it.resolve(address), it.moves], [[it.leader], []])
    })

  test(`${family}: if the leader's port drops heartbeats, gossip alone decides`, async (t) => {
    const it = await start({ restartMs: 2000 })
    it.blocked.set(it.leader, "heartbeats")
    await it.sim.runFor(3000)
    t.deepEqual([it.cache.get(address), await it.resolve(address)], [it.leader, [it.leader]])
    t.false(it.sent.some(({ type, host, atMs }) => type === "announcement" && host !== it.leader && atMs > 6000))
    const { responsive, unresponsive } = (await it.status(it.leader))?.liveness?.report?.heartbeats?.["eth0"] ?? {}
    t.deepEqual([responsive, unresponsive?.toSorted()], [[], it.others])
    it.sim.network.kill(it.leader)
    await it.sim.runFor(10_000)
    t.true(await it.hasMoved())
  })
}
