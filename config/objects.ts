import type { Ip } from "../protocols/ip.ts"
import type { bfdProfileSchema } from "./resources/bfd-profile.ts"
import type { bgpAdvertisementSchema } from "./resources/bgp-advertisement.ts"
import type { bgpPeerSchema } from "./resources/bgp-peer.ts"
import type { SchemaViolation } from "./resources/check.ts"
import type { communitySchema } from "./resources/community.ts"
import type { labelSelectorSchema } from "./resources/fields.ts"
import type { ipAddressPoolSchema } from "./resources/ip-address-pool.ts"
import type { l2AdvertisementSchema } from "./resources/l2-advertisement.ts"
import type { TypeOf } from "./resources/schema.ts"
import type { SecretText } from "./secret-text.ts"

// This file defines the fields of Kubernetes objects that Troupe uses. `kubernetes/client/watch/parse/` extracts them.

/** Identifies a Service as `namespace/name`. */
export type ServiceKey = string

export const getNamespace = (key: ServiceKey): string => key.slice(0, key.indexOf("/"))

/** Each becomes a rule for ping. Leaving one out admits fewer clients, never more. */
export const maxSourceRanges = 256
/** The API server accepts 20,000 in an EndpointSlice, and each of up to 1,000 endpoints refers to them. */
export const maxSlicePorts = 128

/** The fields of a Service that allocation and announcement depend on. */
export interface ParsedService {
  readonly key: ServiceKey
  readonly namespace: string
  readonly name: string
  readonly uid: string
  readonly resourceVersion: string
  /** When the Service was created, in Unix milliseconds. Only a Service without an address has it. */
  readonly createdAtMs?: number
  readonly labels: Readonly<Record<string, string>>
  readonly annotations: Readonly<Record<string, string>>
  readonly type: string
  readonly loadBalancerClass?: string
  readonly loadBalancerIP?: string
  readonly clusterIPs: readonly string[]
  /** The first 256 of the Service's `spec.externalIPs`. Absent if there are none. */
  readonly externalIPs?: readonly string[]
  readonly ipFamilies: readonly string[]
  readonly ipFamilyPolicy: string
  readonly externalTrafficPolicy: string
  readonly selector: Readonly<Record<string, string>>
  readonly ports: readonly { readonly protocol: string; readonly port: number }[]
  /** The names of `ports`, in their order. Absent if none has one. */
  readonly portNames?: readonly string[]
  /** The first 256 of `spec.loadBalancerSourceRanges`. Absent if there are none. */
  readonly sourceRanges?: readonly string[]
  /** Set if `spec.sessionAffinity` is `ClientIP`. */
  readonly hasAffinity?: true
  /** `status.loadBalancer.ingress` in order. `ip` is canonical if it is valid, and empty for an entry with only a hostname. */
  readonly ingress: readonly { readonly ip: string }[]
  /** The field manager that wrote `ingress`, if it is neither Troupe nor MetalLB. */
  readonly foreignStatusWriter?: string
  /** Set if `ingress` has more than addresses, such as `ipMode: Proxy` or a hostname, and no other controller owns it. */
  readonly hasStrayFields?: true
  /** All entries of `status.conditions` by type, including those that other controllers wrote. Absent if there are none. */
  readonly conditions?: Readonly<Record<string, ServiceCondition>>
}

/** One entry of a Service's `status.conditions`, without type and timestamp. */
export interface ServiceCondition {
  readonly status: "True" | "False" | "Unknown"
  /** The reason for the condition, as one CamelCase word. */
  readonly reason: string
  readonly message: string
}

/** One entry of an EndpointSlice. */
export interface EndpointSliceEntry {
  readonly addresses: readonly string[]
  readonly nodeName?: string
  /** The endpoint's first 128 ports, with the names of the Service's. Absent if there are none, or if its addresses are names. */
  readonly ports?: readonly { readonly name: string; readonly protocol: string; readonly port: number }[]
  /** The zones in its `hints`. Empty if it has hints only for nodes, and absent if it has none. */
  readonly hintedZones?: readonly string[]
  /** The endpoint's `ready` condition. If it is absent, the endpoint counts as ready. */
  readonly ready?: boolean
  readonly serving?: boolean
}

/** All EndpointSlices of one Service together. */
export interface ServiceEndpoints {
  readonly key: ServiceKey
  readonly endpoints: readonly EndpointSliceEntry[]
  /** The nodes whose first endpoints are left out until kube-proxy has had time to sync. Set by speakers only. */
  readonly waitingNodes?: readonly string[]
}

/** The fields of a Node that allocation and announcement depend on. */
export interface ParsedNode {
  readonly name: string
  readonly labels: Readonly<Record<string, string>>
  /** The annotations that BGPPeers read. A speaker knows only those of its own Node, and only in `ConfigResources`. */
  readonly annotations?: Readonly<Record<string, string>>
  /** True if the Node's condition NetworkUnavailable is True. */
  readonly networkUnavailable: boolean
  /** The reason and message of the condition Ready, if its status is False. */
  readonly notReady?: string
  readonly departure?: NodeDeparture
  readonly internalIPs: readonly Ip[]
  /** Addresses of type ExternalIP. Absent if there are none. */
  readonly externalIPs?: readonly Ip[]
  /** The Node's `spec.taints`, sorted by key and effect. Absent if there are none. */
  readonly taints?: readonly Taint[]
}

