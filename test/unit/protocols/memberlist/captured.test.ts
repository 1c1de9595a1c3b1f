import test from "ava"
import { omitUndefined } from "../../../../common/omit-undefined.ts"
import { decodePacket } from "../../../../protocols/memberlist/packet.ts"
import { formatErrorReply, type StreamDirection, StreamDecoder } from "../../../../protocols/memberlist/stream.ts"
import { encodeStream } from "../../../support/memberlist/stream.ts"
import { bytes, leaves, vectors } from "../../../support/memberlist/vectors.ts"

/** Feeds a stream in chunks of one size. */
function readStream(
  wire: Uint8Array,
  keys: Uint8Array[],
  label: Uint8Array,
  direction: StreamDirection,
  chunk: number,
) {
  const decoder = new StreamDecoder({ keys, label }, direction)
  for (let at = 0; at < wire.length; at += chunk) {
    const result = decoder.push(wire.slice(at, at + chunk))
    if (result) return result
  }
  return undefined
}

for (const { id, key, label, packets, streams } of vectors.captured.scenarios) {
  const keys = key === null ? [] : [bytes(key)]
  const labelBytes = Uint8Array.from(Buffer.from(label))

  test(`captured ${id}: every packet decodes`, (t) => {
    t.true(packets.length > 0)
    for (const { hex: wire, decoded } of packets) {
      const packet = decodePacket(bytes(wire), { keys, label: labelBytes })
      t.deepEqual(packet, { ok: true, value: { messages: leaves(decoded.message), errors: [] } })
    }
  })

  test(`captured ${id}: every stream decodes in chunks of 1, 7 and all bytes`, (t) => {
    t.true(streams.length > 0)
    for (const stream of streams) {
      const directions = [
        ["request", stream.clientToServer, stream.clientToServerDecoded],
        ["reply", stream.serverToClient, stream.serverToClientDecoded],
      ] as const
      for (const [direction, wire, decoded] of directions) {
        if (wire === "" || !decoded?.message) continue
        for (const chunk of [1, 7, wire.length])
          t.deepEqual(readStream(bytes(wire), keys, labelBytes, direction, chunk), {
            ok: true,
            value: leaves(decoded.message)[0],
          } as ReturnType<typeof readStream>)
      }
    }
  })
}

test("a stream is rejected with a reason if only one side uses encryption", (t) => {
  const [plainToEncrypted, encryptedToPlain, wrongKey] = vectors.captured.errors.cases
  const first = (wire: string | undefined, keys: Uint8Array[]) =>
    readStream(bytes(wire ?? ""), keys, new Uint8Array(), "request", 4096)
  const key = bytes(wrongKey?.serverKey ?? "")
  const outcomes = [
    [first(plainToEncrypted?.streams[0]?.clientToServer, [key]), "not-encrypted"],
    [first(encryptedToPlain?.streams[0]?.clientToServer, []), "encrypted-unexpectedly"],
    [first(wrongKey?.streams[0]?.clientToServer, [key]), "no-key-fits"],
  ] as const
  for (const [outcome, kind] of outcomes) {
    t.is(outcome?.ok === false ? outcome.error.kind : "accepted", kind)
    if (outcome?.ok === false) t.is(typeof formatErrorReply(outcome.error), "string")
  }
})

test("only the side that opened a stream must send a label", (t) => {
  const label = Buffer.from("blue")
  const key = new Uint8Array(16)
  for (const encryption of [undefined, { key, nonce: new Uint8Array(12) }]) {
    for (const direction of ["request", "reply"] as const) {
      const message = { kind: "error", error: "no" } as const
      const wire = encodeStream(message, omitUndefined({ direction, label, shouldCompress: true, encryption }))
      const keys = encryption ? [key] : []
      t.deepEqual(readStream(wire, keys, label, direction, 1), { ok: true, value: message })
      const rejected = readStream(wire, keys, Buffer.from("green"), direction, 4096)
      if (direction === "request") t.deepEqual(rejected, { ok: false, error: { kind: "wrong-label" } })
      else t.is(rejected?.ok, !encryption)
    }
  }
})

test("a frame above 20 MiB is rejected before it arrives", (t) => {
  const decoder = new StreamDecoder({ keys: [new Uint8Array(16)], label: new Uint8Array() }, "request")
  const result = decoder.push(bytes("0a01400001"))
  t.is(result?.ok === false ? result.error.kind : "", "too-long")
})

/** Each case has the start of an endless message, and a chunk that continues it. */
const endless = {
  "a compressed message whose bytes are an array of numbers": ["0982a4416c676f00a3427566dd00010000", "01"],
  "a compressed message with an unknown field of nested arrays": ["0982a4416c676f00a1ff", "91"],
  "a ping with an unknown field of nested maps": ["0082a15a", "8100"],
  "a push/pull whose first entry has field after field": [
    "0683a44a6f696ec2a54e6f64657301ac557365725374617465 4c656e00dfffffffff",
    "a100a0",
  ],
} as const
for (const [what, [head, piece]] of Object.entries(endless)) {
  test(`${what}, in small chunks, is rejected before it costs the receiver more than the sender`, (t) => {
    const decoder = new StreamDecoder({ keys: [], label: new Uint8Array() }, "request")
    let result = decoder.push(bytes(head.replaceAll(" ", "")))
    const chunk = bytes(piece.repeat(100))
    let pushed = 0
    while (result === undefined && pushed < 1 << 20) {
      result = decoder.push(chunk)
      pushed += chunk.length
    }
    t.false(result?.ok ?? true)
    t.true(pushed < 64 << 10, `${pushed} bytes`)
  })
}
