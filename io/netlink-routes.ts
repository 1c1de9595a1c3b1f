import type { HostRoutingTableEntry, KernelNextHop, KernelRoute, KernelRoutingRule } from "../common/host-network.ts"
import { omitUndefined } from "../common/omit-undefined.ts"
import { parseAddressBytes, formatAddress } from "./ip-address.ts"
import {
  addressFamily,
  netlinkFlag,
  netlinkType,
  routeAttribute,
  routeType,
  ruleAction,
  ruleAttribute,
} from "./linux.ts"
import { decodeNetlinkAttributes } from "./netlink.ts"

const headerLength = 16
/** The size of the structs rtmsg and fib_rule_hdr, in bytes. */
const bodyLength = 12
/** The size of struct rtnexthop, which describes one next hop of a route, in bytes. */
const hopLength = 8
/** Table IDs from this value up do not fit into the one-byte field of a netlink message, and are sent only as an attribute. */
const compatibleTable = 256

/** Encodes a netlink request to add or replace a route, or to delete it, without NLM_F_ACK. Undefined for an invalid route. */
export function encodeRouteRequest(
  action: "set" | "remove",
  { table, prefix, metric, nextHops }: KernelRoute,
  protocol: number,
): Uint8Array | undefined {
  const to = parsePrefixBytes(prefix)
  if (to === undefined) return undefined
  const hops = nextHops.flatMap((hop) => encodeGateway(hop, to.family) ?? [])
  if (hops.length < nextHops.length || (action === "set" && hops.length === 0)) return undefined
  const body = Buffer.alloc(bodyLength)
  body.writeUInt8(to.family, 0)
  body.writeUInt8(to.length, 1)
  body.writeUInt8(table < compatibleTable ? table : 0, 4)
  body.writeUInt8(protocol, 5)
  body.writeUInt8(action === "set" ? routeType.unicast : 0, 7)
  const attributes = [
    ...(to.length === 0 ? [] : [encodeAttribute(routeAttribute.destination, to.bytes)]),
    encodeAttribute(routeAttribute.table, encodeNumber(table)),
    encodeAttribute(routeAttribute.priority, encodeNumber(metric)),
    ...(action === "remove" ? [] : encodeNextHops(nextHops, hops)),
  ]
  const flags = netlinkFlag.create | netlinkFlag.replace
  return action === "set"
    ? encodeMessage(netlinkType.newRoute, flags, [body, ...attributes])
    : encodeMessage(netlinkType.delRoute, 0, [body, ...attributes])
}

function encodeNextHops(nextHops: readonly KernelNextHop[], hops: readonly Buffer[]): readonly Buffer[] {
  const [first] = nextHops
  const [only] = hops
  if (hops.length === 1 && only !== undefined && first !== undefined) {
    return [only, encodeAttribute(routeAttribute.outInterface, encodeNumber(first.interfaceIndex))]
  }
  const entries = hops.map((hop, i) => {
    const head = Buffer.alloc(hopLength)
    head.writeUInt16LE(hopLength + hop.length, 0)
    head.writeInt32LE(nextHops[i]?.interfaceIndex ?? 0, 4)
    return Buffer.concat([head, hop])
  })
  return [encodeAttribute(routeAttribute.multipath, Buffer.concat(entries))]
}

function encodeGateway({ gateway }: KernelNextHop, routeFamily: number): Buffer | undefined {
  const bytes = parseAddressBytes(gateway)
  if (bytes === undefined) return undefined
  const hopFamily = bytes.length === 4 ? addressFamily.ipv4 : addressFamily.ipv6
  if (hopFamily === routeFamily) return encodeAttribute(routeAttribute.gateway, bytes)
  const via = Buffer.alloc(2 + bytes.length)
  via.writeUInt16LE(hopFamily, 0)
  via.set(bytes, 2)
  return encodeAttribute(routeAttribute.via, via)
}

/** Encodes RTM_NEWRULE or RTM_DELRULE. Returns undefined if the prefix is invalid. */
export function encodeRuleRequest(
  action: "set" | "remove",
  { from, table, priority, suppressPrefixLength }: KernelRoutingRule,
  protocol: number,
): Uint8Array | undefined {
  const source = parsePrefixBytes(from)
  if (source === undefined) return undefined
  const body = Buffer.alloc(bodyLength)
  body.writeUInt8(source.family, 0)
  body.writeUInt8(source.length, 2)
  body.writeUInt8(table < compatibleTable ? table : 0, 4)
  body.writeUInt8(ruleAction.toTable, 7)
  const parts = [
    body,
    ...(source.length === 0 ? [] : [encodeAttribute(ruleAttribute.source, source.bytes)]),
    encodeAttribute(ruleAttribute.priority, encodeNumber(priority)),
    encodeAttribute(ruleAttribute.table, encodeNumber(table)),
    encodeAttribute(ruleAttribute.protocol, Uint8Array.of(protocol)),
    ...(suppressPrefixLength === undefined
      ? []
      : [encodeAttribute(ruleAttribute.suppressPrefixLength, encodeNumber(suppressPrefixLength))]),
  ]
  return action === "set"
    ? encodeMessage(netlinkType.newRule, netlinkFlag.create | netlinkFlag.exclusive, parts)
    : encodeMessage(netlinkType.delRule, 0, parts)
}

