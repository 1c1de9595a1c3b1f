import type { IpFamily, Ip } from "../protocols/ip.ts"
import type { AddressRange } from "../protocols/ip-range.ts"
import type { Prefix } from "../protocols/prefix.ts"
import type { ElectionPolicy } from "./election-policy.ts"
import type { BFDProfileSpec, LabelSelector } from "./objects.ts"
import type { PoolReservations } from "./reservations.ts"
import type { SecretText } from "./secret-text.ts"

/** A validated, immutable configuration. */
export interface ConfigSnapshot {
  /** The pools by name, in name order. */
  readonly pools: ReadonlyMap<string, Pool>
  /** The BGP peers, in name order. */
  readonly peers: readonly Peer[]
}

/** A validated IPAddressPool with the advertisements that select it. */
export interface Pool {
  readonly name: string
  /** The pool's addresses as CIDR blocks, in declaration order. A range is split into blocks in ascending order. */
  readonly blocks: readonly Prefix[]
  readonly autoAssign: boolean
  readonly avoidBuggyIPs: boolean
  /** The addresses that are never newly assigned, from `troupe.dev/exclude`. Absent if there are none. */
  readonly excluded?: readonly Prefix[]
  /** From `troupe.dev/reservations`. Absent if there are none. */
  readonly reservations?: PoolReservations
  /** Set if Services may request additional addresses, from `troupe.dev/allow-additional-ips`. */
  readonly allowsAdditional?: true
  /** The network bits that all ranges of a family share, for each family that `troupe.dev/keep-host-bits` names. */
  readonly networks?: Readonly<Partial<Record<IpFamily, Prefix>>>
  /** The successor of each address that a DHCP server has replaced (`troupe.dev/replaced-addresses`). */
  readonly replaced?: ReadonlyMap<Ip, Ip>
  /** Set if the AddressSource of the same name writes the pool. */
  readonly hasSource?: true
  /** Restricts which Services can use the pool (`spec.serviceAllocation`). If absent, every Service can use it. */
  readonly allocation?: PoolServiceAllocation
  /** The L2Advertisements that select the pool, in name order. */
  readonly l2Advertisements: readonly L2Advertisement[]
  readonly bgpAdvertisements: readonly BGPAdvertisement[]
}

/** A pool's resolved `serviceAllocation`. */
export interface PoolServiceAllocation {
  readonly priority: number
  /** The namespaces that are listed by name or matched by `namespaceSelectors`. */
  readonly namespaces: ReadonlySet<string>
  /** Set if `namespaceSelectors` match no namespace, and none is listed. The pool then admits no Service. */
  readonly isClosed?: true
  readonly serviceSelectors: readonly LabelSelector[]
}

/** A validated L2Advertisement with resolved node selectors. */
export interface L2Advertisement {
  /** Set if it no longer selects the pool, but stays until the BGP resources that replace it are valid. */
  readonly isKept?: true
  readonly name: string
  /** Names of the nodes that may announce. */
  readonly nodes: ReadonlySet<string>
  readonly interfaces: "all" | readonly string[]
  readonly serviceSelectors: readonly LabelSelector[]
  /** The addresses in the advertisement's pools that are also a node's InternalIP, with the node's name. Absent if empty. */
  readonly nodeAddresses?: ReadonlyMap<Ip, string>
  /** The sum of each node's weights from `preferredNodeSelectors`. A node that is not listed has the score 0. */
  readonly scores: ReadonlyMap<string, number>
  /** The election policies from `troupe.dev/election-policy`. If absent, MetalLB's election applies. */
  readonly election?: readonly ElectionPolicy[]
}

/** A validated BGPAdvertisement with resolved node selectors and community aliases. */
export interface BGPAdvertisement {
  readonly name: string
  readonly nodes: ReadonlySet<string>
  /**
   * Restricts this advertisement to one IP family. It is set if a Service has addresses from two pools. Each pool's
   * advertisements then apply only to the address from that pool.
   */
  readonly family?: IpFamily
  /** Restricts the advertisement to a part of its pool. It is set only while the configuration is invalid. */
  readonly ranges?: readonly AddressRange[]
  /**
   * An invalid advertisement sends no route. Advertisements add up, so it also holds back the same route of a valid one, which
   * could otherwise lack a community such as no-export.
   */
  readonly isInvalid?: true
  readonly aggregationLength: number
  readonly aggregationLengthV6: number
  readonly localPref: number
  /** The communities of the routes, sorted. Classic ones are written as `65000:1`, and large ones as `65000:1:2`. */
  readonly communities: readonly string[]
  /** The routes' MULTI_EXIT_DISC (MED). If absent, another BGPAdvertisement for the same prefix may set it. */
  readonly med?: number
  /** Number of times to prepend the local ASN. If absent, another advertisement for the same prefix may set it. */
  readonly prepend?: number
  /** The names of the BGPPeers that get the routes. An empty list means all peers. */
  readonly peers: readonly string[]
  readonly serviceSelectors: readonly LabelSelector[]
}

