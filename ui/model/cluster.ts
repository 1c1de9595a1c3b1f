import { loadBalancerClassIn } from "../../admin/manifests/load-balancer-class.ts"
import { keyOfId, type ObjectSet } from "../../admin/manifests/objects.ts"
import type { Place } from "../../admin/connect/cluster.ts"
import { daemonsIn, type Found } from "../../admin/connect/daemons.ts"
import type { Cluster } from "../../kubernetes/client/cluster.ts"
import { type JsonObject, listOf, objectAt, textOf } from "../../kubernetes/client/json.ts"
import { ChangedHands } from "./answering.ts"
import { follow } from "./follow.ts"
import { followPast, type FollowedPast } from "./past.ts"
import type { Picture } from "./picture.ts"
import { pictureOf } from "./picture-of.ts"
import { labTitle } from "../../admin/connect/local-labs.ts"

export interface FollowOptions {
  readonly place: Place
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
  readonly picture: () => Picture
  readonly past: FollowedPast
  /** Its controllers and speakers. */
  readonly daemons: () => Promise<Found>
  readonly stop: () => Promise<void>
}

/** Follows a cluster with the rights of whoever asks. `changed` is called after each change. Nothing is written. */
export function followCluster(
  cluster: Cluster,
  { place, home, lbClass }: FollowOptions,
  changed: () => void,
): FollowedCluster {
  const title = place.lab === undefined ? cluster.context || cluster.server : labTitle(place.lab)
  const moves = new ChangedHands(changed)
  const followed = follow(cluster, home, (object, before) => {
    if (object?.["kind"] === "ServiceL2Status") moves.written(addressesOf(objects, object))
    else if (object === undefined && before?.["kind"] === "ServiceL2Status")
      moves.deleted(addressesOf(objects, before), textOf(objectAt(before, "status")["node"]))
    changed()
  })
  const { objects, complete } = followed
  const daemons = () => daemonsIn(cluster, place, { troupeNamespace: home })
  const past = followPast(daemons, (news) => {
    moves.happened(news)
    changed()
  })
  return {
    title,
    objects,
    complete,
    picture() {
      const loadBalancerClass = lbClass ?? loadBalancerClassIn(objects.values(), home)
      const facts = { cluster: title, home, loadBalancerClass, atMs: Date.now(), unread: followed.unread() }
      return pictureOf(objects, { ...facts, answering: moves.answering, subnets: past.subnets })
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
  const { ingress } = objectAt(objects.get(keyOfId(id)), "status", "loadBalancer")
  return listOf(ingress).flatMap((one) => textOf(objectAt(one)["ip"]) || [])
}
