// What all of Troupe's nftables tables share: their netlink messages, their lease, and the test whether one is still ours.
import { toChunks } from "../common/collections.ts"
import { err, ok } from "../common/result.ts"
import { addressFamily, netlinkFlag, netlinkNetfilter } from "./linux.ts"
import { listNetlinkAttributes, readNestedAttribute } from "./netlink.ts"
import { dumpNetlink, withNetlinkSocket } from "./netlink-socket.ts"
import {
  addFlags,
  type Attributes,
  encodeNetfilterMessage,
  netfilterHeaderBytes,
  nftType,
  toHostOrder,
} from "./nftables.ts"
import { type SyscallResult, syscallSuccess } from "./outcome.ts"

/** A table's name and family. */
export interface TableId {
  readonly name: string
  readonly family: "ipv4" | "ipv6"
}

/** How long the rules act after a write. It outlasts an upgrade, and ends the effect of a table that nobody maintains. */
export const leaseMs = 90_000
export const setFlags = { map: 8, timeout: 0x10, dynamic: 0x20 }
/** The types of keys, which only `nft list` reads. */
export const keyTypes = { mac: 9, protocol: 12, port: 13, mark: 19, interfaceName: 41 }
export const interfaceNameBytes = 16
/** Tells `nft list` that a set's keys are in host byte order (NFTNL_UDATA_SET_KEYBYTEORDER). */
export const hostOrderNote = Uint8Array.of(0, 4, ...toHostOrder(1))
/** Each write replaces the one element of this set, so a saved copy of the table has another. */
export const serialSet = { 4: keyTypes.mark, 5: 4, 13: hostOrderNote }
/** So few that they are encoded before the garbage collector moves them to the old heap. */
export const elementsPerMessage = 32

export const describeTable = ({ name, family }: TableId): string =>
  `the nftables table ${family === "ipv4" ? "ip" : "ip6"} ${name}`

/**
 * Encodes a message about the table. Its attribute 1 is the table's name. The other numbers depend on the message:
 * - A chain (NFTA_CHAIN_*): 3 is its name, 7 its type, and 4 its hook. There, 1 is the hook's number (0: prerouting), and 2 the priority.
 * - A rule (NFTA_RULE_*): 2 is its chain, and 4 its expressions.
 * - A counter (NFTA_OBJ_*): 2 is its name, 3 the type of object, and 4 its data, in which 2 is the number of packets.
 * - A set (NFTA_SET_*): 2 is its name, and 10 its number in the transaction. 3 is the flags, 4 and 5 the key's type and length,
 *   6 and 7 those of a map's value, 9 the size, 11 the timeout, and 13 a note for `nft list`.
 * - Elements (NFTA_SET_ELEM_LIST_*): 2 is their set, and 3 their list. Without a list, a deletion empties the set.
 * - One element of that list (NFTA_SET_ELEM_*): 1 is its key, 2 its value in a map, and 5 the milliseconds until it expires.
 *   A key or a value has its bytes in a further attribute 1, as in `{ 1: { 1: key } }`.
 */
export const encode = ({ name, family }: TableId, type: number, attributes: Attributes = {}, flags = 0): Uint8Array =>
  encodeNetfilterMessage(type, addressFamily[family], { 1: name, ...attributes }, flags)

/** Deleting a missing table would fail. */
export const encodeRemoval = (id: TableId): readonly Uint8Array[] => [
  encode(id, nftType.newTable, {}, addFlags),
  encode(id, nftType.deleteTable),
]

export const encodeElements = (
  id: TableId,
  type: number,
  set: string,
  elements: Iterable<Attributes>,
): readonly Uint8Array[] =>
  Array.from(toChunks(elements, elementsPerMessage), (some) =>
    encode(id, type, { 2: set, 3: some }, type === nftType.newElements ? addFlags : 0),
  )

/** Returns the type and length of a key of several parts. Each part has six bits of the type, and is padded to four bytes. */
export const concatenate = (...parts: readonly { 4: number; 5: number }[]): { 4: number; 5: number } => ({
  4: parts.reduce((type, part) => (type << 6) | part[4], 0),
  5: parts.reduce((length, part) => length + Math.max(4, part[5]), 0),
})

interface Element {
  readonly key: Uint8Array
  readonly value: Uint8Array | undefined
  readonly expiresMs: number
}

/** A missing table or set has no elements. */
export function readElements(id: TableId, set: string): SyscallResult<readonly Element[]> {
  const request = encode(id, nftType.getElements, { 2: set }, netlinkFlag.dump)
  const decode = (body: DataView) =>
    listNetlinkAttributes(readNestedAttribute(toAttributes(body), 3)).map(([, element]) => ({
      key: readNestedAttribute(element, 1, 1) ?? new Uint8Array(),
      value: readNestedAttribute(element, 2, 1),
      expiresMs: toNumber(readNestedAttribute(element, 5)),
    }))
  const read = (fd: number) => dumpNetlink(fd, request, nftType.newElements, decode, `the nftables set ${set}`)
  const messages = withNetlinkSocket(read, netlinkNetfilter)
  return messages.ok ? ok(messages.value.flat()) : messages
}

/** Fails with ESTALE unless the table has this serial. An empty one stands for no table. */
export function checkSerial(id: TableId, serial: Uint8Array | undefined): SyscallResult<void> {
  const serials = readElements(id, "serial")
  if (!serials.ok) return serials
  return serial !== undefined && Buffer.concat(serials.value.map(({ key }) => key)).equals(serial)
    ? syscallSuccess
    : err({ code: "ESTALE", message: `cannot read ${describeTable(id)}: it was deleted or replaced` })
}

export const toAttributes = ({ buffer, byteOffset, byteLength }: DataView): Uint8Array =>
  new Uint8Array(buffer, byteOffset, byteLength).subarray(netfilterHeaderBytes)
export const toNumber = (bytes: Uint8Array | undefined): number =>
  bytes?.length === 8 ? Number(Buffer.from(bytes).readBigUInt64BE()) : 0
