import { omitUndefined } from "../../../../common/omit-undefined.ts"
import type { ParsedNamespace, ParsedNode, ParsedSpeakerPod, Taint } from "../../../../config/objects.ts"
import { parseIp } from "../../../../protocols/ip.ts"
import { type JsonObject, getObjectAt, asStringMap, asString, asObjectArray } from "../../connection/json.ts"
import { getName } from "../../connection/metadata.ts"

/** Extracts the fields that Troupe uses from a Node. Missing or malformed fields become empty values. */
export function parseNode(node: JsonObject): ParsedNode {
  const metadata = getObjectAt(node, "metadata")
  const status = getObjectAt(node, "status")
  const getAddresses = (wanted: string) =>
    asObjectArray(status["addresses"]).flatMap(({ type, address }) =>
      type === wanted ? (parseIp(asString(address)) ?? []) : [],
    )
  const externalIPs = getAddresses("ExternalIP")
  const taints = readTaints(getObjectAt(node, "spec"))
  return omitUndefined({
    name: asString(metadata["name"]),
    labels: asStringMap(metadata["labels"]),
    networkUnavailable: asObjectArray(status["conditions"]).some(
      ({ type, status }) => type === "NetworkUnavailable" && status === "True",
    ),
    internalIPs: getAddresses("InternalIP"),
    externalIPs: externalIPs.length > 0 ? externalIPs : undefined,
    taints: taints.length > 0 ? taints : undefined,
  })
}

/** Returns the taints sorted and without `timeAdded`. */
function readTaints(spec: JsonObject): readonly Taint[] {
  const taints = asObjectArray(spec["taints"]).map(({ key, value, effect }) => ({
    key: asString(key),
    value: asString(value),
    effect: asString(effect),
  }))
  const getSortKey = ({ key, effect }: Taint) => `${key} ${effect}`
  return taints.sort((a, b) => (getSortKey(a) < getSortKey(b) ? -1 : 1))
}

/** Extracts the fields that Troupe uses from a Namespace. */
export function parseNamespace(namespace: JsonObject): ParsedNamespace {
  const metadata = getObjectAt(namespace, "metadata")
  return { name: asString(metadata["name"]), labels: asStringMap(metadata["labels"]) }
}

/** Extracts the name and the IP address of a speaker Pod. Returns undefined if the Pod has no IP address yet. */
export function parseSpeakerPod(pod: JsonObject): ParsedSpeakerPod | undefined {
  const podIP = asString(getObjectAt(pod, "status")["podIP"])
  return podIP === "" ? undefined : { name: getName(pod), podIP }
}
