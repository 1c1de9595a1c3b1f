import type { ServiceKey } from "../../../config/objects.ts"
import type { NatProblem } from "../../../decisions/nat/status.ts"
import type { Diagnosis } from "../../../diagnosis/diagnosis.ts"
import type { HealthFinding } from "../../../diagnosis/health-finding.ts"
import type { ClusterOptions } from "../connect/cluster.ts"
import type { TestClient } from "./client.ts"
import type { GatheredClusterState } from "./gather.ts"
import type { SparedPorts } from "./spared-ports.ts"

/** Selects the cluster and the Services to diagnose, and controls the probes. */
export interface DiagnoseRequest extends ClusterOptions {
  /** The namespace of the Services. */
  readonly namespace?: string
  readonly allNamespaces?: boolean
  /** Restricts the diagnosis to these Services. */
  readonly only?: ReadonlySet<ServiceKey>
  readonly troupeNamespace: string
  readonly lbClass?: string
  /** `here`, the default, connects from this machine. `nodes` does not, and a client's IP address checks the routes back to it. */
  readonly from?: string
  /** Whether to probe the network. If it is false, the diagnosis only reads the cluster's state. */
  readonly probe?: boolean
  /** Cancels the network probes. Services that have not been probed yet get the state `unknown`. */
  readonly signal?: AbortSignal
  /** A caller that repeats the diagnosis passes the same object each time. */
  readonly spared?: SparedPorts
  readonly onProgress?: (done: number, total: number) => void
}

/** The diagnoses of the selected Services, and the findings that they do not already report as their own failure. */
export interface DiagnoseResult {
  readonly diagnoses: readonly Diagnosis[]
  readonly findings: readonly HealthFinding[]
  /** What the user could not see. Set if only the Services' own namespaces were read. */
  readonly unseen?: readonly string[]
  /** Why addresses answer no ping, if a speaker knows a cause. */
  readonly pingProblem?: NatProblem | undefined
}

/** What stays the same for all attempts of one diagnosis. */
export interface TestRun {
  readonly request: DiagnoseRequest
  /** The Service that the user has named. */
  readonly service: ServiceKey | undefined
  readonly gather: () => Promise<GatheredClusterState>
  readonly opening: Promise<TestClient | undefined> | undefined
  readonly spared: SparedPorts
  readonly signal: AbortSignal
}
