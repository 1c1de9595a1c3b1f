import { addressAnnotation } from "../../../kubernetes/client/writers/service-status-plan.ts"
import { additionalAnnotation } from "../../../config/additional-ips.ts"
import { apiGroup } from "../../../common/api-group.ts"
import { asStringMap, getObjectAt, type JsonObject } from "../../../common/json.ts"
import { troupeAnnotations } from "../../../config/annotations.ts"
import { listAnnotationKeys } from "../../../config/peer-sources.ts"
import { hostnameAnnotation } from "../../../decisions/address-source/demand.ts"
import { legacyAnnotationPrefix } from "../../../decisions/allocation/request.ts"

const metallbNames = ["address-pool", "allow-shared-ip", "ip-allocated-from-pool", "loadBalancerIPs"]

/**
 * The annotations whose values go into the archive. Any other may hold a credential, or a packed copy of its whole object, as
 * k3s, Argo CD and kubectl keep them. A whole prefix is never trusted, because anybody can write under it.
 */
export const harmlessAnnotations: ReadonlySet<string> = new Set([
  ...Object.values(troupeAnnotations).flatMap((described) => Object.keys(described)),
  hostnameAnnotation,
  additionalAnnotation,
  addressAnnotation,
  `${apiGroup}/awaited-peers`,
  `${apiGroup}/kept-from`,
  ...metallbNames.flatMap((name) => [`metallb.io/${name}`, `${legacyAnnotationPrefix}/${name}`]),

  // What kube-proxy or a rival load balancer does with a Service.
  "service.kubernetes.io/topology-mode",
  "service.kubernetes.io/topology-aware-hints",
  "kube-vip.io/loadbalancerIPs",
  "kube-vip.io/vipHost",
  "kube-vip.io/ignore",
  "lbipam.cilium.io/ips",
  "service.cilium.io/type",
  "service.cilium.io/forwarding-mode",

  // How Troupe was installed, when it was restarted, and how it is scraped.
  "meta.helm.sh/release-name",
  "meta.helm.sh/release-namespace",
  "helm.sh/resource-policy",
  "deployment.kubernetes.io/revision",
  "kubectl.kubernetes.io/restartedAt",
  "prometheus.io/scrape",
  "prometheus.io/scheme",
  "prometheus.io/port",
])

/** Returns the annotations of a Node that go into the archive. They include those from which a BGPPeer takes an address or an ASN. */
export function listNodeAnnotations(objects: readonly JsonObject[]): ReadonlySet<string> {
  const peers = objects
    .filter(({ kind }) => kind === "BGPPeer")
    .map((peer) => ({ annotations: asStringMap(getObjectAt(peer, "metadata")["annotations"]) }))
  return new Set([...harmlessAnnotations, ...listAnnotationKeys(peers)])
}
