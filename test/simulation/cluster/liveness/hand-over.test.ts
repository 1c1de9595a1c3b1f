// Make before break: the old leader answers until the new one has started.
import test from "ava"
import { SegmentLiveness } from "../../../../cluster/liveness/segment.ts"
import type { AnswerOverrides, SegmentConfig, RankedAddress } from "../../../../cluster/liveness/state.ts"
import { RecordingHost } from "../../../support/liveness/recording-host.ts"
import { ip } from "../../../support/arp/frames.ts"

const vip = ip("192.0.2.200")
const mac = { us: "02:00:00:00:00:02", next: "02:00:00:00:00:01", stranger: "02:00:00:00:00:ee" }
const own: RankedAddress = { ip: vip, role: "own", ahead: [] }
const handingOver: RankedAddress = { ip: vip, role: "handing-over", ahead: [] }
const standby: RankedAddress = { ip: vip, role: "standby", ahead: ["next"] }

function scene(liveness = true) {
  const host = new RecordingHost()
  const segment = new SegmentLiveness(host, { session: 1, clockOffsetMs: 0 })
  const desired = (...addresses: readonly RankedAddress[]): SegmentConfig => ({
    self: "us",
    mac: mac.us,
    members: [{ name: "next", address: ip("10.0.0.1"), port: 7946, macs: [mac.next], state: "alive" }],
    addresses,
    liveness,
    conflictPolicy: "defend",
  })
  return {
    tell: (...addresses: readonly RankedAddress[]) => segment.update(desired(...addresses)),
    adopt: (adopt: AnswerOverrides, ...addresses: readonly RankedAddress[]) =>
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
    test(`${name} answers until the next leader is heard${liveness ? "" : ", with MetalLB's speakers in the ring"}`, (t) => {
      const it = scene(liveness)
      it.tell(own)
      it.tell(after)
      t.true(it.handsOver())
      it.pass(300)
      // An unrelated update repeats the address.
      it.tell(after)
      t.true(it.handsOver())
      it.claim(mac.next)
      it.pass(49)
      t.true(it.handsOver(), "a question may be under way")
      it.pass(2)
      t.false(it.handsOver() || it.takes())
      t.deepEqual(it.handedOver(), [{ kind: "handed-over", ip: vip, to: "next", mac: mac.next, afterMs: 300 }])
      t.false(it.announced())
      it.tell(after)
      t.false(it.handsOver() || it.takes())
    })

test("a hand-over times out after two seconds, despite further updates", (t) => {
  const it = scene()
  it.tell(own)
  it.tell(handingOver)
  it.pass(1500)
  it.tell(handingOver)
  it.pass(499)
  t.true(it.handsOver())
  it.pass(2)
  t.false(it.handsOver())
  t.deepEqual(it.handedOver(), [{ kind: "handed-over", ip: vip, afterMs: 2000 }])
})

test("a better node came back and is slow to begin: a candidate answers for it, up to ten seconds", (t) => {
  const it = scene()
  it.tell(own)
  it.tell(standby)
  it.pass(9999)
  t.true(it.handsOver())
  it.pass(2)
  t.false(it.handsOver() || it.takes())
})

test("an announcement from an unknown MAC ends a hand-over", (t) => {
  const it = scene()
  it.tell(own)
  it.tell(handingOver)
  it.claim(mac.stranger)
  it.pass(51)
  t.false(it.handsOver())
  t.deepEqual(it.handedOver(), [{ kind: "handed-over", ip: vip, mac: mac.stranger, afterMs: 0 }])
})

test("our own announcement, which the segment sends back, is not the next leader's", (t) => {
  const it = scene()
  it.tell(own)
  it.tell(handingOver)
  it.claim(mac.us)
  it.pass(100)
  t.true(it.handsOver())
})

test("an address that was not answered is not handed over", (t) => {
  const it = scene()
  it.tell(handingOver)
  t.false(it.handsOver() || it.takes())
  const other = scene()
  other.tell(standby)
  other.tell(handingOver)
  t.false(other.handsOver() || other.takes())
})

test("an address that was taken over is handed over too", (t) => {
  const it = scene()
  it.adopt({ taken: new Set([vip]), yielded: new Set() }, standby)
  t.true(it.handsOver(), "it answers until the detector has a verdict")
  it.tell(handingOver)
  t.true(it.handsOver())
})

test("an announcement just before the election result ends the hand-over", (t) => {
  const it = scene()
  it.tell(own)
  it.claim(mac.next)
  it.pass(100)
  it.tell(handingOver)
  t.true(it.handsOver())
  it.pass(101)
  t.false(it.handsOver() || it.announced())
  t.deepEqual(it.handedOver(), [{ kind: "handed-over", ip: vip, to: "next", mac: mac.next, afterMs: 50 }])
  // A claim that nothing explains is contradicted.
  const other = scene()
  other.tell(own)
  other.claim(mac.next)
  other.pass(149)
  t.false(other.announced())
  other.pass(2)
  t.true(other.announced())
})

test("a removed address is not handed over", (t) => {
  const it = scene()
  it.tell(own)
  it.tell()
  t.false(it.handsOver())
})

test("an address that returns during its hand-over is answered without a gap", (t) => {
  const it = scene()
  it.tell(own)
  it.tell(handingOver)
  it.tell(own)
  t.false(it.handsOver() || it.yields())
  it.pass(5000)
  t.false(it.yields())
  t.deepEqual(it.handedOver(), [])
})

test("a restarted watch continues a hand-over", (t) => {
  const it = scene()
  it.adopt({ taken: new Set(), yielded: new Set(), handingOver: new Set([vip]) }, handingOver)
  t.true(it.handsOver())
  it.pass(2001)
  t.false(it.handsOver())
})
