import fs from "node:fs"
import { deadNodeConditionReason } from "../../kubernetes/client/pod-readiness.ts"
import type { DevCluster } from "../../dev-cluster/cluster.ts"
import { wrapCommandToDieWithParent } from "../../dev-cluster/process.ts"

/**
 * Returns a function that counts how often a Pod was stored with Troupe's reason for a dead node. The count comes from etcd,
 * because an Event can be lost when a controller is killed or the API server restarts.
 */
export function watchFencedPods({ layout, processes }: DevCluster): () => number {
  const name = "pod-writes"
  const { namespace } = layout.controlPlane
  processes.start({
    name,
    namespace,
    ...wrapCommandToDieWithParent("etcdctl", ["watch", "--prefix", "/registry/pods/"]),
  })
  return () => fs.readFileSync(`${layout.directory}/${name}.log`, "latin1").split(deadNodeConditionReason).length - 1
}
