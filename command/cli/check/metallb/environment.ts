import { parse } from "yaml"
import { type JsonObject, asArray, getObjectAt, asString } from "../../../../common/json.ts"
import { createMigrationFinding, type MigrationFinding } from "../finding.ts"
import { indexByKind } from "../../../../kubernetes/objects.ts"
import { findRivals } from "../../../admin/health/rivals.ts"

/** No rival takes a Service that has a class. */
export const checkRivalsFirst = (objects: readonly JsonObject[], loadBalancerClass = ""): readonly MigrationFinding[] =>
  (loadBalancerClass === "" ? findRivals(objects) : []).map(({ name, sign, cure }) =>
    createMigrationFinding(
      "first",
      `${name}, ${sign}`,
      `${name} also manages LoadBalancer Services, and would overwrite their addresses. ${cure}.`,
    ),
  )

/** Returns kube-proxy's configuration, if the cluster keeps it where kubeadm does. */
export function readKubeProxy(objects: readonly JsonObject[]): JsonObject {
  const proxy = indexByKind(objects)("ConfigMap").find(({ metadata }) => metadata?.name === "kube-proxy")
  return parseYamlObject(proxy?.data?.["config.conf"] ?? "")
}

/** Finds environments in which layer 2 mode cannot work. */
export function* checkEnvironment(objects: readonly JsonObject[]): Iterable<MigrationFinding> {
  const listKind = indexByKind(objects)
  const configuration = readKubeProxy(objects)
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

/** Returns an empty object for a text that is no YAML object. */
export function parseYamlObject(text: string): JsonObject {
  try {
    return getObjectAt(parse(text, { prettyErrors: false, logLevel: "error" }))
  } catch {
    return {}
  }
}
