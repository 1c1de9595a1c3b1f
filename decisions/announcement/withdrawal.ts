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
  // MetalLB does not have the following reasons.
  | "nodeOutOfService"
  | "nodeDrained"
  | "speakerStopping"
