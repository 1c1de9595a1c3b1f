import { listApiResourcesToReadForDryRun } from "../../admin/manifests/cluster.ts"
import { toKubernetesObjectKey, type KubernetesObjectMap } from "../../admin/manifests/objects.ts"
import { listApiResourcesWrittenBySpeakers } from "../../admin/manifests/reported-status.ts"
import type { ApiServerClient } from "../../kubernetes/client/cluster.ts"
import { metallbCollection, unresponsiveNodesReportCollection } from "../../kubernetes/client/collections.ts"
import { type Informer, startInformer } from "../../kubernetes/client/informer.ts"
import type { JsonObject } from "../../kubernetes/client/json.ts"
import { noOpApiClientLogger } from "../../kubernetes/client/log.ts"
import { systemClock } from "../../kubernetes/client/time.ts"
import { setOrDelete } from "../../common/collections.ts"

/** The objects of a cluster, kept up to date by watches. */
export interface WatchedClusterObjects {
  readonly objects: KubernetesObjectMap
  /** Returns the error for each resource kind that cannot be read at the moment. */
  readonly readErrors: () => ReadonlyMap<string, string>
  /** Returns true once the initial list request for every watched resource has succeeded or failed. */
  readonly isComplete: () => boolean
  readonly stop: () => Promise<void>
}

/** Watches Services, nodes, the configuration and the status objects. `onChange` receives the new and the old object. */
export function watchClusterObjects(
  cluster: ApiServerClient,
  installNamespace: string,
  onChange: (object?: JsonObject, before?: JsonObject) => void,
): WatchedClusterObjects {
  const objects = new Map<string, JsonObject>()

  const { essential, useful } = listApiResourcesToReadForDryRun(installNamespace, "everything")
  const reports = [
    ...listApiResourcesWrittenBySpeakers(installNamespace),
    unresponsiveNodesReportCollection(installNamespace),
    metallbCollection(installNamespace, "configurationstates", "ConfigurationState"),
  ]
  const feeds = [...essential, ...useful, ...reports].map((collection) => {
    const { apiVersion, kind } = collection
    const keep = (object: JsonObject): JsonObject => ({ ...object, apiVersion, kind })
    const feed = startInformer({ cluster, collection, keep, log: noOpApiClientLogger, time: systemClock })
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
    isComplete: () => feeds.every(({ feed }) => feed.isListed || feed.connection.kind === "lost"),
    async stop() {
      await Promise.all(feeds.map(({ feed }) => feed.stop()))
    },
  }
}

/** Converts a watch key (`namespace/name` or `name`) to a key that includes the kind: `Kind namespace/name`. */
function toObjectSetKey(kind: string, key: string): string {
  const [name = "", namespace = ""] = key.split("/").reverse()
  return toKubernetesObjectKey({ kind, namespace, name })
}

function listReadErrors({ connection, isListed }: Informer<JsonObject>): readonly string[] {
  if (connection.kind !== "lost") return []
  return [isListed ? `${connection.reason}. The data shown may be out of date` : connection.reason]
}
