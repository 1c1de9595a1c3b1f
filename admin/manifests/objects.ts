import { metallbApiGroup } from "../../kubernetes/resources/kind.ts"
import { type JsonObject, getObjectAt, asString } from "../../kubernetes/client/json.ts"

/** Identifies an object regardless of its API version. */
export interface KubernetesObjectId {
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
export function getKubernetesObjectId(object: JsonObject, installNamespace: string): KubernetesObjectId {
  const metadata = getObjectAt(object, "metadata")
  const kind = asString(object["kind"])
  const declared = asString(metadata["namespace"])
  const fallback = isMetalLBResource(object) || kind === "Secret" ? installNamespace : "default"
  return { kind, namespace: clusterScoped.has(kind) ? "" : declared || fallback, name: asString(metadata["name"]) }
}

/** Returns the key of an object in a `KubernetesObjectMap`. */
export const toKubernetesObjectKey = ({ kind, namespace, name }: KubernetesObjectId): string =>
  `${kind} ${namespace}/${name}`

/** Formats an ID for output: `IPAddressPool metallb-system/blue`. */
export const formatKubernetesObjectId = ({ kind, namespace, name }: KubernetesObjectId): string =>
  `${kind} ${namespace === "" ? name : `${namespace}/${name}`}`

/** Returns the API group, which is empty for the core group. */
const getApiGroup = ({ apiVersion }: JsonObject): string => {
  const [group = "", version] = asString(apiVersion).split("/")
  return version === undefined ? "" : group
}

/** Returns true for an object of the group `metallb.io`. */
export const isMetalLBResource = (object: JsonObject): boolean => getApiGroup(object) === metallbApiGroup

/** The objects of a cluster, by `toKubernetesObjectKey`. */
export type KubernetesObjectMap = ReadonlyMap<string, JsonObject>

/** Indexes objects by `toKubernetesObjectKey`. The last of two duplicates wins. */
export const createKubernetesObjectMap = (
  objects: Iterable<JsonObject>,
  installNamespace: string,
): KubernetesObjectMap =>
  new Map(
    [...objects].map((object) => [toKubernetesObjectKey(getKubernetesObjectId(object, installNamespace)), object]),
  )

/** Returns the namespace of the MetalLB resources, or undefined if none has one. Among several, metallb-system wins. */
export function inferInstallNamespace(objects: readonly JsonObject[]): string | undefined {
  const namespaces = objects.filter(isMetalLBResource).map((object) => getKubernetesObjectId(object, "").namespace)
  return namespaces.includes("metallb-system") ? "metallb-system" : namespaces.find((name) => name !== "")
}
