import { findLoadBalancerClass } from "../../admin/manifests/load-balancer-class.ts"
import type { ObjectSet } from "../../admin/manifests/objects.ts"
import type { ClusterSelection } from "../../admin/connect/cluster.ts"
import { findDaemons, type FoundDaemons } from "../../admin/connect/daemons.ts"
import type { ApiClient } from "../../../kubernetes/client/connection/api-client.ts"
import { type LostContact, watchContact } from "./contact.ts"
import { toStaleHealth } from "./health.ts"
import { outdatesPlan } from "./revision.ts"
import { findStatusAddresses, getStatusNode, StatusBridge } from "./status-bridge.ts"
import { watchObjects } from "./follow.ts"
import { watchHistory, type MergedHistory } from "./history.ts"
import { type PolledHealth, pollHealth, unpolledHealth } from "./poll.ts"
import type { ViewModel } from "./view-model.ts"
import { buildViewModel, type ViewModelOptions } from "./build-view-model.ts"
import { formatLabTitle } from "../../admin/connect/local-labs.ts"
import { type ServiceScope, createScopeFilter } from "../../admin/connect/select-services.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"

export interface WatchClusterOptions {
  readonly place: ClusterSelection
  readonly scope: ServiceScope
  /** Troupe's namespace. */
  readonly installNamespace: string
  /** The controller's `--lb-class`. Default: read from its Pod. */
  readonly lbClass?: string
}

/** The live state and the history of a cluster. */
export interface WatchedCluster {
  /** The name to display for the cluster: the kubeconfig context or the lab's name, followed by any Service filters. */
  readonly title: string
  readonly objects: ObjectSet
  /** Returns true once the initial list request for every watched resource has succeeded or failed. */
  readonly isComplete: () => boolean
  readonly model: () => ViewModel
  /** Counts the changes that outdate a plan. */
  readonly revision: () => number
  readonly past: MergedHistory
  /** Finds the running controllers and speakers of the cluster. */
  readonly daemons: () => Promise<FoundDaemons>
  readonly stop: () => Promise<void>
}

/** Watches a cluster's objects with the user's credentials, and calls `onChange` after each change. */
export function watchCluster(
  cluster: ApiClient,
  watchOptions: WatchClusterOptions,
  onChange: () => void,
): WatchedCluster {
  const { place, scope, installNamespace, lbClass } = watchOptions
  const name = place.lab === undefined ? cluster.context || cluster.server : formatLabTitle(place.lab)
  const filters = [scope.namespace && `-n ${scope.namespace}`, scope.selector && `-l ${scope.selector}`].filter(Boolean)
  const title = [name, ...filters].join(" ")
  const isInScope = filters.length > 0 ? createScopeFilter(scope) : undefined

  const bridge = new StatusBridge(onChange)
  let revision = 0
  const listed = Promise.withResolvers<void>()
  const followed = watchObjects(cluster, installNamespace, (object, before) => {
    if (object === undefined && isComplete()) listed.resolve()
    if (outdatesPlan(object, before)) revision++
    if (object?.["kind"] === "ServiceL2Status") bridge.onWritten(findStatusAddresses(objects, object))
    else if (
      object === undefined &&
      before?.["kind"] === "ServiceL2Status" &&
      !past.present.covers(getStatusNode(before))
    )
      bridge.onDeleted(findStatusAddresses(objects, before), getStatusNode(before))
    onChange()
  })
  const { objects, isComplete } = followed

  const daemons = () => findDaemons(cluster, place, { troupeNamespace: installNamespace })
  // In a large cluster, the histories would hold up the first view.
  const past = watchHistory(() => listed.promise.then(daemons), onChange)

  const polling = new AbortController()
  let health = unpolledHealth
  const onPolled = (result: PolledHealth) => {
    health = result
    onChange()
  }
  void pollHealth(cluster, installNamespace, objects, daemons, onPolled, polling.signal)
  let lost: LostContact | undefined
  const onContact = (next: LostContact | undefined) => {
    lost = next
    onChange()
  }
  void watchContact(cluster, onContact, polling.signal)

  return {
    title,
    objects,
    isComplete,
    model() {
      const options = omitUndefined<ViewModelOptions>({
        cluster: title,
        installNamespace,
        isLab: place.lab !== undefined,
        isInScope,
        loadBalancerClass: lbClass ?? findLoadBalancerClass(objects.values(), installNamespace),
        atMs: Date.now(),
        readErrors: followed.readErrors(),
        withoutCrd: followed.withoutCrd(),
        answering: bridge.answering,
        records: past.present,
        subnets: past.subnets,
        health,
      })
      const model = buildViewModel(objects, options)
      return lost === undefined ? model : { ...model, health: toStaleHealth(lost.sinceMs, lost.reason) }
    },
    revision: () => revision,
    past,
    daemons,
    async stop() {
      polling.abort()
      past.stop()
      await followed.stop()
    },
  }
}
