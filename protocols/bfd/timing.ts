import type { BfdSession, BfdSettings } from "./state.ts"

/** The minimum transmit interval of a session that is not Up: one second (RFC 5880 §6.8.3). */
const slowUs = 1_000_000
/** The initial value of bfd.RemoteMinRxInterval (RFC 5880 §6.8.1). */
const initialRemoteMinRxUs = 1
const u32 = 2 ** 32

export const getSlowTxIntervalUs = (settings: BfdSettings): number => Math.max(settings.desiredMinTxUs, slowUs)

/** Returns the negotiated transmit interval before jitter (RFC 5880 §6.8.7). */
export const computeTxIntervalUs = ({ transmitUs, remote }: BfdSession): number =>
  Math.max(transmitUs, remote?.requiredMinRxUs ?? initialRemoteMinRxUs)

/** Returns the Detection Time (RFC 5880 §6.8.4). Returns undefined if the session has no current Control packet from the peer. */
export const computeDetectionTimeUs = ({ receiveUs, remote }: BfdSession): number | undefined =>
  remote === undefined ? undefined : remote.detectMultiplier * Math.max(receiveUs, remote.desiredMinTxUs)

/** Returns how long the peer waits for our packets before it declares the session down. Undefined if the peer is silent. */
export const remoteDetectionUs = (session: BfdSession): number | undefined =>
  session.remote === undefined ? undefined : session.settings.detectMultiplier * computeTxIntervalUs(session)

/**
 * Applies jitter to a transmit interval (RFC 5880 §6.8.7). The result is 75 to 100% of the interval, or 75 to 90% if Detect Mult
 * is 1. `random` is a random unsigned 32-bit integer.
 */
export function applyJitterMs(intervalUs: number, detectMultiplier: number, random: number): number {
  const span = detectMultiplier === 1 ? 0.15 : 0.25
  return (intervalUs * (0.75 + (random / u32) * span)) / 1000
}

/** Returns the Echo interval, or undefined unless the session is Up and both sides allow echoes (RFC 5880 §6.8.9). */
export function computeEchoIntervalUs({ settings, state, remote }: BfdSession): number | undefined {
  if (settings.echoIntervalUs === undefined || state !== "up" || !remote?.requiredMinEchoRxUs) return undefined
  return Math.max(settings.echoIntervalUs, remote.requiredMinEchoRxUs)
}
