import { createHmac, createSecretKey, type KeyObject, timingSafeEqual } from "node:crypto"
import { err, ok, type Result } from "../../common/result.ts"
import { etherTypes, ethernetHeaderLength } from "../ethernet/frame.ts"
import { formatMac } from "../ethernet/mac.ts"
import { getIpFamily, type Ip, ipFromBytes, ipToBytes } from "../ip.ts"
import {
  claimKinds,
  type ClaimRank,
  claimRanks,
  type Heartbeat,
  type HeartbeatClaim,
  heartbeatKinds,
  type HeartbeatSuspect,
  missedKinds,
} from "./message.ts"

/*
 * The format of a heartbeat frame after the Ethernet header. Numbers are in network byte order.
 *
 *   Bytes 0-3:   the text "Trh" and the protocol version.
 *   Bytes 4-5:   the length without the HMAC tags.
 *   Byte 6:      the number of HMAC tags.
 *   Bytes 7-12:  the sender's MAC address.
 *   Bytes 13-14: the sender's detection time, in milliseconds.
 *   From 15 on:  the fields, and then one HMAC tag per key.
 */

/** The first four bytes of a heartbeat frame's payload: the text "Trh" and the protocol version. */
const magic = 0x54726801
/** The size of a heartbeat frame's header. The header is followed by the fields, and then by one HMAC tag per key. */
const fixedBytes = 15
/** The type numbers of the fields in a heartbeat frame. A receiver skips fields, messages and claims that it does not know. */
const fields = {
  from: 1,
  to: 2,
  suspect: 3,
  /** The code has `unpluggedBit`, three bits of rank and four of kind. The value is the time, if any, and the address. */
  claim: 4,
  sample: 5,
  message: 6,
  machine: 7,
} as const
const unpluggedBit = 0x80
/** Each field of a heartbeat frame starts with three bytes: its type, a type-specific code, and its value's length. */
const fieldHeaderBytes = 3
/** The size of the fixed-length part of a heartbeat: `isReplaced` (1 byte), the session ID (4) and the send time (8). */
const messageBytes = 13
/** The size of a heartbeat frame's signature ("tag"), a truncated HMAC-SHA-256 of the header and the fields. */
const tagBytes = 16
const maxTags = 5
/**
 * The maximum size of a heartbeat frame's payload without its HMAC tags. It allows for the smaller MTU of overlay networks. If
 * the list of suspected nodes does not fit, it is shortened.
 */
const maxBodyBytes = 1280 - maxTags * tagBytes
const claimTimeBytes = 6
const scratch = Buffer.alloc(ethernetHeaderLength + maxBodyBytes + maxTags * tagBytes)
scratch.writeUInt16BE(etherTypes.heartbeat, 12)
const scratchBody = scratch.subarray(ethernetHeaderLength)
const scratchMessage = new Uint8Array(messageBytes)
// At rest, this code is interpreted, and a Buffer's method then costs several times a DataView's.
const bodyView = new DataView(scratch.buffer, ethernetHeaderLength)
const messageView = new DataView(scratchMessage.buffer)

/** Why a frame is not a valid heartbeat. `other-protocol` occurs because other protocols can use the same EtherType. */
export type HeartbeatError = "other-protocol" | "malformed" | "unauthenticated"

/** The HMAC keys that authenticate heartbeats. They are key objects, because raw bytes make `createHmac` slower. */
export type HeartbeatKeys = readonly KeyObject[]

/**
 * Derives the HMAC keys for heartbeats from the gossip keys. If there are no gossip keys, a fixed key that is not secret is
 * used.
 */
export const deriveKeys = (gossipKeys: readonly Uint8Array[]): HeartbeatKeys =>
  (gossipKeys.length === 0 ? [new Uint8Array(32)] : gossipKeys.slice(0, maxTags)).map((key) =>
    createSecretKey(createHmac("sha256", key).update("troupe heartbeat").digest()),
  )

const computeTag = (key: KeyObject, body: Uint8Array): Buffer =>
  createHmac("sha256", key).update(body).digest().subarray(0, tagBytes)

const countNameBytes = (name: string): number => fieldHeaderBytes + Buffer.byteLength(name)
const countAddressBytes = (ip: Ip): number => fieldHeaderBytes + (getIpFamily(ip) === "ipv4" ? 4 : 16)

