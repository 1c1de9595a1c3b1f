import { apiGroup } from "../../common/api-group.ts"

/** An API collection that can be listed and watched, with optional selectors. */
export interface ApiResourceCollection<Kind extends string = string> {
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
export function defineApiCollection<Kind extends string>(
  apiVersion: string,
  resource: string,
  kind: Kind,
  namespace?: string,
): ApiResourceCollection<Kind> {
  const root = apiVersion.includes("/") ? "apis" : "api"
  const scope = namespace === undefined ? "" : `/namespaces/${namespace}`
  return { path: `/${root}/${apiVersion}${scope}/${resource}`, resource, kind, apiVersion }
}

/** Narrows a collection to the object with this name. */
export const withNameFieldSelector = (collection: ApiResourceCollection, name: string): ApiResourceCollection => ({
  ...collection,
  fieldSelector: `metadata.name=${name}`,
})

/** The Services of all namespaces. */
export const serviceCollection = defineApiCollection("v1", "services", "Service")
/** The Nodes of the cluster. */
export const nodeCollection = defineApiCollection("v1", "nodes", "Node")
/** The Namespaces of the cluster. */
export const namespaceCollection = defineApiCollection("v1", "namespaces", "Namespace")
/** Returns the API collection of the Pods in a namespace that match a label selector. */
export const podCollection = (namespace: string, labelSelector: string): ApiResourceCollection => ({
  ...defineApiCollection("v1", "pods", "Pod", namespace),
  labelSelector,
})

/** The Secrets of one namespace. */
export const secretCollection = (namespace: string): ApiResourceCollection =>
  defineApiCollection("v1", "secrets", "Secret", namespace)
/** The ConfigMaps of one namespace. */
export const configMapCollection = (namespace: string): ApiResourceCollection =>
  defineApiCollection("v1", "configmaps", "ConfigMap", namespace)

/** The DaemonSets of all namespaces. */
export const daemonSetCollection = defineApiCollection("apps/v1", "daemonsets", "DaemonSet")
/** The Deployments of all namespaces. */
export const deploymentCollection = defineApiCollection("apps/v1", "deployments", "Deployment")
/** The CustomResourceDefinitions of the cluster. */
export const crdCollection = defineApiCollection(
  "apiextensions.k8s.io/v1",
  "customresourcedefinitions",
  "CustomResourceDefinition",
)

/** The EndpointSlices of all namespaces. */
export const endpointSliceCollection = defineApiCollection("discovery.k8s.io/v1", "endpointslices", "EndpointSlice")

/** Returns the collection of a `metallb.io` kind in a namespace. */
export const metallbCollection = <Kind extends string>(
  namespace: string,
  resource: string,
  kind: Kind,
  version = "v1beta1",
): ApiResourceCollection<Kind> => defineApiCollection(`metallb.io/${version}`, resource, kind, namespace)

/** The API version of Troupe's own kinds. Their CRDs might be missing from the cluster. */
const troupeVersion = `${apiGroup}/v1beta1`

/** The BGPSessionState objects of one namespace. */
export const bgpSessionStateCollection = (namespace: string): ApiResourceCollection =>
  defineApiCollection(troupeVersion, "bgpsessionstates", "BGPSessionState", namespace)

export const serviceProblemsReportCollection = (namespace: string): ApiResourceCollection =>
  defineApiCollection(troupeVersion, "servicereports", "ServiceReport", namespace)

/** The SilentNodeReport objects of one namespace, in which speakers report unreachable nodes. */
export const unresponsiveNodesReportCollection = (namespace: string): ApiResourceCollection =>
  defineApiCollection(troupeVersion, "silentnodereports", "SilentNodeReport", namespace)

const defineFrrK8sCollection = (resource: string, kind: string, namespace?: string): ApiResourceCollection => ({
  ...defineApiCollection("frrk8s.metallb.io/v1beta1", resource, kind, namespace),
  installedBy: "frr-k8s",
})

export const frrK8sCollections = {
  configurations: (namespace: string) => defineFrrK8sCollection("frrconfigurations", "FRRConfiguration", namespace),
  sessionStates: (namespace: string) => defineFrrK8sCollection("bgpsessionstates", "BGPSessionState", namespace),
  nodeStates: defineFrrK8sCollection("frrnodestates", "FRRNodeState"),
} as const
