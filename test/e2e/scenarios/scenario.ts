import type { ExecutionContext } from "ava"
import type { ScenarioCluster } from "./cluster.ts"

/** A test that runs against each API server. It starts with a running controller, no Services and no configuration. */
export interface Scenario {
  readonly name: string
  /**
   * An optional capability of the server: it calls local webhooks, authorizes users, is reachable from a network namespace, or
   * may lose its CRDs. `etcd` means that it can be restored from a snapshot, and includes `wire`.
   */
  readonly needs?: "webhooks" | "users" | "wire" | "disposable" | "etcd"
  readonly run: (t: ExecutionContext, cluster: ScenarioCluster) => Promise<void>
}
