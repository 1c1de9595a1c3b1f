import { apiGroup } from "../../../common/api-group.ts"
import { metallbApiGroup } from "../../../kubernetes/resources/kind.ts"
import { type JsonObject, getObjectAt, asString } from "../../../common/json.ts"

/** Identifies an object regardless of its API version. */
export interface ObjectId {
  readonly kind: string
  /** The object's namespace. It is empty for cluster-scoped kinds. */
  readonly namespace: string
  readonly name: string
}

const clusterScoped = new Set(["Node", "Namespace", "ServiceCIDR"])

/**
 * Returns an object's ID. The namespace defaults to `installNamespace` for MetalLB resources and Secrets, and to
 * `default` otherwise.
 */
export function getObjectId(object: JsonObject, installNamespace: string): ObjectId {
  const metadata = getObjectAt(object, "metadata")
  const kind = asString(object["kind"])
  const declared = asString(metadata["namespace"])
  const fallback = isMetalLBResource(object) || kind === "Secret" ? installNamespace : "default"
  return { kind, namespace: clusterScoped.has(kind) ? "" : declared || fallback, name: asString(metadata["name"]) }
}

/** Returns the key of an object in a `ObjectSet`. */
export const toObjectKey = ({ kind, namespace, name }: ObjectId): string => `${kind} ${namespace}/${name}`

/** Formats an ID for output: `IPAddressPool metallb-system/blue`. */
export const formatObjectId = ({ kind, namespace, name }: ObjectId): string =>
  `${kind} ${namespace === "" ? name : `${namespace}/${name}`}`

/** Returns the API group, which is empty for the core group. */
export const getApiGroup = ({ apiVersion }: JsonObject): string => {
  const [group = "", version] = asString(apiVersion).split("/")
  return version === undefined ? "" : group
}

/** Returns true for an object of the group `metallb.io` except the operator's, and for an AddressSource, which stands for a pool. */
export const isMetalLBResource = (object: JsonObject): boolean =>
  object["kind"] === "AddressSource"
    ? [apiGroup, metallbApiGroup].includes(getApiGroup(object))
    : getApiGroup(object) === metallbApiGroup && object["kind"] !== "MetalLB"

export const isService = ({ apiVersion, kind }: JsonObject): boolean => apiVersion === "v1" && kind === "Service"

/** Other API groups have kinds of the same names, so these include the API version. */
const judgedKinds = new Set(["v1 Service", "v1 Node", "v1 Namespace", "discovery.k8s.io/v1 EndpointSlice"])

/** Returns true if the object can change an address or its announcement, so that a plan judges it. */
export const isJudged = (object: JsonObject, installNamespace: string): boolean =>
  object["kind"] === "Secret" && object["apiVersion"] === "v1"
    ? getObjectId(object, installNamespace).namespace === installNamespace
    : isMetalLBResource(object) || judgedKinds.has(`${asString(object["apiVersion"])} ${asString(object["kind"])}`)

/** The objects of a cluster, by `toObjectKey`. */
export type ObjectSet = ReadonlyMap<string, JsonObject>

/** Indexes objects by `toObjectKey`. The last of two duplicates wins. */
export const createObjectSet = (objects: Iterable<JsonObject>, installNamespace: string): ObjectSet =>
  new Map([...objects].map((object) => [toObjectKey(getObjectId(object, installNamespace)), object]))

/** Returns the namespace of the MetalLB resources, or undefined if none has one. Among several, metallb-system wins. */
export function inferInstallNamespace(objects: readonly JsonObject[]): string | undefined {
  const namespaces = objects.filter(isMetalLBResource).map((object) => getObjectId(object, "").namespace)
  return namespaces.includes("metallb-system") ? "metallb-system" : namespaces.find((name) => name !== "")
}
