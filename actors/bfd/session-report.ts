import { describeDiagnostic, bfdDiagnostics } from "../../protocols/bfd/iana.ts"
import { refusesEcho } from "../../protocols/bfd/peer-echo.ts"
import type { RemoteState, BfdSession } from "../../protocols/bfd/state.ts"
import { computeDetectionTimeUs, computeTxIntervalUs } from "../../protocols/bfd/timing.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { zeroBfdCounters } from "./counters.ts"
import {
  type BfdCounters,
  toBfdSessionKey,
  type BfdSessionReport,
  type DesiredBfdSession,
  type BfdRemoteReport,
} from "./messages.ts"

export interface BfdReportInput {
  readonly desired: DesiredBfdSession
  readonly session?: BfdSession
  readonly sender?: { readonly port: number; readonly address?: string }
  readonly sinceMs: number
  readonly lastDown?: { readonly atMs: number; readonly diagnostic: string }
  readonly counters: BfdCounters
  /** The error that prevents the session from running. */
  readonly error?: string
}

export function buildBfdSessionReport({
  desired,
  session,
  sender,
  sinceMs,
  lastDown,
  counters,
  error,
}: BfdReportInput): BfdSessionReport {
  const { profile: _, bgpSource: _source, ...id } = desired
  const common = { ...id, key: toBfdSessionKey(desired), sinceMs, counters, lastDown }

  if (session === undefined) {
    const reason = error ?? "not started"
    return omitUndefined({
      ...common,
      state: "down",
      diagnostic: reason,
      localDiscriminator: 0,
      transmitIntervalMs: 0,
      echo: "off",
    })
  }

  const timeUs = computeDetectionTimeUs(session)
  return omitUndefined({
    ...common,
    state: session.state,
    diagnostic: error ?? describeBfdState(session),
    localDiscriminator: session.localDiscriminator,
    sourcePort: sender?.port,
    sourceAddress: sender?.address,
    transmitIntervalMs: computeTxIntervalUs(session) / 1000,
    remote: session.remote && buildRemoteReport(session.remote),
    detectionTimeMs: timeUs && timeUs / 1000,
    echo: getEchoState(session),
    refusesEcho: refusesEcho(session) || undefined,
  })
}

/** Builds the report of a BFD session whose actor has not started yet. */
export const buildUnstartedReport = (desired: DesiredBfdSession, sinceMs: number, error: string): BfdSessionReport =>
  buildBfdSessionReport({ desired, sinceMs, counters: zeroBfdCounters, error })

const buildRemoteReport = (remote: RemoteState): BfdRemoteReport => ({
  discriminator: remote.discriminator,
  state: remote.state,
  diagnostic: describeDiagnostic(remote.diagnostic),
  detectMultiplier: remote.detectMultiplier,
  transmitInterval: remote.desiredMinTxUs / 1000,
  receiveInterval: remote.requiredMinRxUs / 1000,
  echoInterval: remote.requiredMinEchoRxUs / 1000,
})

function getEchoState({ settings, echo }: BfdSession): BfdSessionReport["echo"] {
  if (settings.echoIntervalUs === undefined) return "off"
  return echo.isActive ? "active" : "waiting"
}

/** Returns a human-readable reason for the session's state. */
export function describeBfdState({ state, diagnostic: code, remote, settings }: BfdSession): string {
  if (state === "admin-down" || state === "up") return describeDiagnostic(code)
  if (remote?.state === "admin-down") return "the peer is administratively down"
  if (code === bfdDiagnostics.neighborSignaledDown && remote !== undefined) {
    return `${describeDiagnostic(code)} (the peer reports "${describeDiagnostic(remote.diagnostic)}")`
  }
  if (code !== bfdDiagnostics.none) return describeDiagnostic(code)
  if (remote !== undefined) return "the peer sends BFD packets but acknowledges none from this node yet"
  return settings.passive
    ? "BFD is in passive mode and waits for the peer's first packet"
    : "no BFD packet has arrived from the peer yet"
}

/** Returns true if two states of a BFD session are equal in all fields whose changes must be reported immediately. */
export function hasSameBfdStatus(a: BfdSession | undefined, b: BfdSession | undefined): boolean {
  if (a === b) return true
  if (a === undefined || b === undefined) return false
  return (
    a.state === b.state &&
    a.diagnostic === b.diagnostic &&
    a.transmitUs === b.transmitUs &&
    a.receiveUs === b.receiveUs &&
    a.echo.isActive === b.echo.isActive &&
    isSameRemote(a.remote, b.remote)
  )
}

function isSameRemote(a: RemoteState | undefined, b: RemoteState | undefined): boolean {
  if (a === undefined || b === undefined) return a === b
  return (Object.keys(a) as (keyof RemoteState)[]).every((key) => a[key] === b[key])
}
