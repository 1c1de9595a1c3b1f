import { isDeepStrictEqual } from "node:util"
import { validateConfiguration } from "../config/compile.ts"
import type { ConfigResources } from "../config/objects.ts"
import {
  isGenerated,
  itemAnnotation,
  readRefusal,
  type Refusal,
  toId,
  type ValuesPlan,
  type ValuesResource,
  type ValuesUsers,
} from "../config/values.ts"
import { describeKept, describeRefused, type ValuesAdvice } from "./values-advice.ts"
import { findLoss } from "./values-loss.ts"

/** Keyed by `toId`. */
type Resources = ReadonlyMap<string, ValuesResource>

/**
 * Decides what the Helm values change. They create and update resources, and never delete one. An update that would take an
 * address or an announcement from a Service is refused. Invalid values change nothing.
 */
export function planValues(
  listed: readonly ValuesResource[],
  present: readonly ValuesResource[],
  users: ValuesUsers,
  namespace: string,
): ValuesPlan {
  const existing = withItems(new Map(), present)
  const changed = listChanged(listed, existing)
  const kept = present.filter(
    (resource) => isGenerated(resource) && !listed.some((item) => toId(item) === toId(resource)),
  )
  const errors = validate(existing, changed, kept).map(
    (error) => `Nothing was changed, because the Helm values are invalid: ${error}`,
  )
  // What was meant to replace a kept resource does not exist yet, so nothing may advise a deletion.
  if (errors.length > 0) return { writes: [], refusals: new Map(), errors, notes: [] }

  const { writes, refusals, blocked } = orderWrites(changed, existing, users)
  const advice = [
    ...changed.flatMap((item) => {
      const refusal = refusals.get(toId(item))
      return refusal === undefined ? [] : describeRefused(item, refusal, namespace)
    }),
    ...kept.map((resource) => describeKept(resource, namespace)),
  ]
  const skipped = listed.flatMap((item) => explainSkip(item, existing) ?? [])
  return { writes, refusals, errors: blocked, notes: [...advice.map(toLine), ...skipped] }
}

/** Returns true if `planValues` would look at its `users`, which are costly to read. */
export function needsUsers(listed: readonly ValuesResource[], present: readonly ValuesResource[]): boolean {
  const existing = withItems(new Map(), present)
  return listChanged(listed, existing).some((item) => {
    const current = existing.get(toId(item))
    return current !== undefined && findStandingRefusal(current) === undefined
  })
}

const listChanged = (listed: readonly ValuesResource[], existing: Resources) =>
  listed.filter((item) => explainSkip(item, existing) === undefined && isChanged(item, existing.get(toId(item))))

/** A resource is written only when its item changes, so that edits stay, as with Helm's own objects. */
function isChanged(item: ValuesResource, current: ValuesResource | undefined): boolean {
  if (current === undefined || item.annotations[itemAnnotation] !== current.annotations[itemAnnotation]) return true
  // The printed patch leaves the old hash in place. A quick rollback must not take that patch for an edit that stays.
  const refusal = readRefusal(current)
  if (refusal === undefined) return false
  const toResourcePart = (version: string) => version.slice(version.indexOf("/"))
  return refusal.version === current.version || toResourcePart(refusal.version) !== toResourcePart(current.version)
}

function explainSkip({ kind, name }: ValuesResource, existing: Resources): string | undefined {
  const current = existing.get(toId({ kind, name }))
  if (current === undefined || isGenerated(current)) return undefined
  if (!current.hasSource)
    return `${kind} ${name} already exists and was not created from Helm values. It stays unchanged.`
  if (!existing.has(toId({ kind: "AddressSource", name }))) return undefined
  return `${kind} ${name} stays unchanged for as long as AddressSource ${name} exists and fills it.`
}

/** Takes the items one at a time, so that no state in between is invalid or harms a Service. One write can make another safe. */
function orderWrites(changed: readonly ValuesResource[], existing: Resources, users: ValuesUsers) {
  const writes: ValuesResource[] = []
  const hasUpdate = changed.some((item) => existing.has(toId(item)))
  for (;;) {
    const refusals = new Map<string, Refusal>()
    const blocked: string[] = []
    const before = writes.length
    for (const item of changed.filter((one) => !writes.includes(one))) {
      const state = withItems(existing, writes)
      const [error] = hasUpdate ? validate(state, [item], []) : []
      const refusal = error === undefined ? judgeUpdate(item, state, users) : undefined
      if (error !== undefined)
        blocked.push(`${item.kind} ${item.name} of the Helm values must wait for another change: ${error}`)
      else if (refusal !== undefined) refusals.set(toId(item), refusal)
      else writes.push(item)
    }
    if (writes.length === before) return { writes, refusals, blocked }
  }
}

