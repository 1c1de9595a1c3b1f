import { apiGroup } from "../common/api-group.ts"
import { omitUndefined } from "../common/omit-undefined.ts"
import { troupeAnnotations } from "./annotations.ts"
import { parseDurationMs } from "../common/duration.ts"
import { parseIp } from "../protocols/ip.ts"
import type { BFDProfileSpec, BGPPeerSpec, ConfigResources, ParsedNode, ParsedResource } from "./objects.ts"
import type { ValidationError } from "./validation-error.ts"
import { selectorsAllow } from "./selector.ts"
import type { FrrPeerSettings } from "./snapshot.ts"
import { toLabelValue } from "./name-syntax.ts"
import { maxHoldSeconds } from "./peer-timers.ts"
import { getSourceText, sourcedFields } from "./peer-sources.ts"

type BgpPeerResource = ParsedResource<BGPPeerSpec>

/** A validation rule for a pair of BGPPeers. Peers that share one FRR instance must have compatible settings. */
interface PairRule {
  readonly field: keyof BGPPeerSpec
  /** Returns an error message if the two BGPPeers conflict, or undefined. In the sorted list of peers, `p` comes after `q`. */
  readonly validate: (p: BGPPeerSpec, q: BGPPeerSpec) => string | undefined
}

/** Returns the key by which FRR identifies a neighbor: its address or interface, and its VRF. The port is ignored. */
const getNeighborKey = ({ peerAddress, interface: device, vrf }: BGPPeerSpec): string =>
  `${peerAddress || device || ""}${vrf ? `-${vrf}` : ""}`

/** Returns the spec with the source of the peer's address in place of the placeholder, so that two sources can be compared. */
function withAddressSource(peer: BgpPeerResource): BGPPeerSpec {
  const source = getSourceText(peer, "peerAddress")
  if (source === undefined) return peer.spec
  return { ...peer.spec, peerAddress: `${source} (${peer.spec.peerAddress?.includes(":") ? "IPv6" : "IPv4"})` }
}

const pairRules: readonly PairRule[] = [
  {
    field: "routerID",
    validate: ({ routerID: p = "" }, { routerID: q = "" }) =>
      p === q
        ? undefined
        : `peer ${p} has RouterID different from ${q}, in FRR mode peers selecting the same node must all have the same RouterID`,
  },
  {
    field: "peerAddress",
    validate: (p, q) =>
      getNeighborKey(p) !== getNeighborKey(q)
        ? undefined
        : `peer ${getNeighborKey(p)} already exists, FRR mode doesn't support duplicate BGPPeers selecting the same node`,
  },
  {
    field: "myASN",
    validate: (p, q) =>
      (p.vrf ?? "") !== (q.vrf ?? "") || p.myASN === q.myASN
        ? undefined
        : `peer ${getNeighborKey(p)} has myAsn different from ${getNeighborKey(q)}, in FRR mode peers selecting the same node must have the same myAsn within the same VRF`,
  },
]

/** Yields MetalLB's errors for BGPPeers on one node whose router IDs, peer addresses or local ASNs conflict in FRR. */
export function* validateFrrPeers({ peers, nodes }: ConfigResources): Iterable<ValidationError> {
  for (const [i, p] of peers.entries())
    for (const q of peers.slice(0, i)) {
      if (!haveCommonNode(p, q, nodes)) continue
      for (const { field, validate } of pairRules) {
        const text = validate(withAddressSource(p), withAddressSource(q))
        if (text !== undefined) yield { object: { kind: "BGPPeer", name: p.name }, field, text }
      }
    }
}

/** A setting that MetalLB accepts, but that FRR, or an older version of it, refuses to load. */
interface RefusedSetting {
  readonly field: string
  readonly isSet: (peer: BgpPeerResource) => boolean
  readonly text: string
}

const hopsAnnotation = `${apiGroup}/ttl-security-hops`

const refusedSettings: readonly RefusedSetting[] = [
  {
    field: "metadata.annotations",
    isSet: ({ spec, annotations }) => Boolean(spec.interface) && Number(annotations?.[hopsAnnotation]) > 1,
    text: `FRR runs a peer on an interface without TTL security, unless ${hopsAnnotation} is "1"`,
  },
  {
    field: "localASN",
    isSet: ({ spec: { myASN, localASN, peerASN, dynamicASN } }) =>
      Boolean(localASN) && localASN !== myASN && (dynamicASN === "internal" || [myASN, localASN].includes(peerASN)),
    text: "FRR 8.4 loads no configuration with localASN on an iBGP session, or equal to peerASN. Use myASN alone",
  },
  {
    field: "routerID",
    isSet: ({ spec }) => spec.routerID?.includes(":") === true,
    text: "FRR chooses its own router ID, unless routerID is written like an IPv4 address",
  },
]

export function* rejectRefusedSettings({ peers }: ConfigResources): Iterable<ValidationError> {
  for (const peer of peers)
    for (const { field, text } of refusedSettings.filter(({ isSet }) => isSet(peer)))
      yield {
        object: { kind: "BGPPeer", name: peer.name },
        field,
        text: `BGPPeer ${peer.name}: ${text}`,
        isTolerated: true,
      }
}

