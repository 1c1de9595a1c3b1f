// Sends a SYN from an ordinary socket, whose filter discards the SYN-ACK. The socket's count of discarded packets is the answer.
// When the peer repeats its SYN-ACK, the socket is closed, and the kernel replies with a reset.
import { masqueradeMark, type SynProbe, type Target } from "../common/nat-tables.ts"
import { encodeSocketAddress } from "./ip-address.ts"
import { addressFamily, socketLevel, socketOption, socketType } from "./linux.ts"
import { attachFilter } from "./packet-socket.ts"
import { closeDescriptor, connect, getsockopt, socket } from "./system-calls.ts"
import { setIntegerOption } from "./tcp-options.ts"

/** Classic BPF, as code, two jumps and a constant. It sees the TCP header, and passes only a segment without SYN. */
const instructions = [
  [0x30, 0, 0, 13], // Load the flags.
  [0x45, 0, 1, 2], // Test for SYN.
  [0x06, 0, 0, 0], // Discard.
  [0x06, 0, 0, 0xffff], // Pass.
] as const
const filter = Buffer.from(
  Uint32Array.from(instructions.flatMap(([code, yes, no, k]) => [code | (yes << 16) | (no << 24), k])).buffer,
)
/** SK_MEMINFO_DROPS */
const dropsIndex = 8
/** The option TCP_INFO, and a state in its first byte. */
const [tcpInfo, synSent] = [11, 2]

/** Returns undefined if it cannot be sent. The mark needs CAP_NET_ADMIN. It makes kube-proxy masquerade the SYN like a client's. */
export function sendSyn({ address, port }: Target): SynProbe | undefined {
  const to = encodeSocketAddress(address, port)
  if (to === undefined) return undefined
  const family = address.includes(":") ? addressFamily.ipv6 : addressFamily.ipv4
  const fd = socket(family, socketType.stream | socketType.nonBlocking | socketType.closeOnExec, 0)
  if (fd < 0) return undefined
  const isMarked = setIntegerOption(fd, socketLevel.socket, socketOption.mark, masqueradeMark, "cannot set a mark").ok
  if (!isMarked || attachFilter(fd, filter) !== undefined) return void closeDescriptor(fd)

  // A missing route is no acceptance either.
  connect(fd, to, to.length)
  return {
    // Older kernels also count a reset, but that ends the attempt.
    isAccepted: () =>
      readWords(fd, socketLevel.socket, socketOption.memoryInfo)[dropsIndex] !== 0 &&
      ((readWords(fd, socketLevel.tcp, tcpInfo)[0] ?? 0) & 0xff) === synSent,
    close: () => void closeDescriptor(fd),
  }
}

function readWords(fd: number, level: number, option: number): Uint32Array {
  const words = new Uint32Array(dropsIndex + 1)
  getsockopt(fd, level, option, new Uint8Array(words.buffer), new Uint8Array(Uint32Array.of(words.byteLength).buffer))
  return words
}