/** Encodes a dump request for the routes of one family, protocol and table. Kernels before 4.20 use only the family. */
export function encodeRouteDump(family: number, protocol: number, table?: number): Uint8Array {
  const body = Buffer.alloc(bodyLength)
  body.writeUInt8(family, 0)
  body.writeUInt8(protocol, 5)
  const filter = table === undefined ? [] : [encodeAttribute(routeAttribute.table, encodeNumber(table))]
  return encodeMessage(netlinkType.getRoute, netlinkFlag.dump, [body, ...filter])
}

export function encodeRuleDump(family: number): Uint8Array {
  const body = Buffer.alloc(bodyLength)
  body.writeUInt8(family, 0)
  return encodeMessage(netlinkType.getRule, netlinkFlag.dump, [body])
}

/** Encodes a route lookup. Returns undefined if the address is invalid. */
export function encodeRouteLookup(address: string, interfaceIndex: number | undefined): Uint8Array | undefined {
  const bytes = parseAddressBytes(address)
  if (bytes === undefined) return undefined
  const body = Buffer.alloc(bodyLength)
  body.writeUInt8(bytes.length === 4 ? addressFamily.ipv4 : addressFamily.ipv6, 0)
  body.writeUInt8(bytes.length * 8, 1)
  const parts = [body, encodeAttribute(routeAttribute.destination, bytes)]
  if (interfaceIndex !== undefined)
    parts.push(encodeAttribute(routeAttribute.outInterface, encodeNumber(interfaceIndex)))
  return encodeMessage(netlinkType.getRoute, 0, parts)
}

/** Encodes a route lookup for an incoming packet. Returns undefined unless both addresses are valid and of one family. */
export function encodeInputRouteLookup(
  packetSourceIp: string,
  destinationIp: string,
  inputIndex: number,
): Uint8Array | undefined {
  const source = parseAddressBytes(packetSourceIp)
  const destination = parseAddressBytes(destinationIp)
  if (source === undefined || source.length !== destination?.length) return undefined
  const body = Buffer.alloc(bodyLength)
  body.writeUInt8(source.length === 4 ? addressFamily.ipv4 : addressFamily.ipv6, 0)
  body.writeUInt8(source.length * 8, 1)
  body.writeUInt8(source.length * 8, 2)
  return encodeMessage(netlinkType.getRoute, 0, [
    body,
    encodeAttribute(routeAttribute.destination, destination),
    encodeAttribute(routeAttribute.source, source),
    encodeAttribute(routeAttribute.inInterface, encodeNumber(inputIndex)),
  ])
}

const mainTable = 254
const discardingTypes: readonly number[] = [routeType.blackhole, routeType.unreachable, routeType.prohibit]

/** Decodes a unicast route, or a route of the main table that discards packets. Returns undefined for any other. */
export function decodeHostRoute(body: DataView): HostRoutingTableEntry | undefined {
  const route = decodeRoute(body)
  if (route?.table === mainTable && discardingTypes.includes(route.type)) return { prefix: route.prefix }
  if (route?.type !== routeType.unicast) return undefined
  const [hop] = route.nextHops
  const interfaceIndex = hop?.interfaceIndex ?? readOutputInterface(body)
  if (interfaceIndex === undefined) return undefined
  return omitUndefined({ prefix: route.prefix, interfaceIndex, gateway: hop?.gateway })
}

export interface DecodedRoute extends KernelRoute {
  readonly protocol: number
  readonly type: number
}

/** Decodes an rtmsg. Keeps only next hops that have a gateway. Returns undefined if it is truncated or not an IP route. */
export function decodeRoute(body: DataView): DecodedRoute | undefined {
  if (body.byteLength < bodyLength) return undefined
  const family = body.getUint8(0)
  if (family !== addressFamily.ipv4 && family !== addressFamily.ipv6) return undefined
  const attributes = decodeNetlinkAttributes(body, bodyLength)
  const prefix = formatPrefix(family, body.getUint8(1), attributes.get(routeAttribute.destination))
  if (prefix === undefined) return undefined
  const multipath = attributes.get(routeAttribute.multipath)
  const gateway = decodeGateway(attributes)
  const interfaceIndex = decodeNumber(attributes.get(routeAttribute.outInterface))
  const single = gateway === undefined || interfaceIndex === undefined ? [] : [{ gateway, interfaceIndex }]
  return {
    table: decodeNumber(attributes.get(routeAttribute.table)) ?? body.getUint8(4),
    prefix,
    metric: decodeNumber(attributes.get(routeAttribute.priority)) ?? 0,
    nextHops: multipath === undefined ? single : decodeMultipath(multipath),
    protocol: body.getUint8(5),
    type: body.getUint8(7),
  }
}

