import test from "ava"
import { SegmentLiveness } from "../../../../cluster/liveness/segment.ts"
import type { SegmentConfig, SegmentMember } from "../../../../cluster/liveness/state.ts"
import { ip } from "../../../support/arp/frames.ts"
import { RecordingHost } from "../../../support/liveness/recording-host.ts"

const address = ip("192.0.2.200")
const mac = "02:00:00:00:00:ee"
const member: SegmentMember = {
  name: "other",
  address: ip("10.0.0.2"),
  port: 7946,
  macs: [mac],
  state: "dead",
}

function start(change: Partial<SegmentConfig>, ahead: readonly string[] = []) {
  const host = new RecordingHost()
  const segment = new SegmentLiveness(host, { session: 1, clockOffsetMs: 0 })
  const addresses = [{ ip: address, role: "own", ahead } as const]
  const config: SegmentConfig = {
    self: "self",
    mac: "02:00:00:00:00:01",
    members: [],
    addresses,
    liveness: true,
    conflictPolicy: "cease",
    detectionMs: 1500,
    restartMs: 60_000,
    ...change,
  }
  const update = (next: Partial<SegmentConfig>) => segment.update({ ...config, ...next })
  update({})
  const claim = (thenMs: number, gratuitous = true) => {
    segment.onClaim({ ip: address, mac, gratuitous })
    host.run(segment, thenMs)
  }
  return { host, segment, claim, update, isAnswering: () => segment.answering.yielded.size === 0 }
}

test("cease gives an address up at the second conflict, until the other host has been silent for a minute", (t) => {
  const { host, segment, claim, isAnswering } = start({})
  claim(1000)
  t.true(isAnswering())
  claim(50_000)
  claim(50_000)
  t.false(isAnswering())
  host.run(segment, 11_000)
  t.true(isAnswering())
  t.like(host.events, [{ answer: "defended" }, { answer: "ceased" }])
})

for (const state of ["alive", "left"] as const)
  test(`a MetalLB speaker (${state}) is identified by its node address and causes no conflict`, (t) => {
    const { host, segment, claim } = start({ members: [{ ...member, macs: [], state }], liveness: false })
    claim(160)
    t.deepEqual(host.resolved, [member.address])
    segment.onClaim({ ip: member.address, mac, gratuitous: false })
    host.run(segment, 1000)
    t.deepEqual([host.events, host.announced], [[], []])
  })

test("a MAC that belongs to no member is a conflict", (t) => {
  const { host, claim } = start({ members: [{ ...member, macs: [] }] })
  claim(400)
  t.like(host.events, [{ kind: "conflict", mac }])
})

test("a reply does not keep a dead member alive, and an announcement only if it answers requests", (t) => {
  const { claim, isAnswering } = start({ members: [member] }, [member.name])
  claim(1000, false)
  t.true(isAnswering())
  claim(100)
  for (let i = 0; i < 20; i++) claim(1000, false)
  t.false(isAnswering())
  claim(5000, false)
  t.true(isAnswering())
})

test("a lower-ranked member that keeps announcing is contradicted once", (t) => {
  const { host, claim } = start({ members: [member] })
  for (let i = 0; i < 30; i++) claim(1100)
  t.is(host.announced.length, 1)
})

for (const state of ["left", "dead"] as const)
  test(`a higher-ranked member (${state}) that announces is not contradicted, and gets the address once it replies`, (t) => {
    const { host, claim, isAnswering } = start({ members: [{ ...member, state }] }, [member.name])
    claim(300)
    t.deepEqual([host.announced, isAnswering()], [[], true])
    claim(0, false)
    t.deepEqual([host.announced, isAnswering()], [[], false])
  })

test("a member that returns with a new MAC causes no conflict", (t) => {
  const { host, segment, claim } = start({ members: [{ ...member, macs: ["02:00:00:00:00:aa"] }] }, [member.name])
  claim(160)
  segment.onClaim({ ip: member.address, mac, gratuitous: false })
  host.run(segment, 300)
  t.like(host.events, [{ kind: "yielded", to: member.name }])
  t.deepEqual([host.events.length, host.announced], [1, []])
})

test("a conflict causes lookups only of members whose MAC is unknown, and not again at the next one", (t) => {
  const known = {
    ...member,
    name: "known",
    address: ip("10.0.0.3"),
    macs: ["02:00:00:00:00:03"],
    state: "alive",
  } as const
  const { host, segment, claim } = start({ members: [known, { ...member, macs: [], state: "alive" }] })
  claim(160)
  segment.onClaim({ ip: member.address, mac: "02:00:00:00:00:02", gratuitous: false })
  for (const thenMs of [1000, 120_000, 1000]) claim(thenMs)
  t.deepEqual(host.resolved, [member.address])
})

test("a speaker is not taken for a foreign host because its lookup had to wait for the rate limit", (t) => {
  const { host, claim } = start({ members: [{ ...member, macs: [] }] })
  Object.assign(host, { resolve: () => "limited" })
  claim(2000)
  t.deepEqual(host.events, [])
})

