// Opens packet sockets while PACKET_IGNORE_OUTGOING is rejected, as on kernels before 4.20. It sends a frame from one to the
// other and prints the received frames. The frame passes the loopback interface twice, outgoing and incoming.
import koffi from "koffi"
import { buildArpRequestFrame } from "../../../../protocols/arp/claim.ts"
import type { Ip } from "../../../../protocols/ip.ts"
import { DescriptorTable, createDescriptorTable } from "../../../../io/descriptors.ts"
import { errno, socketLevel } from "../../../../io/linux.ts"
import { assembleBpf } from "../../../../io/packet-filters.ts"
import { openPacketSocket } from "../../../../io/packet-socket.ts"
import type { PollLoop } from "../../../../io/poll-loop.ts"
import { getBufferAddress } from "../../../../io/system-calls.ts"

const setsockopt = process.arch === "x64" ? 54 : 208
const ignoreOutgoing = 23
// seccomp(2): the number of the system call, then its second and third argument.
const refusing = assembleBpf([
  [0x20, 0, 0, 0],
  [0x15, 0, 5, setsockopt],
  [0x20, 0, 0, 24],
  [0x15, 0, 3, socketLevel.packet],
  [0x20, 0, 0, 32],
  [0x15, 0, 1, ignoreOutgoing],
  [0x06, 0, 0, 0x0005_0000 - errno.noProtocolOption],
  [0x06, 0, 0, 0x7fff_0000],
])
const program = Buffer.alloc(16)
program.writeUInt16LE(refusing.length / 8, 0)
program.writeBigUInt64LE(getBufferAddress(refusing), 8)
const prctl = koffi.load(null).func("int prctl(int what, unsigned long a, void *b, unsigned long c, unsigned long d)")
const [noNewPrivileges, seccomp, byFilter] = [38, 22, 2]
if (prctl(noNewPrivileges, 1, null, 0, 0) !== 0 || prctl(seccomp, byFilter, program, 0, 0) !== 0)
  throw new Error("this system does not filter system calls")

const ready: (() => void)[] = []
const loop = {
  descriptors: new DescriptorTable(createDescriptorTable()),
  add(_: number, run: () => void) {
    ready.push(run)
    return () => undefined
  },
} as unknown as PollLoop
const loopback = 1
const received: number[] = []
const open = (which: number) => {
  const frame = () => void received.push(which)
  const error = ({ message }: { readonly message: string }) => {
    throw new Error(message)
  }
  const opened = openPacketSocket(loop, { interfaceIndex: loopback, frames: "arp" }, { frame, error }, () => undefined)
  if (!opened.ok) throw new Error(opened.error.message)
  return opened.value
}
open(0)
const [mac, target] = [Uint8Array.of(2, 0, 0, 0, 0, 1), "192.0.2.1" as Ip]
const sent = open(1).send(buildArpRequestFrame({ mac, target, senderIp: undefined, to: undefined }))
if (!sent.ok) throw new Error(sent.error.message)
for (const run of ready) run()
console.log(JSON.stringify(received))
