import { defaultDetectionMs, maxDetectionMs, minDetectionMs } from "../cluster/liveness/settings.ts"
import type { LivenessSettings } from "../cluster/liveness/state.ts"
import { parseDurationMs } from "../common/duration.ts"
import { omitUndefined } from "../common/omit-undefined.ts"
import { UserError } from "../common/user-error.ts"
import type { SpeakerFlags } from "./flags/daemon.ts"

/**
 * Reads the flags of layer 2 failover.
 * @throws {UserError} if one is invalid.
 */
export function readLivenessSettings(flags: SpeakerFlags): LivenessSettings {
  const conflictPolicy = flags.text("layer2-conflicts")
  if (conflictPolicy !== "defend" && conflictPolicy !== "cease")
    throw new UserError(
      `--layer2-conflicts must be "defend" (keep announcing an address that another host uses) or "cease" (stop announcing it), got ${JSON.stringify(conflictPolicy)}`,
    )
  const restart = flags.text("restart-time")
  const restartMs = parseDurationMs(restart) ?? -1
  if (restartMs < 0)
    throw new UserError(`--restart-time must be 0 or a duration such as 60s, got ${JSON.stringify(restart)}`)
  const detectionMs = parseDetectionTime(flags.text("detection-time"))
  const bypassesTc = flags.boolean("heartbeats-bypass-tc") || undefined
  return omitUndefined({
    liveness: flags.boolean("layer2-liveness"),
    conflictPolicy,
    detectionMs,
    restartMs,
    bypassesTc,
  })
}

/**
 * Returns the value of `--detection-time` in milliseconds.
 * @throws {UserError} if it is invalid.
 */
function parseDetectionTime(text: string): number {
  const ms = text === "" ? defaultDetectionMs : (parseDurationMs(text) ?? 0)
  if (ms >= minDetectionMs && ms <= maxDetectionMs) return Math.round(ms)
  throw new UserError(`--detection-time must be a duration from 100ms to 1m, such as 1.5s, got ${JSON.stringify(text)}`)
}
