import type { HostNetworkConfigReader, NetworkError, NetworkInterface } from "../../common/host-network.ts"
import type {
  DiagnosticProbeError,
  DiagnosticProbeErrorReason,
  NodeInterfaceStateAndSettings,
  DiagnosticProbeResult,
  NodeDiagnosticProbeResults,
  DiagnosticProbeName,
} from "../../diagnosis/observations.ts"
import type { ActorEnvironment } from "../../supervision/environment.ts"
import { decideInterfaceArpNdpSupport, type InterfaceNamePattern } from "../layer2/selection.ts"
import type { ServiceDiagnosticProbeTargets } from "./messages.ts"
import type { ArpNdpProbeRateLimiter } from "./request-budget.ts"

/** The input that every probe of `troupe diagnose` gets. */
export interface DiagnosticProbeContext {
  readonly environment: ActorEnvironment
  readonly host: HostNetworkConfigReader
  readonly budget: ArpNdpProbeRateLimiter
  readonly subject: ServiceDiagnosticProbeTargets
  readonly links: readonly InterfaceWithArpNdpCapability[]
}

/** An interface of this node, and whether its speaker can announce there. */
export interface InterfaceWithArpNdpCapability extends NetworkInterface {
  readonly canAnnounce: boolean
  /** Why the speaker cannot answer ARP or NDP on this interface, if anything prevents it. Only one reason is given. */
  readonly restriction?: NodeInterfaceStateAndSettings["restriction"]
}

/** The maximum number of neighbor entries that are read from the kernel. A node with many Pods has many irrelevant ones. */
export const maxNeighborEntriesToRead = 20_000

/** Determines for each interface whether the speaker can answer ARP or NDP on it. `exclude` matches the names to ignore. */
export function markInterfacesThatCanAnnounce(
  interfaces: readonly NetworkInterface[],
  exclude: InterfaceNamePattern | undefined,
): readonly InterfaceWithArpNdpCapability[] {
  return interfaces.map((link) => {
    const { decision, reasons } = decideInterfaceArpNdpSupport(link, exclude)
    return { ...link, canAnnounce: decision.arp || decision.ndp, restriction: reasons[0]?.rule }
  })
}

/** Builds the result of a probe that completed. */
export const toProbeSuccess = <Observation>(observation: Observation): DiagnosticProbeResult<Observation> => ({
  observation,
})

/** Builds the result of a probe that could not run. `message` is shown to users. */
export const toProbeFailure = (
  reason: DiagnosticProbeErrorReason,
  message: string,
): { readonly error: DiagnosticProbeError } => ({
  error: { reason, message },
})

/** Builds a failed result with the same error message for each of the named probes. */
export const buildFailedDiagnosticProbeResults = (
  probeNames: readonly DiagnosticProbeName[],
  message: string,
): NodeDiagnosticProbeResults["answers"] =>
  Object.fromEntries(probeNames.map((name) => [name, toProbeFailure("failed", message)]))

/** Converts the error of a system call to the result of a probe. */
export const convertErrnoToProbeFailure = ({ code, message }: NetworkError): { readonly error: DiagnosticProbeError } =>
  toProbeFailure(code === "EPERM" || code === "EACCES" ? "not-permitted" : "failed", message)

/** Waits for concurrent probes and concatenates their results. If any of them failed, returns the first error instead. */
export async function combineDiagnosticProbeResults<Item>(
  pendingResults: readonly Promise<DiagnosticProbeResult<readonly Item[]>>[],
): Promise<DiagnosticProbeResult<readonly Item[]>> {
  const parts = await Promise.all(pendingResults)
  const failure = parts.find((part) => "error" in part)
  return failure ?? toProbeSuccess(parts.flatMap((part) => ("observation" in part ? part.observation : [])))
}

/** Resolves after `ms` on the environment's clock, which is virtual in a simulation. */
export const sleepOnRealOrSimulatedClock = (environment: ActorEnvironment, ms: number): Promise<void> =>
  new Promise((resolve) => void environment.timers.after(ms, resolve))

/** Rounds to a tenth of a millisecond. */
export const roundToTenthOfMs = (ms: number): number => Math.round(ms * 10) / 10
