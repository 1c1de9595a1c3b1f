import { noLog } from "../../../common/log.ts"
import { listCollectionsToRead } from "../../admin/manifests/cluster.ts"
import { toObjectKey, type ObjectSet } from "../../admin/manifests/objects.ts"
import { listHealthCollections } from "../../admin/manifests/reported-status.ts"
import type { ApiClient } from "../../../kubernetes/client/connection/api-client.ts"
import { type Informer, startInformer } from "../../../kubernetes/client/watch/informer.ts"
import type { JsonObject } from "../../../common/json.ts"
import { systemTime } from "../../../kubernetes/client/connection/time.ts"
import { setOrDelete } from "../../../common/collections.ts"

/** The objects of a cluster, kept up to date by watches. */
export interface WatchedObjects {
  readonly objects: ObjectSet
  /** Returns the error for each resource kind that cannot be read at the moment. */
  readonly readErrors: () => ReadonlyMap<string, string>
  /** Returns the resource kinds whose CRD is not installed. */
  readonly withoutCrd: () => ReadonlySet<string>
  /** Returns true once the initial list request for every watched resource has succeeded or failed. */
  readonly isComplete: () => boolean
  readonly stop: () => Promise<void>
}

/** Watches Services, nodes, the configuration and the status objects. `onChange` receives the new and the old object. */
export function watchObjects(
  cluster: ApiClient,
  installNamespace: string,
  onChange: (object?: JsonObject, before?: JsonObject) => void,
): WatchedObjects {
  const objects = new Map<string, JsonObject>()

  const { essential, useful } = listCollectionsToRead(installNamespace, "everything")
  const feeds = [...essential, ...useful, ...listHealthCollections(installNamespace)].map((collection) => {
    const { apiVersion, kind } = collection
    const keep = (object: JsonObject): JsonObject => ({ ...object, apiVersion, kind })
    const feed = startInformer({ cluster, collection, keep, log: noLog, time: systemTime })
    feed.listen({
      changed(key, object) {
        const id = toObjectSetKey(kind, key)
        const before = objects.get(id)
        setOrDelete(objects, id, object)
        onChange(object, before)
      },
      listed: () => onChange(),
      connection: () => onChange(),
    })
    return { feed, collection }
  })

  return {
    objects,
    readErrors() {
      // Ignore errors for ServiceCIDRs. They only help to infer IP families, and do not exist before Kubernetes 1.33.
      const needed = feeds.filter(({ collection }) => collection.kind !== "ServiceCIDR")
      const lost = needed.flatMap(({ feed, collection }) =>
        listReadErrors(feed).map((error) => [collection.kind, error] as const),
      )
      const shared = lost.length === needed.length ? `the cluster. ${lost[0]?.[1]}` : undefined
      return new Map(lost.map(([kind, error]) => [kind, shared ?? error]))
    },
    withoutCrd: () => new Set(feeds.flatMap(({ feed, collection }) => (feed.isCrdMissing ? collection.kind : []))),
    isComplete: () => feeds.every(({ feed }) => feed.isListed || feed.connection.kind === "lost"),
    async stop() {
      await Promise.all(feeds.map(({ feed }) => feed.stop()))
    },
  }
}

/** Converts a watch key (`namespace/name` or `name`) to a key that includes the kind: `Kind namespace/name`. */
function toObjectSetKey(kind: string, key: string): string {
  const [name = "", namespace = ""] = key.split("/").reverse()
  return toObjectKey({ kind, namespace, name })
}

function listReadErrors({ connection, isListed }: Informer<JsonObject>): readonly string[] {
  if (connection.kind !== "lost") return []
  return [isListed ? `${connection.reason}. The data shown may be out of date` : connection.reason]
}
