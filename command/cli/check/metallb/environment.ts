import { parse } from "yaml"
import { type JsonObject, asArray, getObjectAt, asString, asObjectArray } from "../../../../common/json.ts"
import { linkPage } from "../../../../common/release.ts"
import { formatObjectId, getObjectId } from "../../../admin/manifests/objects.ts"
import { createMigrationFinding, type MigrationFinding } from "../finding.ts"
import { type Container, indexByKind, listContainers } from "../../../../kubernetes/objects.ts"
import { findServiceLbTarget } from "../../../admin/metallb/service-lb.ts"

/** Finds competing load balancers, and environments in which layer 2 mode cannot work. */
export function* checkEnvironment(objects: readonly JsonObject[]): Iterable<MigrationFinding> {
  const listKind = indexByKind(objects)
  const formatName = (object: JsonObject) => formatObjectId(getObjectId(object, ""))

  const serviceLb = listKind("DaemonSet").find(findServiceLbTarget)
  if (serviceLb !== undefined)
    yield createMigrationFinding(
      "first",
      "k3s ServiceLB",
      `ServiceLB (${formatName(serviceLb)}) also manages LoadBalancer Services, and would overwrite their addresses. Start the k3s servers with --disable=servicelb`,
    )

  const vip = [...listKind("DaemonSet"), ...listKind("Pod")].find((workload) =>
    listContainers(workload).some(isKubeVipForServices),
  )
  if (vip !== undefined)
    yield createMigrationFinding(
      "first",
      `kube-vip, ${formatName(vip)}`,
      `kube-vip also manages LoadBalancer Services, and would overwrite their addresses. Set its environment variable svc_enable to false. That can change the addresses of its Services, so first read ${linkPage("docs/guides/from-metallb.md#from-k3s-servicelb-or-kube-vip")}. Do not delete kube-vip if it holds the address of your API server.`,
    )

  const proxy = listKind("ConfigMap").find((configMap) => configMap.metadata?.name === "kube-proxy")
  const configuration = parseYamlObject(proxy?.data?.["config.conf"] ?? "")
  if (configuration["mode"] === "ipvs" && getObjectAt(configuration, "ipvs")["strictARP"] !== true)
    yield createMigrationFinding(
      "first",
      "kube-proxy",
      "IPVS mode without strictARP makes every node answer ARP for every address. Set ipvs.strictARP to true in ConfigMap kube-system/kube-proxy, and restart kube-proxy.",
    )

  const layer2 = listKind("L2Advertisement")
  const clouds = new Set(
    listKind("Node").flatMap(
      (node) => /^(aws|gce|azure|digitalocean|oci):/.exec(node.spec?.providerID ?? "")?.[1] ?? [],
    ),
  )
  if (layer2.length > 0 && clouds.size > 0)
    yield createMigrationFinding(
      "different",
      `nodes at ${[...clouds].join(", ")}`,
      "Layer 2 mode does not work, with MetalLB or Troupe, because cloud networks drop ARP for addresses that they did not assign.",
    )
  const wireless = layer2.flatMap((advertisement) =>
    asArray(getObjectAt(advertisement, "spec")["interfaces"]).filter((device) => asString(device).startsWith("wl")),
  )
  if (wireless.length > 0)
    yield createMigrationFinding(
      "different",
      `interface ${wireless.join(", ")}`,
      "Many Wi-Fi access points drop ARP replies for additional addresses. Layer 2 mode then works with neither MetalLB nor Troupe.",
    )
}

const isKubeVipForServices = ({ image, env }: Container): boolean =>
  asString(image).includes("kube-vip/kube-vip") &&
  asObjectArray(env).some(({ name, value }) => name === "svc_enable" && value === "true")

/** Returns an empty object for a text that is no YAML object. */
export function parseYamlObject(text: string): JsonObject {
  try {
    return getObjectAt(parse(text, { prettyErrors: false, logLevel: "error" }))
  } catch {
    return {}
  }
}
