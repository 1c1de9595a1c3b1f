import type {
  ProbeError,
  ProbeErrorReason,
  ObservedInterface,
  ProbeResult,
  Observations,
  ProbeName,
} from "../../diagnosis/observations.ts"
import type { HostNetworkReader, NetworkError, NetworkInterface, Environment } from "../../supervision/environment.ts"
import { decideInterfaceUse, type NamePattern } from "../layer2/selection.ts"
import type { ProbeSubject } from "./messages.ts"
import type { ProbeRateLimiter } from "./request-budget.ts"

/** The input that every probe of `troupe diagnose` gets. */
export interface ProbeContext {
  readonly environment: Environment
  readonly host: HostNetworkReader
  readonly budget: ProbeRateLimiter
  readonly subject: ProbeSubject
  readonly links: readonly ProbeLink[]
}

/** An interface of this node, and whether its speaker can announce there. */
export interface ProbeLink extends NetworkInterface {
  readonly canAnnounce: boolean
  /** The first rule that prevents the speaker from answering ARP or NDP on this interface. */
  readonly restriction?: ObservedInterface["restriction"]
}

export function listProbeLinks(
  interfaces: readonly NetworkInterface[],
  exclude: NamePattern | undefined,
): readonly ProbeLink[] {
  return interfaces.map((link) => {
    const { decision, reasons } = decideInterfaceUse(link, exclude)
    return { ...link, canAnnounce: decision.arp || decision.ndp, restriction: reasons[0]?.rule }
  })
}

export const toProbeSuccess = <Observation>(value: Observation): ProbeResult<Observation> => ({ observation: value })

export const toProbeFailure = (reason: ProbeErrorReason, reasons: string): { readonly error: ProbeError } => ({
  error: { reason, reasons },
})

/** Returns the same error for all of these probes. */
export const failAllProbes = (probeNames: readonly ProbeName[], reasons: string): Observations["answers"] =>
  Object.fromEntries(probeNames.map((name) => [name, toProbeFailure("failed", reasons)]))

export const toProbeSystemError = ({ code, message }: NetworkError): { readonly error: ProbeError } =>
  toProbeFailure(code === "EPERM" || code === "EACCES" ? "not-permitted" : "failed", message)

/** Combines the parts of one probe. If a part could not be probed, the whole is incomplete and has that reason. */
export function combineProbeResults<Part>(parts: readonly ProbeResult<Part>[]): ProbeResult<readonly Part[]> {
  const found = parts.flatMap((part) => ("observation" in part ? [part.observation] : []))
  const failure = parts.find((part) => "error" in part)
  return failure ?? toProbeSuccess(found)
}

export const sleepInProbe = (environment: Environment, ms: number): Promise<void> =>
  new Promise((resolve) => void environment.timers.after(ms, resolve))

/** Rounds to a tenth of a millisecond. */
export const roundMs = (ms: number): number => Math.round(ms * 10) / 10
