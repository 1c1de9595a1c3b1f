import test from "ava"
import { randomBytes } from "node:crypto"
import { inboundStreamLimits } from "../../../../cluster/stream-eviction.ts"
import { KnownMemberAddresses } from "../../../../cluster/known-ring.ts"
import type { SwimState } from "../../../../cluster/swim/state.ts"
import { PeerEncryptionKeys } from "../../../../cluster/peer-keys.ts"
import { GossipStreams } from "../../../../cluster/streams.ts"
import type { GossipTcpMessage } from "../../../../protocols/memberlist/message.ts"
import { encodeStream } from "../../../support/memberlist/stream.ts"
import type { TcpHandlers } from "../../../../supervision/environment.ts"
import { aliveAt, Harness } from "./harness.ts"

const label = new Uint8Array()
const key = new Uint8Array(32)
const member = "10.0.0.2"

/** Tests the stream server alone. Clients are plain objects, so nothing depends on time or sockets. */
function server({ nodes, encrypted }: { nodes: number; encrypted: boolean }) {
  const requests: { exchange: string; message: GossipTcpMessage }[] = []
  const errors: Record<string, number> = {}
  const ring = new KnownMemberAddresses()
  ring.update(machineWith(nodes), true)
  const streams = new GossipStreams({
    network: { openUdp: never, listenTcp: never, connectTcp: never },
    security: { keys: encrypted ? [key] : [], label },
    shouldCompress: false,
    sourceAddress: undefined,
    peerKeys: new PeerEncryptionKeys([]),
    createEncryption: () => undefined,
    inboundTimeoutMs: 10_000,
    ring,
    on: {
      request: (exchange, message) => void requests.push({ exchange, message }),
      reply() {},
      noReply() {},
      onError: (kind) => void (errors[kind] = (errors[kind] ?? 0) + 1),
      deadline() {},
      settled() {},
    },
  })

  /** `fetches` is true if the client reads its responses. */
  const connect = (address: string, fetches = true) => {
    const client = { open: true, sent: 0 }
    const handlers: TcpHandlers = streams.accept({
      local: undefined,
      remote: { address, port: 1 },
      send(bytes) {
        client.sent += bytes.length
        return fetches
      },
      end() {},
      destroy: () => void (client.open = false),
    })
    return {
      isOpen: () => client.open,
      write(bytes: Uint8Array) {
        if (client.open) handlers.data(bytes)
      },
    }
  }

  return { streams, requests, faults: errors, connect }
}
/** Builds a state that expects `count` members, one of them at a known address. */
function machineWith(count: number): SwimState {
  const others = Array.from({ length: count - 1 }, (_, i) => ({ address: `10.9.${i >> 8}.${i & 255}`, port: 7946 }))
  return new Harness().put({ kind: "peers", peers: [{ address: member, port: 7946 }, ...others] }).state
}
const never = (): never => {
  throw new Error("unexpected call")
}

const ping: GossipTcpMessage = {
  kind: "ping",
  seqNo: 1,
  node: "",
  sourceAddr: undefined,
  sourcePort: 0,
  sourceNode: "",
}
const encoded = (encrypted: boolean): Uint8Array =>
  encodeStream(ping, {
    direction: "request",
    label,
    shouldCompress: true,
    ...(encrypted ? { encryption: { key, nonce: new Uint8Array(12) } } : {}),
  })
const encodedPing = encoded(false)
const frameHead = (length: number): Uint8Array => {
  const head = Buffer.alloc(5, 0x0a)
  head.writeUInt32BE(length, 1)
  return head
}

test("incomplete encrypted frames share one budget and do not block members", (t) => {
  const { connect, requests, faults: errors } = server({ nodes: 5000, encrypted: true })
  const frameBytes = 8 << 20
  const early = connect(member)
  early.write(encoded(true).subarray(0, 20))
  const clients = Array.from({ length: 20 }, (_, i) => {
    const client = connect(`10.1.0.${i}`)
    client.write(frameHead(frameBytes))
    for (let at = 0; at < frameBytes - 1; at += 1 << 20) client.write(new Uint8Array((1 << 20) - 1))
    return client
  })
  const open = clients.filter((client) => client.isOpen())
  t.true(open.length * frameBytes <= inboundStreamLimits.bytes, `${open.length} are open`)
  t.true((errors["streams-too-large"] ?? 0) >= 16)
  early.write(encoded(true).subarray(20))
  t.is(requests.length, 1)
})

