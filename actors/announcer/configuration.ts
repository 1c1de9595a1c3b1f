import { isDeepStrictEqual } from "node:util"
import type { Log } from "../../common/log.ts"
import type { ConfigurationCondition } from "../../config/cluster-api.ts"
import { compileUsable, type Omissions, type UsableConfiguration } from "../../config/compile.ts"
import { type BgpMode, findModeWarnings } from "../../config/modes.ts"
import type { ConfigResources, ServiceKey } from "../../config/objects.ts"
import type { ValidationError } from "../../config/validation-error.ts"
import type { ConfigSnapshot } from "../../config/snapshot.ts"
import { type WorkQueueMeter, createWorkQueueMeter } from "../../common/work-meter.ts"
import type { Announcements } from "./cache.ts"
import { poolAnnotation } from "../../decisions/allocation/request.ts"
import { findServicePool } from "../../decisions/announcement/service-pool.ts"
import { type Ip, parseIp } from "../../protocols/ip.ts"
import type { Keepers } from "./keepers.ts"

/** The speaker's active configuration, and the newest custom resources, which may have been rejected. */
export interface SpeakerConfiguration {
  /** The newest configuration resources from the API server, valid or not. */
  readonly resources: ConfigResources | undefined
  /** The names of all BGPPeers in the newest resources, valid or not. */
  readonly peerNames: ReadonlySet<string>
  /** The active configuration. */
  readonly snapshot: ConfigSnapshot | undefined
  /** The last active configuration that had no errors. Its BGP part stays active while a BGP resource is invalid. */
  readonly lastValid: ConfigSnapshot | undefined
  readonly keepers: Keepers
  /** See `NodeMeta.startId`. */
  readonly startId: number
  /** What a speaker leaves out of the newest resources if it has no `lastValid`. Undefined if they are valid. */
  readonly omissions: Omissions | undefined
  /** True if the newest custom resources were rejected, wholly or in part. */
  readonly isStale: boolean
  readonly errors: readonly string[]
  /** The errors of stored objects that run all the same. */
  readonly tolerated?: readonly string[] | undefined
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
  lastValid: undefined,
  keepers: new Map(),
  startId: 0,
  omissions: undefined,
  isStale: false,
  errors: [],
  refusedFor: undefined,
  reported: undefined,
  updateErrors: 0,
  meter: createWorkQueueMeter(getNowMs),
})

/** The verdict on new resources. `snapshot` is set only if it replaces the active configuration. */
export interface ReloadResult extends UsableConfiguration {
  /** A Service that this node announces, and for whose address the new resources have no IPAddressPool. */
  readonly refusedFor?: ServiceKey
  /** Describes the settings of a valid configuration that have no effect. */
  readonly notes: readonly string[]
}

/**
 * Decides whether this speaker activates what is usable of a new configuration. Its IPAddressPools must contain the addresses of
 * all Services that this node announces.
 */
function decideConfiguration(
  resources: ConfigResources,
  { nodeName, mode = "native" }: { readonly nodeName: string; readonly mode?: BgpMode },
  active: SpeakerConfiguration,
  announcements: Announcements,
): ReloadResult {
  const { snapshot, ...usable } = compileUsable(resources, { nodeName, mode }, active.lastValid, active.snapshot)
  const warnings = usable.errors.length > 0 ? [] : [...(usable.tolerated ?? []), ...findModeWarnings(mode, resources)]
  const notes = warnings.map(({ text }) => text)
  const unchanged = { ...usable, notes }
  if (snapshot === undefined || isDeepStrictEqual(active.snapshot, snapshot)) return unchanged

  for (const [service, { ips, pool }] of announcements) {
    const annotations = { [poolAnnotation]: pool }
    if (findServicePool(ips, snapshot, { labels: {}, annotations }) === undefined)
      return { ...unchanged, refusedFor: service }
  }
  return { ...unchanged, snapshot }
}

/**
 * Returns the condition for the ConfigurationState resource. A configuration that would leave an announced Service without a
 * pool is reported as an error.
 */
function toConfigurationCondition(verdict: ReloadResult): ConfigurationCondition {
  const texts = [...verdict.errors.map(({ text }) => text), ...describeRefusal(verdict)]
  if (texts.length === 0) return { status: "True", reason: "Reconciled", message: verdict.notes.join("\n") }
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
 * Activates what is usable of the configuration resources, unless that would leave an announced Service without a pool. Returns
 * the new state and the verdict.
 */
export function tryReload(
  configuration: SpeakerConfiguration,
  resources: ConfigResources,
  options: { readonly nodeName: string; readonly mode?: BgpMode },
  announcements: Announcements,
): { readonly next: SpeakerConfiguration; readonly verdict: ReloadResult } {
  const { lastValid, reported, refusedFor, meter } = configuration
  meter.begin("configuration")
  const verdict = decideConfiguration(resources, options, configuration, announcements)
  const { snapshot = configuration.snapshot, refusedFor: refused } = verdict
  meter.end("configuration", refused === undefined ? "success" : "error")

  const errors = [...verdict.errors.map(formatConfigurationError), ...describeRefusal(verdict)]
  const condition = toConfigurationCondition(verdict)
  const next: SpeakerConfiguration = {
    ...configuration,
    snapshot,
    lastValid: errors.length === 0 ? snapshot : lastValid,
    omissions: verdict.omissions,
    isStale: errors.length > 0,
    errors,
    tolerated: verdict.tolerated?.map(({ text }) => text),
    refusedFor: refused,
    updateErrors: configuration.updateErrors + (refused === undefined || refused === refusedFor ? 0 : 1),
    reported: isDeepStrictEqual(condition, reported) ? reported : condition,
  }
  return { next, verdict }
}

const describeRefusal = ({ refusedFor }: ReloadResult): readonly string[] =>
  refusedFor === undefined ? [] : [`${refusedFor}: ${refusalMessage}`]

export function logConfigurationReload(verdict: ReloadResult, before: SpeakerConfiguration, log: Log): void {
  const { snapshot, refusedFor: service, notes } = verdict
  // A refused configuration is tried again after each decision, so log it once for each Service.
  if (service !== undefined && service === before.refusedFor) return

  const errors = verdict.errors.map(formatConfigurationError)
  if (errors.length > 0) log.error("failed to parse the configuration", { error: errors[0], errors })
  if (service !== undefined)
    log.error("new configuration rejected", { op: "setConfig", service, error: refusalMessage })
  if (errors.length > 0 || service !== undefined) return

  if (snapshot === undefined) return log.debug("configuration did not change, ignoring")
  log.info("config reloaded", { event: "config reloaded" })
  for (const note of notes) log.warn(note, { op: "setConfig" })
}

/** Returns the BGP peers that this Node's annotations name. The controller must not assign them, and caches no annotations. */
export const listAnnotatedRouters = (snapshot: ConfigSnapshot | undefined): readonly Ip[] =>
  (snapshot?.peers ?? []).flatMap(({ from: { peerAddress: source } = {} }) =>
    source?.kind === "annotation" ? (parseIp(source.value ?? "") ?? []) : [],
  )
