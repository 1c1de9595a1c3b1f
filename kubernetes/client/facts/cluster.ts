import type { NamespaceFacts, NodeFacts, SpeakerPodFacts, Taint } from "../../../config/facts.ts"
import { parseIp } from "../../../protocols/ip.ts"
import { isObject, type JsonObject, asArray, getObjectAt, asStringMap, asString } from "../json.ts"

/** This file converts Nodes, Namespaces and speaker Pods to facts, the fields that Troupe uses. Nothing here throws. */

export function toNodeFacts(node: JsonObject): NodeFacts {
  const metadata = getObjectAt(node, "metadata")
  const status = getObjectAt(node, "status")
  const addressesOfType = (wanted: string) =>
    asArray(status["addresses"])
      .filter(isObject)
      .flatMap(({ type, address }) => (type === wanted ? (parseIp(asString(address)) ?? []) : []))
  const externalIPs = addressesOfType("ExternalIP")
  const taints = taintsOf(getObjectAt(node, "spec"))
  return {
    name: asString(metadata["name"]),
    labels: asStringMap(metadata["labels"]),
    networkUnavailable: asArray(status["conditions"])
      .filter(isObject)
      .some(({ type, status }) => type === "NetworkUnavailable" && status === "True"),
    internalIPs: addressesOfType("InternalIP"),
    ...(externalIPs.length > 0 && { externalIPs }),
    ...(taints.length === 0 ? {} : { taints }),
  }
}

/** Returns the taints sorted and without `timeAdded`. */
function taintsOf(spec: JsonObject): readonly Taint[] {
  const taints = asArray(spec["taints"])
    .filter(isObject)
    .map(({ key, value, effect }) => ({ key: asString(key), value: asString(value), effect: asString(effect) }))
  const order = ({ key, effect }: Taint) => `${key} ${effect}`
  return taints.sort((a, b) => (order(a) < order(b) ? -1 : 1))
}

/** Converts a Namespace to facts. */
export function toNamespaceFacts(namespace: JsonObject): NamespaceFacts {
  const metadata = getObjectAt(namespace, "metadata")
  return { name: asString(metadata["name"]), labels: asStringMap(metadata["labels"]) }
}

/** Converts a speaker Pod to facts. Returns undefined while it has no IP address. */
export function toSpeakerPodFacts(pod: JsonObject): SpeakerPodFacts | undefined {
  const podIP = asString(getObjectAt(pod, "status")["podIP"])
  return podIP === "" ? undefined : { name: asString(getObjectAt(pod, "metadata")["name"]), podIP }
}
