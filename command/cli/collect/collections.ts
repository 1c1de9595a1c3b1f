import { apiGroup } from "../../../common/api-group.ts"
import { type Collection, defineCollection } from "../../../kubernetes/client/connection/collections.ts"

export interface ArchivedCollection extends Collection {
  /** File name in the archive. */
  readonly file: string
}

/** Returns the Kubernetes resource types whose objects go into the support archive. */
export function listArchivedCollections(namespace: string): readonly ArchivedCollection[] {
  const createCollection = (
    apiVersion: string,
    resource: string,
    kind: string,
    isNamespaced: boolean,
    rest: Partial<ArchivedCollection> = {},
  ): ArchivedCollection => ({
    ...defineCollection(apiVersion, resource, kind, isNamespaced ? namespace : undefined),
    file: resource,
    ...rest,
  })
  const createMetallbCollection = (resource: string, kind: string, version = "v1beta1") =>
    createCollection(`metallb.io/${version}`, resource, kind, true)

  return [
    createMetallbCollection("ipaddresspools", "IPAddressPool"),
    createMetallbCollection("l2advertisements", "L2Advertisement"),
    createMetallbCollection("bgpadvertisements", "BGPAdvertisement"),
    createMetallbCollection("bgppeers", "BGPPeer", "v1beta2"),
    createMetallbCollection("communities", "Community"),
    createMetallbCollection("bfdprofiles", "BFDProfile"),
    createMetallbCollection("servicel2statuses", "ServiceL2Status"),
    createMetallbCollection("servicebgpstatuses", "ServiceBGPStatus"),
    createMetallbCollection("configurationstates", "ConfigurationState"),
    createCollection(`${apiGroup}/v1beta1`, "addresssources", "AddressSource", true),
    createCollection("v1", "services", "Service", false),
    createCollection("discovery.k8s.io/v1", "endpointslices", "EndpointSlice", false),
    createCollection("v1", "nodes", "Node", false),
    createCollection("v1", "namespaces", "Namespace", false),
    createCollection("networking.k8s.io/v1", "servicecidrs", "ServiceCIDR", false),
    createCollection("v1", "pods", "Pod", true),
    createCollection("apps/v1", "deployments", "Deployment", true),
    createCollection("apps/v1", "daemonsets", "DaemonSet", true),
    createCollection("v1", "configmaps", "ConfigMap", true),
    // The support archive never has a Secret's values. They are read only to redact any copies of them in other files.
    createCollection("v1", "secrets", "Secret", true),
    createCollection("coordination.k8s.io/v1", "leases", "Lease", true),
    createCollection("v1", "events", "Event", true),
    createCollection("v1", "events", "Event", false, {
      fieldSelector: "involvedObject.kind=Service",
      file: "events-of-services",
    }),
    createCollection(
      "admissionregistration.k8s.io/v1",
      "validatingwebhookconfigurations",
      "ValidatingWebhookConfiguration",
      false,
      {
        fieldSelector: "metadata.name=metallb-webhook-configuration",
      },
    ),
    createCollection("frrk8s.metallb.io/v1beta1", "frrconfigurations", "FRRConfiguration", false),
    createCollection("frrk8s.metallb.io/v1beta1", "frrnodestates", "FRRNodeState", false),
  ]
}
