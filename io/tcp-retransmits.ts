import { socketLevel, tcpOption } from "./linux.ts"
import { getsockopt } from "./system-calls.ts"
import { setIntegerOption } from "./tcp-options.ts"

/** The values that Linux accepts for TCP_RTO_MAX_MS. */
const pauseRangeMs = { min: 1_000, max: 120_000 }

/**
 * Keeps TCP from doubling its first six pauses between retransmissions. From Linux 6.15 on, it also limits all others.
 * A kernel without these options still has a working connection, so failures are ignored.
 */
export function hastenRetransmits(fd: number, maxPauseMs: number): void {
  const pauseMs = Math.min(Math.max(maxPauseMs, pauseRangeMs.min), pauseRangeMs.max)
  setIntegerOption(fd, socketLevel.tcp, tcpOption.thinLinearTimeouts, 1, "cannot set TCP_THIN_LINEAR_TIMEOUTS")
  setIntegerOption(fd, socketLevel.tcp, tcpOption.maxRetransmitMs, pauseMs, "cannot set TCP_RTO_MAX_MS")
}

/** Positions in a struct tcp_info, in 32-bit words. Before Linux 5.4 it ends before `window`, which then stays 0. */
const field = { unacked: 6, lastAckMs: 14, unsentBytes: 36, window: 57 } as const

/**
 * Returns the time since the peer's last acknowledgment, or 0 if it owes none. TCP_USER_TIMEOUT cannot tell this, because it
 * also expires when a live peer has closed its window.
 */
export function readUnackedMs(fd: number): number {
  const info = new Uint32Array(field.window + 1)
  const length = new Uint8Array(Uint32Array.of(info.byteLength).buffer)
  if (getsockopt(fd, socketLevel.tcp, tcpOption.info, new Uint8Array(info.buffer), length) < 0) return 0
  // Data stays unsent despite an open window if this host has lost its route, or its firewall drops the segments.
  const isOwed = info[field.unacked] !== 0 || (info[field.unsentBytes] !== 0 && info[field.window] !== 0)
  return isOwed ? (info[field.lastAckMs] ?? 0) : 0
}
