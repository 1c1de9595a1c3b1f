import type { InterfaceAddress } from "../common/host-network.ts"
import { omitUndefined } from "../common/omit-undefined.ts"
import { stringifyIp } from "ip-bigint"
import {
  addressAttribute,
  addressFlag,
  linkAttribute,
  linkFlag,
  linkInfoAttribute,
  netlinkFlag,
  netlinkType,
} from "./linux.ts"

/** An rtnetlink message (RFC 3549 §3). All numbers are in host byte order. */
export interface NetlinkMessage {
  readonly type: number
  readonly flags: number
  /** The message's payload after the netlink header. It is a view into the datagram, not a copy. */
  readonly body: DataView
}

const headerLength = 16
const linkLength = 16
const addressLength = 8
const align = (length: number): number => (length + 3) & ~3

/** Encodes a dump request for all links or addresses. */
export function encodeDumpRequest(type: typeof netlinkType.getLink | typeof netlinkType.getAddress): Uint8Array {
  const length = headerLength + (type === netlinkType.getLink ? linkLength : addressLength)
  const bytes = Buffer.alloc(length)
  bytes.writeUInt32LE(length, 0)
  bytes.writeUInt16LE(type, 4)
  bytes.writeUInt16LE(netlinkFlag.request | netlinkFlag.dump, 6)
  bytes.writeUInt32LE(1, 8)
  return bytes
}

/** Requests one link, or the addresses of one link. Kernels before 4.20 return the addresses of all links. */
export function encodeLinkRequest(type: Parameters<typeof encodeDumpRequest>[0], index: number): Uint8Array {
  const bytes = Buffer.from(encodeDumpRequest(type))
  if (type === netlinkType.getLink) bytes.writeUInt16LE(netlinkFlag.request, 6)
  bytes.writeInt32LE(index, headerLength + 4)
  return bytes
}

/** Returns the interface index of an ifinfomsg or ifaddrmsg. */
export const readLinkIndex = (body: DataView): number | undefined =>
  body.byteLength < addressLength ? undefined : body.getInt32(4, true)

/** Splits a datagram into messages. Stops at the first invalid length. */
export function splitNetlinkMessages(datagram: Uint8Array): NetlinkMessage[] {
  const view = new DataView(datagram.buffer, datagram.byteOffset, datagram.byteLength)
  const messages: NetlinkMessage[] = []
  for (let at = 0; at + headerLength <= view.byteLength;) {
    const length = view.getUint32(at, true)
    if (length < headerLength || at + length > view.byteLength) break
    messages.push({
      type: view.getUint16(at + 4, true),
      flags: view.getUint16(at + 6, true),
      body: new DataView(view.buffer, view.byteOffset + at + headerLength, length - headerLength),
    })
    at += align(length)
  }
  return messages
}

/** Returns the negated errno that an NLMSG_ERROR carries. */
export const readNetlinkError = (body: DataView): number => (body.byteLength < 4 ? 0 : body.getInt32(0, true))

export interface NetlinkLink {
  readonly index: number
  readonly name: string
  readonly mac: Uint8Array
  readonly up: boolean
  readonly broadcast: boolean
  readonly noArp: boolean
  readonly loopback: boolean
  readonly hasMaster: boolean
  readonly masterIndex?: number
  readonly mtu?: number
  readonly kind?: string
}

