/**
 * Why a node stops announcing a Service, as shown in the log line `withdrawing service announcement`.
 * The values are the same as in MetalLB, except where noted.
 */
export type WithdrawalReason =
  | "serviceDeleted"
  | "notLoadBalancer"
  | "noIPAllocated"
  | "invalidIP"
  | "ipNotAllowed"
  | "loadBalancerIPChanged"
  | "notOwner"
  | "noMatchingAdvertisement"
  | "sharedIPWithServiceSelector"
  | "conflictingAdvertisements"
  | "nodeNetworkUnavailable"
  | "nodeLabeledExcludeBalancers"
  | "noLocalEndpoints"
  | "noEndpoints"
  // The following reasons for withdrawing an announcement exist only in Troupe, not in MetalLB.
  | "invalidAdvertisement"
  | "nodeOutOfService"
  | "nodeDrained"
  | "speakerStopping"
  | "noApiServer"
