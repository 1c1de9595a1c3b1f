import { loadBalancerClassIn } from "../../admin/manifests/load-balancer-class.ts"
import { keyOfId, type ObjectSet } from "../../admin/manifests/objects.ts"
import type { Place } from "../../admin/connect/cluster.ts"
import { daemonsIn, type Found } from "../../admin/connect/daemons.ts"
import type { Cluster } from "../../kubernetes/client/cluster.ts"
import { type JsonObject, objectAt, textOf } from "../../kubernetes/client/json.ts"
import { Takeovers } from "./takeovers.ts"
import { follow } from "./follow.ts"
import { followHistory, type FollowedHistory } from "./history.ts"
import type { ViewModel } from "./view-model.ts"
import { buildViewModel } from "./build-view-model.ts"
import { labTitle } from "../../admin/connect/local-labs.ts"
import { ingressAddresses, type ServiceScope, scopeFilter } from "../../admin/connect/select-services.ts"

export interface FollowOptions {
  readonly place: Place
  readonly scope: ServiceScope
  /** Where Troupe and its resources live. */
  readonly home: string
  /** The controller's `--lb-class`. Absent: as its Pod says. */
  readonly lbClass?: string
}

/** A cluster as it is and as it was. */
export interface FollowedCluster {
  /** The context of the kubeconfig, or the lab. */
  readonly title: string
  readonly objects: ObjectSet
  /** Everything has been read once, or cannot be. */
  readonly complete: () => boolean
  readonly model: () => ViewModel
  readonly past: FollowedHistory
  /** Its controllers and speakers. */
  readonly daemons: () => Promise<Found>
  readonly stop: () => Promise<void>
}

/** Follows a cluster with the rights of whoever asks. `changed` is called after each change. Nothing is written. */
export function followCluster(
  cluster: Cluster,
  { place, scope, home, lbClass }: FollowOptions,
  changed: () => void,
): FollowedCluster {
  const name = place.lab === undefined ? cluster.context || cluster.server : labTitle(place.lab)
  const filters = [scope.namespace && `-n ${scope.namespace}`, scope.selector && `-l ${scope.selector}`].filter(Boolean)
  const title = [name, ...filters].join(" ")
  const fixed = {
    cluster: title,
    home,
    isLab: place.lab !== undefined,
    ...(filters.length > 0 && { isInScope: scopeFilter(scope) }),
  }
  const moves = new Takeovers(changed)
  const followed = follow(cluster, home, (object, before) => {
    if (object?.["kind"] === "ServiceL2Status") moves.written(addressesOf(objects, object))
    else if (object === undefined && before?.["kind"] === "ServiceL2Status")
      moves.deleted(addressesOf(objects, before), textOf(objectAt(before, "status")["node"]))
    changed()
  })
  const { objects, complete } = followed
  const daemons = () => daemonsIn(cluster, place, { troupeNamespace: home })
  const past = followHistory(daemons, (news) => {
    moves.happened(news)
    changed()
  })
  return {
    title,
    objects,
    complete,
    model() {
      const loadBalancerClass = lbClass ?? loadBalancerClassIn(objects.values(), home)
      const facts = { ...fixed, loadBalancerClass, atMs: Date.now(), readErrors: followed.readErrors() }
      return buildViewModel(objects, { ...facts, answering: moves.answering, subnets: past.subnets })
    },
    past,
    daemons,
    async stop() {
      past.stop()
      await followed.stop()
    },
  }
}

/** Of the Service that the status is about. */
function addressesOf(objects: ObjectSet, status: JsonObject): readonly string[] {
  const { serviceNamespace, serviceName } = objectAt(status, "status")
  const id = { kind: "Service", namespace: textOf(serviceNamespace), name: textOf(serviceName) }
  return ingressAddresses(objects.get(keyOfId(id)))
}
