import { collectionsFor } from "../../admin/manifests/cluster.ts"
import { keyOfId, type ObjectSet } from "../../admin/manifests/objects.ts"
import { saidCollections } from "../../admin/manifests/said.ts"
import type { Cluster } from "../../kubernetes/client/cluster.ts"
import { type Collection, silentNodeCollection } from "../../kubernetes/client/collections.ts"
import { type Feed, startFeed } from "../../kubernetes/client/feed.ts"
import type { JsonObject } from "../../kubernetes/client/json.ts"
import { noLog } from "../../kubernetes/client/log.ts"
import { realTime } from "../../kubernetes/client/time.ts"

/** The objects of a cluster, kept up to date by watches. */
export interface Followed {
  readonly objects: ObjectSet
  /** What cannot be read at the moment, each a sentence. */
  readonly unread: () => readonly string[]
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
  const feeds = [...essential, ...useful, ...saidCollections(home), silentNodeCollection(home)].map((collection) => {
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
    unread() {
      const lost = feeds.flatMap(({ feed, collection }) => lossOf(feed, collection))
      const [first = ""] = lost
      return lost.length < feeds.length ? lost : [`anything. What is shown may be old. ${first}`]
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

function lossOf({ connection, listed }: Feed<JsonObject>, { resource }: Collection): readonly string[] {
  if (connection.kind !== "lost") return []
  return [listed ? `${connection.reason}. What is shown of ${resource} may be old` : connection.reason]
}
