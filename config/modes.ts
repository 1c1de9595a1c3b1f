import { parseDurationMs } from "../common/duration.ts"
import type { bgpModes } from "./bgp-modes.ts"
import type { BGPPeerSpec, ConfigResources } from "./objects.ts"
import type { ValidationError } from "./validation-error.ts"
import {
  findDuplicatePeers,
  rejectRefusedSettings,
  validateFrrPeers,
  type BackendWarning,
  findUnsupportedSettings,
} from "./frr-mode.ts"
import { quoteGoString } from "./go-text.ts"
import { parseCommunity } from "./communities.ts"
import { parseAddressRange } from "./pools.ts"
import { matchesAnySelector } from "./selector.ts"

/** The BGP backend that a configuration is validated for. `any` skips the rules that are specific to a backend. */
export type BgpMode = (typeof bgpModes)[number] | "any"

/** A validation rule that returns an error for each setting that a BGP backend does not support. */
type ModeRule = (resources: ConfigResources) => Iterable<ValidationError>

/** A BGPPeer field that a backend does not support. `description` is MetalLB's error wording, such as "vrf set". */
interface RefusedField {
  readonly field: keyof BGPPeerSpec
  readonly description: string
  readonly isSet?: (spec: BGPPeerSpec) => boolean
}

const refusedByMetalLB: readonly RefusedField[] = [
  { field: "bfdProfile", description: "bfd-profile set" },
  {
    field: "keepaliveTime",
    description: "keepalive-time set",
    isSet: ({ keepaliveTime }) => keepaliveTime !== undefined && parseDurationMs(keepaliveTime) !== 0,
  },
  { field: "vrf", description: "vrf set" },
  { field: "connectTime", description: "connect time set" },
  { field: "enableGracefulRestart", description: "EnableGracefulRestart flag set" },
  { field: "disableMP", description: "disable MP flag set" },
  { field: "dualStackAddressFamily", description: "dualstackaddressfamily flag set" },
  { field: "dynamicASN", description: "dynamicASN set" },
  { field: "interface", description: "interface set" },
  { field: "localASN", description: "localASN set" },
]

const rules: Readonly<Record<BgpMode, readonly ModeRule[]>> = {
  // Troupe's built-in BGP backend needs no backend-specific validation.
  native: [],
  any: [],
  frr: [validateFrrPeers, rejectPrependField, rejectRefusedSettings],
  "frr-k8s": [validateFrrPeers],
  "metallb-native": [
    rejectFields(refusedByMetalLB),
    rejectBfdProfiles,
    rejectIpv6Pools,
    rejectLargeCommunities,
    rejectPrependField,
  ],
}

/** Returns the errors for settings that this BGP backend does not support. */
export const validateMode = (mode: BgpMode, resources: ConfigResources): ValidationError[] =>
  rules[mode].flatMap((rule) => [...rule(resources)])

/** Returns warnings about valid settings that may not work with the BGP backend `mode`. */
export const findModeWarnings = (mode: BgpMode, resources: ConfigResources): readonly BackendWarning[] =>
  mode === "frr" || mode === "frr-k8s"
    ? [...findUnsupportedSettings(mode, resources)]
    : [...findDuplicatePeers(resources)]

function rejectFields(fields: readonly RefusedField[]): ModeRule {
  return function* ({ peers }) {
    for (const { name, spec } of peers)
      for (const { field, description, isSet = () => Boolean(spec[field]) } of fields)
        if (isSet(spec))
          yield {
            object: { kind: "BGPPeer", name },
            field,
            text: `peer ${spec.peerAddress ?? ""} has ${description} on native bgp mode`,
          }
  }
}

function* rejectPrependField({ bgpAdvertisements }: ConfigResources): Iterable<ValidationError> {
  const text = "asPathPrepend is only supported by the frr-k8s backend and by Troupe's built-in BGP"
  for (const { name, spec } of bgpAdvertisements)
    if (spec.asPathPrepend) yield { object: { kind: "BGPAdvertisement", name }, field: "asPathPrepend", text }
}

function* rejectBfdProfiles({ bfdProfiles = [] }: ConfigResources): Iterable<ValidationError> {
  const [first] = bfdProfiles
  if (first !== undefined) yield { object: { kind: "BFDProfile", name: first.name }, text: "bfd profiles section set" }
}

/** Rejects IPv6 pools that a BGPAdvertisement selects, because MetalLB's native BGP mode does not support IPv6. */
function* rejectIpv6Pools({ pools, bgpAdvertisements }: ConfigResources): Iterable<ValidationError> {
  const selected = pools.filter(({ name, labels }) =>
    bgpAdvertisements.some(({ spec: { ipAddressPools = [], ipAddressPoolSelectors = [] } }) => {
      if (ipAddressPools.length + ipAddressPoolSelectors.length === 0) return true
      return ipAddressPools.includes(name) || matchesAnySelector(ipAddressPoolSelectors, labels)
    }),
  )
  for (const { name, spec } of selected)
    for (const entry of spec.addresses) {
      const blocks = parseAddressRange(entry)
      const block = blocks.ok ? blocks.value.find(({ family }) => family === "ipv6") : undefined
      if (block === undefined) continue
      const text = `pool ${quoteGoString(name)} has ipv6 CIDR ${block.text}, native bgp mode does not support ipv6`
      yield { object: { kind: "IPAddressPool", name }, field: "addresses", text }
    }
}

/** Rejects large communities. Malformed communities are reported elsewhere. */
function* rejectLargeCommunities({ bgpAdvertisements, communities }: ConfigResources): Iterable<ValidationError> {
  const isLarge = (text: string) => text.startsWith("large:") && parseCommunity(text).ok
  const only = "native BGP mode only supports legacy communities"
  for (const { name, spec } of bgpAdvertisements)
    for (const text of (spec.communities ?? []).filter(isLarge))
      yield {
        object: { kind: "BGPAdvertisement", name },
        field: "communities",
        text: `${only}, BGP advertisement ${quoteGoString(name)} has non legacy community ${quoteGoString(text)}`,
      }
  for (const { name, spec } of communities)
    for (const { name: alias = "", value = "" } of spec.communities ?? []) {
      if (!isLarge(value)) continue
      const text = `${only}, BGP community CR ${quoteGoString(name)} has non legacy community {${quoteGoString(alias)} ${quoteGoString(value)}}`
      yield { object: { kind: "Community", name }, field: "communities", text }
    }
}
