import { omitUndefined } from "../common/omit-undefined.ts"
import { maxRingSize, computeStreamLimits } from "../protocols/memberlist/numbers.ts"
import type { EncryptionParameters } from "../protocols/memberlist/encryption.ts"
import type { PushPull, GossipTcpMessage } from "../protocols/memberlist/message.ts"
import type { PacketSecurity } from "../protocols/memberlist/packet.ts"
import {
  formatErrorReply,
  compressStream,
  StreamDecoder,
  type StreamDirection,
  sealStream,
} from "../protocols/memberlist/stream.ts"
import type { SocketApi, TcpConnection, TcpHandlers, TcpTarget } from "../supervision/environment.ts"
import { type StreamUsage, inboundStreamLimits, selectEviction } from "./stream-eviction.ts"
import type { KnownMemberAddresses } from "./known-ring.ts"
import type { GossipIpAndPort } from "./swim/state.ts"
import type { PeerEncryptionKeys } from "./peer-keys.ts"

export interface StreamsOptions {
  readonly network: SocketApi
  readonly security: PacketSecurity
  readonly shouldCompress: boolean
  /** The source address of the gossip TCP connections that this node opens. */
  readonly sourceAddress: string | undefined
  readonly peerKeys: PeerEncryptionKeys
  /** Pairs `key` with a new nonce, to encrypt one gossip message. Returns undefined if encryption is off. */
  readonly createEncryption: (key: Uint8Array | undefined) => EncryptionParameters | undefined
  readonly inboundTimeoutMs: number
  readonly ring: KnownMemberAddresses
  readonly on: StreamsHandlers
}

interface StreamsHandlers {
  request(exchange: string, message: GossipTcpMessage): void
  /**
   * Receives the reply on a gossip TCP connection that this node opened. Each such connection gets one `reply` or `noReply` call.
   */
  reply(exchange: string, message: GossipTcpMessage): void
  noReply(exchange: string, reason: string): void
  onError(kind: string, detail: string): void
  /**
   * Starts a timeout for a gossip TCP connection.
   * When the timer fires, the handler must call `expire` for that connection.
   */
  deadline(exchange: string, afterMs: number): void
  /** Cancels the timeout of a gossip TCP connection. */
  settled(exchange: string): void
}

interface Stream {
  /** Undefined until the connection is created. */
  connection: TcpConnection | undefined
  readonly isInbound: boolean
  /** True once the peer's gossip message has arrived, or the stream has failed. Any later data is discarded. */
  hasReceived: boolean
}

interface InboundStream extends Stream, StreamUsage {
  readonly exchange: string
  heldBytes: number
  /** The number of unexpected bytes that arrived after the request was complete or was rejected. */
  excessBytes: number
}
/** An inbound gossip connection is destroyed if more than this many unexpected bytes follow its request. */
const maxExcessBytes = 256 << 10

const isSameTable = (a: PushPull, b: PushPull): boolean =>
  a.join === b.join && a.nodes.length === b.nodes.length && a.nodes.every((node, i) => node === b.nodes[i])

/** Manages gossip's TCP streams. Each has one request, at most one reply, and a deadline. */
export class GossipStreams {
  readonly #options: StreamsOptions
  readonly #streams = new Map<string, Stream>()
  /** The gossip TCP connections that other nodes have opened, oldest first. */
  readonly #inbound = new Map<string, InboundStream>()
  #heldBytes = 0
  /** The last push/pull message (the full member list) that this node sent, with its cached encoding. */
  #table: { readonly message: PushPull; readonly packed: Uint8Array } | undefined
  /** True after `closeAll`. No more messages are delivered then. */
  #isClosed = false
  accepted = 0
  opened = 0
  /** True once a peer's machine has accepted a connection. */
  hasConnected = false

  constructor(options: StreamsOptions) {
    this.#options = options
  }

