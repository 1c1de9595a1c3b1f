import { isObject, type JsonObject, listOf, objectAt, textMap, textOf } from "../../kubernetes/client/json.ts"
import { loadBalancerClassIn } from "../../admin/manifests/load-balancer-class.ts"

/** The load balancer of the kind that Troupe replaces, as its workloads show it. */
export interface Installed {
  readonly namespace: string
  /** The image's tag. */
  readonly version: string
  /** It is Troupe already. */
  readonly isTroupe: boolean
  /** `chart`: something else than Helm renders its chart, as Argo CD does. */
  readonly by: "manifests" | "operator" | "chart" | { readonly release: string }
  readonly bgp: "native" | "frr" | "frr-k8s"
  readonly loadBalancerClass: string
}

/** By the DaemonSet of the speakers, wherever it is. Undefined: there is none. */
export function installedIn(objects: readonly JsonObject[]): Installed | undefined {
  const speaker = objects.find(
    (object) => object["kind"] === "DaemonSet" && containerOf(object, "speaker") !== undefined,
  )
  if (speaker === undefined) return undefined
  const container = containerOf(speaker, "speaker") ?? {}
  const metadata = objectAt(speaker, "metadata")
  const namespace = textOf(metadata["namespace"])
  const image = textOf(container["image"])
  const release = textMap(metadata["annotations"])["meta.helm.sh/release-name"]
  const owners = listOf(metadata["ownerReferences"]).filter(isObject)
  const isOfChart = textMap(metadata["labels"])["helm.sh/chart"] !== undefined
  const byOthers = owners.some(({ kind }) => kind === "MetalLB") ? "operator" : isOfChart ? "chart" : "manifests"
  return {
    namespace,
    version: /:([^:@/]+)(?:@|$)/.exec(image)?.[1] ?? "of unknown version",
    isTroupe: image.includes("troupe"),
    by: release === undefined ? byOthers : { release },
    bgp: bgpOf(speaker, container),
    loadBalancerClass: loadBalancerClassIn(objects, namespace),
  }
}

const containersOf = (workload: JsonObject | undefined): readonly JsonObject[] =>
  listOf(objectAt(workload, "spec", "template", "spec")["containers"]).filter(isObject)

const containerOf = (workload: JsonObject | undefined, name: string): JsonObject | undefined =>
  containersOf(workload).find((container) => container["name"] === name)

function bgpOf(speaker: JsonObject, container: JsonObject): Installed["bgp"] {
  const type = listOf(container["env"]).find((one) => objectAt(one)["name"] === "METALLB_BGP_TYPE")
  const value = textOf(objectAt(type)["value"])
  if (value.startsWith("frr-k8s")) return "frr-k8s"
  return value === "frr" || containersOf(speaker).some(({ name }) => name === "frr") ? "frr" : "native"
}
