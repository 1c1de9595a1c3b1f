import type { NamespaceFacts, NodeFacts, SpeakerPodFacts, Taint } from "../../../config/facts.ts"
import { parseIp } from "../../../protocols/ip.ts"
import { isObject, type JsonObject, listOf, objectAt, textMap, textOf } from "../json.ts"

/** Converts a Node to facts. Like all converters in this folder, it never throws. */

export function nodeFacts(node: JsonObject): NodeFacts {
  const metadata = objectAt(node, "metadata")
  const status = objectAt(node, "status")
  const addressesOfType = (wanted: string) =>
    listOf(status["addresses"])
      .filter(isObject)
      .flatMap(({ type, address }) => (type === wanted ? (parseIp(textOf(address)) ?? []) : []))
  const externalIPs = addressesOfType("ExternalIP")
  const taints = taintsOf(objectAt(node, "spec"))
  return {
    name: textOf(metadata["name"]),
    labels: textMap(metadata["labels"]),
    networkUnavailable: listOf(status["conditions"])
      .filter(isObject)
      .some(({ type, status }) => type === "NetworkUnavailable" && status === "True"),
    internalIPs: addressesOfType("InternalIP"),
    ...(externalIPs.length > 0 && { externalIPs }),
    ...(taints.length === 0 ? {} : { taints }),
  }
}

/** Returns the taints sorted and without `timeAdded`. */
function taintsOf(spec: JsonObject): readonly Taint[] {
  const taints = listOf(spec["taints"])
    .filter(isObject)
    .map(({ key, value, effect }) => ({ key: textOf(key), value: textOf(value), effect: textOf(effect) }))
  const order = ({ key, effect }: Taint) => `${key} ${effect}`
  return taints.sort((a, b) => (order(a) < order(b) ? -1 : 1))
}

/** Converts a Namespace to facts. */
export function namespaceFacts(namespace: JsonObject): NamespaceFacts {
  const metadata = objectAt(namespace, "metadata")
  return { name: textOf(metadata["name"]), labels: textMap(metadata["labels"]) }
}

/** Converts a speaker Pod to facts. Returns undefined while it has no IP address. */
export function speakerPodFacts(pod: JsonObject): SpeakerPodFacts | undefined {
  const podIP = textOf(objectAt(pod, "status")["podIP"])
  return podIP === "" ? undefined : { name: textOf(objectAt(pod, "metadata")["name"]), podIP }
}