/** Returns how many heartbeats from the start of `messages` fit into one Ethernet frame. The first heartbeat always fits. */
export function countHeartbeatsPerFrame(messages: readonly Heartbeat[]): number {
  const { from = "", address } = messages[0] ?? {}
  let length = fixedBytes + countNameBytes(from) + (address ? countAddressBytes(address) : 0)
  for (const [i, { to, sample, addresses, suspects }] of messages.entries()) {
    length += fieldHeaderBytes + messageBytes + countNameBytes(to)
    if (sample !== undefined) length += countAddressBytes(sample)
    for (const claim of addresses) length += countAddressBytes(claim.ip) + ("sinceMs" in claim ? claimTimeBytes : 0)
    for (const { name } of suspects) length += countNameBytes(name)
    if (length > maxBodyBytes) return Math.max(1, i)
  }
  return messages.length
}

/** Encodes one speaker's heartbeats as an Ethernet frame. Use `countHeartbeatsPerFrame` to limit their number. */
export function encodeHeartbeats(
  messages: readonly Heartbeat[],
  /** The recipient's MAC address, or undefined for a broadcast. */
  destinationMac: string | undefined,
  keys: HeartbeatKeys,
): Uint8Array {
  const { from = "", mac = "", address, detectionMs = 0 } = messages[0] ?? {}
  scratch.write(`${destinationMac ?? "ff:ff:ff:ff:ff:ff"}${mac}`.replaceAll(":", ""), "hex")

  const body = scratchBody
  let length = fixedBytes
  const add = (type: number, code: number, value: Uint8Array | string) => {
    const size = typeof value === "string" ? Buffer.byteLength(value) : value.length
    if (size > 255 || length + fieldHeaderBytes + size > maxBodyBytes) return
    body[length] = type
    body[length + 1] = code
    body[length + 2] = size
    if (typeof value === "string") body.write(value, length + fieldHeaderBytes)
    else body.set(value, length + fieldHeaderBytes)
    length += fieldHeaderBytes + size
  }

  // The first field of a heartbeat frame is the sender's node name.
  add(fields.from, 0, from)
  if (address !== undefined) add(fields.machine, 0, ipToBytes(address))

  for (const message of messages) {
    messageView.setUint8(0, Number(message.isReplaced))
    messageView.setUint32(1, message.session)
    messageView.setFloat64(5, message.sentMs)
    // This field marks the start of a heartbeat, because one Ethernet frame can carry several heartbeats.
    add(fields.message, heartbeatKinds.indexOf(message.kind), scratchMessage)
    add(fields.to, 0, message.to)
    const { sample, missed } = message
    if (sample !== undefined) add(fields.sample, missed ? missedKinds.indexOf(missed) + 1 : 0, ipToBytes(sample))
    for (const claim of message.addresses) add(fields.claim, ...encodeClaim(claim))
    for (const { name, isConfirmed = false } of message.suspects) add(fields.suspect, Number(isConfirmed), name)
  }

  bodyView.setUint32(0, magic)
  bodyView.setUint16(4, length)
  bodyView.setUint8(6, keys.length)
  scratch.copyWithin(ethernetHeaderLength + 7, 6, 12)
  bodyView.setUint16(13, detectionMs)

  // Sign the frame with each HMAC key, so that a receiver needs to know only one of the keys.
  for (const [i, key] of keys.entries()) body.set(computeTag(key, body.subarray(0, length)), length + i * tagBytes)
  return Buffer.from(scratch.buffer.slice(0, ethernetHeaderLength + length + keys.length * tagBytes))
}

function encodeClaim(claim: HeartbeatClaim): [code: number, value: Uint8Array] {
  let code = claimKinds.indexOf(claim.kind)
  if (claim.kind === "announces") code |= (claimRanks.indexOf(claim.rank) << 4) | (claim.isUnplugged ? unpluggedBit : 0)
  if (!("sinceMs" in claim)) return [code, ipToBytes(claim.ip)]
  const time = Buffer.allocUnsafe(claimTimeBytes)
  time.writeIntBE(claim.sinceMs, 0, claimTimeBytes)
  return [code, Buffer.concat([time, ipToBytes(claim.ip)])]
}

