import { errno, addressFamily, ipv6Option, socketLevel, packetMembership, packetOption, socketType } from "./linux.ts"
import { syscallSuccess, toSyscallFailure, type SyscallResult } from "./outcome.ts"
import type { PollLoop } from "./poll-loop.ts"
import { openSocket } from "./socket.ts"
import { setsockopt } from "./system-calls.ts"

/**
 * The multicast groups of one packet socket. Each group is added to the network card's filter. A UDP socket also joins the
 * group, so that the kernel sends MLD reports to switches that do MLD snooping (RFC 4541).
 */
export class MulticastMemberships {
  readonly #packetFd: number
  readonly #interfaceIndex: number
  readonly #loop: Pick<PollLoop, "descriptors">
  /** The joined multicast groups, by MAC. For a solicited-node group, the value is the UDP socket that also joined it. */
  readonly #joined = new Map<string, number | undefined>()
  /**
   * The UDP sockets that hold the multicast memberships, newest first. net.core.optmem_max limits each to a few hundred groups.
   */
  #udpFds: readonly number[] = []

  constructor(packetFd: number, interfaceIndex: number, loop: Pick<PollLoop, "descriptors">) {
    this.#packetFd = packetFd
    this.#interfaceIndex = interfaceIndex
    this.#loop = loop
  }

  join(mac: Uint8Array): SyscallResult<void> {
    const key = mac.join(":")
    if (this.#joined.has(key)) return syscallSuccess
    const added = this.#setLinkLayer(packetOption.addMembership, mac)
    if (added < 0) return toSyscallFailure("cannot join an Ethernet multicast group", added)
    const listened = this.#listen(mac)
    if (!listened.ok) {
      this.#setLinkLayer(packetOption.dropMembership, mac)
      return listened
    }
    this.#joined.set(key, listened.value)
    return syscallSuccess
  }

  leave(mac: Uint8Array): void {
    const key = mac.join(":")
    const udpFd = this.#joined.get(key)
    if (!this.#joined.delete(key)) return
    this.#setLinkLayer(packetOption.dropMembership, mac)
    if (udpFd !== undefined) this.#setGroup(udpFd, ipv6Option.leaveGroup, mac)
  }

  /** Leaves the IPv6 groups by closing the UDP sockets. The packet socket's Ethernet multicast groups are not affected. */
  close(): void {
    for (const fd of this.#udpFds) this.#loop.descriptors.close(fd)
    this.#udpFds = []
    this.#joined.clear()
  }

  /**
   * Joins the IPv6 solicited-node group whose multicast MAC is `mac`. Returns the UDP socket that holds the membership, or
   * undefined if `mac` is not a solicited-node MAC.
   */
  #listen(mac: Uint8Array): SyscallResult<number | undefined> {
    if (!isSolicitedNode(mac)) return { ok: true, value: undefined }
    for (const fd of this.#udpFds) {
      const result = this.#setGroup(fd, ipv6Option.joinGroup, mac)
      if (result >= 0) return { ok: true, value: fd }
      if (result !== errno.noMemory) return toSyscallFailure("cannot join an IPv6 multicast group", result)
    }
    const opened = openSocket(
      this.#loop.descriptors,
      addressFamily.ipv6,
      socketType.datagram | socketType.closeOnExec,
      0,
    )
    if (!opened.ok) return opened
    const result = this.#setGroup(opened.value, ipv6Option.joinGroup, mac)
    if (result < 0) {
      this.#loop.descriptors.close(opened.value)
      return toSyscallFailure("cannot join an IPv6 multicast group", result)
    }
    this.#udpFds = [opened.value, ...this.#udpFds]
    return opened
  }

  #setLinkLayer(option: number, mac: Uint8Array): number {
    const request = encodeMembershipRequest(this.#interfaceIndex, "multicast", mac)
    return setsockopt(this.#packetFd, socketLevel.packet, option, request, request.length)
  }

  /** Joins or leaves a solicited-node group (ff02::1:ffXX:XXXX), whose last three bytes are those of `mac`. */
  #setGroup(udpFd: number, option: number, mac: Uint8Array): number {
    const request = Buffer.alloc(20)
    request.set([0xff, 0x02, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1], 0)
    request.set(mac.subarray(2, 6), 12)
    request.writeInt32LE(this.#interfaceIndex, 16)
    return setsockopt(udpFd, socketLevel.ipv6, option, request, request.length)
  }
}

/** Encodes a struct packet_mreq: interface, type, address length and address. */
export function encodeMembershipRequest(
  interfaceIndex: number,
  type: keyof typeof packetMembership,
  mac: Uint8Array = new Uint8Array(),
): Buffer {
  const request = Buffer.alloc(16)
  request.writeInt32LE(interfaceIndex, 0)
  request.writeUInt16LE(packetMembership[type], 4)
  request.writeUInt16LE(mac.length, 6)
  request.set(mac.subarray(0, 8), 8)
  return request
}

/** Returns true for the MAC address of an IPv6 solicited-node multicast group (RFC 2464 §7, RFC 4291 §2.7.1). */
const isSolicitedNode = (mac: Uint8Array): boolean => mac[0] === 0x33 && mac[1] === 0x33 && mac[2] === 0xff
