import fs from "node:fs"
import { deadNodeReason } from "../../../kubernetes/client/writers/pod-readiness.ts"
import type { DevCluster } from "../../dev-cluster/cluster.ts"
import { withParentDeathSignal } from "../../dev-cluster/process.ts"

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
    ...withParentDeathSignal("etcdctl", ["watch", "--prefix", "/registry/pods/"]),
  })
  return () => fs.readFileSync(`${layout.directory}/${name}.log`, "latin1").split(deadNodeReason).length - 1
}
