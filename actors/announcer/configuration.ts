import { isDeepStrictEqual } from "node:util"
import type { Log } from "../../common/log.ts"
import type { ConfigurationCondition } from "../../config/cluster-api.ts"
import { compileUsable, type Omissions, type UsableConfiguration } from "../../config/compile.ts"
import { type BgpMode, findModeWarnings } from "../../config/modes.ts"
import type { ConfigResources, ParsedService } from "../../config/objects.ts"
import type { ValidationError } from "../../config/validation-error.ts"
import type { ConfigSnapshot } from "../../config/snapshot.ts"
import { type WorkQueueMeter, createWorkQueueMeter } from "../../common/work-meter.ts"
import { keepStranded } from "../../decisions/announcement/stranded.ts"
import { type Ip, parseIp } from "../../protocols/ip.ts"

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
  /** What a speaker leaves out of the newest resources if it has no `lastValid`. Undefined if they are valid. */
  readonly omissions: Omissions | undefined
  /** True if the newest custom resources were rejected, wholly or in part. */
  readonly isStale: boolean
  readonly errors: readonly string[]
  /** The errors of stored objects that run all the same. */
  readonly tolerated?: readonly string[] | undefined
  /** The Services' addresses that have left all pools, and that `snapshot` still has. */
  readonly stranded: readonly Ip[]
  /** The condition last written to the ConfigurationState. */
  readonly reported: ConfigurationCondition | undefined
  readonly meter: WorkQueueMeter
}

export const createConfiguration = (getNowMs: () => number): SpeakerConfiguration => ({
  resources: undefined,
  peerNames: new Set(),
  snapshot: undefined,
  lastValid: undefined,
  omissions: undefined,
  isStale: false,
  errors: [],
  stranded: [],
  reported: undefined,
  meter: createWorkQueueMeter(getNowMs),
})

/** The verdict on new resources. `snapshot` is set only if it replaces the active configuration. */
export interface ReloadResult extends UsableConfiguration {
  readonly stranded: readonly Ip[]
  /** Describes the settings of a valid configuration that have no effect. */
  readonly notes: readonly string[]
}

/** Decides what this speaker activates of a new configuration. */
function decideConfiguration(
  resources: ConfigResources,
  { nodeName, mode = "native" }: { readonly nodeName: string; readonly mode?: BgpMode },
  active: SpeakerConfiguration,
  services: Iterable<ParsedService>,
): ReloadResult {
  const { snapshot, ...usable } = compileUsable(resources, { nodeName, mode }, active.lastValid, active.snapshot)
  const warnings = usable.errors.length > 0 ? [] : [...(usable.tolerated ?? []), ...findModeWarnings(mode, resources)]
  const notes = warnings.map(({ text }) => text)
  if (snapshot === undefined) return { ...usable, notes, stranded: active.stranded }

  const { stranded, snapshot: kept } = keepStranded(snapshot, active.snapshot, services)
  return { ...usable, notes, stranded, ...(!isDeepStrictEqual(active.snapshot, kept) && { snapshot: kept }) }
}

/** Returns the condition for the ConfigurationState resource. */
function toConfigurationCondition(verdict: ReloadResult): ConfigurationCondition {
  const texts = verdict.errors.map(({ text }) => text)
  if (texts.length === 0) return { status: "True", reason: "Reconciled", message: verdict.notes.join("\n") }
  return { status: "False", reason: "ConfigurationError", message: `configuration error: ${texts.join("\n")}` }
}

const formatConfigurationError = ({ object, field, text }: ValidationError): string =>
  `${object.kind} ${object.name}${field === undefined ? "" : `, ${field}`}: ${text}`

export function storePending(configuration: SpeakerConfiguration, resources: ConfigResources): SpeakerConfiguration {
  const names = new Set(resources.peers.map(({ name }) => name))
  const isSame = names.symmetricDifference(configuration.peerNames).size === 0
  return { ...configuration, resources, peerNames: isSame ? configuration.peerNames : names }
}

/** Activates what is usable of the configuration resources. Returns the new state and the verdict. */
export function tryReload(
  configuration: SpeakerConfiguration,
  resources: ConfigResources,
  options: { readonly nodeName: string; readonly mode?: BgpMode },
  services: Iterable<ParsedService>,
): { readonly next: SpeakerConfiguration; readonly verdict: ReloadResult } {
  const { lastValid, reported, meter } = configuration
  meter.begin("configuration")
  const verdict = decideConfiguration(resources, options, configuration, services)
  const { snapshot = configuration.snapshot, stranded } = verdict
  meter.end("configuration", "success")

  const errors = verdict.errors.map(formatConfigurationError)
  const condition = toConfigurationCondition(verdict)
  const next: SpeakerConfiguration = {
    ...configuration,
    snapshot,
    lastValid: errors.length === 0 ? snapshot : lastValid,
    omissions: verdict.omissions,
    isStale: errors.length > 0,
    errors,
    tolerated: verdict.tolerated?.map(({ text }) => text),
    stranded,
    reported: isDeepStrictEqual(condition, reported) ? reported : condition,
  }
  return { next, verdict }
}

export function logConfigurationReload(verdict: ReloadResult, log: Log): void {
  const { snapshot, stranded, notes } = verdict
  if (snapshot !== undefined && stranded.length > 0) {
    const fields = { op: "setConfig", ip: stranded[0], count: stranded.length }
    log.warn("addresses of Services are in no pool, and stay announced until the controller moves them", fields)
  }

  const errors = verdict.errors.map(formatConfigurationError)
  if (errors.length > 0) return log.error("failed to parse the configuration", { error: errors[0], errors })

  if (snapshot === undefined) return log.debug("configuration did not change, ignoring")
  log.info("config reloaded", { event: "config reloaded" })
  for (const note of notes) log.warn(note, { op: "setConfig" })
}

/** Returns the BGP peers that this Node's annotations name. The controller must not assign them, and caches no annotations. */
export const listAnnotatedRouters = (snapshot: ConfigSnapshot | undefined): readonly Ip[] =>
  (snapshot?.peers ?? []).flatMap(({ from: { peerAddress: source } = {} }) =>
    source?.kind === "annotation" ? (parseIp(source.value ?? "") ?? []) : [],
  )