test("a reply with the MAC of a member that was looked up meanwhile causes no defense and no yield", (t) => {
  const { host, segment, claim } = start({ members: [{ ...member, macs: [] }] }, [member.name])
  claim(160, false)
  segment.onClaim({ ip: member.address, mac, gratuitous: false })
  host.run(segment, 1000)
  t.deepEqual([host.events, host.announced], [[], []])
})

test("a host that keeps claiming an address does not put off its defense", (t) => {
  const { host, claim } = start({ conflictPolicy: "defend" })
  for (let i = 0; i < 10; i++) claim(50)
  t.deepEqual(host.announced, [address])
})

test("a defense against a speaker does not make cease give the address up at the first conflict", (t) => {
  const { host, segment, claim, isAnswering } = start({ members: [{ ...member, state: "alive" }] })
  const conflict = () => {
    segment.onClaim({ ip: address, mac: "02:00:00:00:00:ff", gratuitous: true })
    host.run(segment, 1000)
    return isAnswering()
  }
  claim(1000)
  t.deepEqual([conflict(), conflict()], [true, false])
})

test("a host that only replies for the address is a conflict too", (t) => {
  const { host, claim } = start({})
  claim(200, false)
  t.deepEqual(host.announced, [address])
})

test("an address that is used again after cease is defended again", (t) => {
  const { host, claim } = start({})
  for (const thenMs of [1000, 61_000, 1000]) claim(thenMs)
  t.deepEqual(host.announced, [address, address])
})

test("a conflict over another address does not make a node use a ceased one again", (t) => {
  const other = ip("192.0.2.201")
  const addresses = [address, other].map((each) => ({ ip: each, role: "own", ahead: [] }) as const)
  const { host, segment, claim, isAnswering } = start({ addresses })
  for (const thenMs of [1000, 1000]) claim(thenMs)
  segment.onClaim({ ip: other, mac, gratuitous: true })
  host.run(segment, 1000)
  t.false(isAnswering())
})

test("a member that has yielded to a defense is contradicted again, and one that has not keeps the clients while it replies", (t) => {
  const { host, claim } = start({ members: [member] })
  for (const thenMs of [11_000, 1100]) claim(thenMs)
  t.is(host.announced.length, 2)
  for (let i = 0; i < 60; i++) claim(10_000, i % 20 === 0)
  t.is(host.announced.length, 2)
  claim(40_000, false)
  t.is(host.announced.length, 3)
})

test("beside MetalLB, the elected node does not yield to a higher rank that announces", (t) => {
  const { host, claim, isAnswering } = start({ members: [member], liveness: false }, [member.name])
  claim(300)
  claim(0, false)
  t.deepEqual([host.events, isAnswering()], [[], true])
})

test("a speaker that has joined since the last conflict does not make cease give the address up", (t) => {
  const { claim, update, isAnswering } = start({})
  claim(1000)
  update({ members: [{ ...member, state: "alive" }] })
  claim(1000)
  t.true(isAnswering())
})

test("a MAC that was looked up counts as a speaker's for as long as that is a member, and no longer", (t) => {
  const members = [{ ...member, macs: [], state: "alive" } as const]
  const { host, segment, claim, update } = start({ members, liveness: false })
  claim(160)
  segment.onClaim({ ip: member.address, mac, gratuitous: false })
  update({ members: [...members] })
  claim(1000)
  t.deepEqual([host.resolved, host.events], [[member.address], []])
  update({ members: [] })
  claim(1000)
  t.like(host.events, [{ kind: "conflict" }])
})

test("neither a claim for a standby's address nor one of a known speaker causes lookups", (t) => {
  const members = [{ ...member, name: "unknown", macs: [], state: "alive" } as const]
  const standby = start({ members, addresses: [{ ip: address, role: "standby", ahead: ["unknown"] }] })
  const leader = start({ members: [...members, member] })
  for (const { host, claim } of [standby, leader]) {
    claim(1000)
    t.deepEqual(host.resolved, [])
  }
})

test("a lasting conflict causes one lookup a minute of a dead member, which may be back with a new MAC", (t) => {
  const { host, segment, claim } = start({ members: [{ ...member, macs: [] }], conflictPolicy: "defend" })
  claim(160)
  segment.onClaim({ ip: member.address, mac: "02:00:00:00:00:02", gratuitous: false })
  for (let i = 0; i < 100; i++) claim(1000)
  t.is(host.resolved.length, 2)
})

test("a speaker that announces two addresses is no foreign host for the second while its lookup is under way", (t) => {
  const other = ip("192.0.2.201")
  const addresses = [address, other].map((each) => ({ ip: each, role: "own", ahead: [] }) as const)
  const { host, segment, claim } = start({ members: [{ ...member, macs: [] }], addresses, liveness: false })
  segment.onClaim({ ip: other, mac, gratuitous: true })
  claim(160)
  t.deepEqual(host.events, [])
})

test("a node that starts among live speakers sends no burst while it listens", (t) => {
  const { host, segment } = start({ members: [{ ...member, state: "alive" }] })
  host.run(segment, 500)
  t.deepEqual(host.announced, [])
})
