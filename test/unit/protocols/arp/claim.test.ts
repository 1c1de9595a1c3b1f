import test from "ava"
import { buildArpRequestFrame, decodeArpClaim } from "../../../../protocols/arp/claim.ts"
import { buildGratuitousArpFrames } from "../../../../protocols/arp/gratuitous.ts"
import { respondToArp } from "../../../../protocols/arp/respond.ts"
import { formatMac } from "../../../../protocols/ethernet/mac.ts"
import { bytes, captured, ip, mac } from "../../../support/arp/frames.ts"

const a = mac("02:00:00:00:00:0a")
const b = mac("02:00:00:00:00:0b")
const vip = ip("10.9.0.100")

const rows: readonly [name: string, frame: Uint8Array, expected: string][] = [
  ["arping -U", bytes(captured.gratuitous), "10.9.0.1 02:00:00:00:00:0a gratuitous"],
  ["a kernel's reply", bytes(captured.reply), "10.9.0.2 02:00:00:00:00:0b solicited"],
  ["a question", bytes(captured.request), "not-gratuitous"],
  ["our announcement, request", buildGratuitousArpFrames(a, vip)[0], "10.9.0.100 02:00:00:00:00:0a gratuitous"],
  ["our announcement, reply", buildGratuitousArpFrames(a, vip)[1], "10.9.0.100 02:00:00:00:00:0a gratuitous"],
  ["an unspecified address", buildGratuitousArpFrames(a, ip("0.0.0.0"))[0], "probe"],
  ["cut off", bytes(captured.reply).subarray(0, 30), "truncated"],
  ["another EtherType", withByte(bytes(captured.reply), 13, 0xdd), "ether-type"],
  ["another operation", withByte(bytes(captured.reply), 21, 8), "operation"],
]

for (const [name, frame, expected] of rows) {
  test(`claims: ${name}`, (t) => {
    const claim = decodeArpClaim(frame)
    const summary = claim.ok
      ? `${claim.value.ip} ${formatMac(claim.value.mac)} ${claim.value.gratuitous ? "gratuitous" : "solicited"}`
      : claim.error.kind
    t.is(summary, expected)
  })
}

test("a unicast reply to an announcement is not gratuitous", (t) => {
  const answer = respondToArp(buildGratuitousArpFrames(a, vip)[0], b, new Map([[vip, "on-this-interface"]]))
  const claim = decodeArpClaim(answer.decision === "reply" ? answer.frame : new Uint8Array())
  t.deepEqual(claim.ok && { ...claim.value, mac: formatMac(claim.value.mac) }, {
    ip: vip,
    mac: "02:00:00:00:00:0b",
    gratuitous: false,
  })
})

test("the owner of an address replies to the sender of the request", (t) => {
  for (const senderIp of [ip("10.9.0.1"), undefined]) {
    for (const to of [b, undefined]) {
      const answer = respondToArp(
        buildArpRequestFrame({ mac: a, senderIp, target: vip, to }),
        b,
        new Map([[vip, "on-this-interface"]]),
      )
      t.is(answer.decision, "reply")
      const claim = decodeArpClaim(answer.decision === "reply" ? answer.frame : new Uint8Array())
      t.is(claim.ok && claim.value.ip, vip)
    }
  }
})

function withByte(frame: Uint8Array, at: number, value: number): Uint8Array {
  const changed = frame.slice()
  changed[at] = value
  return changed
}
