// Make before break, rule by rule: what another node leads is answered for until that one is heard.
import test from "ava"
import { Segment } from "../../../../cluster/liveness/segment.ts"
import type { Answering, Desired, Watched } from "../../../../cluster/liveness/state.ts"
import { RecordingHost } from "../../../support/liveness/recording-host.ts"
import { ip } from "../../../support/arp/frames.ts"

const vip = ip("192.0.2.200")
const mac = { us: "02:00:00:00:00:02", next: "02:00:00:00:00:01", stranger: "02:00:00:00:00:ee" }
const own: Watched = { ip: vip, role: "own", ahead: [] }
const handingOver: Watched = { ip: vip, role: "handing-over", ahead: [] }
const standby: Watched = { ip: vip, role: "standby", ahead: ["next"] }

function scene(liveness = true) {
  const host = new RecordingHost()
  const segment = new Segment(host, { session: 1, clockOffsetMs: 0 })
  const desired = (...addresses: readonly Watched[]): Desired => ({
    self: "us",
    mac: mac.us,
    members: [{ name: "next", address: ip("10.0.0.1"), port: 7946, macs: [mac.next], state: "alive" }],
    addresses,
    liveness,
    strangers: "defend",
  })
  return {
    tell: (...addresses: readonly Watched[]) => segment.update(desired(...addresses)),
    adopt: (adopt: Answering, ...addresses: readonly Watched[]) =>
      segment.update(desired(...addresses), undefined, adopt),
    claim: (by: string) => segment.onClaim({ ip: vip, mac: by, gratuitous: true }),
    pass: (ms: number) => host.run(segment, ms),
    handsOver: () => segment.answering.handingOver?.has(vip) === true,
    takes: () => segment.answering.taken.has(vip),
    yields: () => segment.answering.yielded.has(vip),
    announced: () => host.announced.length > 0,
    handedOver: () => host.events.filter(({ what }) => what === "handed-over"),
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
      // Told again, for the sake of something else.
      it.tell(after)
      t.true(it.handsOver())
      it.claim(mac.next)
      it.pass(49)
      t.true(it.handsOver(), "a question may be under way")
      it.pass(2)
      t.false(it.handsOver() || it.takes())
      t.deepEqual(it.handedOver(), [{ what: "handed-over", ip: vip, to: "next", mac: mac.next, afterMs: 300 }])
      t.false(it.announced())
      it.tell(after)
      t.false(it.handsOver() || it.takes())
    })

test("nobody is heard: two seconds, whatever else is told meanwhile", (t) => {
  const it = scene()
  it.tell(own)
  it.tell(handingOver)
  it.pass(1500)
  it.tell(handingOver)
  it.pass(499)
  t.true(it.handsOver())
  it.pass(2)
  t.false(it.handsOver())
  t.deepEqual(it.handedOver(), [{ what: "handed-over", ip: vip, afterMs: 2000 }])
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

test("who takes it need not be known", (t) => {
  const it = scene()
  it.tell(own)
  it.tell(handingOver)
  it.claim(mac.stranger)
  it.pass(51)
  t.false(it.handsOver())
  t.deepEqual(it.handedOver(), [{ what: "handed-over", ip: vip, mac: mac.stranger, afterMs: 0 }])
})

test("our own announcement, which the segment sends back, is not the next leader's", (t) => {
  const it = scene()
  it.tell(own)
  it.tell(handingOver)
  it.claim(mac.us)
  it.pass(100)
  t.true(it.handsOver())
})

test("what was not answered for is not begun", (t) => {
  const it = scene()
  it.tell(handingOver)
  t.false(it.handsOver() || it.takes())
  const other = scene()
  other.tell(standby)
  other.tell(handingOver)
  t.false(other.handsOver() || other.takes())
})

test("what was taken over is handed over too", (t) => {
  const it = scene()
  it.adopt({ taken: new Set([vip]), yielded: new Set() }, standby)
  t.true(it.handsOver(), "it answers until the detector has a verdict")
  it.tell(handingOver)
  t.true(it.handsOver())
})

test("the next leader was heard before we knew: it is not contradicted, and what it said counts", (t) => {
  const it = scene()
  it.tell(own)
  it.claim(mac.next)
  it.pass(100)
  it.tell(handingOver)
  t.true(it.handsOver())
  it.pass(101)
  t.false(it.handsOver() || it.announced())
  t.deepEqual(it.handedOver(), [{ what: "handed-over", ip: vip, to: "next", mac: mac.next, afterMs: 50 }])
  // A claim that nothing explains is contradicted.
  const other = scene()
  other.tell(own)
  other.claim(mac.next)
  other.pass(149)
  t.false(other.announced())
  other.pass(2)
  t.true(other.announced())
})

test("nobody is left to hand over to: it ends at once", (t) => {
  const it = scene()
  it.tell(own)
  it.tell()
  t.false(it.handsOver())
})

test("it is ours again before anybody was heard: it never stopped", (t) => {
  const it = scene()
  it.tell(own)
  it.tell(handingOver)
  it.tell(own)
  t.false(it.handsOver() || it.yields())
  it.pass(5000)
  t.false(it.yields())
  t.deepEqual(it.handedOver(), [])
})

test("a watch that begins anew goes on where the one before it was", (t) => {
  const it = scene()
  it.adopt({ taken: new Set(), yielded: new Set(), handingOver: new Set([vip]) }, handingOver)
  t.true(it.handsOver())
  it.pass(2001)
  t.false(it.handsOver())
})
