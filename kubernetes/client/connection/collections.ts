import { apiGroup } from "../../../common/api-group.ts"

/** An API collection that can be listed and watched, with optional selectors. Its objects are `ObjectOf<Kind>`. */
export interface Collection<Kind extends string = string> {
  readonly path: string
  /** The plural resource name, such as `services`. */
  readonly resource: string
  readonly kind: Kind
  readonly apiVersion: string
  readonly labelSelector?: string
  readonly fieldSelector?: string
  /** The project that installs this CRD, if it is not Troupe. */
  readonly installedBy?: string
}

/** Returns the collection of a resource. Omit `namespace` for all namespaces, or for a cluster-scoped resource. */
export function defineCollection<Kind extends string>(
  apiVersion: string,
  resource: string,
  kind: Kind,
  namespace?: string,
): Collection<Kind> {
  const root = apiVersion.includes("/") ? "apis" : "api"
  const scope = namespace === undefined ? "" : `/namespaces/${namespace}`
  return { path: `/${root}/${apiVersion}${scope}/${resource}`, resource, kind, apiVersion }
}

/** Narrows a collection to the object with this name. */
export const selectByName = <Kind extends string>(collection: Collection<Kind>, name: string): Collection<Kind> => ({
  ...collection,
  fieldSelector: `metadata.name=${name}`,
})

/** The Services of all namespaces. */
export const serviceCollection = defineCollection("v1", "services", "Service")
/** The Nodes of the cluster. */
export const nodeCollection = defineCollection("v1", "nodes", "Node")
/** The Namespaces of the cluster. */
export const namespaceCollection = defineCollection("v1", "namespaces", "Namespace")
/** Returns the API collection of the Pods in a namespace that match a label selector. */
export const podCollection = (namespace: string, labelSelector = ""): Collection<"Pod"> => ({
  ...defineCollection("v1", "pods", "Pod", namespace),
  labelSelector,
})

/** The Secrets of one namespace. */
export const secretCollection = (namespace: string) => defineCollection("v1", "secrets", "Secret", namespace)
/** The ConfigMaps of one namespace. */
export const configMapCollection = (namespace: string) => defineCollection("v1", "configmaps", "ConfigMap", namespace)
/** The Events of one namespace. */
export const eventCollection = (namespace: string) => defineCollection("v1", "events", "Event", namespace)
/** The Leases of one namespace. */
export const leaseCollection = (namespace: string) =>
  defineCollection("coordination.k8s.io/v1", "leases", "Lease", namespace)

/** The DaemonSets of all namespaces. */
export const daemonSetCollection = defineCollection("apps/v1", "daemonsets", "DaemonSet")
/** The Deployments of all namespaces. */
export const deploymentCollection = defineCollection("apps/v1", "deployments", "Deployment")
/** The CustomResourceDefinitions of the cluster. */
export const crdCollection = defineCollection(
  "apiextensions.k8s.io/v1",
  "customresourcedefinitions",
  "CustomResourceDefinition",
)

/** The EndpointSlices of all namespaces. */
export const endpointSliceCollection = defineCollection("discovery.k8s.io/v1", "endpointslices", "EndpointSlice")

/** Returns the collection of a `metallb.io` kind in a namespace. */
export const metallbCollection = <Kind extends string>(
  namespace: string,
  resource: string,
  kind: Kind,
  version = "v1beta1",
): Collection<Kind> => defineCollection(`metallb.io/${version}`, resource, kind, namespace)

/** The API version of Troupe's own kinds. Their CRDs might be missing from the cluster. */
const troupeVersion = `${apiGroup}/v1beta1`

/** The BGPSessionState objects of one namespace. */
export const sessionStateCollection = (namespace: string): Collection =>
  defineCollection(troupeVersion, "bgpsessionstates", "BGPSessionState", namespace)

export const addressSourceCollection = (namespace: string): Collection =>
  defineCollection(troupeVersion, "addresssources", "AddressSource", namespace)

export const serviceReportCollection = (namespace: string): Collection =>
  defineCollection(troupeVersion, "servicereports", "ServiceReport", namespace)

/** The SilentNodeReport objects of one namespace, in which speakers report unreachable nodes. */
export const silentNodeCollection = (namespace: string): Collection =>
  defineCollection(troupeVersion, "silentnodereports", "SilentNodeReport", namespace)

const defineFrrK8sCollection = (resource: string, kind: string, namespace?: string): Collection => ({
  ...defineCollection("frrk8s.metallb.io/v1beta1", resource, kind, namespace),
  installedBy: "frr-k8s",
})

export const frrK8sCollections = {
  configurations: (namespace: string) => defineFrrK8sCollection("frrconfigurations", "FRRConfiguration", namespace),
  sessionStates: (namespace: string) => defineFrrK8sCollection("bgpsessionstates", "BGPSessionState", namespace),
  nodeStates: defineFrrK8sCollection("frrnodestates", "FRRNodeState"),
} as const

export const configStateCollection = (namespace: string): Collection =>
  metallbCollection(namespace, "configurationstates", "ConfigurationState")
