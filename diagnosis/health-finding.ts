import type { Advice } from "./diagnosis.ts"

/** Each kind of finding, with the alerts that report the same fault. An empty list means that no metric shows it. */
export const alertsByKind = {
  "not-installed": [],
  "controller-only": [],
  "no-speaker": ["TroupeNoSpeakers"],
  "speaker-missing": [],
  "speaker-down": ["TroupeSpeakerDown"],
  "speaker-crashes": ["TroupeSpeakerDown"],
  "node-down": ["TroupeSpeakerDown"],
  "kube-proxy-down": ["TroupeKubeProxyDown"],
  "forwarding-off": [],
  "no-net-raw": ["TroupeAddressNotAnnounced"],
  "api-unreachable": [],
  "gossip-cut": ["TroupeSpeakerCutOff"],
  "heartbeats-blocked": [],
  "draining-inactive": [],
  "no-controller": ["TroupeControllerLeaders"],
  "controller-down": [],
  "webhook-unreachable": [],
  "configuration-invalid": ["MetalLBStaleConfig", "MetalLBConfigNotLoaded"],
  "frr-not-applied": ["TroupePrefixesNotSent"],
  "session-down": ["MetalLBBGPSessionDown", "TroupeBGPPeerUnresolved"],
  "session-at-risk": [],
  "bfd-down": ["TroupeBFDSessionDown"],
  "witness-down": ["TroupeWitnessDown"],
  "split-brain": ["TroupeSplitBrain", "TroupeAddressAnnouncedTwice"],
  "address-conflict": ["TroupeAddressConflict"],
  "address-source": ["TroupeAddressSourceFailing"],
  "service-waiting": ["TroupeServicesWaiting", "MetalLBAddressPoolExhausted"],
  "service-broken": ["TroupeAddressNotAnnounced", "TroupeAddressPartlyAnnounced", "TroupePrefixesNotSent"],
  "service-idle": ["TroupeServiceWithoutEndpoints"],
  "service-ignored": [],
  unchecked: [],
} as const satisfies Record<string, readonly string[]>

/** One entry of the list from which `status`, `diagnose`, `top` and the page take the installation's health. */
export interface HealthFinding {
  readonly kind: keyof typeof alertsByKind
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
}