function judgeUpdate(item: ValuesResource, state: Resources, users: ValuesUsers): Refusal | undefined {
  const current = state.get(toId(item))
  if (current === undefined) return undefined
  const standing = findStandingRefusal(current)
  if (standing !== undefined) return standing
  const loss = findLoss(toConfig(state), toConfig(withItems(state, [item])), users)
  if (loss === undefined) return undefined
  return { version: current.version, loss, patch: JSON.stringify(buildPatch(current, item)) }
}

/** The fields of a BGPPeer that can cause a refusal. A patch has no others, because they can hold a password. */
const peerDefaults = { dualStackAddressFamily: false, interface: "", nodeSelectors: [], peerAddress: "" }

function buildPatch(current: ValuesResource, { kind, labels, spec }: ValuesResource) {
  const set = (path: string, value: unknown) => ({ op: "add", path, value })
  if (kind === "BGPPeer")
    return Object.entries(peerDefaults)
      .filter(([field, empty]) => !isDeepStrictEqual(spec[field] ?? empty, current.spec[field] ?? empty))
      .map(([field, empty]) => set(`/spec/${field}`, spec[field] ?? empty))
  // Advertisements select pools by their labels. Without its label, the pool of an AddressSource would count as a user's.
  const isRelabeled = kind === "IPAddressPool" && !current.hasSource && !isDeepStrictEqual(current.labels, labels)
  return [set("/spec", spec), ...(isRelabeled ? [set("/metadata/labels", labels)] : [])]
}

/** A refusal outlives the Service that caused it. Otherwise the update would strike while that Service is being recreated. */
function findStandingRefusal(resource: ValuesResource): Refusal | undefined {
  const refusal = readRefusal(resource)
  return refusal?.version === resource.version ? refusal : undefined
}

/** Returns the errors that `items` have or cause. A missing BFDProfile or community is one, as it is for the speakers. */
function validate(
  state: Resources,
  items: readonly ValuesResource[],
  kept: readonly ValuesResource[],
): readonly string[] {
  const found = items.flatMap(({ kind, name, errors }) => errors.map((error) => `${kind} ${name}: ${error}`))
  const earlier = validateConfiguration(toConfig(state), {})
  for (const error of validateConfiguration(toConfig(withItems(state, items)), {})) {
    const { object, other, text } = error
    const isInvolved = ({ kind, name }: ValuesResource) => kind === object.kind && [object.name, other].includes(name)
    const isOwn = items.some(isInvolved)
    if (!isOwn && earlier.some((one) => isDeepStrictEqual(one, error))) continue
    const old = isOwn ? kept.find(isInvolved) : undefined
    const hint =
      old === undefined
        ? ""
        : `. The values never delete or rename a resource, so list ${old.name} again under that name`
    found.push(`${object.kind} ${object.name}: ${text}${hint}`)
  }
  return found
}

const withItems = (state: Resources, items: readonly ValuesResource[]): Resources =>
  new Map([...state, ...items.map((item) => [toId(item), item] as const)])

function toConfig(resources: Resources): ConfigResources {
  const all = [...resources.values()].map(({ config }) => config)
  return {
    pools: all.flatMap(({ pools = [] }) => pools),
    l2Advertisements: all.flatMap(({ l2Advertisements = [] }) => l2Advertisements),
    bgpAdvertisements: all.flatMap(({ bgpAdvertisements = [] }) => bgpAdvertisements),
    peers: all.flatMap(({ peers = [] }) => peers),
    communities: all.flatMap(({ communities = [] }) => communities),
    bfdProfiles: all.flatMap(({ bfdProfiles = [] }) => bfdProfiles),
    nodes: [],
    namespaces: [],
  }
}

const toLine = ({ message, undo, force }: ValuesAdvice): string => `${message}. ${undo}. ${force.text}: ${force.run}`
