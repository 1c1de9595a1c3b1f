import type { Log } from "../../../common/log.ts"
import { err, ok } from "../../../common/result.ts"
import type { ConfigMapStore, StoredConfigMap } from "../../../config/config-map-store.ts"
import type { ApiClient } from "../connection/api-client.ts"
import { type Collection, configMapCollection, selectByName } from "../connection/collections.ts"
import { startInformer } from "../watch/informer.ts"
import { asStringMap, type JsonObject } from "../../../common/json.ts"
import { getResourceVersion } from "../connection/metadata.ts"
import { systemTime } from "../connection/time.ts"
import type { ObjectOf } from "../../objects.ts"
import { type ObjectRequest, mergePatch, requestList, requestObject } from "../connection/requests.ts"

const labelName = "app.kubernetes.io/managed-by"
const labelValue = "troupe-controller"

/** Returns the API collection of the ConfigMaps that are labeled `app.kubernetes.io/managed-by=troupe-controller`. */
export const controllerConfigMaps = (namespace: string): Collection => ({
  ...configMapCollection(namespace),
  labelSelector: `${labelName}=${labelValue}`,
})

const toStored = (object: ObjectOf<"ConfigMap">): StoredConfigMap => ({
  resourceVersion: getResourceVersion(object),
  data: asStringMap(object.data),
})

/**
 * Returns a store that reads and writes the ConfigMap `namespace/name`. The store creates the ConfigMap by server-side apply,
 * because RBAC's `resourceNames` can restrict a `patch` request to one name, but not a `create` request.
 */
export function openConfigMapStore(cluster: ApiClient, namespace: string, name: string, log: Log): ConfigMapStore {
  const collection = selectByName(configMapCollection(namespace), name)
  const { apiVersion, kind } = collection

  async function write(request: Omit<ObjectRequest<"ConfigMap">, "verb">) {
    const response = await requestObject(cluster, collection, { verb: "patch", name, ...request })
    if (response.ok) return ok(toStored(response.value).resourceVersion)
    return err(response.error.kind === "refused" && response.error.status === 409 ? "conflict" : response.error.message)
  }

  return {
    async read() {
      const response = await requestList(cluster, collection)
      return response.ok ? ok(response.value.items.map(toStored)[0]) : err(response.error.message)
    },
    apply(data, resourceVersion) {
      const labels = { [labelName]: labelValue }
      // A manager's keys are removed when it omits them, so a write that only creates the ConfigMap has its own manager.
      const fieldManager = Object.keys(data).length > 0 ? labelValue : `${labelValue}-create`
      return write({
        query: { fieldManager, force: true },
        contentType: "application/apply-patch+yaml",
        body: { apiVersion, kind, metadata: { name, namespace, labels, resourceVersion }, data },
      })
    },
    // In a merge patch, null removes a key.
    patch: (data) => write({ contentType: mergePatch, body: { data } as JsonObject }),
    watch(onChange) {
      const informer = startInformer({ cluster, collection, keep: toStored, log, time: systemTime })
      informer.listen({ changed: (_, stored) => onChange(stored) })
      return informer
    },
  }
}