  accept(connection: TcpConnection): TcpHandlers {
    const { on, inboundTimeoutMs, ring } = this.#options
    const { address } = connection.remote
    this.#enforceLimits(address)

    const exchange = `in/${++this.accepted}`
    const counts = { heldBytes: 0, excessBytes: 0 }
    const stream: InboundStream = { exchange, address, connection, isInbound: true, hasReceived: false, ...counts }
    const decoder = new StreamDecoder(this.#getSecurity(address), "request", computeStreamLimits(ring.size))
    this.#inbound.set(exchange, stream)
    this.#add(exchange, stream, inboundTimeoutMs)

    return {
      opened() {},
      data: (bytes) => {
        if (this.#isClosed) return
        if (stream.hasReceived) {
          // A gossip stream carries only one request. Discard further data, and close the connection if there is too much.
          stream.excessBytes += bytes.length
          if (stream.excessBytes > maxExcessBytes) connection.destroy()
          return
        }

        const result = decoder.push(bytes)
        this.#hold(stream, decoder.heldBytes)
        if (!result) return
        stream.hasReceived = true
        if (result.ok) return on.request(exchange, result.value)

        on.onError(`stream-${result.error.kind}`, `from ${address}`)
        const errorText = formatErrorReply(result.error)
        if (errorText === undefined) connection.end()
        else this.answer(exchange, { kind: "error", error: errorText })
      },
      closed: () => this.#remove(exchange),
    }
  }

  #enforceLimits(address: string): void {
    const inbound = [...this.#inbound.values()]
    const fromSameAddress = inbound.filter((stream) => stream.address === address)
    if (fromSameAddress.length >= inboundStreamLimits.streamsPerAddress)
      this.#evict(fromSameAddress[0], "streams-of-one-address")
    else if (inbound.length >= inboundStreamLimits.streams)
      this.#evict(
        this.#selectEviction(() => 1),
        "too-many-streams",
      )
  }

  #hold(stream: InboundStream, bytes: number): void {
    this.#heldBytes += bytes - stream.heldBytes
    stream.heldBytes = bytes
    while (this.#heldBytes > inboundStreamLimits.bytes) {
      const largest = this.#selectEviction(({ heldBytes }) => heldBytes)
      if (largest === undefined) return
      this.#evict(largest, "streams-too-large")
    }
  }

  #selectEviction(weigh: (stream: StreamUsage) => number): InboundStream | undefined {
    return selectEviction([...this.#inbound.values()], weigh, (address) => this.#options.ring.has(address))
  }

  #evict(stream: InboundStream | undefined, reason: string): void {
    if (stream === undefined) return
    this.#options.on.onError(reason, `from ${stream.address}`)
    stream.hasReceived = true
    stream.connection?.destroy()
    this.#remove(stream.exchange)
  }

