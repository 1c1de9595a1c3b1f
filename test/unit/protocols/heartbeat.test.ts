import test from "ava"
import {
  countHeartbeatsPerFrame,
  decodeHeartbeats,
  deriveKeys,
  encodeHeartbeats,
} from "../../../protocols/heartbeat/frame.ts"
import { type Heartbeat, maxHeartbeatAddresses } from "../../../protocols/heartbeat/message.ts"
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
  isReplaced: true,
  address: ip("2001:db8::1"),
  detectionMs: 1500,
  suspects: [{ name: "charlie" }, { name: "delta", isConfirmed: true }],
  addresses: [
    { ip: ip("192.0.2.1"), kind: "announces", rank: "ranks-above-peer", sinceMs: 1_800_000_000_123 },
    { ip: ip("192.0.2.3"), kind: "announces", rank: "ranks-below-peer", sinceMs: 1, isUnplugged: true },
    { ip: ip("2001:db8::2"), kind: "hands-over", sinceMs: 0 },
    { ip: ip("192.0.2.2"), kind: "none" },
  ],
  sample: ip("2001:db8::1"),
  missed: "deaf",
}

test("a frame is accepted if sender and receiver share any key", (t) => {
  const pass = (from: readonly string[], to: readonly string[]) =>
    decodeHeartbeats(encodeHeartbeats([ack], undefined, keysOf(...from)), keysOf(...to))
  t.deepEqual(pass(["old", "new"], ["new"]), { ok: true, value: [ack] })
  t.deepEqual(pass(["new"], ["old", "new"]), { ok: true, value: [ack] })
  t.deepEqual(pass([], []), { ok: true, value: [ack] })
  t.deepEqual(pass(["new"], ["old"]), { ok: false, error: "unauthenticated" })
  t.deepEqual(pass([], ["old"]), { ok: false, error: "unauthenticated" })
})

test("every flipped bit and every truncation of the payload is rejected", (t) => {
  const frame = Uint8Array.from(encodeHeartbeats([ack], "02:00:00:00:00:02", keys))
  const damaged = [...frame.entries()].slice(14).flatMap(([at, byte]) => {
    return [frame.subarray(0, at), ...Array.from({ length: 8 }, (_, bit) => frame.with(at, byte ^ (1 << bit)))]
  })
  t.false(damaged.some((each) => decodeHeartbeats(each, keys).ok))
})

test("a frame of another version is ignored", (t) => {
  const frame = Uint8Array.from(encodeHeartbeats([ack], undefined, keys))
  t.deepEqual(decodeHeartbeats(frame.with(14 + 3, 2), keys), { ok: false, error: "other-protocol" })
})

test("the longest names and a full address list fit an MTU of 1,280 bytes", (t) => {
  const name = "n".repeat(253)
  const addresses = Array.from({ length: maxHeartbeatAddresses }, () => ({
    ip: ip("2001:db8::1"),
    kind: "none" as const,
  }))
  const message = { ...ack, from: name, to: name, addresses, suspects: [{ name }] }
  const frame = encodeHeartbeats([message], undefined, keysOf("a", "b", "c", "old"))
  t.true(frame.length <= 14 + 1280)
  t.deepEqual(decodeHeartbeats(frame, keys), { ok: true, value: [{ ...message, suspects: [] }] })
})

test("messages for several recipients share a frame, as many as fit", (t) => {
  const messages = Array.from({ length: 100 }, (_, i) => ({ ...ack, to: `node-${i}`, session: i }))
  const count = countHeartbeatsPerFrame(messages)
  const roundTrip = (length: number) =>
    decodeHeartbeats(encodeHeartbeats(messages.slice(0, length), undefined, keys), keys)
  t.true(count > 5)
  t.deepEqual(roundTrip(count), { ok: true, value: messages.slice(0, count) })
  t.notDeepEqual(roundTrip(count + 1), { ok: true, value: messages.slice(0, count + 1) })
})