/** Decodes an ifinfomsg. Returns undefined if it is truncated or has no name. */
export function decodeLink(body: DataView): NetlinkLink | undefined {
  if (body.byteLength < linkLength) return undefined
  const attributes = decodeNetlinkAttributes(body, linkLength)
  const name = attributes.get(linkAttribute.name)
  if (name === undefined) return undefined
  const flags = body.getUint32(8, true)
  const mac = attributes.get(linkAttribute.address)
  const master = attributes.get(linkAttribute.master)
  const mtu = attributes.get(linkAttribute.mtu)
  const info = attributes.get(linkAttribute.info)
  const kind = info && readNestedAttribute(info, linkInfoAttribute.kind)
  return omitUndefined({
    index: body.getInt32(4, true),
    name: decodeText(name),
    mac: mac?.length === 6 ? mac.slice() : new Uint8Array(0),
    up: (flags & linkFlag.up) !== 0 && (flags & linkFlag.lowerUp) !== 0,
    broadcast: (flags & linkFlag.broadcast) !== 0,
    noArp: (flags & linkFlag.noArp) !== 0,
    loopback: (flags & linkFlag.loopback) !== 0,
    hasMaster: master !== undefined,
    masterIndex: master?.length === 4 ? Buffer.from(master).readInt32LE() : undefined,
    mtu: mtu?.length === 4 ? Buffer.from(mtu).readUInt32LE() : undefined,
    kind: kind && decodeText(kind),
  })
}

const decodeText = (bytes: Uint8Array): string => Buffer.from(bytes).toString("utf8").replace(/\0.*$/s, "")

/** Returns the interface index of an RTM_DELLINK, or undefined if it only reports that a port left its bridge. */
export function readDeletedLinkIndex(body: DataView): number | undefined {
  return body.byteLength < linkLength || body.getUint8(0) !== 0 ? undefined : body.getInt32(4, true)
}

/** Decodes an ifaddrmsg. On a point-to-point link, IFA_ADDRESS is the peer and IFA_LOCAL is the local address. */
export function decodeAddress(body: DataView): InterfaceAddress | undefined {
  if (body.byteLength < addressLength) return undefined
  const attributes = decodeNetlinkAttributes(body, addressLength)
  const address = formatLinkAddress(attributes.get(addressAttribute.local) ?? attributes.get(addressAttribute.address))
  if (address === undefined) return undefined
  const wide = attributes.get(addressAttribute.flags)
  const flags = wide?.length === 4 ? Buffer.from(wide).readUInt32LE(0) : body.getUint8(2)
  const decoded = {
    index: body.getUint32(4, true),
    address,
    prefixLength: body.getUint8(1),
    tentative: (flags & (addressFlag.tentative | addressFlag.dadFailed)) !== 0,
  }
  return (flags & addressFlag.deprecated) === 0 ? decoded : { ...decoded, deprecated: true }
}

/** Decodes rtattr attributes: length, type and payload, padded to four bytes. The payloads are views into `body`. */
export const decodeNetlinkAttributes = (body: DataView, offset: number): Map<number, Uint8Array> =>
  new Map(listNetlinkAttributes(new Uint8Array(body.buffer, body.byteOffset, body.byteLength).subarray(offset)))

/** Like `decodeNetlinkAttributes`, but keeps the attributes of one type apart. */
export function listNetlinkAttributes(bytes: Uint8Array = new Uint8Array()): [type: number, payload: Uint8Array][] {
  const read16 = (at: number) => (bytes[at] ?? 0) | ((bytes[at + 1] ?? 0) << 8)
  const found: [number, Uint8Array][] = []
  for (let at = 0; at + 4 <= bytes.length;) {
    const length = read16(at)
    if (length < 4 || at + length > bytes.length) break
    found.push([read16(at + 2) & 0x3fff, bytes.subarray(at + 4, at + length)])
    at += align(length)
  }
  return found
}

/** Returns the payload at a path of attribute types. */
export const readNestedAttribute = (bytes: Uint8Array, ...path: readonly number[]): Uint8Array | undefined =>
  path.reduce<Uint8Array | undefined>(
    (parent, wanted) => listNetlinkAttributes(parent).find(([type]) => type === wanted)?.[1],
    bytes,
  )

function formatLinkAddress(bytes: Uint8Array | undefined): string | undefined {
  if (bytes?.length === 4) return bytes.join(".")
  if (bytes?.length !== 16) return undefined
  return stringifyIp({ number: BigInt(`0x${Buffer.from(bytes).toString("hex")}`), version: 6 })
}
