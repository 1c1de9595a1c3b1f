import test from "ava"
import * as fc from "fast-check"
import { buildGratuitousArpFrames } from "../../../../protocols/arp/gratuitous.ts"
import { buildArpFrame, decodeArp, arpOperations } from "../../../../protocols/arp/packet.ts"
import { type ArpVerdict, respondToArp } from "../../../../protocols/arp/respond.ts"
import type { ResponderTable } from "../../../../protocols/ethernet/answers.ts"
import { decodeFrame } from "../../../../protocols/ethernet/frame.ts"
import { broadcastMac } from "../../../../protocols/ethernet/mac.ts"
import { bytes, captured, ip, mac } from "../../../support/arp/frames.ts"

const clientMac = mac("02:00:00:00:00:0a")
const ours = mac("02:00:00:00:00:0c")
const answers: ResponderTable = new Map([
  [ip("10.9.0.2"), "on-this-interface"],
  [ip("10.9.0.3"), "on-other-interface"],
])

const request = (targetIp: string, change: { to?: Uint8Array; operation?: number; senderIp?: string } = {}) =>
  buildArpFrame(change.to ?? broadcastMac, clientMac, {
    operation: change.operation ?? arpOperations.request,
    senderMac: clientMac,
    senderIp: ip(change.senderIp ?? "10.9.0.1"),
    targetMac: new Uint8Array(6),
    targetIp: ip(targetIp),
  })

function replyIn(verdict: ArpVerdict) {
  if (verdict.decision !== "reply") throw new Error(`dropped: ${verdict.reason}`)
  const frame = decodeFrame(verdict.frame)
  if (!frame.ok) throw new Error("no frame")
  const packet = decodeArp(frame.value.payload)
  if (!packet.ok) throw new Error("no packet")
  return { destination: frame.value.destination, source: frame.value.source, ...packet.value }
}

test("a captured request for an announced address is answered with the interface's MAC", (t) => {
  t.deepEqual(replyIn(respondToArp(bytes(captured.request), ours, answers)), {
    destination: clientMac,
    source: ours,
    operation: arpOperations.reply,
    senderMac: ours,
    senderIp: ip("10.9.0.2"),
    targetMac: clientMac,
    targetIp: ip("10.9.0.1"),
  })
})

test("the reply goes to the ARP sender address, not to the frame's source", (t) => {
  const relayed = request("10.9.0.2")
  relayed.set(mac("02:00:00:00:00:99"), 6)
  t.deepEqual(replyIn(respondToArp(relayed, ours, answers)).destination, clientMac)
})

test("a unicast request is answered", (t) => {
  t.deepEqual(replyIn(respondToArp(request("10.9.0.2", { to: ours }), ours, answers)).senderMac, ours)
})

test("an ARP Probe from 0.0.0.0 is answered (RFC 5227)", (t) => {
  t.is(replyIn(respondToArp(request("10.9.0.2", { senderIp: "0.0.0.0" }), ours, answers)).targetIp, ip("0.0.0.0"))
})

test("a reply shares no memory with the request", (t) => {
  const frame = request("10.9.0.2")
  const verdict = respondToArp(frame, ours, answers)
  frame.fill(0)
  t.deepEqual(replyIn(verdict).targetMac, clientMac)
})

function ownFrame(at: number): Uint8Array {
  const frame = request("10.9.0.2")
  frame.set(ours, at)
  return frame
}
function lying(byte: number): Uint8Array {
  const frame = request("10.9.0.2")
  frame.fill(byte, 22, 28)
  return frame
}
const another = mac("02:00:00:00:00:dd")
const drops: readonly [name: string, frame: Uint8Array, verdict: ArpVerdict][] = [
  [
    "a reply",
    request("10.9.0.2", { operation: arpOperations.reply }),
    { decision: "drop", reason: "arp-reply", operation: 2 },
  ],
  ["a reverse request", request("10.9.0.2", { operation: 3 }), { decision: "drop", reason: "arp-reply", operation: 3 }],
  [
    "another host's frame",
    request("10.9.0.2", { to: another }),
    { decision: "drop", reason: "ethernet-destination", destination: another },
  ],
  ["a frame of our own, come back", ownFrame(6), { decision: "drop", reason: "own-frame" }],
  ["another's frame in our name", ownFrame(22), { decision: "drop", reason: "own-frame" }],
  [
    "a broadcast sender",
    lying(0xff),
    { decision: "drop", reason: "group-sender", senderMac: new Uint8Array(6).fill(0xff) },
  ],
  ["an all-zero sender", lying(0), { decision: "drop", reason: "group-sender", senderMac: new Uint8Array(6) }],
  [
    "an address that is not announced",
    request("10.9.0.9"),
    { decision: "drop", reason: "ip-not-announced", target: ip("10.9.0.9") },
  ],
  [
    "an address announced elsewhere",
    request("10.9.0.3"),
    { decision: "drop", reason: "announced-on-other-interface", target: ip("10.9.0.3") },
  ],
  [
    "a short packet",
    request("10.9.0.2").subarray(0, 40),
    { decision: "drop", reason: "malformed", error: { kind: "truncated", need: 28, actual: 26 } },
  ],
  [
    "a short frame",
    request("10.9.0.2").subarray(0, 13),
    { decision: "drop", reason: "malformed", error: { kind: "truncated", need: 14, actual: 13 } },
  ],
]
for (const [name, frame, verdict] of drops) {
  test(`${name} is dropped with a reason`, (t) => t.deepEqual(respondToArp(frame, ours, answers), verdict))
}

test("a frame with another EtherType is dropped", (t) => {
  const frame = request("10.9.0.2")
  frame[12] = 0x81
  frame[13] = 0x00
  t.deepEqual(respondToArp(frame, ours, answers), { decision: "drop", reason: "ether-type", actual: 0x8100 })
})

test("arbitrary bytes never throw, and only announced addresses get a reply", async (t) => {
  const start = Array.from(request("10.9.0.2").subarray(0, 22))
  const frames = fc.oneof(
    fc.uint8Array({ maxLength: 80 }),
    fc.uint8Array({ maxLength: 40 }).map((rest) => Uint8Array.from([...start, ...rest])),
  )
  await fc.assert(
    fc.property(frames, (frame) => {
      const verdict = respondToArp(frame, ours, answers)
      return verdict.decision === "drop" || verdict.target === "10.9.0.2"
    }),
  )
  t.pass()
})

test("an announcement is a gratuitous request and a gratuitous reply, both broadcast (RFC 5227 §3)", (t) => {
  const [target, replied] = buildGratuitousArpFrames(clientMac, ip("10.9.0.1"))
  t.deepEqual(target.subarray(0, 42), bytes(captured.gratuitous).subarray(0, 42))
  const expected = target.slice()
  expected[21] = arpOperations.reply
  t.deepEqual(replied, expected)
})
