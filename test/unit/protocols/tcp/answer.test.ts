import test from "ava"
import * as fc from "fast-check"
import { computeInternetChecksum } from "../../../../protocols/checksum.ts"
import { encodeFrame, etherTypes } from "../../../../protocols/ethernet/frame.ts"
import { type Ip, ipFromBytes, ipToBytes } from "../../../../protocols/ip.ts"
import { decodeProbeResponse } from "../../../../protocols/tcp/answer.ts"
import { type TcpSegment, buildTcpFrame } from "../../../../protocols/tcp/packet.ts"
import { classifyResponse } from "../../../../actors/probe/handshakes.ts"

const [us, them] = [Uint8Array.of(2, 0, 0, 0, 0, 1), Uint8Array.of(2, 0, 0, 0, 0, 2)]
const port = fc.nat({ max: 65_535 })
const number = fc.nat({ max: 2 ** 32 - 1 })
const addresses = fc
  .constantFrom(4, 16)
  .chain((length) => fc.tuple(...[0, 1].map(() => fc.uint8Array({ minLength: length, maxLength: length }))))
  .map((pair) => pair.map((bytes) => ipFromBytes(bytes) as Ip))
  .filter(([a = "", b = ""]) => a.includes(":") === b.includes(":"))
const segments: fc.Arbitrary<TcpSegment> = fc
  .record({
    addresses,
    sourcePort: port,
    destinationPort: port,
    sequence: number,
    acknowledgement: number,
    syn: fc.boolean(),
    ack: fc.boolean(),
    rst: fc.boolean(),
  })
  .map(({ addresses: [source, destination], ...rest }) => ({
    source: source as Ip,
    destination: destination as Ip,
    ...rest,
  }))

const syn = (over: Partial<TcpSegment> = {}): TcpSegment => ({
  source: "192.0.2.11" as Ip,
  destination: "192.0.2.200" as Ip,
  sourcePort: 61_440,
  destinationPort: 80,
  sequence: 0xffff_ffff,
  acknowledgement: 0,
  syn: true,
  ack: false,
  rst: false,
  ...over,
})

test("a segment round-trips with valid checksums", async (t) => {
  await fc.assert(
    fc.property(segments, (segment) => {
      const frame = buildTcpFrame(them, us, segment)
      const answer = decodeProbeResponse(frame)
      t.deepEqual(answer, { ok: true, value: { kind: "segment", segment, mac: us } })
      const [source, destination] = [ipToBytes(segment.source), ipToBytes(segment.destination)]
      const headerLength = source.length === 4 ? 20 : 40
      const tcp = frame.subarray(14 + headerLength, 14 + headerLength + 20)
      t.is(computeInternetChecksum(6 + 20, source, destination, tcp), 0)
      if (headerLength === 20) t.is(computeInternetChecksum(0, frame.subarray(14, 34)), 0)
    }),
  )
})

test("arbitrary bytes never throw, and a truncated frame is an error", async (t) => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 120 }), (bytes) => typeof decodeProbeResponse(bytes).ok === "boolean"),
  )
  const etherType = fc.constantFrom(etherTypes.ipv4, etherTypes.ipv6)
  await fc.assert(
    fc.property(etherType, fc.uint8Array({ maxLength: 120 }), (type, payload) => {
      payload[0] = type === etherTypes.ipv4 ? 0x45 : 0x60
      const frame = encodeFrame({ destination: us, source: them, etherType: type, payload })
      return typeof decodeProbeResponse(frame).ok === "boolean"
    }),
  )
  const whole = buildTcpFrame(them, us, syn())
  for (let length = 0; length < 54; length++)
    t.false(decodeProbeResponse(whole.subarray(0, length)).ok, `${length} bytes`)
})

test("a SYN can carry zeros, and the Maximum Segment Size is read from any place among the options", (t) => {
  const frame = buildTcpFrame(them, us, syn(), new Uint8Array(1_460))
  t.is(frame.length, 1_514)
  t.is(computeInternetChecksum(6 + 1_480, frame.subarray(26, 34), frame.subarray(34)), 0)
  const readMss = (...options: readonly number[]) => {
    frame[14 + 20 + 12] = (5 + options.length / 4) << 4
    frame.set(options, 54)
    const answer = decodeProbeResponse(frame)
    return answer.ok && answer.value.kind === "segment" ? answer.value.mss : answer
  }
  t.is(readMss(2, 4, 5, 180), 1_460)
  t.is(readMss(1, 3, 3, 7, 2, 4, 5, 0), 1_280)
  t.is(readMss(8, 0, 0, 0, 2, 4, 5, 0), undefined)
})

/** Builds a router's ICMP error (RFC 792, RFC 4443 §3.1). */
function icmp(by: Ip, type: number, code: number, about: TcpSegment): Uint8Array {
  const six = by.includes(":")
  const original = buildTcpFrame(them, us, about).subarray(14, 14 + (six ? 40 : 20) + 8)
  const frame = buildTcpFrame(us, them, { ...syn(), source: by, destination: about.source })
  const head = frame.slice(0, 14 + (six ? 40 : 20))
  head[14 + (six ? 6 : 9)] = six ? 58 : 1
  return Uint8Array.from([...head, type, code, 0, 0, 0, 0, 0, 0, ...original])
}

test("responses are matched to their probe, and others are ignored", (t) => {
  const request = syn()
  const back = {
    ...request,
    source: request.destination,
    destination: request.source,
    sourcePort: 80,
    destinationPort: 61_440,
  }
  const outcome = (frame: Uint8Array, of = request) => {
    const answer = decodeProbeResponse(frame)
    return answer.ok ? classifyResponse(of, answer.value) : answer.error
  }

  // The sequence number wraps around.
  const answer = { ...back, acknowledgement: 0, ack: true }
  const mac = "02:00:00:00:00:02"
  t.deepEqual(outcome(buildTcpFrame(us, them, answer)), { outcome: "accepted", mac })
  t.deepEqual(outcome(buildTcpFrame(us, them, { ...answer, syn: false, rst: true })), { outcome: "refused", mac })
  t.is(outcome(buildTcpFrame(us, them, { ...answer, acknowledgement: 5 })), undefined)
  t.is(outcome(buildTcpFrame(us, them, { ...answer, destinationPort: 61_441 })), undefined)
  t.deepEqual(outcome(buildTcpFrame(us, them, request)), { outcome: "looped-back", mac })

  t.deepEqual(outcome(icmp("192.0.2.1" as Ip, 3, 0, request)), {
    outcome: "unreachable",
    unreachable: { by: "192.0.2.1", reason: "no route to the network" },
  })
  t.is(outcome(icmp("192.0.2.1" as Ip, 3, 0, syn({ destinationPort: 81 }))), undefined)

  const six = syn({ source: "2001:db8::1" as Ip, destination: "2001:db8::2" as Ip })
  t.deepEqual(outcome(icmp("2001:db8::3" as Ip, 1, 1, six), six), {
    outcome: "unreachable",
    unreachable: { by: "2001:db8::3", reason: "a firewall rejected the packet" },
  })
})
