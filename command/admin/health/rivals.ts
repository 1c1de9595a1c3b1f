// The signs of the other load balancers in `diagnosis/rivals.ts`.
import { asObjectArray, asString, type JsonObject } from "../../../common/json.ts"
import type { HealthFinding } from "../../../diagnosis/health-finding.ts"
import { type Rival, rivals } from "../../../diagnosis/rivals.ts"
import type { ApiClient } from "../../../kubernetes/client/connection/api-client.ts"
import { defineCollection } from "../../../kubernetes/client/connection/collections.ts"
import { type ApiObject, type Container, indexByKind, listContainers } from "../../../kubernetes/objects.ts"
import { listAllowed } from "./read.ts"

const prefix = "svccontroller.k3s.cattle.io"
const ciliumPool = "CiliumLoadBalancerIPPool"

/** No tenant can create a DaemonSet in this namespace. */
const systemDaemonSets = defineCollection("apps/v1", "daemonsets", "DaemonSet", "kube-system")
/** The ServiceLB of k3s runs a DaemonSet for each Service that it manages. */
export const serviceLbCollection = { ...systemDaemonSets, labelSelector: `${prefix}/svcname` }

/** Returns the key of the Service for which ServiceLB runs this DaemonSet, or undefined for any other DaemonSet. */
export function findServiceLbTarget({ metadata }: ApiObject): string | undefined {
  const { [`${prefix}/svcname`]: name, [`${prefix}/svcnamespace`]: namespace } = metadata?.labels ?? {}
  return name && `${namespace ?? metadata?.namespace}/${name}`
}

/** A server of k3s lists its options, also those from its files. ServiceLB has no DaemonSet until there is a Service. */
function runsServiceLb({ metadata }: ApiObject): boolean {
  const words = metadata?.annotations?.["k3s.io/node-args"] ?? ""
  return words.startsWith('["server"') && !/"--?disable(","|=)([^"]*,)? *servicelb *[,"]/.test(words)
}

const isKubeVipForServices = ({ image, env }: Container): boolean =>
  asString(image).includes("kube-vip/kube-vip") &&
  asObjectArray(env).some(({ name, value }) => name === "svc_enable" && value === "true")

/** Cilium's LB IPAM sleeps until it has a pool, and then takes all Services, whatever that pool selects. */
function findCiliumPool(objects: readonly JsonObject[]): JsonObject | undefined {
  const settings = indexByKind(objects)("ConfigMap").filter(({ metadata }) => metadata?.name === "cilium-config")
  const isOff = settings.map(
    ({ data }) => data?.["default-lb-service-ipam"] === "none" || data?.["enable-lb-ipam"] === "false",
  )
  return isOff.length > 0 && isOff.every(Boolean) ? undefined : objects.find(({ kind }) => kind === ciliumPool)
}

const describe = ({ kind, metadata }: ApiObject): string =>
  `${kind} ${[metadata?.namespace, metadata?.name].filter(Boolean).join("/")}`

/** Returns each rival with the object that shows it. */
export function findRivals(objects: readonly JsonObject[]): readonly (Rival & { readonly sign: string })[] {
  const listKind = indexByKind(objects)
  const workloads = [...listKind("DaemonSet"), ...listKind("Pod")]
  const signs: Record<keyof typeof rivals, JsonObject | undefined> = {
    serviceLb: listKind("DaemonSet").find(findServiceLbTarget) ?? listKind("Node").find(runsServiceLb),
    kubeVip: workloads.find((workload) => listContainers(workload).some(isKubeVipForServices)),
    cilium: findCiliumPool(objects),
  }
  return Object.entries(rivals).flatMap(([id, rival]) => {
    const sign = signs[id as keyof typeof rivals]
    return sign === undefined ? [] : { ...rival, sign: describe(sign) }
  })
}

/** Reads Cilium's pools, and its settings if it has any or `isInstalled`. What the user may not list is left out. */
export async function readCilium(
  cluster: Pick<ApiClient, "request">,
  isInstalled = false,
): Promise<readonly JsonObject[]> {
  const pools = await listAllowed(
    cluster,
    ["v2", "v2alpha1"].map((version) =>
      defineCollection(`cilium.io/${version}`, "ciliumloadbalancerippools", ciliumPool),
    ),
  )
  const settings = {
    ...defineCollection("v1", "configmaps", "ConfigMap"),
    fieldSelector: "metadata.name=cilium-config",
  }
  return pools.length === 0 && !isInstalled ? [] : [...pools, ...(await listAllowed(cluster, [settings]))]
}

/** Reads the signs that are not among the Nodes. */
export const readRivalSigns = async (cluster: Pick<ApiClient, "request">): Promise<readonly JsonObject[]> =>
  (await Promise.all([listAllowed(cluster, [systemDaemonSets]), readCilium(cluster)])).flat()

export const checkRivals = (objects: readonly JsonObject[]): readonly HealthFinding[] =>
  findRivals(objects).map(({ name, sign, cure }) => ({
    kind: "other-load-balancer",
    result: "warning",
    message: `${name} also manages LoadBalancer Services, and can overwrite their addresses at any time (${sign})`,
    fix: [{ text: cure }],
  }))
