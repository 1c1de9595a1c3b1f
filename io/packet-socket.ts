import type { PacketCaptureFilter, PacketSocketFilter, PacketSocketHandlers } from "../common/host-network.ts"
import { compileCaptureFilter } from "./capture-filter.ts"
import {
  errno,
  etherType,
  addressFamily,
  ipv6Option,
  socketLevel,
  messageFlag,
  packetOption,
  socketOption,
  socketProtocol,
  socketType,
} from "./linux.ts"
import { MulticastMemberships, encodeMembershipRequest } from "./memberships.ts"
import { syscallSuccess, toSyscallFailure, type SyscallFailure, type SyscallResult, toSystemError } from "./outcome.ts"
import { buildBpfFilterProgram } from "./packet-filters.ts"
import type { PollLoop } from "./poll-loop.ts"
import { openSocket } from "./socket.ts"
import { getBufferAddress, bind, receiveFromSocket, setsockopt, sendOnSocket, sendToAddress } from "./system-calls.ts"

/** The length at which received frames are truncated. */
const maxFrameBytes = 2048
/** The maximum number of frames in one read, so that a flood does not starve messages and timers. */
const maxFramesPerRead = 256

/** An AF_PACKET socket that sends and receives Ethernet frames of one kind on one interface. */
export class AfPacketSocket {
  readonly interfaceIndex: number
  readonly #fd: number
  readonly #loop: PollLoop
  readonly #handlers: PacketSocketHandlers
  readonly #memberships: MulticastMemberships
  readonly #unwatch: () => void
  readonly #onClosed: (socket: AfPacketSocket) => void
  readonly #in = new Uint8Array(maxFrameBytes)
  readonly #out = new Uint8Array(maxFrameBytes)
  #isOpen = true

  /** Do not call this directly. Use `openPacketSocket`. */
  constructor(
    fd: number,
    interfaceIndex: number,
    loop: PollLoop,
    handlers: PacketSocketHandlers,
    onClosed: (socket: AfPacketSocket) => void,
  ) {
    this.#fd = fd
    this.interfaceIndex = interfaceIndex
    this.#loop = loop
    this.#handlers = handlers
    this.#onClosed = onClosed
    this.#memberships = new MulticastMemberships(fd, interfaceIndex, loop)
    this.#unwatch = loop.add(fd, () => this.#read())
  }