  open(exchange: string, to: GossipIpAndPort, message: GossipTcpMessage, timeoutMs: number): void {
    const { on, network, peerKeys, sourceAddress } = this.#options
    this.opened++
    const stream: Stream = { connection: undefined, isInbound: false, hasReceived: false }
    this.#add(exchange, stream, timeoutMs)

    const settle = (report: () => void): void => {
      if (stream.hasReceived || this.#isClosed) return
      stream.hasReceived = true
      report()
      // Close the connection without a TCP reset, so that sent bytes are not lost. If the peer keeps its side open, the
      // connection is destroyed when `timeoutMs` expires.
      stream.connection?.end()
    }

    // In a dual-stack cluster, a peer may gossip in the other IP family. TCP alone then keeps it in the ring, as in MetalLB.
    const source = sourceAddress?.includes(":") === to.address.includes(":") ? sourceAddress : undefined
    const target = omitUndefined<TcpTarget>({ ...to, timeoutMs: Math.max(1, timeoutMs), sourceAddress: source })
    const connect = (attempt: 1 | 2): TcpConnection => {
      // Allow a reply as large as the largest supported member list. This is safe, because this node chose whom to connect to.
      const decoder = new StreamDecoder(this.#getSecurity(to.address), "reply", computeStreamLimits(maxRingSize))
      const key = peerKeys.getKey(to.address)
      let isReplaced = false

      return network.connectTcp(target, {
        opened: () => {
          this.hasConnected = true
          stream.connection?.send(this.#encode(message, "request", to.address))
        },

        data: (bytes) => {
          const result = stream.hasReceived || isReplaced ? undefined : decoder.push(bytes)
          // The peer may have rejected the request because it uses a different encryption key.
          // If so, retry once with the peer's key.
          if (result?.ok && result.value.kind === "error" && attempt === 1 && peerKeys.getKey(to.address) !== key) {
            isReplaced = true
            stream.connection?.destroy()
            stream.connection = connect(2)
          } else if (result?.ok) settle(() => on.reply(exchange, result.value))
          else if (result) settle(() => on.noReply(exchange, `invalid reply: ${result.error.kind}`))
        },

        closed: (error) => {
          if (isReplaced) return
          const closeReason = decoder.hasStarted
            ? "the gossip connection closed in the middle of the reply"
            : "the gossip connection closed without a reply"
          settle(() => on.noReply(exchange, error?.message ?? closeReason))
          this.#remove(exchange)
        },
      })
    }

    stream.connection = connect(1)
  }

  #getSecurity(address: string): PacketSecurity {
    const { security, peerKeys } = this.#options
    return { ...security, onKeyMatched: (key) => peerKeys.record(address, key) }
  }

  answer(exchange: string, message: GossipTcpMessage): void {
    const connection = this.#streams.get(exchange)?.connection
    if (connection === undefined) return
    const bytes = this.#encode(message, "reply", connection.remote.address)
    const isFlushed = connection.send(bytes)
    connection.end()
    const stream = this.#inbound.get(exchange)
    if (stream !== undefined && !isFlushed) this.#hold(stream, bytes.length)
  }

  close(exchange: string): void {
    this.#streams.get(exchange)?.connection?.end()
  }

  expire(exchange: string): void {
    const stream = this.#streams.get(exchange)
    if (!stream) return
    if (!stream.isInbound && !stream.hasReceived) {
      stream.hasReceived = true
      this.#options.on.noReply(exchange, "timed out waiting for a gossip reply")
    }
    stream.connection?.destroy()
  }

  /** Closes all gossip TCP connections permanently. */
  closeAll(): void {
    this.#isClosed = true
    for (const { connection } of this.#streams.values()) connection?.destroy()
  }

  #encode(message: GossipTcpMessage, direction: StreamDirection, to: string): Uint8Array {
    const { security, createEncryption, peerKeys } = this.#options
    return sealStream(this.#pack(message), {
      direction,
      label: security.label,
      encryption: createEncryption(peerKeys.getKey(to)),
    })
  }

  /**
   * Encodes a gossip TCP message. The encoded member list is cached, because encoding 5000 nodes takes 50 ms. Without the
   * cache, an attacker could exhaust the CPU by replaying requests.
   */
  #pack(message: GossipTcpMessage): Uint8Array {
    const { shouldCompress } = this.#options
    if (message.kind !== "push-pull") return compressStream(message, shouldCompress)
    if (this.#table === undefined || !isSameTable(this.#table.message, message))
      this.#table = { message, packed: compressStream(message, shouldCompress) }
    return this.#table.packed
  }

  #add(exchange: string, stream: Stream, timeoutMs: number): void {
    this.#streams.set(exchange, stream)
    this.#options.on.deadline(exchange, timeoutMs)
  }

  #remove(exchange: string): void {
    if (!this.#streams.delete(exchange)) return
    this.#heldBytes -= this.#inbound.get(exchange)?.heldBytes ?? 0
    this.#inbound.delete(exchange)
    this.#options.on.settled(exchange)
  }
}
