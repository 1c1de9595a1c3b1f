import test from "ava"
import { decodeHeartbeat, deriveKeys, encodeHeartbeat } from "../../../protocols/heartbeat/frame.ts"
import { type Heartbeat, maxAddresses } from "../../../protocols/heartbeat/message.ts"
import { ip } from "../../support/arp/frames.ts"

const keysOf = (...secrets: readonly string[]) => deriveKeys(secrets.map((secret) => Buffer.from(secret)))
const keys = keysOf("old")
const ack: Heartbeat = {
  kind: "ack",
  from: "alpha",
  to: "bravo",
  mac: "02:00:00:00:00:01",
  session: 0xfffffffe,
  sentMs: 1234.5,
  downCount: 3,
  suspects: [{ name: "charlie", cause: "node-gone" }, { name: "delta" }],
  addresses: [{ ip: ip("192.0.2.1"), precedence: "first" }],
  sample: ip("2001:db8::1"),
}

test("a frame is accepted if sender and receiver share any key", (t) => {
  const pass = (from: readonly string[], to: readonly string[]) =>
    decodeHeartbeat(encodeHeartbeat(ack, undefined, keysOf(...from)), keysOf(...to))
  t.deepEqual(pass(["old", "new"], ["new"]), { ok: true, value: ack })
  t.deepEqual(pass(["new"], ["old", "new"]), { ok: true, value: ack })
  t.deepEqual(pass([], []), { ok: true, value: ack })
  t.deepEqual(pass(["new"], ["old"]), { ok: false, error: "unauthenticated" })
  t.deepEqual(pass([], ["old"]), { ok: false, error: "unauthenticated" })
})

test("every flipped bit and every truncation of the payload is rejected", (t) => {
  const frame = Uint8Array.from(encodeHeartbeat(ack, "02:00:00:00:00:02", keys))
  const damaged = [...frame.entries()].slice(14).flatMap(([at, byte]) => {
    return [frame.subarray(0, at), ...Array.from({ length: 8 }, (_, bit) => frame.with(at, byte ^ (1 << bit)))]
  })
  t.false(damaged.some((each) => decodeHeartbeat(each, keys).ok))
})

test("the longest names and a full address list fit an MTU of 1,280 bytes", (t) => {
  const name = "n".repeat(253)
  const addresses = Array.from({ length: maxAddresses }, () => ({ ip: ip("2001:db8::1"), precedence: "none" as const }))
  const message = { ...ack, from: name, to: name, addresses, suspects: [{ name }] }
  const frame = encodeHeartbeat(message, undefined, keysOf("a", "b", "c", "old"))
  t.true(frame.length <= 14 + 1280)
  t.deepEqual(decodeHeartbeat(frame, keys), { ok: true, value: { ...message, suspects: [] } })
})
