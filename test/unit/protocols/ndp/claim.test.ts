import test from "ava"
import { formatMac } from "../../../../protocols/ethernet/mac.ts"
import { ipFromBytes } from "../../../../protocols/ip.ts"
import { buildUnsolicitedFrame } from "../../../../protocols/ndp/advertisement.ts"
import { decodeNdpClaim, buildSolicitationFrame } from "../../../../protocols/ndp/claim.ts"
import { respondToNdp } from "../../../../protocols/ndp/respond.ts"
import { decodeSolicitation } from "../../../../protocols/ndp/solicitation.ts"
import { bytes, ip, mac } from "../../../support/arp/frames.ts"
import { captured } from "./frames.ts"

const a = mac("02:00:00:00:00:0a")
const b = mac("02:00:00:00:00:0b")
const vip = ip("fd00:9::abcd")
const linkLocal = ip("fe80::ff:fe00:a")

function summarize(frame: Uint8Array): string {
  const claim = decodeNdpClaim(frame)
  if (!claim.ok) return claim.error.kind
  return `${claim.value.ip} ${formatMac(claim.value.mac)} ${claim.value.gratuitous ? "gratuitous" : "solicited"}`
}

test("a kernel's advertisement and an own announcement are decoded", (t) => {
  t.is(summarize(bytes(captured.advertisement)), "fd00:9::2 02:00:00:00:00:0b solicited")
  t.is(summarize(buildUnsolicitedFrame(a, vip)), "fd00:9::abcd 02:00:00:00:00:0a gratuitous")
})

test("other message types and damaged advertisements are rejected with a reason", (t) => {
  t.is(summarize(bytes(captured.solicitation)), "type")
  const whole = bytes(captured.advertisement)
  for (let length = 0; length < whole.length; length++) t.regex(summarize(whole.subarray(0, length)), /^[a-z-]+$/)
  for (let at = 54; at < whole.length; at++) {
    const damaged = whole.slice()
    damaged[at] = (damaged[at] ?? 0) ^ 0x01
    t.regex(summarize(damaged), /^(checksum|type|code|option-length)$/, `byte ${at}`)
  }
})

test("without the link-layer option, the frame's source MAC is used", (t) => {
  // The kernel's advertisement with a different option type and a corrected checksum.
  const frame = bytes(captured.advertisement)
  frame[78] = 0x0e
  frame[56] = 0x10
  t.is(summarize(frame), "fd00:9::2 02:00:00:00:00:0b solicited")
})

test("multicast and unicast solicitations are valid and are answered", (t) => {
  const group = "ff02::1:ff00:abcd"
  for (const [to, isToGroup, destination] of [
    [undefined, false, group],
    [b, false, vip],
    // A kernel forwards no packet for a link-local group.
    [b, true, group],
  ] as const) {
    const frame = buildSolicitationFrame({ mac: a, senderIp: linkLocal, target: vip, to, isToGroup })
    const decoded = decodeSolicitation(frame.subarray(14))
    t.like(decoded.ok ? decoded.value : decoded.error, { source: linkLocal, target: vip })
    t.is(ipFromBytes(frame.subarray(38, 54)) as string, destination)
    if (to) t.deepEqual(frame.subarray(0, 6), to)
    const answer = respondToNdp(frame, b, new Map([[vip, "on-this-interface"]]))
    t.is(answer.decision, "reply")
    if (answer.decision === "reply") t.is(summarize(answer.frame), "fd00:9::abcd 02:00:00:00:00:0b solicited")
  }
})
