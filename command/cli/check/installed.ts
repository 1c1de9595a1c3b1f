import { asObjectArray } from "../../../common/json.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { type DeploymentTool, detectDeploymentTool } from "./deployment-tool.ts"
import { runsMetallb } from "../../admin/connect/pods.ts"
import { detectBgpBackend, readVersion } from "../../admin/metallb/installation.ts"
import { findLoadBalancerClass } from "../../admin/manifests/load-balancer-class.ts"
import { type ApiObject, type Container, listContainers } from "../../../kubernetes/objects.ts"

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
  readonly tool?: DeploymentTool
  readonly bgp: "native" | "frr" | "frr-k8s"
  readonly loadBalancerClass: string
}

/** Reads the installation in `namespace` from its speaker DaemonSet. Returns undefined if there is none. */
export function detectInstallation(objects: readonly ApiObject[], namespace: string): DetectedInstallation | undefined {
  const [speaker] = listSpeakerSets(objects, namespace)
  if (speaker === undefined) return undefined

  const container = findDaemonContainer(speaker, "speaker") ?? {}
  const metadata = speaker.metadata ?? {}
  const tool = detectDeploymentTool(speaker)
  const release = tool?.runsHelm === false ? undefined : metadata.annotations?.["meta.helm.sh/release-name"]
  const owners = asObjectArray(metadata.ownerReferences)
  const isOfChart = metadata.labels?.["helm.sh/chart"] !== undefined
  const byOthers = owners.some(({ kind }) => kind === "MetalLB") ? "operator" : isOfChart ? "chart" : "manifests"

  return omitUndefined<DetectedInstallation>({
    namespace,
    version: readVersion(speaker),
    isTroupe: !runsMetallb(container),
    by: release === undefined ? byOthers : { release },
    tool,
    bgp: detectBgpBackend(speaker),
    loadBalancerClass: findLoadBalancerClass(objects, namespace),
  })
}

/** Lists the speaker DaemonSets of one namespace. */
export const listSpeakerSets = (objects: readonly ApiObject[], namespace: string): readonly ApiObject[] =>
  objects.filter((one) => one.metadata?.namespace === namespace && findDaemonContainer(one, "speaker") !== undefined)

/** Returns the controller or speaker container of a workload. Returns undefined if the workload does not run that component. */
export const findDaemonContainer = (workload: ApiObject, component: MetallbComponent): Container | undefined =>
  workload.kind === (component === "speaker" ? "DaemonSet" : "Deployment")
    ? listContainers(workload).find(({ name }) => name === component || name === `metallb-${component}`)
    : undefined