/** Warns if two BGPPeers name the same router and select a common node. The built-in speaker opens a session for each. */
export function* findDuplicatePeers({ peers, nodes }: ConfigResources): Iterable<BackendWarning> {
  const byRouter = Map.groupBy(peers, (peer) => {
    const { peerAddress = "", ...spec } = withAddressSource(peer)
    return getNeighborKey({ ...spec, peerAddress: parseIp(peerAddress) ?? peerAddress })
  })
  byRouter.delete("")
  for (const [router, group] of byRouter)
    for (const [index, peer] of group.entries()) {
      const other = group.slice(0, index).find((earlier) => haveCommonNode(peer, earlier, nodes))
      if (other === undefined) continue
      yield {
        object: { kind: "BGPPeer", name: peer.name },
        other: other.name,
        field: peer.spec.interface ? "interface" : "peerAddress",
        text: `BGPPeers ${other.name} and ${peer.name} both connect to ${router} from the same node. Most routers accept only one session per neighbor address.`,
      }
    }
}

/** Returns true if the node selectors of both BGPPeers match a common node, or if no nodes are known. */
function haveCommonNode(p: BgpPeerResource, q: BgpPeerResource, nodes: readonly ParsedNode[]): boolean {
  const isSelected = ({ labels }: ParsedNode) =>
    [p, q].every(({ spec }) => selectorsAllow(spec.nodeSelectors ?? [], labels))
  return nodes.length === 0 || nodes.some(isSelected)
}

/** Returns a peer's FRR settings. A missing timer is derived from the other one, as in MetalLB. */
export function toFrrPeer(spec: BGPPeerSpec, profiles: ReadonlyMap<string, BFDProfileSpec>): FrrPeerSettings {
  const { myASN, holdTime, keepaliveTime, passwordSecret: secret } = spec
  const configuredKeepaliveMs = keepaliveTime === undefined ? undefined : parseDurationMs(keepaliveTime)
  const holdMs =
    (holdTime === undefined ? undefined : parseDurationMs(holdTime)) ??
    (configuredKeepaliveMs && 3 * configuredKeepaliveMs)
  return omitUndefined({
    myASN,
    // A peer on an interface is one hop away, and FRR refuses to be told otherwise.
    multihop: (spec.ebgpMultiHop && !spec.interface) || undefined,
    timers: holdMs === undefined ? undefined : limitTimers(holdMs, configuredKeepaliveMs),
    bfdProfile: spec.bfdProfile ? toProfileName(spec.bfdProfile) : undefined,
    bfdProfiles: [...profiles].map(([name, profile]) => ({ name: toProfileName(name), ...profile })),
    disableMP: spec.disableMP || undefined,
    passwordSecret: secret?.name
      ? omitUndefined({ name: secret.name, namespace: secret.namespace || undefined })
      : undefined,
  })
}

/** Clamps the timers as the built-in speaker does. */
function limitTimers(wantedMs: number, keepaliveMs: number | undefined) {
  const holdMs = Math.min(wantedMs, maxHoldSeconds * 1000)
  return { holdMs, keepaliveMs: keepaliveMs === undefined || keepaliveMs > holdMs ? holdMs / 3 : keepaliveMs }
}

/** FRR's profiles have names of up to 64 characters. */
const toProfileName = (name: string): string => (name.length > 64 ? toLabelValue(name) : name)

/**
 * The BGPPeer fields that MetalLB omits from an FRRConfiguration. With these fields set, frr-k8s could fail to merge the
 * FRRConfiguration with other FRRConfigurations.
 */
const omittedByFrrK8s = ["sourceAddress", "localASN"] as const satisfies readonly (keyof BGPPeerSpec)[]

const sourceAnnotations = Object.values(sourcedFields).map(({ annotation }) => annotation)

/** Troupe's annotations that work with each FRR backend. An FRRConfiguration has no field for MED or TTL security. */
const supportedAnnotations: Readonly<Record<"frr" | "frr-k8s", readonly string[]>> = {
  frr: [`${apiGroup}/med`, hopsAnnotation, ...sourceAnnotations],
  "frr-k8s": sourceAnnotations,
}

/** A warning about a valid setting that may not work with the BGP backend. */
export type BackendWarning = ValidationError & { readonly field: string }

/** Warns about settings of BGPPeers and BGPAdvertisements that cannot be passed to FRR. */
export function* findUnsupportedSettings(
  mode: "frr" | "frr-k8s",
  { peers, bgpAdvertisements }: ConfigResources,
): Iterable<BackendWarning> {
  for (const { name, spec, annotations } of peers) {
    const object = { kind: "BGPPeer", name } as const
    if (mode === "frr-k8s")
      for (const field of omittedByFrrK8s)
        if (spec[field])
          yield { object, field, text: `BGPPeer ${name}: ${field} has no effect with the BGP backend ${mode}` }
    yield* findUnsupportedAnnotations(mode, object, annotations)
  }
  for (const { name, annotations } of bgpAdvertisements) {
    const object = { kind: "BGPAdvertisement", name } as const
    yield* findUnsupportedAnnotations(mode, object, annotations)
  }
}

function* findUnsupportedAnnotations(
  mode: "frr" | "frr-k8s",
  object: ValidationError["object"],
  annotations: Readonly<Record<string, string>> = {},
): Iterable<BackendWarning> {
  for (const annotation of Object.keys(troupeAnnotations[object.kind] ?? {}))
    if (annotation in annotations && !supportedAnnotations[mode].includes(annotation)) {
      const text = `${object.kind} ${object.name}: ${annotation} has no effect with the BGP backend ${mode}`
      yield { object, field: "metadata.annotations", text }
    }
}