  send(frame: Uint8Array, mode?: "direct"): SyscallResult<void> {
    if (!this.#isOpen)
      return toSyscallFailure("cannot send an Ethernet frame on a closed packet socket", errno.noDevice)
    if (frame.length > maxFrameBytes)
      return toSyscallFailure(`cannot send an Ethernet frame of ${frame.length} bytes`, errno.messageSize)
    // A busy card refuses a direct frame, which then has to wait in the qdisc.
    if (mode === "direct" && this.#sendDirect(frame).ok) return syscallSuccess
    // Copy the frame into a reused buffer. Passing a small array to a system call would make V8 allocate off-heap memory each
    // time.
    this.#out.set(frame)
    const sent = sendOnSocket(this.#fd, this.#out, frame.length, messageFlag.doNotWait | messageFlag.noSignal)
    return sent < 0 ? toSyscallFailure("cannot send an Ethernet frame on a packet socket", sent) : syscallSuccess
  }

  #sendDirect(frame: Uint8Array): SyscallResult<void> {
    const setBypass = (value: 0 | 1) =>
      setsockopt(this.#fd, socketLevel.packet, packetOption.qdiscBypass, Uint8Array.of(value, 0, 0, 0), 4)
    setBypass(1)
    const sent = this.send(frame)
    setBypass(0)
    return sent
  }

  loopBack(message: Uint8Array): SyscallResult<void> {
    const type = socketType.raw | socketType.nonBlocking | socketType.closeOnExec
    const opened = openSocket(this.#loop.descriptors, addressFamily.ipv6, type, socketProtocol.icmpv6)
    if (!opened.ok) return opened
    // A struct sockaddr_in6 for ff01::1, which never leaves the interface (RFC 4291 §2.7).
    const to = Buffer.alloc(28)
    to.writeUInt16LE(addressFamily.ipv6, 0)
    to.writeUInt16BE(0xff01, 8)
    to.writeUInt8(1, 23)
    to.writeUInt32LE(this.interfaceIndex, 24)
    setsockopt(opened.value, socketLevel.ipv6, ipv6Option.multicastHops, Uint8Array.of(255, 0, 0, 0), 4)
    const sent = sendToAddress(opened.value, message, message.length, messageFlag.noSignal, to, to.length)
    this.#loop.descriptors.close(opened.value)
    return sent < 0 ? toSyscallFailure("cannot send ICMPv6 to this host", sent) : syscallSuccess
  }

  /** Joins an Ethernet multicast group. Idempotent. */
  joinGroup(mac: Uint8Array): SyscallResult<void> {
    return this.#isOpen
      ? this.#memberships.join(mac)
      : toSyscallFailure("cannot join an Ethernet multicast group on the interface", errno.noDevice)
  }

  leaveGroup(mac: Uint8Array): void {
    if (this.#isOpen) this.#memberships.leave(mac)
  }

  close(): void {
    if (!this.#isOpen) return
    this.#isOpen = false
    this.#unwatch()
    this.#memberships.close()
    this.#loop.descriptors.closeInBackground(this.#fd)
    this.#onClosed(this)
  }

  /** Closes the socket and reports ENODEV. A recreated interface needs a new socket. */
  onInterfaceRemoved(): void {
    if (!this.#isOpen) return
    this.close()
    this.#handlers.error(toSystemError(`interface ${this.interfaceIndex}`, errno.noDevice))
  }

  /** Reads pending frames. Also called for POLLERR, because only a read clears the error. */
  #read(): void {
    for (let i = 0; i < maxFramesPerRead && this.#isOpen; i++) {
      const length = receiveFromSocket(this.#fd, this.#in, maxFrameBytes, messageFlag.doNotWait)
      if (length === errno.again) break
      if (length >= 0) this.#handlers.frame(this.#in.subarray(0, length))
      else if (length !== errno.intr) this.#handlers.error(toSystemError("cannot receive frames", length))
    }
    this.#handlers.allRead?.()
  }
}

/** Opens a packet socket, which receives nothing until its filter is attached. Needs CAP_NET_RAW. `onClosed` is called once. */
export function openPacketSocket(
  loop: PollLoop,
  filter: PacketSocketFilter | PacketCaptureFilter,
  handlers: PacketSocketHandlers,
  onClosed: (socket: AfPacketSocket) => void,
): SyscallResult<AfPacketSocket> {
  const type = socketType.raw | socketType.nonBlocking | socketType.closeOnExec
  const opened = openSocket(loop.descriptors, addressFamily.packet, type, 0)
  if (!opened.ok) return opened
  const fd = opened.value
  enlargeReceiveBuffer(fd)
  // Otherwise the kernel clones each outgoing packet, only for the filter to refuse it.
  if ("frames" in filter && filter.frames === "heartbeat-tap")
    setsockopt(fd, socketLevel.packet, packetOption.ignoreOutgoing, Uint8Array.of(1, 0, 0, 0), 4)
  const failed =
    "frames" in filter
      ? (attachFilter(fd, buildBpfFilterProgram(filter.frames, filter.interfaceIndex)) ??
        setReceiveMode(fd, filter) ??
        bindTo(fd, filter.interfaceIndex, etherTypeByFrames[filter.frames]))
      : (attachFilter(fd, compileCaptureFilter(filter)) ?? bindTo(fd, filter.interfaceIndex, etherType.all))
  if (failed === undefined)
    return { ok: true, value: new AfPacketSocket(fd, filter.interfaceIndex, loop, handlers, onClosed) }
  loop.descriptors.close(fd)
  return failed
}

/** Requests 1 MiB. The kernel caps it at net.core.rmem_max. */
export function enlargeReceiveBuffer(fd: number): void {
  setsockopt(fd, socketLevel.socket, socketOption.receiveBuffer, Uint8Array.of(0, 0, 0x10, 0), 4)
}

const sockFprogBytes = 16

/** Returns a struct sock_fprog, followed by the program that it points to. In one buffer, both live until the call returns. */
export function encodeSockFprog(program: Buffer): Buffer {
  const memory = Buffer.alloc(sockFprogBytes + program.length)
  program.copy(memory, sockFprogBytes)
  memory.writeUInt16LE(program.length / 8, 0)
  memory.writeBigUInt64LE(getBufferAddress(memory) + BigInt(sockFprogBytes), 8)
  return memory
}

export function attachFilter(fd: number, program: Buffer | undefined): SyscallFailure | undefined {
  if (program === undefined) return toSyscallFailure("cannot attach the BPF filter to a packet socket", errno.invalid)
  const result = setsockopt(fd, socketLevel.socket, socketOption.attachFilter, encodeSockFprog(program), sockFprogBytes)
  return result < 0 ? toSyscallFailure("cannot attach the BPF filter to a packet socket", result) : undefined
}

/** Enables promiscuous or all-multicast mode on the interface. The kernel withdraws the request when the socket is closed. */
function setReceiveMode(fd: number, { interfaceIndex, receive }: PacketSocketFilter): SyscallFailure | undefined {
  if (receive === undefined) return undefined
  const request = encodeMembershipRequest(interfaceIndex, receive)
  const result = setsockopt(fd, socketLevel.packet, packetOption.addMembership, request, request.length)
  return result < 0
    ? toSyscallFailure(`cannot enable ${receive} mode on the network interface with index ${interfaceIndex}`, result)
    : undefined
}

/** The EtherType that a packet socket binds to, by kind of frame. */
const etherTypeByFrames = {
  arp: etherType.arp,
  "arp-claim": etherType.arp,
  "neighbor-solicitation": etherType.ipv6,
  "neighbor-advertisement": etherType.ipv6,
  "router-advertisement": etherType.ipv6,
  dhcp: etherType.ipv4,
  heartbeat: etherType.heartbeat,
  bfd: etherType.ipv4,
  // Only a socket for all EtherTypes gets a frame before tc does.
  "heartbeat-tap": etherType.all,
  connection: etherType.all,
  "connection-ipv6": etherType.all,
} as const

/** Binds a packet socket to an interface and an EtherType. In struct sockaddr_ll, the EtherType is in network byte order. */
export function bindTo(fd: number, interfaceIndex: number, protocol: number): SyscallFailure | undefined {
  const address = Buffer.alloc(20)
  address.writeUInt16LE(addressFamily.packet, 0)
  address.writeUInt16BE(protocol, 2)
  address.writeInt32LE(interfaceIndex, 4)
  const result = bind(fd, address, address.length)
  return result < 0 ? toSyscallFailure(`cannot bind to interface ${interfaceIndex}`, result) : undefined
}
