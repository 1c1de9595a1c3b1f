import test from "ava"
import { SegmentLiveness } from "../../../../cluster/liveness/segment.ts"
import type { Ip } from "../../../../protocols/ip.ts"
import { ip } from "../../../support/arp/frames.ts"
import { RecordingHost } from "../../../support/liveness/recording-host.ts"
import { address, between, start } from "../../../support/liveness/scene.ts"

const hourMs = 3_600_000
const settings = {
  self: "self",
  mac: "02:00:00:00:00:01",
  conflictPolicy: "defend",
  detectionMs: 1500,
  restartMs: 0,
} as const

/** Returns the only speaker of a busy segment. Its host records no first burst, so each announcement is a reminder. */
function startAlone(liveness = true) {
  const host = new RecordingHost()
  host.receivedMs = host.nowMs
  const segment = new SegmentLiveness(host, { session: 1, clockOffsetMs: 0 })
  const update = (added: readonly Ip[], removed: readonly Ip[] = []) => {
    const addresses = added.map((each) => ({ ip: each, role: "own", ahead: [] }) as const)
    segment.update({ ...settings, liveness, members: [], addresses }, removed)
  }
  return { host, segment, update }
}

/** Runs the segment, and counts how often its timer fires. */
function countWakeUps({ host, segment }: ReturnType<typeof startAlone>, forMs: number): number {
  let count = 0
  for (const endMs = host.nowMs() + forMs; segment.dueMs <= endMs; count++)
    host.run(segment, Math.max(0, Math.ceil(segment.dueMs - host.nowMs())))
  return count
}

test("reminders come at doubling intervals, and the last one after four hours", (t) => {
  const { host, segment, update } = startAlone()
  const [startMs, seconds] = [host.nowMs(), [] as number[]]
  host.announce = () => void seconds.push((host.nowMs() - startMs) / 1000)
  update([address])
  host.run(segment, 24 * hourMs)
  t.deepEqual(seconds, [8, 16, 32, 64, 128, 256, 512, 1024, 2048, 4096, 8192, 14_400])
})

test("a speaker wakes once for each reminder, and rarely on a link where no host replies", (t) => {
  const [idle, busy, silent] = [startAlone(), startAlone(), startAlone()]
  silent.host.receivedMs = () => -Infinity
  idle.update([])
  for (const { update } of [busy, silent]) update([address])
  const hellos = countWakeUps(idle, 24 * hourMs)
  between(t, hellos, 24 * 60, 24 * 60 + 10)
  t.is(countWakeUps(busy, 24 * hourMs) - hellos, 12)
  between(t, countWakeUps(silent, 24 * hourMs) - hellos, 1, 100)
  t.deepEqual(silent.host.announced, [])
})

test("on a quiet link, one packet is enough for an overdue reminder", (t) => {
  for (const quietMs of [100_000, 200_000, 300_000]) {
    const { host, segment, update } = startAlone()
    host.receivedMs = () => -Infinity
    update([address])
    host.run(segment, quietMs)
    const packetMs = host.nowMs()
    host.receivedMs = () => packetMs
    host.run(segment, quietMs / 8)
    t.deepEqual(host.announced, [address])
    host.run(segment, hourMs)
    t.deepEqual(host.announced, [address], "the next reminder needs another packet")
  }
})

test("the reminders start anew when the interface gets another MAC", (t) => {
  const { host, segment, update } = startAlone()
  update([address])
  host.run(segment, 5 * hourMs)
  const before = host.announced.length
  segment.update({ ...settings, mac: "02:00:00:00:00:99", liveness: true, members: [], addresses: [] }, [])
  host.run(segment, 40_000)
  t.is(host.announced.length - before, 3)
})

test("one address a second gets a reminder, and one that has just moved goes first", (t) => {
  const { host, segment, update } = startAlone()
  update(Array.from({ length: 500 }, (_, i) => ip(`10.1.${i >> 8}.${i & 255}`)))
  host.run(segment, 100_000)
  update([address])
  host.run(segment, 32_000)
  t.is(host.announced.filter((each) => each === address).length, 3)
  t.is(host.announced.length, 132 - 7)
  host.run(segment, 400_000)
  t.is(new Set(host.announced).size, 501)
})

test("there is no reminder without heartbeats, on another network, or for an address that is gone", (t) => {
  const [mixed, elsewhere, gone] = [startAlone(false), startAlone(), startAlone()]
  elsewhere.host.isOnLink = () => false
  for (const { update } of [mixed, elsewhere, gone]) update([address])
  gone.update([], [address])
  for (const { host, segment } of [mixed, elsewhere, gone]) {
    host.run(segment, hourMs)
    t.deepEqual(host.announced, [])
  }
})

test("the reminders end when an interface with the address's subnet advertises it too", (t) => {
  const { host, segment } = startAlone()
  Object.assign(host, { isOnLink: (_: Ip, name?: string) => name === "eth0" })
  for (const interfaces of [["eth1"], ["eth0", "eth1"]]) {
    const addresses = [{ ip: address, role: "own", ahead: [], interfaces }] as const
    segment.update({ ...settings, liveness: true, members: [], addresses }, [])
    host.run(segment, 20_000)
    t.deepEqual(host.announced, [address, address])
  }
})

test("an address that another host claims is defended once, and gets no reminder", (t) => {
  const { host, segment, update } = startAlone()
  update([address])
  segment.onClaim({ ip: address, mac: "02:00:00:00:00:ee", gratuitous: true })
  host.run(segment, hourMs)
  t.deepEqual(host.announced, [address])
})

test("a host that replies, and then announces the address, ends the reminders too", (t) => {
  const { host, segment, update } = startAlone()
  update([address])
  for (const gratuitous of [false, true]) segment.onClaim({ ip: address, mac: "02:00:00:00:00:ee", gratuitous })
  host.run(segment, hourMs)
  t.deepEqual(host.announced, [address])
})

test("the reply of an ARP proxy does not end the reminders", (t) => {
  const { host, segment, update } = startAlone()
  update([address])
  segment.onClaim({ ip: address, mac: "02:00:00:00:00:ee", gratuitous: false })
  host.run(segment, 1000)
  const before = host.announced.length
  host.run(segment, 40_000)
  t.is(host.announced.length - before, 3)
})

for (const nodes of [2, 3])
  test(`of ${nodes} nodes, one that receives nothing leaves the clients with its successor`, (t) => {
    t.like(start({ nodes }).begin("cannot-receive", 0).run(70_000), { clientsOn: 1, moveCount: 1 })
  })

test("a machine that was suspended does not take the clients back with an overdue reminder", (t) => {
  const scene = start().begin("gap-with-carrier", 0).begin("pause", 0).run(20_000)
  t.like(scene.end("gap-with-carrier", 0).end("pause", 0).run(1500), { clientsOn: 1, moveCount: 1 })
})

test("a node that announced while its port forwarded nothing gets the clients of a dead node", (t) => {
  const scene = start({ nodes: 2 }).begin("link-down", 0).run(15_000).gossip("dead", 1)
  scene.begin("power-off", 1).end("link-down", 0).suffer(30_000, "gap-with-carrier", 0)
  t.is(scene.clientsOn, 1)
  t.is(scene.run(8000).clientsOn, 0)
})
