import { apiGroup } from "../../common/api-group.ts"

/** An API collection that can be listed and watched, with optional selectors. */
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

const core = (resource: string, kind: string, namespace?: string): Collection => ({
  path: `/api/v1${namespace === undefined ? "" : `/namespaces/${namespace}`}/${resource}`,
  resource,
  kind,
  apiVersion: "v1",
})

export const serviceCollection = core("services", "Service")
export const nodeCollection = core("nodes", "Node")
export const namespaceCollection = core("namespaces", "Namespace")
export const podCollection = (namespace: string, labelSelector: string): Collection => ({
  ...core("pods", "Pod", namespace),
  labelSelector,
})

export const secretCollection = (namespace: string): Collection => core("secrets", "Secret", namespace)
export const configMapCollection = (namespace: string): Collection => core("configmaps", "ConfigMap", namespace)

/** Returns the collection of a resource in all namespaces, or of a cluster-scoped one. */
export const clusterWideCollection = (apiVersion: string, resource: string, kind: string): Collection => ({
  path: `/${apiVersion.includes("/") ? "apis" : "api"}/${apiVersion}/${resource}`,
  resource,
  kind,
  apiVersion,
})

export const daemonSetCollection = clusterWideCollection("apps/v1", "daemonsets", "DaemonSet")
export const deploymentCollection = clusterWideCollection("apps/v1", "deployments", "Deployment")
export const crdCollection = clusterWideCollection(
  "apiextensions.k8s.io/v1",
  "customresourcedefinitions",
  "CustomResourceDefinition",
)

export const endpointSliceCollection: Collection = {
  path: "/apis/discovery.k8s.io/v1/endpointslices",
  resource: "endpointslices",
  kind: "EndpointSlice",
  apiVersion: "discovery.k8s.io/v1",
}

/** Returns the collection of a `metallb.io` kind in a namespace. */
export const metallbCollection = <Kind extends string>(
  namespace: string,
  resource: string,
  kind: Kind,
  version = "v1beta1",
): Collection<Kind> => ({
  path: `/apis/metallb.io/${version}/namespaces/${namespace}/${resource}`,
  resource,
  kind,
  apiVersion: `metallb.io/${version}`,
})

/** Returns the collection of a Troupe kind. Its CRD may not be installed. */
const troupeCollection = (namespace: string, resource: string, kind: string): Collection => ({
  path: `/apis/${apiGroup}/v1beta1/namespaces/${namespace}/${resource}`,
  resource,
  kind,
  apiVersion: `${apiGroup}/v1beta1`,
})

export const sessionStateCollection = (namespace: string): Collection =>
  troupeCollection(namespace, "bgpsessionstates", "BGPSessionState")

export const serviceReportCollection = (namespace: string): Collection =>
  troupeCollection(namespace, "servicereports", "ServiceReport")

export const silentNodeCollection = (namespace: string): Collection =>
  troupeCollection(namespace, "silentnodereports", "SilentNodeReport")

const ofFrrK8s = (resource: string, kind: string, namespace?: string): Collection => ({
  path: `/apis/frrk8s.metallb.io/v1beta1${namespace === undefined ? "" : `/namespaces/${namespace}`}/${resource}`,
  resource,
  kind,
  apiVersion: "frrk8s.metallb.io/v1beta1",
  installedBy: "frr-k8s",
})

export const frrK8sCollections = {
  configurations: (namespace: string) => ofFrrK8s("frrconfigurations", "FRRConfiguration", namespace),
  sessionStates: (namespace: string) => ofFrrK8s("bgpsessionstates", "BGPSessionState", namespace),
  nodeStates: ofFrrK8s("frrnodestates", "FRRNodeState"),
} as const
