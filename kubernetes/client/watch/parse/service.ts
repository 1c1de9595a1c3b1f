import { omitUndefined } from "../../../../common/omit-undefined.ts"
import { maxSourceRanges, type ServiceCondition, type ParsedService } from "../../../../config/objects.ts"
import {
  asArray,
  asNumber,
  getObjectAt,
  asStringMap,
  asString,
  asStringArray,
  asObjectArray,
} from "../../../../common/json.ts"
import { parseIp } from "../../../../protocols/ip.ts"
import type { ObjectMeta, Service, ServiceIngress } from "../../../objects.ts"

/** The API server accepts 80,000, and the controller indexes them. */
const maxExternalIPs = 256

/** Extracts the fields that Troupe uses from a Service. Missing or malformed fields become empty values. */
export function parseService(service: Service): ParsedService {
  const metadata = service.metadata ?? {}
  const spec = service.spec ?? {}
  const namespace = asString(metadata.namespace)
  const name = asString(metadata.name)
  const clusterIPs = asStringArray(spec.clusterIPs)
  const clusterIP = asString(spec.clusterIP)
  const externalIPs = asStringArray(asArray(spec.externalIPs).slice(0, maxExternalIPs))
  const ingress = asObjectArray(service.status?.loadBalancer?.ingress)
  const conditions = readConditions(service)
  const portNames = asObjectArray(spec.ports).map(({ name }) => asString(name))
  const sourceRanges = asStringArray(asArray(spec.loadBalancerSourceRanges).slice(0, maxSourceRanges))

  return omitUndefined({
    key: `${namespace}/${name}`,
    namespace,
    name,
    uid: asString(metadata.uid),
    resourceVersion: asString(metadata.resourceVersion),
    createdAtMs: (ingress.length === 0 && Date.parse(asString(metadata.creationTimestamp))) || undefined,
    labels: asStringMap(metadata.labels),
    annotations: asStringMap(metadata.annotations),
    type: asString(spec.type),
    loadBalancerClass: asString(spec.loadBalancerClass) || undefined,
    loadBalancerIP: asString(spec.loadBalancerIP) || undefined,
    clusterIPs: clusterIPs.length > 0 || clusterIP === "" ? clusterIPs : [clusterIP],
    externalIPs: externalIPs.length > 0 ? externalIPs : undefined,
    ipFamilies: asStringArray(spec.ipFamilies),
    ipFamilyPolicy: asString(spec.ipFamilyPolicy),
    externalTrafficPolicy: asString(spec.externalTrafficPolicy),
    selector: asStringMap(spec.selector),
    ports: asObjectArray(spec.ports).map((port) => ({
      protocol: asString(port.protocol) || "TCP",
      port: asNumber(port.port),
    })),
    portNames: portNames.some((name) => name !== "") ? portNames : undefined,
    sourceRanges: sourceRanges.length > 0 ? sourceRanges : undefined,
    hasAffinity: spec.sessionAffinity === "ClientIP" || undefined,
    // A status write keeps an address's spelling, so another spelling must not count as a difference.
    ingress: ingress.map((entry) => ({ ip: parseIp(asString(entry.ip)) ?? asString(entry.ip) })),
    foreignStatusWriter: asString(listForeignWriters(metadata)[0]?.manager) || undefined,
    hasStrayFields: (!ingress.every(isPlainEntry) && !hasIngressOwner(metadata)) || undefined,
    conditions: Object.keys(conditions).length > 0 ? conditions : undefined,
  })
}

/**
 * The field manager names of Troupe and of MetalLB (`controller`). Any other manager of a Service's load balancer status
 * indicates a competing load balancer.
 */
const ownManagers = new Set(["troupe", "controller"])

const listForeignWriters = ({ managedFields }: ObjectMeta) =>
  asObjectArray(managedFields).filter(
    (entry) =>
      "f:ingress" in getObjectAt(entry.fieldsV1, "f:status", "f:loadBalancer") &&
      !ownManagers.has(asString(entry.manager)),
  )

/** Returns true if another controller has claimed the ingress entries by server-side apply. kubectl is no controller. */
export const hasIngressOwner = (metadata: ObjectMeta): boolean =>
  listForeignWriters(metadata).some(
    ({ operation, manager }) => operation === "Apply" && !asString(manager).startsWith("kubectl"),
  )

/** Returns true for an ingress entry with only an address and the API server's default. */
export const isPlainEntry = ({ ip, ipMode = "VIP", hostname, ports }: ServiceIngress): boolean =>
  asString(ip) !== "" && ipMode === "VIP" && asString(hostname) === "" && asArray(ports).length === 0

function readConditions(service: Service): Readonly<Record<string, ServiceCondition>> {
  const found = asObjectArray(service.status?.conditions)
  return Object.fromEntries(
    found.flatMap(({ type, status, reason, message }) =>
      typeof type === "string" && (status === "True" || status === "False" || status === "Unknown")
        ? [[type, { status, reason: asString(reason), message: asString(message) }] as const]
        : [],
    ),
  )
}

/** The fields of a Service that are needed to remove the Pods of a dead node from its endpoints. */
export interface FencedService {
  readonly service: ParsedService
  readonly publishNotReadyAddresses: boolean
}
