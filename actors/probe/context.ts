import type { HostNetworkConfigReader, NetworkError, NetworkInterface } from "../../common/host-network.ts"
import type {
  ProbeError,
  ProbeErrorReason,
  ObservedInterface,
  ProbeResult,
  Observations,
  ProbeName,
} from "../../diagnosis/observations.ts"
import type { Environment } from "../../supervision/environment.ts"
import { decideInterfaceUse, type NamePattern } from "../layer2/selection.ts"
import type { ProbeSubject } from "./messages.ts"
import type { ProbeRateLimiter } from "./request-budget.ts"

/** The input that every probe of `troupe diagnose` gets. */
export interface ProbeContext {
  readonly environment: Environment
  readonly host: HostNetworkConfigReader
  readonly budget: ProbeRateLimiter
  readonly subject: ProbeSubject
  readonly links: readonly ProbeLink[]
}

/** An interface of this node, and whether its speaker can announce there. */
export interface ProbeLink extends NetworkInterface {
  readonly canAnnounce: boolean
  /** Why the speaker cannot answer ARP or NDP on this interface, if anything prevents it. Only one reason is given. */
  readonly restriction?: ObservedInterface["restriction"]
}

/** The maximum number of neighbor entries that are read from the kernel. A node with many Pods has many irrelevant ones. */
export const maxNeighborsRead = 20_000

/** Determines for each interface whether the speaker can answer ARP or NDP on it. `exclude` matches the names to ignore. */
export function listProbeLinks(
  interfaces: readonly NetworkInterface[],
  exclude: NamePattern | undefined,
): readonly ProbeLink[] {
  return interfaces.map((link) => {
    const { decision, reasons } = decideInterfaceUse(link, exclude)
    return { ...link, canAnnounce: decision.arp || decision.ndp, restriction: reasons[0]?.rule }
  })
}

/** Builds the result of a probe that completed. */
export const toProbeSuccess = <Observation>(observation: Observation): ProbeResult<Observation> => ({
  observation,
})

/** Builds the result of a probe that could not run. `message` is shown to users. */
export const toProbeFailure = (reason: ProbeErrorReason, message: string): { readonly error: ProbeError } => ({
  error: { reason, message },
})

/** Builds a failed result with the same error message for each of the named probes. */
export const failAllProbes = (probeNames: readonly ProbeName[], message: string): Observations["answers"] =>
  Object.fromEntries(probeNames.map((name) => [name, toProbeFailure("failed", message)]))

/** Converts the error of a system call to the result of a probe. */
export const toProbeSystemError = ({ code, message }: NetworkError): { readonly error: ProbeError } =>
  toProbeFailure(code === "EPERM" || code === "EACCES" ? "not-permitted" : "failed", message)

/** Waits for concurrent probes and concatenates their results. If any of them failed, returns the first error instead. */
export async function combineProbeResults<Item>(
  pendingResults: readonly Promise<ProbeResult<readonly Item[]>>[],
): Promise<ProbeResult<readonly Item[]>> {
  const parts = await Promise.all(pendingResults)
  const failure = parts.find((part) => "error" in part)
  return failure ?? toProbeSuccess(parts.flatMap((part) => ("observation" in part ? part.observation : [])))
}

/** Resolves after `ms` on the environment's clock, which is virtual in a simulation. */
export const sleepInProbe = (environment: Environment, ms: number): Promise<void> =>
  new Promise((resolve) => void environment.timers.after(ms, resolve))

/** Rounds to a tenth of a millisecond. */
export const roundMs = (ms: number): number => Math.round(ms * 10) / 10
