import { collectionsFor } from "../../admin/manifests/cluster.ts"
import { keyOfId, type ObjectSet } from "../../admin/manifests/objects.ts"
import { saidCollections } from "../../admin/manifests/said.ts"
import type { Cluster } from "../../kubernetes/client/cluster.ts"
import { metallbCollection, silentNodeCollection } from "../../kubernetes/client/collections.ts"
import { type Feed, startFeed } from "../../kubernetes/client/feed.ts"
import type { JsonObject } from "../../kubernetes/client/json.ts"
import { noLog } from "../../kubernetes/client/log.ts"
import { realTime } from "../../kubernetes/client/time.ts"

/** The objects of a cluster, kept up to date by watches. */
export interface Followed {
  readonly objects: ObjectSet
  /** Returns, by kind, why a collection cannot be read at the moment. */
  readonly readErrors: () => ReadonlyMap<string, string>
  /** Every collection has been read once, or cannot be. */
  readonly complete: () => boolean
  readonly stop: () => Promise<void>
}

/** The page says what could not be read; nobody reads a log. */
/**
 * Follows everything that decisions are made on, and what speakers write down. `changed` is called after each change, with the
 * object as it is and as it was before.
 */
export function follow(
  cluster: Cluster,
  home: string,
  changed: (object?: JsonObject, before?: JsonObject) => void,
): Followed {
  const objects = new Map<string, JsonObject>()

  const { essential, useful } = collectionsFor(home, "everything")
  const reports = [
    ...saidCollections(home),
    silentNodeCollection(home),
    metallbCollection(home, "configurationstates", "ConfigurationState"),
  ]
  const feeds = [...essential, ...useful, ...reports].map((collection) => {
    const { apiVersion, kind } = collection
    const keep = (object: JsonObject): JsonObject => ({ ...object, apiVersion, kind })
    const feed = startFeed({ cluster, collection, keep, log: noLog, time: realTime })
    feed.listen({
      changed(key, object) {
        const id = idOf(kind, key)
        const before = objects.get(id)
        if (object === undefined) objects.delete(id)
        else objects.set(id, object)
        changed(object, before)
      },
      listed: () => changed(),
      connection: () => changed(),
    })
    return { feed, collection }
  })
  return {
    objects,
    readErrors() {
      // Only plans use ServiceCIDRs, and clusters before Kubernetes 1.33 have none.
      const needed = feeds.filter(({ collection }) => collection.kind !== "ServiceCIDR")
      const lost = needed.flatMap(({ feed, collection }) =>
        lossOf(feed).map((error) => [collection.kind, error] as const),
      )
      const shared = lost.length === needed.length ? `the cluster. ${lost[0]?.[1]}` : undefined
      return new Map(lost.map(([kind, error]) => [kind, shared ?? error]))
    },
    complete: () => feeds.every(({ feed }) => feed.listed || feed.connection.kind === "lost"),
    async stop() {
      await Promise.all(feeds.map(({ feed }) => feed.stop()))
    },
  }
}

/** A watch knows an object as `namespace/name`, or by its name alone. */
function idOf(kind: string, key: string): string {
  const [name = "", namespace = ""] = key.split("/").reverse()
  return keyOfId({ kind, namespace, name })
}

function lossOf({ connection, listed }: Feed<JsonObject>): readonly string[] {
  if (connection.kind !== "lost") return []
  return [listed ? `${connection.reason}. The data shown may be out of date` : connection.reason]
}
