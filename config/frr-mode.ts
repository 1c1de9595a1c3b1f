import { apiGroup } from "../common/api-group.ts"
import { omitUndefined } from "../common/omit-undefined.ts"
import { ownAnnotations } from "./annotations.ts"
import { parseDurationMs } from "../common/duration.ts"
import { parseIp } from "../protocols/ip.ts"
import type { BFDProfileSpec, BGPPeerSpec, ConfigurationFacts, NodeFacts, ResourceFacts } from "./facts.ts"
import type { ConfigurationFault } from "./fault.ts"
import { matchesAny } from "./selector.ts"
import type { PeerForFrr } from "./snapshot.ts"

type PeerFacts = ResourceFacts<BGPPeerSpec>

/** A rule for two peers of one node: one FRR serves both. `p` comes after `q`. The text when it is broken. */
interface PairRule {
  readonly field: keyof BGPPeerSpec
  readonly broken: (p: BGPPeerSpec, q: BGPPeerSpec) => string | undefined
}

/** FRR knows a neighbour by address or interface, in its VRF. The port plays no part. */
const identity = ({ peerAddress, interface: device, vrf }: BGPPeerSpec): string =>
  `${peerAddress || device || ""}${vrf ? `-${vrf}` : ""}`

const pairRules: readonly PairRule[] = [
  {
    field: "routerID",
    broken: ({ routerID: p = "" }, { routerID: q = "" }) =>
      p === q
        ? undefined
        : `peer ${p} has RouterID different from ${q}, in FRR mode peers selecting the same node must all have the same RouterID`,
  },
  {
    field: "peerAddress",
    broken: (p, q) =>
      identity(p) !== identity(q)
        ? undefined
        : `peer ${identity(p)} already exists, FRR mode doesn't support duplicate BGPPeers selecting the same node`,
  },
  {
    field: "myASN",
    broken: (p, q) =>
      (p.vrf ?? "") !== (q.vrf ?? "") || p.myASN === q.myASN
        ? undefined
        : `peer ${identity(p)} has myAsn different from ${identity(q)}, in FRR mode peers selecting the same node must have the same myAsn within the same VRF`,
  },
]

export function* frrFaults({ peers, nodes }: ConfigurationFacts): Iterable<ConfigurationFault> {
  for (const [i, p] of peers.entries())
    for (const q of peers.slice(0, i)) {
      if (!shareNode(p, q, nodes)) continue
      for (const { field, broken } of pairRules) {
        const text = broken(p.spec, q.spec)
        if (text !== undefined) yield { object: { kind: "BGPPeer", name: p.name }, field, text }
      }
    }
}

/** Warns about BGPPeers that connect one node to the same router. The built-in speaker opens a session for each. */
export function* duplicatePeerWarnings({ peers, nodes }: ConfigurationFacts): Iterable<Note> {
  const byRouter = Map.groupBy(peers, ({ spec }) =>
    identity({ ...spec, peerAddress: parseIp(spec.peerAddress ?? "") ?? "" }),
  )
  byRouter.delete("")
  for (const [router, group] of byRouter)
    for (const [index, peer] of group.entries()) {
      const other = group.slice(0, index).find((earlier) => shareNode(peer, earlier, nodes))
      if (other === undefined) continue
      yield {
        object: { kind: "BGPPeer", name: peer.name },
        other: other.name,
        field: peer.spec.interface ? "interface" : "peerAddress",
        text: `BGPPeers ${other.name} and ${peer.name} both connect to ${router} from the same node. Most routers accept only one session per neighbor address.`,
      }
    }
}

/** Without any node known they may share one. */
function shareNode(p: PeerFacts, q: PeerFacts, nodes: readonly NodeFacts[]): boolean {
  const selects = ({ spec: { nodeSelectors = [] } }: PeerFacts, { labels }: NodeFacts) =>
    nodeSelectors.length === 0 || matchesAny(nodeSelectors, labels)
  return nodes.length === 0 || nodes.some((node) => selects(p, node) && selects(q, node))
}

/** MetalLB's rule for the timers: one that is absent follows from the other. */
export function peerForFrr(spec: BGPPeerSpec, profiles: ReadonlyMap<string, BFDProfileSpec>): PeerForFrr {
  const { myASN, holdTime, keepaliveTime, passwordSecret: secret } = spec
  const asked = keepaliveTime === undefined ? undefined : parseDurationMs(keepaliveTime)
  const holdMs = (holdTime === undefined ? undefined : parseDurationMs(holdTime)) ?? (asked && 3 * asked)
  return omitUndefined({
    myASN,
    multihop: spec.ebgpMultiHop || undefined,
    timers: holdMs === undefined ? undefined : { holdMs, keepaliveMs: asked ?? holdMs / 3 },
    bfdProfile: spec.bfdProfile || undefined,
    bfdProfiles: [...profiles].map(([name, profile]) => ({ name, ...profile })),
    disableMP: spec.disableMP || undefined,
    passwordSecret: secret?.name
      ? omitUndefined({ name: secret.name, namespace: secret.namespace || undefined })
      : undefined,
  })
}

/** An FRRConfiguration has these fields, but MetalLB leaves them out, and frr-k8s merges only what agrees. */
const leftOutByFrrK8s = ["sourceAddress", "localASN"] as const satisfies readonly (keyof BGPPeerSpec)[]

/** Annotations that work with an FRR beside the speaker, by lines in `frr.conf`. An FRRConfiguration has no field for them. */
const toldBesideSpeaker = [`${apiGroup}/med`, `${apiGroup}/as-path-prepend`, `${apiGroup}/ttl-security-hops`]

/** Something that a resource says without an effect. */
export type Note = ConfigurationFault & { readonly field: string }

const who = { frr: "an FRR beside the speaker", "frr-k8s": "frr-k8s" }

/** Settings of BGPPeers and BGPAdvertisements that the speaker cannot pass on to FRR. The resources stay valid, but people have to know. */
export function* untoldToFrr(
  mode: "frr" | "frr-k8s",
  { peers, bgpAdvertisements }: ConfigurationFacts,
): Iterable<Note> {
  for (const { name, spec, annotations } of peers) {
    const object = { kind: "BGPPeer", name } as const
    if (mode === "frr-k8s")
      for (const field of leftOutByFrrK8s)
        if (spec[field]) yield { object, field, text: `BGPPeer ${name}: ${field} has no effect with ${who[mode]}` }
    yield* untoldAnnotations(mode, object, annotations)
  }
  for (const { name, annotations } of bgpAdvertisements)
    yield* untoldAnnotations(mode, { kind: "BGPAdvertisement", name }, annotations)
}

function* untoldAnnotations(
  mode: "frr" | "frr-k8s",
  object: ConfigurationFault["object"],
  annotations: Readonly<Record<string, string>> = {},
): Iterable<Note> {
  for (const annotation of Object.keys(ownAnnotations[object.kind] ?? {}))
    if (annotation in annotations && (mode === "frr-k8s" || !toldBesideSpeaker.includes(annotation))) {
      const text = `${object.kind} ${object.name}: ${annotation} has no effect with ${who[mode]}`
      yield { object, field: "metadata.annotations", text }
    }
}