/** Authenticates an Ethernet frame and decodes its heartbeats. They are parsed only if an HMAC tag matches. Never throws. */
export function decodeHeartbeats(frame: Uint8Array, keys: HeartbeatKeys): Result<readonly Heartbeat[], HeartbeatError> {
  if (frame.length < ethernetHeaderLength + fixedBytes) return err("other-protocol")
  const payload = Buffer.from(
    frame.buffer,
    frame.byteOffset + ethernetHeaderLength,
    frame.length - ethernetHeaderLength,
  )
  if (payload.readUInt32BE(0) !== magic) return err("other-protocol")
  const length = payload.readUInt16BE(4)
  const tags = payload.readUInt8(6)
  const end = length + tags * tagBytes
  if (length < fixedBytes || length > maxBodyBytes || tags > maxTags || end > payload.length) return err("malformed")
  const body = payload.subarray(0, length)
  for (const key of keys) {
    const tag = computeTag(key, body)
    for (let at = length; at < end; at += tagBytes)
      if (timingSafeEqual(tag, payload.subarray(at, at + tagBytes))) return decodeBody(body)
  }
  return err("unauthenticated")
}

type Decoded = { -readonly [Key in keyof Heartbeat]: Heartbeat[Key] } & {
  suspects: HeartbeatSuspect[]
  addresses: HeartbeatClaim[]
}

function decodeBody(body: Buffer): Result<readonly Heartbeat[], HeartbeatError> {
  const mac = formatMac(body.subarray(7, 13))
  const detectionMs = body.readUInt16BE(13)
  const messages: Decoded[] = []
  let from = ""
  let address: Ip | undefined
  let message: Decoded | undefined

  for (let at = fixedBytes; at < body.length;) {
    const type = body[at]
    const code = body[at + 1] ?? 0
    const start = at + fieldHeaderBytes
    at = start + (body[at + 2] ?? 0)
    if (at > body.length) return err("malformed")

    if (type === fields.from) from = body.toString("utf8", start, at)
    else if (type === fields.machine) address = ipFromBytes(body.subarray(start, at))
    else if (type === fields.message) {
      const kind = heartbeatKinds[code]
      const sentMs = at - start < messageBytes ? NaN : body.readDoubleBE(start + 5)
      message = undefined
      if (kind === undefined) continue
      if (!Number.isFinite(sentMs)) return err("malformed")
      const isReplaced = body.readUInt8(start) !== 0
      const session = body.readUInt32BE(start + 1)
      message = {
        kind,
        from,
        mac,
        address,
        detectionMs,
        to: "",
        session,
        sentMs,
        isReplaced,
        suspects: [],
        addresses: [],
        sample: undefined,
      }
      messages.push(message)
    } else if (message === undefined) continue
    else if (type === fields.to) message.to = body.toString("utf8", start, at)
    else if (type === fields.sample) {
      message.sample = ipFromBytes(body.subarray(start, at))
      const missed = missedKinds[code - 1]
      if (missed !== undefined) message.missed = missed
    } else if (type === fields.suspect) {
      const name = body.toString("utf8", start, at)
      message.suspects.push(code === 0 ? { name } : { name, isConfirmed: true })
    } else if (type === fields.claim) {
      const [kind, rank] = [claimKinds[code & 15], claimRanks[(code >> 4) & 7]]
      if (kind === undefined || rank === undefined) continue
      const claim = decodeClaim({ kind, rank, isUnplugged: (code & unpluggedBit) !== 0 }, body.subarray(start, at))
      if (claim === undefined) return err("malformed")
      message.addresses.push(claim)
    }
  }
  return ok(messages)
}

function decodeClaim(
  { kind, rank, isUnplugged }: { kind: HeartbeatClaim["kind"]; rank: ClaimRank; isUnplugged: boolean },
  value: Buffer,
): HeartbeatClaim | undefined {
  const hasTime = kind === "hands-over" || kind === "announces"
  const ip = ipFromBytes(value.subarray(hasTime ? claimTimeBytes : 0))
  if (ip === undefined) return undefined
  if (!hasTime) return { ip, kind }
  const sinceMs = value.readIntBE(0, claimTimeBytes)
  if (kind === "hands-over") return { ip, kind, sinceMs }
  return isUnplugged ? { ip, kind, sinceMs, rank, isUnplugged } : { ip, kind, sinceMs, rank }
}
