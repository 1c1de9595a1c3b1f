import type { Family, Ip } from "../protocols/ip.ts"
import type { Prefix } from "../protocols/prefix.ts"
import type { ElectionPolicy } from "./election-policy.ts"
import type { BFDProfileSpec, LabelSelector } from "./facts.ts"
import type { SecretText } from "./secret-text.ts"

/** One configuration that passed every check. Immutable; replaced as a whole. */
export interface Snapshot {
  /** By name, in name order. */
  readonly pools: ReadonlyMap<string, Pool>
  /** In name order. */
  readonly peers: readonly Peer[]
}

export interface Pool {
  readonly name: string
  /** In declaration order; a range contributes its blocks in ascending order. */
  readonly blocks: readonly Prefix[]
  readonly autoAssign: boolean
  readonly avoidBuggyIPs: boolean
  /** From `troupe.dev/exclude`: addresses that are never newly assigned. Absent if there are none. */
  readonly excluded?: readonly Prefix[]
  /** From `troupe.dev/probe-before-assign`: a speaker probes each address before it is assigned. */
  readonly probeBeforeAssign?: true
  /** Absent: open to every Service. */
  readonly allocation?: PoolAllocation
  /** In name order. */
  readonly l2Advertisements: readonly L2Advertisement[]
  readonly bgpAdvertisements: readonly BGPAdvertisement[]
}

export interface PoolAllocation {
  readonly priority: number
  /** Resolved: `namespaces` and those that `namespaceSelectors` matched. */
  readonly namespaces: ReadonlySet<string>
  readonly serviceSelectors: readonly LabelSelector[]
}

export interface L2Advertisement {
  readonly name: string
  /** Names of the nodes that may announce. */
  readonly nodes: ReadonlySet<string>
  readonly interfaces: "all" | readonly string[]
  readonly serviceSelectors: readonly LabelSelector[]
  /** Addresses in its pools that are a node's InternalIP, with the name of that node. Absent if there are none. */
  readonly nodeAddresses?: ReadonlyMap<Ip, string>
  /** Preference score by node; absent means 0. */
  readonly scores: ReadonlyMap<string, number>
  /** Absent: MetalLB's election. */
  readonly election?: readonly ElectionPolicy[]
}

export interface BGPAdvertisement {
  readonly name: string
  readonly nodes: ReadonlySet<string>
  /** Set for a Service with addresses from two pools: the family of the address from this advertisement's pool. */
  readonly family?: Family
  readonly aggregationLength: number
  readonly aggregationLengthV6: number
  readonly localPref: number
  /** Sorted; classic communities as `65000:1`, large ones as `65000:1:2`. */
  readonly communities: readonly string[]
  /** MULTI_EXIT_DISC. Absent: it has no opinion, another advertisement of the same prefix may have one. */
  readonly med?: number
  /** How often our AS number stands in the AS path beyond once. Absent as above. */
  readonly prepend?: number
  /** BGPPeer names; empty means every peer. */
  readonly peers: readonly string[]
  readonly serviceSelectors: readonly LabelSelector[]
}

export interface Peer {
  readonly name: string
  /** Empty: every node. */
  readonly nodeSelectors: readonly LabelSelector[]
  readonly session: PeerSession
  /** Its password or key is in a Secret, and Secrets were not asked for: nobody may connect for it. */
  readonly passwordUnread?: true
  /** May be several hops away. */
  readonly multihop?: true
  /** What the peer's BFD profile says: its path is watched (RFC 5882). */
  readonly bfd?: BFDProfileSpec
  /** Only where FRR speaks BGP. */
  readonly frr?: PeerForFrr
}

/** What FRR is told of a BGPPeer as it is written there. */
export interface PeerForFrr {
  /** Of the node; `session.myASN` is what the peer is shown. */
  readonly myASN: number
  readonly multihop?: true
  /** In milliseconds. Absent: neither is written, and FRR has its own. */
  readonly timers?: { readonly holdMs: number; readonly keepaliveMs: number }
  readonly bfdProfile?: string
  /** All of the cluster: FRR knows them by name, and is told each of them. */
  readonly bfdProfiles: readonly ({ readonly name: string } & BFDProfileSpec)[]
  readonly disableMP?: true
  readonly passwordSecret?: { readonly name: string; readonly namespace?: string }
}

/** The settings of the BGP session. A change of any of these restarts it. */
export interface PeerSession {
  /** The AS number that this peer is shown. */
  readonly myASN: number
  /** `internal`: the same as ours. `external`: any other. */
  readonly peerASN: number | "internal" | "external"
  /** For an unnumbered peer the name of its `interface`: who is there, the network tells. */
  readonly address: string
  readonly port: number
  readonly sourceAddress?: string
  /** Of the host: an unnumbered peer is the router on its link. */
  readonly interface?: string
  /** The VRF of the host in which the session runs: the name of its device. */
  readonly vrf?: string
  readonly holdSeconds: number
  /** Whole seconds, at least 1. Absent, or more than a third of the hold time: a third of it. */
  readonly keepaliveSeconds?: number
  /** Between tries to connect. Absent: at once, then ever longer. */
  readonly connectSeconds?: number
  /** Dotted quad. Absent: the local address of the connection, or an IPv4 address beside it. */
  readonly routerId?: string
  /** As written in the peer, or from its Secret. */
  readonly password?: string | SecretText
  /** TCP-AO (RFC 5925), in place of a password. */
  readonly authentication?: PeerAuthentication
  /** Address families to advertise. Absent: the family of the peer's address. */
  readonly families?: readonly Family[]
  /** RFC 4724: the peer keeps our routes for so long while we restart, at most 4095 s. Absent: it does not. */
  readonly gracefulRestart?: { readonly seconds: number }
  /** How many hops away the peer may be at most: what comes from farther is not heard (GTSM, RFC 5082). */
  readonly ttlSecurityHops?: number
  /** Never connects: waits for the peer to do so, on `listenPort`. */
  readonly passive?: true
  /** The peer may connect to us on this port. Absent: nobody listens. */
  readonly listenPort?: number
  /** Routes are taken from the peer into a table of the kernel. */
  readonly import?: PeerImport
}

/** One master key tuple (RFC 5925 §3.1). */
export interface PeerAuthentication {
  readonly key: SecretText
  readonly algorithm: "hmac-sha-1-96" | "aes-128-cmac-96"
  /** KeyIDs, 0 … 255. */
  readonly sendId: number
  readonly receiveId: number
}

export interface PeerImport {
  /** Checked text of `parsePrefixRange`; what is in none of them is not taken. */
  readonly prefixes: readonly string[]
  /** Routes of all families together. */
  readonly maximum: number
  /** What follows one too many: it is left out, or the session ends as well. */
  readonly beyondMaximum: "warn" | "shutdown"
  /** Of the kernel; peers with the same one share it. */
  readonly table: number
  /**
   * Canonical prefixes beside those that the peer has from us: what comes from there looks into the table where the main
   * one has only its default route.
   */
  readonly sources?: readonly string[]
}
