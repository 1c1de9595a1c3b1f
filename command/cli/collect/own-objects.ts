import { sharePortsConfigMap } from "../../../actors/bfd/messages.ts"
import { asString, isObject, type JsonObject, getObjectAt } from "../../../common/json.ts"
import { retentionConfigMap } from "../../../config/address-records.ts"
import { sourceConfigMap } from "../../../config/address-source/exchange.ts"
import { getName } from "../../../kubernetes/client/connection/metadata.ts"
import { getPodTemplate, listContainers } from "../../../kubernetes/objects.ts"
import { readPodFlag, selectAllDaemonPods } from "../../admin/connect/pods.ts"

const ownConfigMaps = [
  "bgpextras",
  "metallb-excludel2",
  "metallb-memberlist-config",
  retentionConfigMap,
  sharePortsConfigMap,
  sourceConfigMap,
]
const workloads = new Set(["Pod", "Deployment", "DaemonSet"])
const ownProgram = /^(?:metallb(?:-controller|-speaker)?|frr-k8s)$/
const ownVariable = /^(?:METALLB|TROUPE|FRR|KUBERNETES_SERVICE)_|^NODE_OPTIONS$/
/** What Kubernetes appends to the name of a workload for its ReplicaSets and Pods. It has no vowels. */
const generatedSuffix = /(?:-[bcdfghj-np-tv-xz24-9]{5,10}){1,2}$/

/** Tells the containers of Troupe, MetalLB and frr-k8s from those that a mesh or a person has added to their Pods. */
export const isOwnContainer = (name: string): boolean =>
  /^(?:(?:metallb-)?(?:controller|speaker)|frr(?:-metrics|-status)?|reloader|cp-(?:frr-\w+|metrics|reloader))$/.test(
    name,
  )

/**
 * Returns a function that leaves only the name of another program's object, or of what it has added to one of our Pods.
 * The kinds that it does not know are Troupe's own, or its input, such as Services and Nodes.
 */
export function createForeignFilter(objects: readonly JsonObject[]): (object: JsonObject) => JsonObject {
  const daemons = new Map(
    objects.flatMap((one) => (workloads.has(asString(one["kind"])) ? [[getName(one), isDaemon(one)]] : [])),
  )
  const specs = objects.filter(({ kind }) => kind === "BGPPeer").map((peer) => getObjectAt(peer, "spec"))
  const secrets = new Set(specs.map((spec) => getObjectAt(spec, "passwordSecret")["name"]))

  function isOwn(object: JsonObject): boolean {
    const kind = asString(object["kind"])
    const name = getName(object)
    if (workloads.has(kind)) return isDaemon(object)
    if (kind === "ConfigMap") return ownConfigMaps.includes(name) || name.endsWith("frr-startup")
    if (kind === "Lease") return name === "troupe-controller"
    if (kind === "Secret") return secrets.has(name)
    return kind !== "Event" || isOwnEvent(object, daemons)
  }

  return (object) => {
    const { apiVersion, kind } = object
    const { name, namespace } = getObjectAt(object, "metadata")
    if (!isOwn(object)) return { apiVersion, kind, metadata: { name, namespace } }
    return workloads.has(asString(kind)) ? getObjectAt(reduceSidecars(object)) : object
  }
}

/**
 * A controller or a speaker that has Troupe's own flag, or whose label or image names MetalLB or frr-k8s. A mere mention, as in
 * an argument, is not enough. Nor is the name Troupe, which another project has too.
 */
function isDaemon(object: JsonObject): boolean {
  const pod = getPodTemplate(object)
  if (selectAllDaemonPods([pod]).length === 0) return false
  const { app, "app.kubernetes.io/name": name } = pod.metadata?.labels ?? {}
  const containers = listContainers(object)
  const words = [app, name, ...containers.flatMap(({ image }) => asString(image).split(/[/:@]/))]
  return words.some((word) => ownProgram.test(word ?? "")) || containers.some((one) => readPodFlag(one, "history-dir"))
}

/** An Event that a daemon has written, or one about a daemon's Pod, which may be gone. `daemons` has each workload, and whether it is ours. */
function isOwnEvent(event: JsonObject, daemons: ReadonlyMap<string, boolean>): boolean {
  if (/^metallb-(?:controller|speaker)$/.test(asString(getObjectAt(event, "source")["component"]))) return true
  const { kind, name, fieldPath } = getObjectAt(event, "involvedObject")
  const [, container = "speaker"] = /\{(.*)\}/.exec(asString(fieldPath)) ?? []
  const isOfDaemon = daemons.get(asString(name)) ?? daemons.get(asString(name).replace(generatedSuffix, "")) ?? false
  return isOfDaemon && (kind === "ReplicaSet" || workloads.has(asString(kind))) && isOwnContainer(container)
}

/** Leaves only the names of other programs' containers and variables, and of all volumes, which do not show whose they are. */
function reduceSidecars(value: unknown, key = ""): unknown {
  if (Array.isArray(value)) return value.map((item) => reduceSidecars(item, key))
  if (!isObject(value)) return value
  const name = asString(value["name"])
  const isSidecar = /(?:containers|containerStatuses)$/i.test(key) && !isOwnContainer(name)
  if (isSidecar || key === "volumes" || (key === "env" && !ownVariable.test(name))) return { name }
  return Object.fromEntries(Object.entries(value).map(([field, member]) => [field, reduceSidecars(member, field)]))
}
