import { isDeepStrictEqual } from "node:util"
import type { Log } from "../../common/log.ts"
import type { ConfigurationCondition } from "../../config/cluster-api.ts"
import { compileConfiguration } from "../../config/compile.ts"
import { type BgpMode, findModeWarnings } from "../../config/modes.ts"
import type { ConfigResources, ServiceKey } from "../../config/objects.ts"
import type { ValidationError } from "../../config/validation-error.ts"
import type { ConfigSnapshot } from "../../config/snapshot.ts"
import { type WorkQueueMeter, createWorkQueueMeter } from "../../common/work-meter.ts"
import type { Announcements } from "./cache.ts"
import { poolAnnotation } from "../../decisions/allocation/request.ts"
import { findServicePool } from "../../decisions/announcement/service-pool.ts"
import { type Ip, parseIp } from "../../protocols/ip.ts"

/** The speaker's active configuration, and the newest custom resources, which may have been rejected. */
export interface SpeakerConfiguration {
  /** The newest configuration resources from the API server, valid or not. */
  readonly resources: ConfigResources | undefined
  /** The names of all BGPPeers in the newest resources, valid or not. */
  readonly peerNames: ReadonlySet<string>
  /** The active configuration. */
  readonly snapshot: ConfigSnapshot | undefined
  /** True if the newest custom resources were rejected. */
  readonly isStale: boolean
  readonly errors: readonly string[]
  /** The announced Service that the rejected configuration would leave without a pool. */
  readonly refusedFor: ServiceKey | undefined
  /** The condition last written to the ConfigurationState. */
  readonly reported: ConfigurationCondition | undefined
  /**
   * Counts the configurations that were rejected because no IPAddressPool contained the address of an announced
   * Service.
   */
  readonly updateErrors: number
  readonly meter: WorkQueueMeter
}

export const createConfiguration = (getNowMs: () => number): SpeakerConfiguration => ({
  resources: undefined,
  peerNames: new Set(),
  snapshot: undefined,
  isStale: false,
  errors: [],
  refusedFor: undefined,
  reported: undefined,
  updateErrors: 0,
  meter: createWorkQueueMeter(getNowMs),
})

export type ReloadResult =
  /** The configuration is accepted. `notes` describes settings that have no effect. */
  | { readonly kind: "accepted"; readonly snapshot: ConfigSnapshot; readonly notes: readonly string[] }
  | { readonly kind: "unchanged"; readonly notes: readonly string[] }
  | { readonly kind: "invalid"; readonly errors: readonly ValidationError[] }
  /**
   * The speaker keeps its old configuration.
   * The new one has no IPAddressPool for the address of `service`, which this node announces.
   */
  | { readonly kind: "refused"; readonly service: ServiceKey }

/**
 * Decides whether this speaker activates a new configuration. The configuration must be valid, and its IPAddressPools
 * must contain the addresses of all Services that this node announces.
 */
function decideConfiguration(
  resources: ConfigResources,
  { nodeName, mode = "native" }: { readonly nodeName: string; readonly mode?: BgpMode },
  active: ConfigSnapshot | undefined,
  announcements: Announcements,
): ReloadResult {
  const compiled = compileConfiguration(resources, { nodeName, mode })
  if (!compiled.ok) return { kind: "invalid", errors: compiled.error }
  const snapshot = compiled.value
  const notes = findModeWarnings(mode, resources).map(({ text }) => text)
  if (active !== undefined && isDeepStrictEqual(active, snapshot)) return { kind: "unchanged", notes }
  for (const [service, { ips, pool }] of announcements) {
    const annotations = { [poolAnnotation]: pool }
    if (findServicePool(ips, snapshot, { labels: {}, annotations }) === undefined) return { kind: "refused", service }
  }
  return { kind: "accepted", snapshot, notes }
}

/**
 * Returns the condition for the ConfigurationState resource. A configuration that would leave an announced Service without a
 * pool is reported as an error.
 */
function toConfigurationCondition(verdict: ReloadResult): ConfigurationCondition {
  if ("notes" in verdict) return { status: "True", reason: "Reconciled", message: verdict.notes.join("\n") }
  const texts = verdict.kind === "invalid" ? verdict.errors.map(({ text }) => text) : listErrorTexts(verdict)
  return { status: "False", reason: "ConfigurationError", message: `configuration error: ${texts.join("\n")}` }
}

const refusalMessage = "service has no configuration under new config"

const formatConfigurationError = ({ object, field, text }: ValidationError): string =>
  `${object.kind} ${object.name}${field === undefined ? "" : `, ${field}`}: ${text}`

export function storePending(configuration: SpeakerConfiguration, resources: ConfigResources): SpeakerConfiguration {
  const names = new Set(resources.peers.map(({ name }) => name))
  const isSame = names.symmetricDifference(configuration.peerNames).size === 0
  return { ...configuration, resources, peerNames: isSame ? configuration.peerNames : names }
}

/**
 * Activates the configuration resources, unless they are invalid or would leave an announced Service without a pool. Returns
 * the new state and the verdict.
 */
export function tryReload(
  configuration: SpeakerConfiguration,
  resources: ConfigResources,
  options: { readonly nodeName: string; readonly mode?: BgpMode },
  announcements: Announcements,
): { readonly next: SpeakerConfiguration; readonly verdict: ReloadResult } {
  const { snapshot, reported, refusedFor, meter } = configuration
  meter.begin("configuration")
  const verdict = decideConfiguration(resources, options, snapshot, announcements)
  meter.end("configuration", verdict.kind === "refused" ? "error" : "success")
  const refused = verdict.kind === "refused" ? verdict.service : undefined
  const condition = toConfigurationCondition(verdict)
  const next: SpeakerConfiguration = {
    ...configuration,
    snapshot: verdict.kind === "accepted" ? verdict.snapshot : snapshot,
    isStale: verdict.kind === "invalid" || verdict.kind === "refused",
    errors: listErrorTexts(verdict),
    refusedFor: refused,
    updateErrors: configuration.updateErrors + (refused === undefined || refused === refusedFor ? 0 : 1),
    reported: isDeepStrictEqual(condition, reported) ? reported : condition,
  }
  return { next, verdict }
}

function listErrorTexts(verdict: ReloadResult): readonly string[] {
  if (verdict.kind === "invalid") return verdict.errors.map(formatConfigurationError)
  return verdict.kind === "refused" ? [`${verdict.service}: ${refusalMessage}`] : []
}

export function logConfigurationReload(verdict: ReloadResult, { refusedFor }: SpeakerConfiguration, log: Log): void {
  switch (verdict.kind) {
    case "accepted":
      log.info("config reloaded", { event: "config reloaded" })
      for (const note of verdict.notes) log.warn(note, { op: "setConfig" })
      return
    case "unchanged":
      return log.debug("configuration did not change, ignoring")
    case "invalid": {
      const errors = listErrorTexts(verdict)
      return log.error("failed to parse the configuration", { error: errors[0], errors })
    }
    case "refused":
      // Log once for each Service.
      if (refusedFor === verdict.service) return
      return log.error("new configuration rejected", {
        op: "setConfig",
        service: verdict.service,
        error: refusalMessage,
      })
  }
}

/** Returns the BGP peers that this Node's annotations name. The controller must not assign them, and caches no annotations. */
export const listAnnotatedRouters = (snapshot: ConfigSnapshot | undefined): readonly Ip[] =>
  (snapshot?.peers ?? []).flatMap(({ from: { peerAddress: source } = {} }) =>
    source?.kind === "annotation" ? (parseIp(source.value ?? "") ?? []) : [],
  )
