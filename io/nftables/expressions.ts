// The parts of rules. Administrators save their firewall with `nft list ruleset`, and load it at the next boot. So nft must be
// able to read back each rule: a key has the type of its set, and no rule needs an interface to exist.
import { parseAddressBytes } from "../ip-address.ts"
import { addressFamily } from "../linux.ts"
import { type Attributes, toHostOrder } from "../netfilter.ts"
import { counterType, type Kind, type Named, toData, toNumbered, toVerdict, type Verdict } from "./attributes.ts"

/** The expressions of a rule, or of a part of one. Each part leaves its value in register 1, or tests that register. */
export type Expressions = readonly Attributes[]
/** A rule, as the parts that are evaluated in order. */
export type Rule = readonly Expressions[]

/** The offsets in the IP header, and the ICMP messages of ping and of path MTU discovery. */
export const families = {
  ipv4: { bytes: 4, source: 12, destination: 16, ttl: 8, checksum: 10, icmp: 1, echo: 8, tooBig: 3 },
  ipv6: { bytes: 16, source: 8, destination: 24, ttl: 7, checksum: undefined, icmp: 58, echo: 128, tooBig: 2 },
} as const
export type Family = keyof typeof families

const express = <K extends Kind>(name: K, data: Named<K>): Expressions => [
  toNumbered("expression", { name, data: toNumbered(name, data) }),
]
const operators = { "==": 0, "!=": 1, "<": 2, "<=": 3, ">": 4, ">=": 5 }
const headers = { link: 0, network: 1, transport: 2 }
export const metaKeys = { mark: 3, iif: 4, iifname: 6, oifname: 7, iiftype: 8, skuid: 10, l4proto: 16 }
const conntrackKeys = {
  state: 0,
  status: 2,
  port: 12,
  source: { ipv4: 19, ipv6: 21 },
  destination: { ipv4: 20, ipv6: 22 },
}
const conntrackStates = { invalid: 1, established: 2, related: 4, new: 8 }
const conntrackFlags = { snat: 0x10, dnat: 0x20 }
const setOperations = { add: 0, update: 1, delete: 2 }

/** Something that a rule can load. */
export interface Field {
  readonly bytes: number
  readonly load: (register: number) => Expressions
}

/** Returns the register in which a concatenation continues after `bytes` bytes (NFT_REG32_00 and up). */
const registerAfter = (bytes: number): number => (bytes === 0 ? 1 : 8 + bytes / 4)

/** Loads the fields as one key. Each is padded to four bytes. */
export function load(...fields: readonly Field[]): Expressions {
  let bytes = 0
  return fields.flatMap((field) => {
    const register = registerAfter(bytes)
    bytes += Math.ceil(field.bytes / 4) * 4
    return field.load(register)
  })
}

export const header = (name: keyof typeof headers, offset: number, length: number): Field => ({
  bytes: length,
  load: (to) => express("payload", { to, header: headers[name], offset, length }),
})
export const meta = (key: keyof typeof metaKeys): Field => ({
  bytes: key.endsWith("ifname") ? 16 : 4,
  load: (to) => express("meta", { to, key: metaKeys[key] }),
})
const conntrack = (key: number, bytes: number, direction?: "original" | "reply"): Field => ({
  bytes,
  load: (to) => express("ct", { to, key, direction: direction && Uint8Array.of(direction === "reply" ? 1 : 0) }),
})

export function getFields(family: Family) {
  const { bytes, source, destination } = families[family]
  return {
    source: header("network", source, bytes),
    destination: header("network", destination, bytes),
    protocol: meta("l4proto"),
    sourcePort: header("transport", 0, 2),
    port: header("transport", 2, 2),
    /** Where the client has sent its packet, also after DNAT. */
    originalDestination: conntrack(conntrackKeys.destination[family], bytes, "original"),
    /** nft can read it back only after a test of the protocol. */
    originalPort: conntrack(conntrackKeys.port, 2, "original"),
    /** The address from which conntrack expects replies. After DNAT, that is the Pod's. */
    replySource: conntrack(conntrackKeys.source[family], bytes, "reply"),
  }
}

/** A random number below `modulus`. */
export const random = (modulus: number): Field => ({
  bytes: 4,
  load: (to) => express("numgen", { to, modulus, isRandom: true }),
})
/** A number below `modulus`, which is the same on all nodes. */
export const hash = (field: Field, modulus: number): Field => ({
  bytes: 4,
  load: (to) => [...field.load(to), ...express("hash", { from: to, to, length: field.bytes, modulus, seed: 1 })],
})

const loadValue = (value: Uint8Array) => express("immediate", { to: 1, value: toData(value) })
export const toBytes = (address: string): Uint8Array => parseAddressBytes(address) ?? new Uint8Array()

/** Replaces the register by `(register & mask) ^ flipped`. */
export const applyMask = (mask: Uint8Array, flipped: Uint8Array = new Uint8Array(mask.length)): Expressions =>
  express("bitwise", { from: 1, to: 1, length: mask.length, mask: toData(mask), flipped: toData(flipped) })

