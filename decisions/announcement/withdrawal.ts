/**
 * The `reason` in MetalLB's log line `withdrawing service announcement`. The last three values are Troupe's. MetalLB's
 * `internalError` cannot occur.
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
  | "nodeOutOfService"
  | "nodeDrained"
  | "speakerStopping"
