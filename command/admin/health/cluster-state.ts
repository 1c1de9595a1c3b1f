import type { History } from "../../../actors/history/messages.ts"
import type { HealthFinding } from "../../../diagnosis/health-finding.ts"
import type { DiagnosisInput } from "../../../diagnosis/input.ts"
import type { JsonObject } from "../../../common/json.ts"
import type { Ip } from "../../../protocols/ip.ts"
import type { LeaderState } from "../history.ts"
import type { ObjectSet } from "../manifests/objects.ts"
import type { ParsedCluster } from "../manifests/parse-objects.ts"
import type { MetallbReports } from "../metallb/read.ts"
import type { SpeakerAnswers } from "./speakers.ts"

/** The objects of a cluster and the reports of its daemons. */
export interface ClusterState extends SpeakerAnswers {
  readonly objects: ObjectSet
  /** `objects`, if the caller has parsed them already. */
  readonly parsed?: ParsedCluster
  /** True if `objects` has all Pods of a live cluster. Otherwise, without any speaker Pod, each node is assumed to run one. */
  readonly hasAllPods?: boolean
  /** The objects from `readWorkloads` and `readRefusedWrites`. */
  readonly workloads?: readonly JsonObject[]
  /** The objects from `readRivalSigns`. */
  readonly rivalSigns?: readonly JsonObject[]
  /** The namespace in which Troupe is installed. */
  readonly installNamespace: string
  readonly loadBalancerClass: string
  /** Whether a controller responded. Absent if none was asked, in which case its Pods decide. */
  readonly hasController?: boolean
  readonly leader?: LeaderState
  /** Answers that are too old to tell who announces. They only add findings. */
  readonly polled?: SpeakerAnswers
  /** Findings that need a request of their own, such as the webhook's. */
  readonly findings?: readonly HealthFinding[]
  readonly histories?: readonly Pick<History, "name" | "nowMs" | "entries">[]
  readonly missingHistories?: readonly string[]
  readonly misplaced?: DiagnosisInput["misplaced"]
  readonly metallbReports?: MetallbReports
  readonly nowMs: number
  readonly client?: Ip
}
