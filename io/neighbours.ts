import { formatIpAddressBytes } from "./ip-address.ts"
import {
  addressFamily,
  neighbourAttribute,
  neighbourFlag,
  neighbourState,
  netlinkFlag,
  netlinkMessageType,
} from "./linux.ts"
import { decodeNetlinkAttributes } from "./netlink.ts"
import { dumpNetlink, withNetlinkSocket } from "./netlink-socket.ts"
import type { SyscallResult } from "./outcome.ts"

/** An entry of the kernel's ARP or NDP table. */
export interface KernelNeighbour {
  readonly address: string
  readonly interfaceIndex: number
  /** The neighbor's MAC: six bytes, or empty if the entry is unresolved or the link has no MAC addresses. */
  readonly mac: Uint8Array
  readonly state: keyof typeof neighbourState
  readonly isRouter: boolean
  /** The time since the entry was last confirmed, in clock ticks. */
  readonly age: number
}

const headerLength = 16
const neighbourLength = 12

/** Lists neighbor entries of one address family, or of both. */
export function listNeighbours(
  family: "ipv4" | "ipv6" | undefined,
  limit?: number,
): SyscallResult<readonly KernelNeighbour[]> {
  const request = Buffer.alloc(headerLength + neighbourLength)
  request.writeUInt32LE(request.length, 0)
  request.writeUInt16LE(netlinkMessageType.getNeighbour, 4)
  request.writeUInt16LE(netlinkFlag.request | netlinkFlag.dump, 6)
  request.writeUInt8(family === undefined ? 0 : addressFamily[family], headerLength)
  return withNetlinkSocket((fd) =>
    dumpNetlink(fd, request, netlinkMessageType.newNeighbour, decodeNeighbour, "neighbours", limit),
  )
}

/** Decodes an ndmsg. Returns undefined for entries without an IP address, such as those of a bridge. */
export function decodeNeighbour(body: DataView): KernelNeighbour | undefined {
  if (body.byteLength < neighbourLength) return undefined
  const attributes = decodeNetlinkAttributes(body, neighbourLength)
  const destination = attributes.get(neighbourAttribute.destination)
  if (destination?.length !== 4 && destination?.length !== 16) return undefined
  const flags = body.getUint16(8, true)
  const state = states.find((name) => (flags & neighbourState[name]) !== 0)
  const mac = attributes.get(neighbourAttribute.linkLayerAddress)
  const info = attributes.get(neighbourAttribute.cacheInfo)
  return {
    address: formatIpAddressBytes(destination),
    interfaceIndex: body.getInt32(4, true),
    mac: mac?.length === 6 ? mac.slice() : new Uint8Array(0),
    // NUD_NONE: resolution has not started.
    state: state ?? "incomplete",
    isRouter: (body.getUint8(10) & neighbourFlag.router) !== 0,
    age: info === undefined || info.length < 4 ? 0 : Buffer.from(info).readUInt32LE(0),
  }
}

const states = Object.keys(neighbourState) as (keyof typeof neighbourState)[]
