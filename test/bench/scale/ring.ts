// Plays the other speakers of a large gossip ring: one socket answers the pings and push/pulls for all of them.
// They send no pings or heartbeats of their own, and tell each change only once.
import { randomBytes } from "node:crypto"
import dgram from "node:dgram"
import { once } from "node:events"
import net from "node:net"
import { encodeNodeMeta, nodeMetaVersion } from "../../../cluster/node-meta.ts"
import { deriveMetallbKeys } from "../../../protocols/memberlist/encryption.ts"
import { encodeMessage, type GossipUdpMessage } from "../../../protocols/memberlist/message.ts"
import { memberlistVersionBytes, nodeState } from "../../../protocols/memberlist/numbers.ts"
import { decodePacket, encodePacket } from "../../../protocols/memberlist/packet.ts"
import { compressStream, sealStream, StreamDecoder } from "../../../protocols/memberlist/stream.ts"
import { nodeAddress } from "../../support/bundled/network.ts"

const port = 7946
const label = new Uint8Array()

function buildMember(index: number) {
  const name = `node-${index}`
  const addr = Uint8Array.from(nodeAddress(index).split("."), Number)
  const meta = encodeNodeMeta({
    version: nodeMetaVersion,
    macs: [[2, 0, ...addr].map((byte) => byte.toString(16).padStart(2, "0")).join(":")],
    subnets: { list: [{ interface: 1, prefix: "10.96.0.0/16" }], complete: true },
  })
  return { name, addr, port, meta, incarnation: 1, state: nodeState.alive as number, vsn: memberlistVersionBytes }
}

export type Ring = Awaited<ReturnType<typeof startRing>>

/** Plays the nodes 1 to `size` - 1 for the real speaker on node 0. Their addresses must be local. */
export async function startRing(size: number, secret: Uint8Array) {
  const members = new Map(Array.from({ length: size - 1 }, (_, i) => [`node-${i + 1}`, buildMember(i + 1)]))
  // Each version of MetalLB accepts only one of the keys, so the ring uses the one that it has seen last.
  let key = secret
  const security = { label, keys: deriveMetallbKeys(secret), onKeyMatched: (used: Uint8Array) => void (key = used) }
  const encrypt = () => ({ key, nonce: randomBytes(12) })
  /** Compressing the list takes so long that the acks would be late if each push/pull did it. */
  let packedList: Uint8Array | undefined

  const udp = dgram.createSocket("udp4")
  function send(message: GossipUdpMessage): void {
    const options = { label, shouldCompress: false, hasChecksum: false, encryption: encrypt() }
    udp.send(encodePacket(encodeMessage(message), options), port, nodeAddress(0))
  }

  function setState(node: string, state: "alive" | "left"): void {
    const member = members.get(node)
    if (member === undefined) return
    member.state = nodeState[state]
    packedList = undefined
    if (state === "left") return send({ kind: "dead", incarnation: member.incarnation, node, from: node })
    member.incarnation++
    send({ kind: "alive", ...member, node })
  }

  udp.on("message", (bytes) => {
    const packet = decodePacket(bytes, security)
    for (const message of packet.ok ? packet.value.messages : []) {
      if (message.kind === "ping" || message.kind === "indirect-ping")
        send({ kind: "ack", seqNo: message.seqNo, payload: undefined })
      if (message.kind === "suspect" && members.get(message.node)?.state === nodeState.alive)
        setState(message.node, "alive")
    }
  })

  const packList = () =>
    compressStream({ kind: "push-pull", join: false, nodes: [...members.values()], userState: label }, true)
  const tcp = net.createServer((socket) => {
    const decoder = new StreamDecoder(security, "request")
    const reply = (packed: Uint8Array) =>
      socket.end(sealStream(packed, { direction: "reply", label, encryption: encrypt() }))
    socket.on("error", () => socket.destroy())
    socket.on("data", (chunk: Buffer) => {
      if (socket.writableEnded) return
      // Only a member list is this long. Decoding each one would make this process slower than the speaker.
      if (socket.bytesRead > 1000) return void reply((packedList ??= packList()))
      const request = decoder.push(chunk)
      if (request === undefined) return
      if (!request.ok) socket.destroy()
      else if (request.value.kind !== "ping") reply((packedList ??= packList()))
      else reply(compressStream({ kind: "ack", seqNo: request.value.seqNo, payload: undefined }, false))
    })
  })
  await Promise.all([once(udp.bind(port), "listening"), once(tcp.listen(port), "listening")])

  return {
    setState,
    /** Lists the speakers that have not left, with the real one. */
    listAlive: (): readonly string[] => [
      "node-0",
      ...members.values().flatMap(({ name, state }) => (state === nodeState.alive ? [name] : [])),
    ],
    stop(): void {
      udp.close()
      tcp.close()
    },
  }
}
