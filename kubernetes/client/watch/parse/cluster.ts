import { omitUndefined } from "../../../../common/omit-undefined.ts"
import { apiGroup } from "../../../../common/api-group.ts"
import {
  maxGateways,
  maxOtherHosts,
  type NodeGateways,
  type NodeDeparture,
  type ParsedNamespace,
  type ParsedNode,
  type ParsedSpeakerPod,
  type Taint,
} from "../../../../config/objects.ts"
import { parseIp } from "../../../../protocols/ip.ts"
import { getObjectAt, asStringMap, asString, asObjectArray } from "../../../../common/json.ts"
import { getName } from "../../connection/metadata.ts"
import { type ApiObject, findCondition, type ObjectMeta, type ObjectOf, type Pod } from "../../../objects.ts"

/** Extracts the fields that Troupe uses from a Node. Missing or malformed fields become empty values. */
export function parseNode(node: ObjectOf<"Node">): ParsedNode {
  const metadata = node.metadata ?? {}
  const status = node.status ?? {}
  const getAddresses = (wanted: string) =>
    asObjectArray(status.addresses).flatMap(({ type, address }) =>
      type === wanted ? (parseIp(asString(address)) ?? []) : [],
    )
  const externalIPs = getAddresses("ExternalIP")
  const taints = readTaints(node)
  const conditions = asObjectArray(status.conditions)
  const trueTypes = new Set(conditions.flatMap(({ type, status }) => (status === "True" ? [type] : [])))
  const ready = conditions.find(({ type, status }) => type === "Ready" && status === "False")
  const notReady = ready && [ready.reason, ready.message].map(asString).filter(Boolean).join(": ")
  return omitUndefined({
    name: asString(metadata.name),
    labels: asStringMap(metadata.labels),
    networkUnavailable: trueTypes.has("NetworkUnavailable"),
    notReady,
    departure: findDeparture(metadata, trueTypes, notReady),
    internalIPs: getAddresses("InternalIP"),
    externalIPs: externalIPs.length > 0 ? externalIPs : undefined,
    taints: taints.length > 0 ? taints : undefined,
  })
}

/** The lifecycle conditions of KEP-5683, other than that for a shutdown. */
const maintenanceTypes = ["DrainInProgress", "Drained", "MaintenanceInProgress"]

function findDeparture(
  metadata: ObjectMeta,
  trueTypes: ReadonlySet<unknown>,
  notReady = "",
): NodeDeparture | undefined {
  // Before KEP-5683, kubelet reports a graceful shutdown only in this message.
  if (notReady.includes("node is shutting down") || trueTypes.has("GracefulNodeShutdownInProgress"))
    return "shutting-down"
  if (asString(metadata.deletionTimestamp) !== "") return "deleting"
  return maintenanceTypes.some((type) => trueTypes.has(type)) ? "maintenance" : undefined
}

/** Returns the taints sorted and without `timeAdded`. */
function readTaints({ spec }: ObjectOf<"Node">): readonly Taint[] {
  const taints = asObjectArray(spec?.taints).map(({ key, value, effect }) => ({
    key: asString(key),
    value: asString(value),
    effect: asString(effect),
  }))
  const getSortKey = ({ key, effect }: Taint) => `${key} ${effect}`
  return taints.sort((a, b) => (getSortKey(a) < getSortKey(b) ? -1 : 1))
}

/** Extracts the fields that Troupe uses from a Namespace. */
export function parseNamespace(namespace: ApiObject): ParsedNamespace {
  const metadata = namespace.metadata ?? {}
  return { name: asString(metadata.name), labels: asStringMap(metadata.labels) }
}

/** Extracts the name and the IP address of a speaker Pod. Returns undefined if the Pod has no IP address yet. */
export function parseSpeakerPod(pod: Pod): ParsedSpeakerPod | undefined {
  const podIP = asString(pod.status?.podIP)
  const isDeleted = pod.metadata?.deletionTimestamp !== undefined || undefined
  return podIP === "" ? undefined : omitUndefined({ name: getName(pod), podIP, isDeleted })
}

/** The condition of a speaker's ConfigurationState whose message lists its node's gateways, separated by commas. */
export const gatewayConditionType = `${apiGroup}/Gateways`

/** The condition of a ConfigurationState whose message lists `OtherHosts`, as `ADDRESS=USER` separated by commas. */
export const otherHostsConditionType = `${apiGroup}/OtherHosts`

/** Reads the gateways and other hosts from a ConfigurationState. Returns undefined if it lists neither. */
export function parseGateways(state: ApiObject): NodeGateways | undefined {
  const readList = (type: string, limit: number) =>
    asString(findCondition({ status: getObjectAt(state.status) }, type)?.message).split(",", limit)
  const addresses = readList(gatewayConditionType, maxGateways).flatMap((text) => parseIp(text) ?? [])
  const hosts = readList(otherHostsConditionType, maxOtherHosts).flatMap((entry) => {
    const [, text = "", user = ""] =
      /^([^=]+)=([\w:-]{1,32}(?: withheld| proxied| announced)?)(?: |$)/.exec(entry) ?? []
    const address = parseIp(text)
    return address === undefined ? [] : [[address, user] as const]
  })
  if (addresses.length + hosts.length === 0) return undefined
  const node = getName(state).replace(/^speaker-/, "")
  return omitUndefined({ node, addresses, otherHosts: hosts.length > 0 ? new Map(hosts) : undefined })
}
