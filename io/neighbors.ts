import { formatAddress } from "./ip-address.ts"
import { addressFamily, neighborAttribute, neighborFlag, neighborState, netlinkFlag, netlinkType } from "./linux.ts"
import { decodeNetlinkAttributes } from "./netlink.ts"
import { dumpNetlink, withNetlinkSocket } from "./netlink-socket.ts"
import type { SyscallResult } from "./outcome.ts"

/** An entry of the kernel's ARP or NDP table. */
export interface KernelNeighbor {
  readonly address: string
  readonly interfaceIndex: number
  /** The neighbor's MAC: six bytes, or empty if the entry is unresolved or the link has no MAC addresses. */
  readonly mac: Uint8Array
  readonly state: keyof typeof neighborState
  readonly isRouter: boolean
  /** The time since the neighbor's reachability was last confirmed, in clock ticks. */
  readonly age: number
}

const headerLength = 16
const neighborLength = 12

/** Lists neighbor entries of one address family, or of both. */
export function listNeighbors(
  family: "ipv4" | "ipv6" | undefined,
  limit?: number,
): SyscallResult<readonly KernelNeighbor[]> {
  const request = Buffer.alloc(headerLength + neighborLength)
  request.writeUInt32LE(request.length, 0)
  request.writeUInt16LE(netlinkType.getNeighbor, 4)
  request.writeUInt16LE(netlinkFlag.request | netlinkFlag.dump, 6)
  request.writeUInt8(family === undefined ? 0 : addressFamily[family], headerLength)
  return withNetlinkSocket((fd) =>
    dumpNetlink(fd, request, netlinkType.newNeighbor, decodeNeighbor, "neighbors", limit),
  )
}

/** Decodes an ndmsg. Returns undefined for entries without an IP address, such as those of a bridge. */
function decodeNeighbor(body: DataView): KernelNeighbor | undefined {
  if (body.byteLength < neighborLength) return undefined
  const attributes = decodeNetlinkAttributes(body, neighborLength)
  const destination = attributes.get(neighborAttribute.destination)
  if (destination?.length !== 4 && destination?.length !== 16) return undefined
  const flags = body.getUint16(8, true)
  const state = states.find((name) => (flags & neighborState[name]) !== 0)
  const mac = attributes.get(neighborAttribute.linkLayerAddress)
  const info = attributes.get(neighborAttribute.cacheInfo)
  return {
    address: formatAddress(destination),
    interfaceIndex: body.getInt32(4, true),
    mac: mac?.length === 6 ? mac.slice() : new Uint8Array(0),
    // A neighbor entry without a state flag (NUD_NONE) has not been resolved yet, so report it as incomplete.
    state: state ?? "incomplete",
    isRouter: (body.getUint8(10) & neighborFlag.router) !== 0,
    age: info === undefined || info.length < 4 ? 0 : Buffer.from(info).readUInt32LE(0),
  }
}

const states = Object.keys(neighborState) as (keyof typeof neighborState)[]