/** How a Node says that it is about to stop serving. */
export type NodeDeparture = "shutting-down" | "maintenance" | "deleting"

/** One entry of a Node's `spec.taints`. */
export interface Taint {
  readonly key: string
  /** The taint's value, or an empty string if it has none. */
  readonly value: string
  /** The taint's effect: `NoSchedule`, `PreferNoSchedule` or `NoExecute`. */
  readonly effect: string
}

/** The fields of a Namespace that a pool's `serviceAllocation` depends on. */
export interface ParsedNamespace {
  readonly name: string
  readonly labels: Readonly<Record<string, string>>
}

/** A speaker Pod that matches the label selector in the flag `--ml-labels`. */
export interface ParsedSpeakerPod {
  readonly name: string
  readonly podIP: string
  readonly isDeleted?: true
}

/** A custom resource that has been compared only with its schema. */
export interface ParsedResource<Spec = Readonly<Record<string, unknown>>> {
  readonly name: string
  readonly labels: Readonly<Record<string, string>>
  /** The object's annotations that have Troupe's prefix. Absent if there are none. */
  readonly annotations?: Readonly<Record<string, string>>
  readonly spec: Spec
  /** Set if the stored spec violates the schema. The resource is then invalid, and `spec` lacks the fields of a wrong type. */
  readonly violations?: readonly SchemaViolation[]
}

/** A Kubernetes label selector. This type and the specs below are derived from the schemas in `resources/`. */
export type LabelSelector = TypeOf<ReturnType<typeof labelSelectorSchema>>
/** The `spec` of an IPAddressPool. */
export type IPAddressPoolSpec = TypeOf<typeof ipAddressPoolSchema>
/** The `spec` of an L2Advertisement. */
export type L2AdvertisementSpec = TypeOf<typeof l2AdvertisementSchema>
/** The `spec` of a BGPAdvertisement. */
export type BGPAdvertisementSpec = TypeOf<typeof bgpAdvertisementSchema>
/** The `spec` of a BGPPeer in version v1beta2. Durations use Go's syntax, such as `1m30s`. */
export type BGPPeerSpec = TypeOf<typeof bgpPeerSchema>
/** The `spec` of a Community. */
export type CommunitySpec = TypeOf<typeof communitySchema>
/** The `spec` of a BFDProfile. Intervals are in milliseconds. Absent fields have FRR's defaults. */
export type BFDProfileSpec = TypeOf<typeof bfdProfileSchema>

/** A Secret in Troupe's namespace. Its content is read only if `type` is `kubernetes.io/basic-auth`. */
export interface ParsedSecret {
  readonly name: string
  readonly type: string
  /** The value of the Secret's key `password`, which may be empty. Absent if there is no such key. */
  readonly password?: SecretText
}

/** The routers that a node sends its traffic to, as its speaker reports them. */
export interface NodeGateways {
  readonly node: string
  /** At most `maxGateways`. */
  readonly addresses: readonly Ip[]
  /** At most `maxOtherHosts`. Absent if there are none. */
  readonly otherHosts?: OtherHosts
}

export const maxGateways = 4

/**
 * Addresses of pools that something outside the cluster uses. Each value is `api-server`, or the MAC that answers. After a blank,
 * `withheld`, `proxied` or `announced` may follow: see `AddressUse`.
 */
export type OtherHosts = ReadonlyMap<Ip, string>

export const maxOtherHosts = 256

/** The input of `compileConfiguration`. The lists can be in any order. */
export interface ConfigResources {
  readonly pools: readonly ParsedResource<IPAddressPoolSpec>[]
  readonly l2Advertisements: readonly ParsedResource<L2AdvertisementSpec>[]
  readonly bgpAdvertisements: readonly ParsedResource<BGPAdvertisementSpec>[]
  readonly peers: readonly ParsedResource<BGPPeerSpec>[]
  readonly communities: readonly ParsedResource<CommunitySpec>[]
  readonly bfdProfiles?: readonly ParsedResource<BFDProfileSpec>[]
  /** All Secrets of the installation's namespace. Absent if they are not watched. */
  readonly passwordSecrets?: readonly ParsedSecret[]
  readonly nodes: readonly ParsedNode[]
  readonly namespaces: readonly ParsedNamespace[]
  /** Absent if no speaker has reported one, and in the speakers themselves. */
  readonly gateways?: readonly NodeGateways[]
  /** The addresses at which the API server is known. Only the controller has them. */
  readonly apiAddresses?: readonly Ip[]
  /** The address that the speakers give the API server. Only the controller has it. */
  readonly ownApiAddress?: Ip
}
