import { isObject, type JsonObject, asArray, getObjectAt, asStringMap, asString } from "../../common/json.ts"
import { findLoadBalancerClass } from "../../admin/manifests/load-balancer-class.ts"

/** The names of MetalLB's two components, which are also the names of their containers. */
export const metallbComponents = ["controller", "speaker"] as const
/** A component of MetalLB or Troupe: "controller" or "speaker". */
export type MetallbComponent = (typeof metallbComponents)[number]

/** An installation of MetalLB or Troupe, as read from its workloads. */
export interface DetectedInstallation {
  readonly namespace: string
  /** The image's tag. */
  readonly version: string
  /** True if the speakers already run Troupe's image. */
  readonly isTroupe: boolean
  /** The installation method. `chart` means that a tool such as Argo CD renders the chart without a Helm release. */
  readonly by: "manifests" | "operator" | "chart" | { readonly release: string }
  readonly bgp: "native" | "frr" | "frr-k8s"
  readonly loadBalancerClass: string
}

/** Finds the installation by its speaker DaemonSet, in any namespace. Returns undefined if there is none. */
export function detectInstallation(objects: readonly JsonObject[]): DetectedInstallation | undefined {
  const speaker = objects.find((object) => findDaemonContainer(object, "speaker") !== undefined)
  if (speaker === undefined) return undefined
  const container = findDaemonContainer(speaker, "speaker") ?? {}
  const metadata = getObjectAt(speaker, "metadata")
  const namespace = asString(metadata["namespace"])
  const image = asString(container["image"])
  const release = asStringMap(metadata["annotations"])["meta.helm.sh/release-name"]
  const owners = asArray(metadata["ownerReferences"]).filter(isObject)
  const isOfChart = asStringMap(metadata["labels"])["helm.sh/chart"] !== undefined
  const byOthers = owners.some(({ kind }) => kind === "MetalLB") ? "operator" : isOfChart ? "chart" : "manifests"
  return {
    namespace,
    version: /:([^:@/]+)(?:@|$)/.exec(image)?.[1] ?? "of unknown version",
    isTroupe: image.includes("troupe"),
    by: release === undefined ? byOthers : { release },
    bgp: detectBgpBackend(speaker, container),
    loadBalancerClass: findLoadBalancerClass(objects, namespace),
  }
}

/** Returns the containers of a workload's Pod template. */
export const listContainers = (workload: JsonObject | undefined): readonly JsonObject[] =>
  asArray(getObjectAt(workload, "spec", "template", "spec")["containers"]).filter(isObject)

/** Returns the controller or speaker container of a workload. Returns undefined if the workload does not run that component. */
export const findDaemonContainer = (workload: JsonObject, component: MetallbComponent): JsonObject | undefined =>
  workload["kind"] === (component === "speaker" ? "DaemonSet" : "Deployment")
    ? listContainers(workload).find(({ name }) => name === component || name === `metallb-${component}`)
    : undefined

/** Returns true if the installed version is older than `otherVersion`. Returns false if the image tag is not a version. */
export function isOlderThan({ version }: DetectedInstallation, otherVersion: string): boolean {
  const number = /^v?(\d+\.\d+\.\d+)/.exec(version)?.[1]
  return number !== undefined && number.localeCompare(otherVersion, "en", { numeric: true }) < 0
}

function detectBgpBackend(speaker: JsonObject, container: JsonObject): DetectedInstallation["bgp"] {
  const type = asArray(container["env"]).find((variable) => getObjectAt(variable)["name"] === "METALLB_BGP_TYPE")
  const value = asString(getObjectAt(type)["value"])
  if (value.startsWith("frr-k8s")) return "frr-k8s"
  return value === "frr" || listContainers(speaker).some(({ name }) => name === "frr") ? "frr" : "native"
}