test("the frame limit follows the size of the ring", (t) => {
  const three = server({ nodes: 3, encrypted: true })
  three.connect("10.1.0.1").write(frameHead(1 << 20))
  t.deepEqual(three.faults, { "stream-too-long": 1 })
  const many = server({ nodes: 5000, encrypted: true })
  many.connect("10.1.0.1").write(frameHead(3 << 20))
  t.deepEqual(many.faults, {})
})

test("idle connections do not block new ones", (t) => {
  const { connect, requests, faults: errors } = server({ nodes: 3, encrypted: false })
  const idle = Array.from({ length: 1000 }, (_, i) => connect(`10.1.${i >> 8}.${i & 255}`))
  t.is(idle.filter((client) => client.isOpen()).length, inboundStreamLimits.streams)
  connect("10.2.0.1").write(encoded(false))
  t.is(requests.length, 1)
  t.is(errors["too-many-streams"], 1000 + 1 - inboundStreamLimits.streams)
})

test("a flood closes no connection of a member, although that is the oldest and its address has the most", (t) => {
  const { connect } = server({ nodes: 3, encrypted: false })
  const members = [connect(member), connect(member)]
  for (let i = 0; i < 2 * inboundStreamLimits.streams; i++) connect(`10.1.${i >> 8}.${i & 255}`)
  t.true(members.every((client) => client.isOpen()))
})

test("streams are limited per address, and its oldest is closed first", (t) => {
  const { connect, faults: errors } = server({ nodes: 3, encrypted: false })
  const other = connect("10.1.0.2")
  const greedy = Array.from({ length: 100 }, () => connect("10.1.0.1"))
  t.deepEqual(
    greedy.map((client) => client.isOpen()),
    greedy.map((_, i) => i >= 100 - inboundStreamLimits.streamsPerAddress),
  )
  t.true(other.isOpen())
  t.is(errors["streams-of-one-address"], 100 - inboundStreamLimits.streamsPerAddress)
})

test("unread responses count against the budget", (t) => {
  const { connect, streams, requests, faults: errors } = server({ nodes: 5000, encrypted: false })
  const answer: GossipTcpMessage = { kind: "user", payload: randomBytes(1 << 20) }
  const clients = Array.from({ length: 100 }, (_, i) => {
    const client = connect(`10.1.0.${i}`, false)
    client.write(encoded(false))
    const { exchange = "" } = requests.at(-1) ?? {}
    streams.answer(exchange, answer)
    return client
  })
  t.true(clients.filter((client) => client.isOpen()).length <= 32)
  t.true((errors["streams-too-large"] ?? 0) > 0)
})

test("a stream with trailing data is closed", (t) => {
  const { connect } = server({ nodes: 3, encrypted: false })
  const client = connect("10.1.0.1")
  client.write(encoded(false))
  for (let i = 0; i < 100; i++) client.write(new Uint8Array(65_536))
  t.false(client.isOpen())
})

test("the encoded member list is cached until it changes", (t) => {
  const { connect, streams, requests } = server({ nodes: 3, encrypted: false })
  const harness = new Harness().with("b", "c")
  let encoded = 0
  const answer = (): number => {
    connect("10.1.0.1").write(encodedPing)
    harness.request({ kind: "push-pull", join: false, nodes: [], userState: new Uint8Array() })
    const table = harness.of("answer")[0]?.message
    if (table?.kind !== "push-pull") throw new Error("no table")
    // Reading the user state is part of encoding.
    const watched = Object.defineProperty({ ...table }, "userState", {
      get() {
        encoded++
        return table.userState
      },
    })
    streams.answer(requests.at(-1)?.exchange ?? "", watched)
    return encoded
  }
  const first = answer()
  t.true(first > 0)
  for (let i = 0; i < 100; i++) t.is(answer(), first)
  harness.receive(aliveAt("d", 1))
  t.true(answer() > first)
})