export const compare = (operator: keyof typeof operators, value: Uint8Array): Expressions =>
  express("cmp", { from: 1, operator: operators[operator], value: toData(value) })

/** Tests whether any or none of the bits of `mask` are set. */
export const testBits = (which: "any" | "none", mask: Uint8Array): Expressions => [
  ...applyMask(mask),
  ...compare(which === "any" ? "!=" : "==", new Uint8Array(mask.length)),
]

export const hasProtocol = (protocol: number): Expressions => [
  ...load(meta("l4proto")),
  ...compare("==", Uint8Array.of(protocol)),
]
export const hasState = (...states: readonly (keyof typeof conntrackStates)[]): Expressions => [
  ...load(conntrack(conntrackKeys.state, 4)),
  ...testBits("any", toHostOrder(states.reduce((mask, state) => mask | conntrackStates[state], 0))),
]
/** A packet that conntrack does not track passes neither test. */
export const hasStatus = (which: "any" | "none", flag: keyof typeof conntrackFlags): Expressions => [
  ...load(conntrack(conntrackKeys.status, 4)),
  ...testBits(which, toHostOrder(conntrackFlags[flag])),
]

export const isIn = (set: string): Expressions => express("lookup", { set, from: 1 })
export const isNotIn = (set: string): Expressions => express("lookup", { set, from: 1, isInverted: true })
/** Replaces the register by its value in the map. The rule ends if there is none. */
export const lookUp = (set: string): Expressions => express("lookup", { set, from: 1, to: 1 })
/** Takes the verdict that the map has for the register. The rule ends if there is none. */
export const dispatch = (set: string): Expressions => express("lookup", { set, from: 1, to: 0 })
/** `update` adds the register, or renews its timeout. Both it and `add` end the rule if the set is full. `delete` needs Linux 5.4. */
export const changeSet = (operation: keyof typeof setOperations, set: string): Expressions =>
  express("dynset", { set, operation: setOperations[operation], key: 1 })

const limitPackets = (perSecond: number, isInverted: boolean) =>
  express("limit", { rate: BigInt(perSecond), seconds: 1n, burst: perSecond, countsBytes: false, isInverted })
/** Ends the rule unless the packets have overrun a token bucket, which holds one second's. */
export const exceedsPacketRate = (perSecond: number): Expressions => limitPackets(perSecond, true)
/** Ends the rule if they have. The set holds one bucket for each value of the register. */
export const keepsPacketRate = (set: string, perSecond: number): Expressions =>
  express("dynset", { set, operation: setOperations.update, key: 1, expression: limitPackets(perSecond, false)[0] })
/** Like `exceedsPacketRate`, for bytes. The bucket holds one second's and the burst. */
export const exceedsRate = (bytesPerSecond: number, burst: number): Expressions =>
  express("limit", { rate: BigInt(bytesPerSecond), seconds: 1n, burst, countsBytes: true, isInverted: true })
export const count = (name: string): Expressions => express("objref", { type: counterType, name })

/** Overwrites one byte of the network header, and mends the checksum at `checksumOffset`. */
export const setHeaderByte = (offset: number, value: number, checksumOffset?: number): Expressions => [
  ...loadValue(Uint8Array.of(value)),
  ...express("payload", {
    header: headers.network,
    offset,
    length: 1,
    from: 1,
    checksumType: checksumOffset && 1,
    checksumOffset,
  }),
]

/** Sends a copy of the packet to the neighbor whose address is in the register. The copy's TTL is one lower. */
export const duplicate = express("dup", { address: 1 })
/**
 * Does the same for one fixed neighbor, with the target TEE of iptables. nft cannot read it back. The settings are a struct
 * xt_tee_tginfo, which starts with the address.
 */
export const duplicateTo = (address: string): Expressions =>
  express("target", { name: "TEE", revision: 1, info: Buffer.concat([toBytes(address)], 40) })

export const addMark = (bits: number): Expressions => [
  ...load(meta("mark")),
  ...applyMask(toHostOrder(~bits), toHostOrder(bits)),
  ...express("meta", { key: metaKeys.mark, from: 1 }),
]

const translate = (family: Family, port?: number) =>
  express("nat", { isDestination: true, family: addressFamily[family], address: 1, port })
/** Changes the destination of a connection (DNAT). */
export const translateTo = (family: Family, address: string): Expressions => [
  ...loadValue(toBytes(address)),
  ...translate(family),
]
/** Changes it to the address and the port that the map has for the register. */
export const translateBy = (family: Family, map: string): Expressions => [
  ...lookUp(map),
  ...translate(family, registerAfter(families[family].bytes)),
]
/** Changes it to an address of the interface on which the connection arrives. */
export const redirect = express("redir", {})

export const decide = (verdict: Verdict, chain?: string): Expressions =>
  express("immediate", { to: 0, value: toVerdict(verdict, chain) })
