import { createHmac, createSecretKey, type KeyObject, timingSafeEqual } from "node:crypto"
import { err, ok, type Result } from "../../common/result.ts"
import { etherTypes, headerLength } from "../ethernet/frame.ts"
import { formatMac } from "../ethernet/mac.ts"
import { ipFromBytes, ipToBytes } from "../ip.ts"
import { type AddressState, causes, type Heartbeat, kinds, precedences, type Suspect } from "./message.ts"

/*
 * After the Ethernet header, in network byte order:
 *
 *   0  "Trh" and the version   4  length up to the tags (2)   6  number of tags   7  kind   8  downCount
 *   9  mac (6)                15  session (4)                19  sentMs (IEEE 754, 8)
 *  27  fields: type, code, length (one byte each), value. Unknown types are skipped.
 *      tags: for each key, the first 16 bytes of the HMAC-SHA-256 of all of the above.
 */
const magic = 0x54726801
const fixedBytes = 27
const fields = { from: 1, to: 2, suspect: 3, address: 4, sample: 5 } as const
const tagBytes = 16
const maxTags = 5
/** Suspects that do not fit are left out. Overlay networks have an MTU below 1,500 bytes. */
const maxBodyBytes = 1280 - maxTags * tagBytes
const noCause = 255
const scratch = Buffer.alloc(headerLength + maxBodyBytes + maxTags * tagBytes)

/** Why a frame is not a valid heartbeat. `foreign` means that another protocol uses the experimental EtherType. */
export type HeartbeatError = "foreign" | "malformed" | "unauthenticated"

/** Key objects, because `createHmac` is several times slower with raw bytes. */
export type HeartbeatKeys = readonly KeyObject[]

/** Derives the heartbeat keys from the gossip keys. Without gossip encryption, the key is public. */
export const deriveKeys = (gossipKeys: readonly Uint8Array[]): HeartbeatKeys =>
  (gossipKeys.length === 0 ? [new Uint8Array(32)] : gossipKeys.slice(0, maxTags)).map((key) =>
    createSecretKey(createHmac("sha256", key).update("troupe heartbeat").digest()),
  )

const tagOf = (key: KeyObject, body: Uint8Array): Buffer =>
  createHmac("sha256", key).update(body).digest().subarray(0, tagBytes)

/**
 * Encodes an Ethernet frame for the MAC `to`, or for broadcast. It carries a tag for each of `keys`, so two nodes
 * understand each other during a key rotation as long as they share one key.
 */
export function encodeHeartbeat(message: Heartbeat, to: string | undefined, keys: HeartbeatKeys): Uint8Array {
  const frame = scratch
  frame.write(`${to ?? "ff:ff:ff:ff:ff:ff"}${message.mac}`.replaceAll(":", ""), "hex")
  frame.writeUInt16BE(etherTypes.heartbeat, 12)
  const body = frame.subarray(headerLength)
  let length = fixedBytes
  const add = (type: number, code: number, value: Uint8Array) => {
    if (value.length > 255 || length + 3 + value.length > maxBodyBytes) return
    body.set([type, code, value.length], length)
    body.set(value, length + 3)
    length += 3 + value.length
  }
  add(fields.from, 0, Buffer.from(message.from))
  add(fields.to, 0, Buffer.from(message.to))
  if (message.sample !== undefined) add(fields.sample, 0, ipToBytes(message.sample))
  for (const { ip, precedence } of message.addresses)
    add(fields.address, precedences.indexOf(precedence), ipToBytes(ip))
  for (const { name, cause } of message.suspects)
    add(fields.suspect, cause === undefined ? noCause : causes.indexOf(cause), Buffer.from(name))
  body.writeUInt32BE(magic, 0)
  body.writeUInt16BE(length, 4)
  body.set([keys.length, kinds.indexOf(message.kind), message.downCount], 6)
  frame.copy(body, 9, 6, 12)
  body.writeUInt32BE(message.session, 15)
  body.writeDoubleBE(message.sentMs, 19)
  for (const [i, key] of keys.entries()) body.set(tagOf(key, body.subarray(0, length)), length + i * tagBytes)
  return Buffer.from(frame.subarray(0, headerLength + length + keys.length * tagBytes))
}

/** Verifies and decodes an Ethernet frame. No field is parsed before a tag has matched. Never throws. */
export function decodeHeartbeat(frame: Uint8Array, keys: HeartbeatKeys): Result<Heartbeat, HeartbeatError> {
  if (frame.length < headerLength + fixedBytes) return err("foreign")
  const payload = Buffer.from(frame.buffer, frame.byteOffset + headerLength, frame.length - headerLength)
  if (payload.readUInt32BE(0) !== magic) return err("foreign")
  const length = payload.readUInt16BE(4)
  const tags = payload.readUInt8(6)
  const end = length + tags * tagBytes
  if (length < fixedBytes || length > maxBodyBytes || tags > maxTags || end > payload.length) return err("malformed")
  const body = payload.subarray(0, length)
  for (const key of keys) {
    const tag = tagOf(key, body)
    for (let at = length; at < end; at += tagBytes)
      if (timingSafeEqual(tag, payload.subarray(at, at + tagBytes))) return decodeBody(body)
  }
  return err("unauthenticated")
}

function decodeBody(body: Buffer): Result<Heartbeat, HeartbeatError> {
  const kind = kinds[body.readUInt8(7)]
  const sentMs = body.readDoubleBE(19)
  if (kind === undefined || !Number.isFinite(sentMs)) return err("malformed")
  const suspects: Suspect[] = []
  const addresses: AddressState[] = []
  let [from, to] = ["", ""]
  let sample: Heartbeat["sample"]
  for (let at = fixedBytes; at < body.length; ) {
    const [type, code, start] = [body[at], body[at + 1] ?? 0, at + 3]
    at = start + (body[at + 2] ?? 0)
    if (at > body.length) return err("malformed")
    if (type === fields.from) from = body.toString("utf8", start, at)
    else if (type === fields.to) to = body.toString("utf8", start, at)
    else if (type === fields.sample) sample = ipFromBytes(body.subarray(start, at))
    else if (type === fields.suspect) {
      const [name, cause] = [body.toString("utf8", start, at), causes[code]]
      suspects.push(cause === undefined ? { name } : { name, cause })
    } else if (type === fields.address) {
      const [ip, precedence] = [ipFromBytes(body.subarray(start, at)), precedences[code]]
      if (ip === undefined || precedence === undefined) return err("malformed")
      addresses.push({ ip, precedence })
    }
  }
  const [downCount, mac, session] = [body.readUInt8(8), formatMac(body.subarray(9, 15)), body.readUInt32BE(15)]
  return ok({ kind, from, mac, to, session, sentMs, downCount, suspects, addresses, sample })
}
