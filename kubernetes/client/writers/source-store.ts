import type { Log } from "../../../common/log.ts"
import { err, ok } from "../../../common/result.ts"
import { parseSourceStatus, type SourceObject } from "../../../config/address-source/source.ts"
import type { SourceStore, StoredPool } from "../../../config/address-source/store.ts"
import type { ApiClient } from "../connection/api-client.ts"
import {
  addressSourceCollection,
  type Collection,
  metallbCollection,
  namespaceCollection,
  selectByName,
} from "../connection/collections.ts"
import { asStringArray, asStringMap, getObjectAt, type JsonObject } from "../../../common/json.ts"
import { getName, getResourceVersion, getUid } from "../connection/metadata.ts"
import { systemTime } from "../connection/time.ts"
import { startInformer } from "../watch/informer.ts"
import { requestList, requestObject } from "../connection/requests.ts"
import type { ApiObject } from "../../objects.ts"

export const parseSourceObject = (object: JsonObject): SourceObject => ({
  name: getName(object),
  spec: object["spec"],
  status: parseSourceStatus(object["status"]),
})

export const parseStoredPool = (object: JsonObject): StoredPool => ({
  name: getName(object),
  resourceVersion: getResourceVersion(object),
  labels: asStringMap(getObjectAt(object, "metadata")["labels"]),
  annotations: asStringMap(getObjectAt(object, "metadata")["annotations"]),
  spec: { ...getObjectAt(object, "spec"), addresses: asStringArray(getObjectAt(object, "spec")["addresses"]) },
})

/** Writes by server-side apply, so that the labels and annotations of others stay. Writes fail unless `isLeader` is true. */
export function openSourceStore(
  cluster: ApiClient,
  namespace: string,
  isLeader: () => boolean | Promise<boolean>,
  log: Log,
): SourceStore {
  const sources = addressSourceCollection(namespace)
  const pools = metallbCollection(namespace, "ipaddresspools", "IPAddressPool")
  let clusterId = ""

  async function list(collection: Collection) {
    const response = await requestList(cluster, collection)
    return response.ok ? ok(response.value.items) : err(response.error.message)
  }

  async function apply(collection: Collection, name: string, fields: ApiObject, subresource?: "status") {
    if (!(await isLeader())) return err("this controller is not the leader")
    const { apiVersion, kind } = collection
    const response = await requestObject(cluster, collection, {
      verb: "patch",
      name,
      subresource,
      query: { fieldManager: "troupe-address-source", force: true },
      contentType: "application/apply-patch+yaml",
      body: { apiVersion, kind, metadata: { name }, ...fields },
    })
    if (response.ok) return response
    return err(response.error.kind === "refused" && response.error.status === 409 ? "conflict" : response.error.message)
  }

  return {
    watch(onChange) {
      const informer = startInformer({ cluster, collection: sources, keep: parseSourceObject, log, time: systemTime })
      const notify = () => onChange(informer.values.size)
      informer.listen({ changed: notify, listed: notify })
      return informer
    },
    async read() {
      if (clusterId === "") {
        const system = await list(selectByName(namespaceCollection, "kube-system"))
        if (!system.ok) return system
        clusterId = getUid(system.value[0])
      }
      const [sourceList, poolList] = await Promise.all([list(sources), list(pools)])
      if (!sourceList.ok) return sourceList
      if (!poolList.ok) return poolList
      return ok({
        sources: sourceList.value.map(parseSourceObject),
        pools: poolList.value.map(parseStoredPool),
        clusterId,
        namespace,
      })
    },
    writePool: ({ spec, ...metadata }) => apply(pools, metadata.name, { metadata, spec }),
    writeStatus: (name, status) => apply(sources, name, { status }, "status"),
  }
}
