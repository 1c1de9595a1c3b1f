import test from "ava"
import { type DhcpMessage, decodeDhcpFrame, encodeDhcpFrame } from "../../../../protocols/dhcp/packet.ts"
import { ip } from "../../../support/announcer/objects.ts"

const source = Uint8Array.of(2, 0, 0, 0, 0, 1)
const [mac, server, address] = ["02:aa:bb:cc:dd:ee", ip("192.0.2.1"), ip("192.0.2.130")]
const ack: DhcpMessage = {
  type: "ack",
  xid: 0xfedcba98,
  mac,
  yourAddress: address,
  server,
  router: server,
  leaseSeconds: 0xffffffff,
  renewSeconds: 60,
}
/** The offset of the DHCP message in a frame. */
const start = 42

const change = (edit: (bytes: Uint8Array) => void) => {
  const bytes = encodeDhcpFrame(ack, source)
  edit(bytes)
  return decodeDhcpFrame(bytes)
}

test("messages survive encoding", (t) => {
  const messages: DhcpMessage[] = [
    ack,
    { type: "request", xid: 1, elapsedSeconds: 300, mac, requestedAddress: address, server, hostname: "a".repeat(63) },
    { type: "release", xid: 0, mac, clientAddress: address, server },
  ]
  for (const value of messages) t.deepEqual(decodeDhcpFrame(encodeDhcpFrame(value, source)), { ok: true, value })
})

test("a request has the broadcast flag, the minimum length, and its MAC as client identifier", (t) => {
  const message = Buffer.from(encodeDhcpFrame({ type: "discover", xid: 1, mac }, source).subarray(start))
  t.deepEqual([message.length, message.readUInt16BE(10)], [300, 0x8000])
  t.true(message.toString("hex").includes("3d070102aabbccddee"))
})

test("every truncated frame is refused", (t) => {
  const bytes = encodeDhcpFrame(ack, source)
  for (let length = 0; length < bytes.length; length++) t.false(decodeDhcpFrame(bytes.subarray(0, length)).ok)
})

test("each fault is named", (t) => {
  const faults = {
    "not-udp": [23, 6],
    fragment: [21, 1],
    checksum: [22, 1],
    "not-dhcp": [start + 236, 0],
    "option-length": [start + 241, 255],
    "message-type": [start + 242, 99],
  }
  for (const [kind, [at = 0, value = 0]] of Object.entries(faults))
    t.like(
      change((bytes) => bytes.fill(value, at, at + 1)),
      { error: { kind } },
    )
})

test("options may continue in the fields file and sname", (t) => {
  const decoded = change((bytes) => {
    bytes.set([52, 1, 3, 255], start + 240)
    bytes.set([53, 1, 2, 255], start + 108)
    bytes.set([54, 4, 192, 0, 2, 9, 255], start + 44)
  })
  t.like(decoded, { value: { type: "offer", server: "192.0.2.9" } })
})
