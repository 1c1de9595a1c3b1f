import { findLoadBalancerClass } from "../../admin/manifests/load-balancer-class.ts"
import { toKubernetesObjectKey, type KubernetesObjectMap } from "../../admin/manifests/objects.ts"
import type { SelectedKubernetesCluster } from "../../admin/connect/cluster.ts"
import { findDaemons, type DaemonsTargetedByCliCommand } from "../../admin/connect/daemons.ts"
import type { ApiServerClient } from "../../kubernetes/client/cluster.ts"
import { type JsonObject, getObjectAt, asString } from "../../kubernetes/client/json.ts"
import { Layer2FailoverTracker } from "./takeovers.ts"
import { watchClusterObjects } from "./follow.ts"
import { watchEventHistory, type MergedDaemonEventHistory } from "./history.ts"
import type { ClusterDashboardViewModel } from "./view-model.ts"
import { buildClusterViewModel, type ClusterDashboardViewModelOptions } from "./build-view-model.ts"
import { formatTestLabDisplayName } from "../../admin/connect/local-labs.ts"
import {
  getLoadBalancerIngressIps,
  type ServiceFilterOptions,
  createServiceFilter,
} from "../../admin/connect/select-services.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"

export interface WatchClusterOptions {
  readonly place: SelectedKubernetesCluster
  readonly scope: ServiceFilterOptions
  /** Troupe's namespace. */
  readonly installNamespace: string
  /** The controller's `--lb-class`. Default: read from its Pod. */
  readonly lbClass?: string
}

/** The live state and the history of a cluster. */
export interface WatchedClusterState {
  /** The name to display for the cluster: the kubeconfig context or the lab's name, followed by any Service filters. */
  readonly title: string
  readonly objects: KubernetesObjectMap
  /** Returns true once the initial list request for every watched resource has succeeded or failed. */
  readonly isComplete: () => boolean
  readonly model: () => ClusterDashboardViewModel
  readonly past: MergedDaemonEventHistory
  /** Finds the running controllers and speakers of the cluster. */
  readonly daemons: () => Promise<DaemonsTargetedByCliCommand>
  readonly stop: () => Promise<void>
}

/** Watches a cluster's objects with the user's credentials, and calls `onChange` after each change. */
export function watchClusterState(
  cluster: ApiServerClient,
  watchOptions: WatchClusterOptions,
  onChange: () => void,
): WatchedClusterState {
  const { place, scope, installNamespace, lbClass } = watchOptions
  const name = place.lab === undefined ? cluster.context || cluster.server : formatTestLabDisplayName(place.lab)
  const filters = [scope.namespace && `-n ${scope.namespace}`, scope.selector && `-l ${scope.selector}`].filter(Boolean)
  const title = [name, ...filters].join(" ")
  const isInScope = filters.length > 0 ? createServiceFilter(scope) : undefined
  const takeovers = new Layer2FailoverTracker(onChange)
  const followed = watchClusterObjects(cluster, installNamespace, (object, before) => {
    if (object?.["kind"] === "ServiceL2Status") takeovers.onStatusWritten(findServiceAddresses(objects, object))
    else if (object === undefined && before?.["kind"] === "ServiceL2Status")
      takeovers.onStatusDeleted(findServiceAddresses(objects, before), asString(getObjectAt(before, "status")["node"]))
    onChange()
  })
  const { objects, isComplete } = followed
  const daemons = () => findDaemons(cluster, place, { troupeNamespace: installNamespace })
  const past = watchEventHistory(daemons, (entries) => {
    takeovers.record(entries)
    onChange()
  })
  return {
    title,
    objects,
    isComplete,
    model() {
      const options = omitUndefined<ClusterDashboardViewModelOptions>({
        cluster: title,
        installNamespace,
        isLab: place.lab !== undefined,
        isInScope,
        loadBalancerClass: lbClass ?? findLoadBalancerClass(objects.values(), installNamespace),
        atMs: Date.now(),
        readErrors: followed.readErrors(),
        answering: takeovers.answering,
        subnets: past.subnets,
      })
      return buildClusterViewModel(objects, options)
    },
    past,
    daemons,
    async stop() {
      past.stop()
      await followed.stop()
    },
  }
}

/** Returns the addresses of the Service that a status object, such as a ServiceL2Status, refers to. */
function findServiceAddresses(objects: KubernetesObjectMap, status: JsonObject): readonly string[] {
  const { serviceNamespace, serviceName } = getObjectAt(status, "status")
  const id = { kind: "Service", namespace: asString(serviceNamespace), name: asString(serviceName) }
  return getLoadBalancerIngressIps(objects.get(toKubernetesObjectKey(id)))
}
