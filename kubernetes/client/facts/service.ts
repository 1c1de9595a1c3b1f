import type { ServiceCondition, ServiceFacts } from "../../../config/facts.ts"
import {
  isObject,
  type JsonObject,
  listOf,
  numberOf,
  objectAt,
  optionalText,
  textMap,
  textOf,
  textsOf,
} from "../json.ts"

/** Converts a Service to facts. Missing or malformed fields become empty values. */
export function serviceFacts(service: JsonObject): ServiceFacts {
  const metadata = objectAt(service, "metadata")
  const spec = objectAt(service, "spec")
  const namespace = textOf(metadata["namespace"])
  const name = textOf(metadata["name"])
  const clusterIPs = textsOf(spec["clusterIPs"])
  const clusterIP = textOf(spec["clusterIP"])
  const externalIPs = textsOf(spec["externalIPs"])
  const conditions = serviceConditions(service)
  return {
    key: `${namespace}/${name}`,
    namespace,
    name,
    uid: textOf(metadata["uid"]),
    resourceVersion: textOf(metadata["resourceVersion"]),
    labels: textMap(metadata["labels"]),
    annotations: textMap(metadata["annotations"]),
    type: textOf(spec["type"]),
    ...optionalText("loadBalancerClass", spec["loadBalancerClass"]),
    ...optionalText("loadBalancerIP", spec["loadBalancerIP"]),
    clusterIPs: clusterIPs.length > 0 || clusterIP === "" ? clusterIPs : [clusterIP],
    ...(externalIPs.length > 0 && { externalIPs }),
    ipFamilies: textsOf(spec["ipFamilies"]),
    ipFamilyPolicy: textOf(spec["ipFamilyPolicy"]),
    externalTrafficPolicy: textOf(spec["externalTrafficPolicy"]),
    selector: textMap(spec["selector"]),
    ports: listOf(spec["ports"])
      .filter(isObject)
      .map((port) => ({ protocol: textOf(port["protocol"]) || "TCP", port: numberOf(port["port"]) })),
    ingress: listOf(objectAt(service, "status", "loadBalancer")["ingress"])
      .filter(isObject)
      .map((entry) => ({ ip: textOf(entry["ip"]) })),
    ...optionalText("foreignStatusWriter", foreignStatusWriter(metadata)),
    ...(Object.keys(conditions).length > 0 && { conditions }),
  }
}

/** MetalLB's field manager is the name of its binary. */
const ownManagers = new Set(["troupe", "controller"])

const foreignStatusWriter = ({ managedFields }: JsonObject): string | undefined =>
  listOf(managedFields)
    .filter((entry) => "f:ingress" in objectAt(entry, "fieldsV1", "f:status", "f:loadBalancer"))
    .map((entry) => textOf(objectAt(entry)["manager"]))
    .find((manager) => !ownManagers.has(manager))

function serviceConditions(service: JsonObject): Readonly<Record<string, ServiceCondition>> {
  const found = listOf(objectAt(service, "status")["conditions"]).filter(isObject)
  return Object.fromEntries(
    found.flatMap(({ type, status, reason, message }) =>
      typeof type === "string" && (status === "True" || status === "False" || status === "Unknown")
        ? [[type, { status, reason: textOf(reason), message: textOf(message) }] as const]
        : [],
    ),
  )
}