/** A validated BGPPeer. */
export interface Peer {
  readonly name: string
  /** Selects the nodes that open this session. An empty list selects all. */
  readonly nodeSelectors: readonly LabelSelector[]
  readonly session: PeerSession
  /** The fields that differ by node. `session` holds the spec's placeholders until `resolvePeers` has replaced them. */
  readonly from?: PeerSources
  /** The values that `resolvePeers` found for them. */
  readonly resolved?: ResolvedFields
  /** Set if the password or key is in a Secret that was not read. The session must not start then. */
  readonly isPasswordUnread?: true
  /** Set if the BGPPeer has `ebgpMultiHop`. */
  readonly multihop?: true
  /** The peer's BFD profile, if it uses BFD (RFC 5882). */
  readonly bfd?: BFDProfileSpec
  /** Additional settings for FRR. Absent with the built-in BGP. */
  readonly frr?: FrrPeerSettings
}

/** Where a node finds its own value for a field of a BGPPeer. */
export interface ValueSource {
  readonly kind: "default-gateway" | "subnet" | "interface" | "label" | "annotation"
  /** The interface, prefix or key. Empty for the default gateway on any interface. */
  readonly name: string
  /** The Node's label or annotation. Absent if it has none, or if the configuration is not compiled for a node. */
  readonly value?: string
}

/** One node's values for the fields that annotations replace. `interface` is that of a link-local gateway. */
export interface ResolvedFields {
  readonly peerAddress?: string
  readonly interface?: string
  readonly sourceAddress?: string
  readonly myASN?: number
  readonly peerASN?: number
  readonly routerID?: string
}

export type SourcedField = Exclude<keyof ResolvedFields, "interface">
export type PeerSources = { readonly [Field in SourcedField]?: ValueSource }

/** The BGPPeer settings that only the FRR backends need. */
export interface FrrPeerSettings {
  /** The ASN in FRR's `router bgp` statement. The peer sees `session.myASN`, which differs if the BGPPeer sets `localASN`. */
  readonly myASN: number
  readonly multihop?: true
  /** The hold time and the keepalive interval. If they are absent, FRR's defaults apply. */
  readonly timers?: { readonly holdMs: number; readonly keepaliveMs: number }
  readonly bfdProfile?: string
  /** All BFD profiles of the cluster, because FRR references them by name. */
  readonly bfdProfiles: readonly ({ readonly name: string } & BFDProfileSpec)[]
  readonly disableMP?: true
  readonly passwordSecret?: { readonly name: string; readonly namespace?: string }
}

/** The settings of the BGP session. A change of any of these restarts it. */
export interface PeerSession {
  /** The local ASN as this peer sees it. */
  readonly myASN: number
  /** The AS number that the peer must have. `internal` accepts only the local ASN, and `external` any other. */
  readonly peerASN: number | "internal" | "external"
  /** The peer's IP address, or the interface name for an unnumbered peer. */
  readonly address: string
  /** Why this node cannot have the session. The address is empty then. */
  readonly unresolved?: string
  readonly port: number
  readonly sourceAddress?: string
  /** The node's interface to an unnumbered or link-local peer. */
  readonly interface?: string
  /** The name of the Linux VRF device in which the session runs. */
  readonly vrf?: string
  readonly holdSeconds: number
  /** Set if the BGPPeer has no timers. The built-in BGP may then offer a shorter hold time. */
  readonly hasDefaultTimers?: true
  /** The KEEPALIVE interval, an integer of at least 1. The default and the maximum are a third of the hold time. */
  readonly keepaliveSeconds?: number
  /** Fixed delay between connection attempts. If absent, the delay grows exponentially. */
  readonly connectSeconds?: number
  /** BGP Identifier. Defaults to the connection's local address, or to an IPv4 address of that interface. */
  readonly routerId?: string
  /** The TCP MD5 password, from the BGPPeer or its Secret. */
  readonly password?: string | SecretText
  /** Address families to advertise. Absent: the family of the peer's address. */
  readonly families?: readonly IpFamily[]
  /** Enables graceful restart with this restart time, at most 4095 s (RFC 4724). */
  readonly gracefulRestart?: { readonly seconds: number }
  /** Maximum distance of the peer in hops (GTSM, RFC 5082). */
  readonly ttlSecurityHops?: number
  /** If set, the speaker never connects to the peer, and only accepts its connections on `listenPort`. */
  readonly passive?: true
  /** The local port on which the speaker accepts BGP connections from this peer. If absent, the speaker accepts none. */
  readonly listenPort?: number
  /** Imports the peer's routes into a kernel routing table. */
  readonly import?: PeerImportSettings
}

/** The route import settings of a peer. */
export interface PeerImportSettings {
  /** The prefix ranges that may be imported. Each is valid input for `parsePrefixFilter`. */
  readonly prefixes: readonly string[]
  /** The maximum number of prefixes to import from the peer, for IPv4 and IPv6 together. */
  readonly maximum: number
  /** The action at the prefix limit. `warn` drops further routes, and `shutdown` also closes the session. */
  readonly beyondMaximum: "warn" | "shutdown"
  /** The ID of the kernel routing table for imported routes. Several peers may use the same table. */
  readonly table: number
  /** Source prefixes, such as the Pod CIDR, whose packets prefer the imported BGP routes to the node's default route. */
  readonly sources?: readonly string[]
}