/** Returns the index of a route's output interface (RTA_OIF), or undefined if the route has none. */
export const readOutputInterface = (body: DataView): number | undefined =>
  body.byteLength < bodyLength
    ? undefined
    : decodeNumber(decodeNetlinkAttributes(body, bodyLength).get(routeAttribute.outInterface))

function decodeMultipath(bytes: Uint8Array): readonly KernelNextHop[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const hops: KernelNextHop[] = []
  for (let at = 0; at + hopLength <= view.byteLength;) {
    const length = view.getUint16(at, true)
    if (length < hopLength || at + length > view.byteLength) break
    const hopView = new DataView(view.buffer, view.byteOffset + at, length)
    const gateway = decodeGateway(decodeNetlinkAttributes(hopView, hopLength))
    if (gateway !== undefined) hops.push({ gateway, interfaceIndex: view.getInt32(at + 4, true) })
    at += (length + 3) & ~3
  }
  return hops
}

function decodeGateway(attributes: ReadonlyMap<number, Uint8Array>): string | undefined {
  const plain = attributes.get(routeAttribute.gateway)
  const bytes = plain ?? attributes.get(routeAttribute.via)?.subarray(2)
  return bytes?.length === 4 || bytes?.length === 16 ? formatAddress(bytes) : undefined
}

/** Decodes a fib_rule_hdr. Returns undefined unless the rule selects a table. */
export function decodeRule(body: DataView): (KernelRoutingRule & { readonly protocol: number }) | undefined {
  if (body.byteLength < bodyLength || body.getUint8(7) !== ruleAction.toTable) return undefined
  const attributes = decodeNetlinkAttributes(body, bodyLength)
  const from = formatPrefix(body.getUint8(0), body.getUint8(2), attributes.get(ruleAttribute.source))
  if (from === undefined) return undefined
  const suppress = decodeNumber(attributes.get(ruleAttribute.suppressPrefixLength))
  return omitUndefined({
    from,
    table: decodeNumber(attributes.get(ruleAttribute.table)) ?? body.getUint8(4),
    priority: decodeNumber(attributes.get(ruleAttribute.priority)) ?? 0,
    protocol: attributes.get(ruleAttribute.protocol)?.[0] ?? 0,
    // The kernel reports an unset value as 0xffffffff.
    suppressPrefixLength: suppress === 0xffff_ffff ? undefined : suppress,
  })
}

function formatPrefix(family: number, length: number, bytes: Uint8Array | undefined): string | undefined {
  const octets = family === addressFamily.ipv4 ? 4 : family === addressFamily.ipv6 ? 16 : 0
  if (octets === 0 || length > octets * 8 || (bytes !== undefined && bytes.length !== octets)) return undefined
  return `${formatAddress(bytes ?? new Uint8Array(octets))}/${length}`
}

function parsePrefixBytes(text: string): { family: number; length: number; bytes: Uint8Array } | undefined {
  const [address = "", bits = ""] = text.split("/")
  const bytes = parseAddressBytes(address)
  const length = /^\d{1,3}$/.test(bits) ? Number(bits) : Number.POSITIVE_INFINITY
  if (bytes === undefined || length > bytes.length * 8) return undefined
  return { family: bytes.length === 4 ? addressFamily.ipv4 : addressFamily.ipv6, length, bytes }
}

function encodeAttribute(type: number, payload: Uint8Array): Buffer {
  const bytes = Buffer.alloc((4 + payload.length + 3) & ~3)
  bytes.writeUInt16LE(4 + payload.length, 0)
  bytes.writeUInt16LE(type, 2)
  bytes.set(payload, 4)
  return bytes
}

function encodeNumber(value: number): Buffer {
  const bytes = Buffer.alloc(4)
  bytes.writeUInt32LE(value, 0)
  return bytes
}

const decodeNumber = (bytes: Uint8Array | undefined): number | undefined =>
  bytes?.length === 4 ? Buffer.from(bytes).readUInt32LE(0) : undefined

function encodeMessage(type: number, flags: number, parts: readonly Uint8Array[]): Buffer {
  const bytes = Buffer.concat([Buffer.alloc(headerLength), ...parts])
  bytes.writeUInt32LE(bytes.length, 0)
  bytes.writeUInt16LE(type, 4)
  bytes.writeUInt16LE(netlinkFlag.request | flags, 6)
  bytes.writeUInt32LE(1, 8)
  return bytes
}

/** Sets the sequence number of a request in place, and returns the request. */
export function setSequenceNumber(request: Uint8Array, sequenceNumber: number): Uint8Array {
  new DataView(request.buffer, request.byteOffset).setUint32(8, sequenceNumber, true)
  return request
}

/** Returns the sequence number of the request that an NLMSG_ERROR refers to. */
export const readFailedSequenceNumber = (body: DataView): number =>
  body.byteLength < 16 ? 0 : body.getUint32(12, true)
