import type { Advice } from "./advice.ts"

type FindingKind =
  | "not-installed"
  | "controller-only"
  | "no-speaker"
  | "speaker-missing"
  | "speaker-down"
  | "speaker-crashes"
  | "node-down"
  | "kube-proxy-down"
  | "forwarding-off"
  | "node-fault"
  | "node-not-forwarding"
  | "no-net-raw"
  | "api-unreachable"
  | "api-address"
  | "gossip-cut"
  | "heartbeats-blocked"
  | "draining-inactive"
  | "no-controller"
  | "controller-down"
  | "webhook-unreachable"
  | "configuration-invalid"
  | "frr-not-applied"
  | "peer-unsupported"
  | "session-down"
  | "session-at-risk"
  | "bfd-down"
  | "witness-down"
  | "split-brain"
  | "other-load-balancer"
  | "address-conflict"
  | "address-in-use"
  | "address-source"
  | "service-waiting"
  | "service-broken"
  | "service-idle"
  | "service-ignored"
  | "advertisement-unused"
  | "advertisements-conflict"
  | "unchecked"

/** One entry of the list from which `status`, `diagnose`, `top` and the page take the installation's health. */
export interface HealthFinding {
  readonly kind: FindingKind
  /** `forbidden` marks a check that the user's role does not allow. It is named, but does not affect the verdict. */
  readonly result: "failed" | "warning" | "unknown" | "forbidden"
  /** One statement without a final period. */
  readonly message: string
  /** The affected nodes. Absent if the finding concerns the whole installation. */
  readonly nodes?: readonly string[]
  /** The name of the affected BGPPeer. */
  readonly peer?: string
  /** The name of the affected pool. */
  readonly pool?: string
  /** The affected Services, as `namespace/name`. */
  readonly services?: readonly string[]
  readonly fix?: readonly Advice[]
  /** The fix for each of several `services`, if `fix` suits only the first. */
  readonly fixes?: ReadonlyMap<string, readonly Advice[]>
}
