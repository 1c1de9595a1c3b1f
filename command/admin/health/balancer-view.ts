import type { ParsedService } from "../../../config/objects.ts"
import type { ValidationError } from "../../../config/validation-error.ts"
import type { Advice } from "../../../diagnosis/advice.ts"
import type { HealthFinding } from "../../../diagnosis/health-finding.ts"
import type { Balancer, DiagnosisInput, NodeSession } from "../../../diagnosis/input.ts"
import { type ParsedCluster, parseClusterObjects } from "../manifests/parse-objects.ts"
import type { ReportedAnnouncements } from "../manifests/reported-status.ts"
import { type ActiveConfiguration, compileActiveConfig } from "../planning/announcements.ts"
import type { ClusterState } from "./cluster-state.ts"

/** What the installed load balancer makes of the cluster's objects. `metallb/view.ts` builds MetalLB's view. */
export interface BalancerView {
  readonly balancer: Balancer
  /** The objects, as the speakers read them. */
  readonly forSpeakers: ParsedCluster
  /** The objects, as the controller reads them. During a migration, it may be another product than the speakers. */
  readonly forController: ParsedCluster
  /** True if the speakers are of both products, so that not all of them write the same reports. */
  readonly isMixed: boolean
  /** The nodes whose speakers answer no request of the command. */
  readonly unaskable: ReadonlySet<string>

  readonly active: ActiveConfiguration
  /** The errors that the speakers should find in the configuration. */
  readonly errors: readonly ValidationError[]
  /** True if `errors` comes from the speakers' own code. Otherwise their reports come first. */
  readonly hasExactErrors: boolean
  /** True if a speaker that starts with any error announces nothing. */
  readonly rejectsAll: boolean
  /** How to see the errors if no ConfigurationState has them. */
  readonly errorAdvice?: Advice | undefined

  /** The sessions and findings of the `unaskable` speakers. */
  readonly sessions: readonly NodeSession[]
  readonly findings: readonly HealthFinding[]
  /** The finding that speakers have rejected the configuration, if only their metrics show it. */
  readonly staleReport?: HealthFinding | undefined
  /** Returns who announces a Service according to the metrics, or undefined if they were not read. */
  readonly getAnnouncers: (service: string) => ReportedAnnouncements | undefined
  /** Returns what else is reported about a Service. `running` has the nodes whose reports are current, if they are known. */
  readonly getReports: (
    service: ParsedService,
    running: ReadonlySet<string> | undefined,
  ) => Pick<DiagnosisInput, "failureEvent" | "hasServiceLb" | "metallb">
}

export const troupeBalancer: Balancer = {
  name: "Troupe",
  annotationPrefix: "metallb.io",
  controller: ["-l", "component=controller"],
  hasHostParts: true,
}

/** Troupe reads the objects as they are written, and its daemons answer for themselves. */
export function buildTroupeView({ objects, parsed, installNamespace }: ClusterState): BalancerView {
  const cluster = parsed ?? parseClusterObjects(objects, installNamespace)
  const active = compileActiveConfig(cluster, installNamespace)
  return {
    balancer: troupeBalancer,
    forSpeakers: cluster,
    forController: cluster,
    isMixed: false,
    unaskable: new Set(),
    active,
    errors: active.errors,
    hasExactErrors: true,
    rejectsAll: false,
    sessions: [],
    findings: [],
    getAnnouncers: () => undefined,
    getReports: () => ({}),
  }
}
