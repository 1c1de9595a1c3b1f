import { parseDurationMs } from "../common/duration.ts"
import type { BGPPeerSpec, ConfigurationFacts } from "./facts.ts"
import type { ValidationError } from "./validation-error.ts"
import { findDuplicatePeers, validateFrrPeers, type BackendWarning, findUnsupportedSettings } from "./frr-mode.ts"
import { quote } from "./go-text.ts"
import { parseCommunity } from "./communities.ts"
import { parseAddressRange } from "./pools.ts"
import { matchesAny } from "./selector.ts"

/**
 * The BGP backends of `METALLB_BGP_TYPE`. `metallb-native` has the restrictions of MetalLB's native mode, for mixed
 * clusters.
 */
export const bgpModes = ["native", "frr", "frr-k8s", "metallb-native"] as const
/** A BGP backend, or `any` for no restrictions. */
export type BgpMode = (typeof bgpModes)[number] | "any"

/** Returns a backend's errors for an otherwise valid configuration, whose lists are sorted by name. */
type ModeRule = (facts: ConfigurationFacts) => Iterable<ValidationError>

/** A BGPPeer field that a backend does not support. `phrase` is part of MetalLB's error message. */
interface RefusedField {
  readonly field: keyof BGPPeerSpec
  readonly phrase: string
  readonly set?: (spec: BGPPeerSpec) => boolean
}

const refusedByMetalLB: readonly RefusedField[] = [
  { field: "bfdProfile", phrase: "bfd-profile set" },
  {
    field: "keepaliveTime",
    phrase: "keepalive-time set",
    set: ({ keepaliveTime }) => keepaliveTime !== undefined && parseDurationMs(keepaliveTime) !== 0,
  },
  { field: "vrf", phrase: "vrf set" },
  { field: "connectTime", phrase: "connect time set" },
  { field: "enableGracefulRestart", phrase: "EnableGracefulRestart flag set" },
  { field: "disableMP", phrase: "disable MP flag set" },
  { field: "dualStackAddressFamily", phrase: "dualstackaddressfamily flag set" },
  { field: "dynamicASN", phrase: "dynamicASN set" },
  { field: "interface", phrase: "interface set" },
  { field: "localASN", phrase: "localASN set" },
]

const rules: Readonly<Record<BgpMode, readonly ModeRule[]>> = {
  // The built-in speaker has no further restrictions.
  native: [],
  any: [],
  frr: [validateFrrPeers],
  "frr-k8s": [validateFrrPeers],
  "metallb-native": [refusedFields(refusedByMetalLB), bfdProfiles, ipv6Pools, largeCommunities],
}

/** Returns the errors for settings that this BGP backend does not support. */
export const validateForMode = (mode: BgpMode, facts: ConfigurationFacts): ValidationError[] =>
  rules[mode].flatMap((rule) => [...rule(facts)])

/** Returns warnings about valid settings that may not work in this mode. */
export const findModeWarnings = (mode: BgpMode, facts: ConfigurationFacts): readonly BackendWarning[] =>
  mode === "frr" || mode === "frr-k8s" ? [...findUnsupportedSettings(mode, facts)] : [...findDuplicatePeers(facts)]

function refusedFields(fields: readonly RefusedField[]): ModeRule {
  return function* ({ peers }) {
    for (const { name, spec } of peers)
      for (const { field, phrase, set = () => Boolean(spec[field]) } of fields)
        if (set(spec))
          yield {
            object: { kind: "BGPPeer", name },
            field,
            text: `peer ${spec.peerAddress ?? ""} has ${phrase} on native bgp mode`,
          }
  }
}

function* bfdProfiles({ bfdProfiles = [] }: ConfigurationFacts): Iterable<ValidationError> {
  const [first] = bfdProfiles
  if (first !== undefined) yield { object: { kind: "BFDProfile", name: first.name }, text: "bfd profiles section set" }
}

/** Rejects IPv6 pools that a BGPAdvertisement selects. Layer 2 can announce IPv6 in any mode. */
function* ipv6Pools({ pools, bgpAdvertisements }: ConfigurationFacts): Iterable<ValidationError> {
  const selected = pools.filter(({ name, labels }) =>
    bgpAdvertisements.some(({ spec: { ipAddressPools = [], ipAddressPoolSelectors = [] } }) => {
      if (ipAddressPools.length + ipAddressPoolSelectors.length === 0) return true
      return ipAddressPools.includes(name) || matchesAny(ipAddressPoolSelectors, labels)
    }),
  )
  for (const { name, spec } of selected)
    for (const entry of spec.addresses) {
      const blocks = parseAddressRange(entry)
      const block = blocks.ok ? blocks.value.find(({ family }) => family === "ipv6") : undefined
      if (block === undefined) continue
      const text = `pool ${quote(name)} has ipv6 CIDR ${block.text}, native bgp mode does not support ipv6`
      yield { object: { kind: "IPAddressPool", name }, field: "addresses", text }
    }
}

/** Rejects large communities. Malformed communities are reported elsewhere. */
function* largeCommunities({ bgpAdvertisements, communities }: ConfigurationFacts): Iterable<ValidationError> {
  const large = (text: string) => text.startsWith("large:") && parseCommunity(text).ok
  const only = "native BGP mode only supports legacy communities"
  for (const { name, spec } of bgpAdvertisements)
    for (const text of (spec.communities ?? []).filter(large))
      yield {
        object: { kind: "BGPAdvertisement", name },
        field: "communities",
        text: `${only}, BGP advertisement ${quote(name)} has non legacy community ${quote(text)}`,
      }
  for (const { name, spec } of communities)
    for (const { name: alias = "", value = "" } of spec.communities ?? []) {
      if (!large(value)) continue
      const text = `${only}, BGP community CR ${quote(name)} has non legacy community {${quote(alias)} ${quote(value)}}`
      yield { object: { kind: "Community", name }, field: "communities", text }
    }
}
