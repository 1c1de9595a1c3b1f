import { formatDuration, parseDurationMs } from "../common/duration.ts"
import type { BGPPeerSpec } from "./objects.ts"
import type { AddError } from "./validation-error.ts"
import { quoteGoString } from "./go-text.ts"

export interface PeerTimers {
  readonly holdSeconds: number
  readonly keepaliveSeconds?: number
  readonly hasDefaultTimers?: true
}

/** The maximum of the Hold Time field (RFC 4271 §4.2). Larger values are clamped. */
export const maxHoldSeconds = 65_535

/**
 * Reads the timers. The hold time is 0 or at least 3 s (RFC 4271 §4.2), and 90 s by default (§10). The keepalive time
 * is truncated to seconds, and omitted if it is below 1 s (§4.4).
 */
export function parsePeerTimers({ holdTime, keepaliveTime }: BGPPeerSpec, addError: AddError): PeerTimers {
  const read = (field: string, text: string | undefined): number | undefined => {
    if (text === undefined) return undefined
    const ms = parseDurationMs(text)
    if (ms === undefined) addError(field, `time: invalid duration ${quoteGoString(text)}`)
    return ms
  }
  let holdMs = read("holdTime", holdTime)
  const configuredKeepaliveMs = read("keepaliveTime", keepaliveTime)
  if (holdMs === undefined && configuredKeepaliveMs === undefined) return { holdSeconds: 90, hasDefaultTimers: true }
  holdMs ??= 3 * (configuredKeepaliveMs ?? 0)
  const keepaliveMs = configuredKeepaliveMs ?? holdMs / 3
  const holdSeconds = Math.min(Math.trunc(holdMs / 1000), maxHoldSeconds)
  if (holdSeconds !== 0 && holdSeconds < 3)
    addError("holdTime", `invalid hold time ${quoteGoString(formatDuration(holdSeconds * 1000))}: must be 0 or >=3s`)
  if (keepaliveMs > holdMs)
    addError(
      "keepaliveTime",
      `invalid keepaliveTime ${quoteGoString(formatDuration(keepaliveMs))}, must be lower than holdTime ${quoteGoString(formatDuration(holdMs))}`,
    )
  const keepaliveSeconds = configuredKeepaliveMs === undefined ? 0 : Math.trunc(configuredKeepaliveMs / 1000)
  return keepaliveSeconds < 1 ? { holdSeconds } : { holdSeconds, keepaliveSeconds }
}

/**
 * Parses and validates a BGPPeer's `connectTime`. It repeats the CRD's validation, because the BGPPeer may not have come from
 * an API server.
 */
export function readConnectSeconds({ connectTime }: BGPPeerSpec, addError: AddError): number | undefined {
  if (connectTime === undefined || connectTime === "") return undefined
  const ms = parseDurationMs(connectTime)
  if (ms === undefined) addError("connectTime", `time: invalid duration ${quoteGoString(connectTime)}`)
  else if (ms < 1000 || ms >= 65_536_000) addError("connectTime", "connect time should be between 1 seconds to 65535")
  else if (ms % 1000 !== 0) addError("connectTime", "connect time should contain a whole number of seconds")
  else return ms / 1000
  return undefined
}
