import { isDeepStrictEqual } from "node:util"
import type { ConfigurationCondition } from "../../config/cluster-api.ts"
import { compile } from "../../config/compile.ts"
import { type Mode, modeNotes } from "../../config/modes.ts"
import type { ConfigurationFacts, ServiceKey } from "../../config/facts.ts"
import type { ConfigurationFault } from "../../config/fault.ts"
import type { Snapshot } from "../../config/snapshot.ts"
import { type WorkMeter, workMeter } from "../../common/work-meter.ts"
import type { Log } from "../../supervision/actor.ts"
import type { Announcements } from "./facts.ts"
import { findServicePool } from "../../decisions/announcement/service-pool.ts"

/** The newest resources, and those in force. */
export interface Configuration {
  /** The newest that the API server has told. */
  readonly facts: ConfigurationFacts | undefined
  /** Names of its BGPPeers, valid or not. */
  readonly peerNames: ReadonlySet<string>
  /** In force. */
  readonly snapshot: Snapshot | undefined
  /** The newest resources are not in force; `faults` says why. */
  readonly stale: boolean
  readonly faults: readonly string[]
  /** The Service for whose sake the newest resources are held back. */
  readonly refusedFor: ServiceKey | undefined
  /** The ConfigurationState says this. */
  readonly reported: ConfigurationCondition | undefined
  /** Resources that were refused for the sake of a Service. */
  readonly updateErrors: number
  /** How long compiling takes. */
  readonly meter: WorkMeter
}

export const noConfiguration = (nowMs: () => number): Configuration => ({
  facts: undefined,
  peerNames: new Set(),
  snapshot: undefined,
  stale: false,
  faults: [],
  refusedFor: undefined,
  reported: undefined,
  updateErrors: 0,
  meter: workMeter(nowMs),
})

export type ConfigurationVerdict =
  /** `notes`: what these resources say without an effect. */
  | { readonly kind: "accepted"; readonly snapshot: Snapshot; readonly notes: readonly string[] }
  | { readonly kind: "unchanged"; readonly notes: readonly string[] }
  | { readonly kind: "invalid"; readonly faults: readonly ConfigurationFault[] }
  /** Valid, but an announced Service would be without a pool: to be tried again when the announcements change. */
  | { readonly kind: "refused"; readonly service: ServiceKey }

/** Whether these resources come into force on this node. In every other case the configuration before them stays. */
export function decideConfiguration(
  facts: ConfigurationFacts,
  { nodeName, mode = "native" }: { readonly nodeName: string; readonly mode?: Mode },
  inForce: Snapshot | undefined,
  announcements: Announcements,
): ConfigurationVerdict {
  const compiled = compile(facts, { nodeName, mode })
  if (!compiled.ok) return { kind: "invalid", faults: compiled.error }
  const snapshot = compiled.value
  const notes = modeNotes(mode, facts).map(({ text }) => text)
  if (inForce !== undefined && isDeepStrictEqual(inForce, snapshot)) return { kind: "unchanged", notes }
  for (const [service, { ips }] of announcements) {
    if (findServicePool(ips, snapshot, {}) === undefined) return { kind: "refused", service }
  }
  return { kind: "accepted", snapshot, notes }
}

/** For the ConfigurationState. Resources that are held back for a Service are an error, as invalid ones are. */
export function conditionOf(verdict: ConfigurationVerdict): ConfigurationCondition {
  const texts =
    verdict.kind === "invalid"
      ? verdict.faults.map(({ text }) => text)
      : verdict.kind === "refused"
        ? [describeRefusal(verdict.service)]
        : undefined
  if (texts === undefined) {
    const notes = "notes" in verdict ? verdict.notes : []
    return { status: "True", reason: "Reconciled", message: notes.join("\n") }
  }
  return { status: "False", reason: "ConfigurationError", message: `configuration error: ${texts.join("\n")}` }
}

export const refusal = "service has no configuration under new config"

export const describeRefusal = (service: ServiceKey): string => `${service}: ${refusal}`

export const describeFault = ({ object, field, text }: ConfigurationFault): string =>
  `${object.kind} ${object.name}${field === undefined ? "" : `, ${field}`}: ${text}`

/** The API server has told newer resources; `tryFacts` decides about them. */
export function withFacts(configuration: Configuration, facts: ConfigurationFacts): Configuration {
  const names = new Set(facts.peers.map(({ name }) => name))
  const isSame = names.symmetricDifference(configuration.peerNames).size === 0
  return { ...configuration, facts, peerNames: isSame ? configuration.peerNames : names }
}

/** Whether the newest resources come into force, and what follows from that. */
export function tryFacts(
  configuration: Configuration,
  facts: ConfigurationFacts,
  at: { readonly nodeName: string; readonly mode?: Mode },
  announcements: Announcements,
): { readonly next: Configuration; readonly verdict: ConfigurationVerdict } {
  const { snapshot, reported, refusedFor, meter } = configuration
  meter.begin("configuration")
  const verdict = decideConfiguration(facts, at, snapshot, announcements)
  meter.end("configuration", verdict.kind === "refused" ? "error" : "success")
  const refused = verdict.kind === "refused" ? verdict.service : undefined
  const condition = conditionOf(verdict)
  const next: Configuration = {
    ...configuration,
    snapshot: verdict.kind === "accepted" ? verdict.snapshot : snapshot,
    stale: verdict.kind === "invalid" || verdict.kind === "refused",
    faults: faultsOf(verdict),
    refusedFor: refused,
    updateErrors: configuration.updateErrors + (refused === undefined || refused === refusedFor ? 0 : 1),
    reported: isDeepStrictEqual(condition, reported) ? reported : condition,
  }
  return { next, verdict }
}

function faultsOf(verdict: ConfigurationVerdict): readonly string[] {
  if (verdict.kind === "invalid") return verdict.faults.map(describeFault)
  return verdict.kind === "refused" ? [describeRefusal(verdict.service)] : []
}

/** Logs the verdict. A configuration that is refused again because of the same Service is logged only once. */
export function logVerdict(verdict: ConfigurationVerdict, { refusedFor }: Configuration, log: Log): void {
  switch (verdict.kind) {
    case "accepted":
      log.info("config reloaded", { event: "config reloaded" })
      for (const note of verdict.notes) log.warn(note, { op: "setConfig" })
      return
    case "unchanged":
      return log.debug("configuration did not change, ignoring")
    case "invalid": {
      const faults = faultsOf(verdict)
      return log.error("failed to parse the configuration", { error: faults[0], faults })
    }
    case "refused":
      if (refusedFor === verdict.service) return
      return log.error("new configuration rejected", { op: "setConfig", service: verdict.service, error: refusal })
  }
}
