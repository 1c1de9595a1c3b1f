// Make before break: the old leader answers until the new one has started.
import test from "ava"
import { SegmentLiveness } from "../../../../cluster/liveness/segment.ts"
import type { ElectionOverrides, SegmentConfig, RankedAddress } from "../../../../cluster/liveness/state.ts"
import { RecordingHost } from "../../../support/liveness/recording-host.ts"
import { ip } from "../../../support/arp/frames.ts"

const vip = ip("192.0.2.200")
const mac = { us: "02:00:00:00:00:02", next: "02:00:00:00:00:01", foreign: "02:00:00:00:00:ee" }
const own: RankedAddress = { ip: vip, role: "own", ahead: [] }
const handingOver: RankedAddress = { ip: vip, role: "handing-over", ahead: [] }
const standby: RankedAddress = { ip: vip, role: "standby", ahead: ["next"] }

function setUp(liveness = true) {
  const host = new RecordingHost()
  const segment = new SegmentLiveness(host, { session: 1, clockOffsetMs: 0 })
  const desired = (...addresses: readonly RankedAddress[]): SegmentConfig => ({
    self: "us",
    mac: mac.us,
    members: [{ name: "next", address: ip("10.0.0.1"), port: 7946, macs: [mac.next], state: "alive" }],
    addresses,
    liveness,
    conflictPolicy: "defend",
    detectionMs: 1500,
    restartMs: 60_000,
  })
  return {
    publish: (...addresses: readonly RankedAddress[]) => segment.update(desired(...addresses)),
    adopt: (adopt: ElectionOverrides, ...addresses: readonly RankedAddress[]) =>
      segment.update(desired(...addresses), undefined, adopt),
    claim: (by: string) => segment.onClaim({ ip: vip, mac: by, gratuitous: true }),
    pass: (ms: number) => host.run(segment, ms),
    handsOver: () => segment.answering.handingOver?.has(vip) === true,
    takes: () => segment.answering.taken.has(vip),
    yields: () => segment.answering.yielded.has(vip),
    announced: () => host.announced.length > 0,
    handedOver: () => host.events.filter(({ kind: what }) => what === "handed-over"),
  }
}

for (const [name, after] of [
  ["a node that is not a candidate any more", handingOver],
  ["a node that comes second now", standby],
] as const)
  for (const liveness of [true, false])
    test(`${name} answers until the next leader announces${liveness ? "" : ", with MetalLB's speakers in the ring"}`, (t) => {
      const it = setUp(liveness)
      it.publish(own)
      it.publish(after)
      t.true(it.handsOver())
      it.pass(300)
      // An unrelated update repeats the address.
      it.publish(after)
      t.true(it.handsOver())
      it.claim(mac.next)
      it.pass(49)
      t.true(it.handsOver(), "a question may be under way")
      it.pass(2)
      t.false(it.handsOver() || it.takes())
      t.deepEqual(it.handedOver(), [{ kind: "handed-over", ip: vip, to: "next", mac: mac.next, afterMs: 300 }])
      t.false(it.announced())
      it.publish(after)
      t.false(it.handsOver() || it.takes())
    })

test("a hand-over to a silent successor ends after ten seconds, despite further updates", (t) => {
  const it = setUp()
  it.publish(own)
  it.publish(handingOver)
  it.pass(9500)
  it.publish(handingOver)
  it.pass(499)
  t.true(it.handsOver())
  it.pass(2)
  t.false(it.handsOver())
  t.deepEqual(it.handedOver(), [{ kind: "handed-over", ip: vip, afterMs: 10_000 }])
})

test("a candidate answers for up to ten seconds for a better node that is slow to start", (t) => {
  const it = setUp()
  it.publish(own)
  it.publish(standby)
  it.pass(9999)
  t.true(it.handsOver())
  it.pass(2)
  t.false(it.handsOver() || it.takes())
})

test("an announcement from an unknown MAC ends a hand-over", (t) => {
  const it = setUp()
  it.publish(own)
  it.publish(handingOver)
  it.claim(mac.foreign)
  it.pass(51)
  t.false(it.handsOver())
  t.deepEqual(it.handedOver(), [{ kind: "handed-over", ip: vip, mac: mac.foreign, afterMs: 0 }])
})

test("a node's own announcement, reflected by the segment, does not end a hand-over", (t) => {
  const it = setUp()
  it.publish(own)
  it.publish(handingOver)
  it.claim(mac.us)
  it.pass(100)
  t.true(it.handsOver())
})

test("an address that was not answered is not handed over", (t) => {
  const it = setUp()
  it.publish(handingOver)
  t.false(it.handsOver() || it.takes())
  const other = setUp()
  other.publish(standby)
  other.publish(handingOver)
  t.false(other.handsOver() || other.takes())
})

test("an address that was taken over is handed over too", (t) => {
  const it = setUp()
  it.adopt({ taken: new Set([vip]), yielded: new Set() }, standby)
  t.true(it.handsOver(), "it answers until the detector has a verdict")
  it.publish(handingOver)
  t.true(it.handsOver())
})

test("an announcement just before the election result ends the hand-over", (t) => {
  const it = setUp()
  it.publish(own)
  it.claim(mac.next)
  it.pass(100)
  it.publish(handingOver)
  t.true(it.handsOver())
  it.pass(101)
  t.false(it.handsOver() || it.announced())
  t.deepEqual(it.handedOver(), [{ kind: "handed-over", ip: vip, to: "next", mac: mac.next, afterMs: 50 }])
  // An unexplained claim is contradicted.
  const other = setUp()
  other.publish(own)
  other.claim(mac.next)
  other.pass(149)
  t.false(other.announced())
  other.pass(2)
  t.true(other.announced())
})

test("a removed address is not handed over", (t) => {
  const it = setUp()
  it.publish(own)
  it.publish()
  t.false(it.handsOver())
})

test("an address that returns during its hand-over is answered without a gap", (t) => {
  const it = setUp()
  it.publish(own)
  it.publish(handingOver)
  it.publish(own)
  t.false(it.handsOver() || it.yields())
  it.pass(5000)
  t.false(it.yields())
  t.deepEqual(it.handedOver(), [])
})

test("a restarted watch continues a hand-over", (t) => {
  const it = setUp()
  it.adopt({ taken: new Set(), yielded: new Set(), handingOver: new Set([vip]) }, handingOver)
  t.true(it.handsOver())
  it.pass(10_001)
  t.false(it.handsOver())
})
