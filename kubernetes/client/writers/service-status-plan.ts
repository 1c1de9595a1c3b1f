import { apiGroup } from "../../../common/api-group.ts"
import { toLabelValue } from "../../../config/name-syntax.ts"
import type { DesiredServiceStatuses } from "../../../config/cluster-api.ts"
import type { ServiceKey } from "../../../config/objects.ts"
import { type JsonObject, getObjectAt, asString, asStringArray, asObjectArray } from "../../../common/json.ts"
import { withOwnerReference, getUid, getResourceVersion, getName } from "../connection/metadata.ts"
import type { ApiObject, OwnerReference } from "../../objects.ts"

/** The kind of a status object: `layer2` for ServiceL2Status, and `bgp` for ServiceBGPStatus. */

export type ServiceStatusKind = DesiredServiceStatuses["kind"]

export const statusLabels = {
  node: "metallb.io/node",
  name: "metallb.io/service-name",
  namespace: "metallb.io/service-namespace",
} as const

/** Marks the status object of one additional address. In this file, its Service is `namespace/name/address`. */
export const addressAnnotation = `${apiGroup}/additional-ip`

/** A parsed ServiceL2Status or ServiceBGPStatus. */
export interface StatusObject {
  readonly name: string
  readonly uid: string
  readonly resourceVersion: string
  /** The node, as it stands in the labels of the ServiceL2Status or ServiceBGPStatus. */
  readonly node: string
  readonly service: ServiceKey
  readonly ownerReferences: readonly OwnerReference[]
  readonly status: { readonly node: string; readonly service: ServiceKey; readonly list: readonly string[] }
}

export interface StatusPlan {
  readonly delete: readonly StatusObject[]
  /** The existing ServiceL2Status or ServiceBGPStatus that this node reuses instead of creating a new one, if any. */
  readonly keep: StatusObject | undefined
  readonly shouldCreate: boolean
  readonly ownerReferences: readonly OwnerReference[] | undefined
  readonly shouldWriteStatus: boolean
}

export interface DesiredStatusObject {
  readonly kind: ServiceStatusKind
  readonly nodeName: string
  readonly service: ServiceKey
  /** The interfaces (layer 2) or BGP peers through which this node announces the Service, or undefined if it does not. */
  readonly list: readonly string[] | undefined
}

/** Decides which ServiceL2Status or ServiceBGPStatus objects of one Service this node creates, updates or deletes. */
export function planStatus(
  desired: DesiredStatusObject,
  objects: readonly StatusObject[],
  owner: OwnerReference | undefined,
): StatusPlan {
  const { kind, nodeName, list } = desired
  const label = toLabelValue(nodeName)
  const own = objects.filter(({ node }) => node === label).sort((a, b) => (a.name < b.name ? -1 : 1))
  // Choose the existing ServiceL2Status or ServiceBGPStatus to update, preferring one that is already correct.
  // Skip objects whose `status` names another node or Service, because those fields are immutable.
  const best =
    own.find(({ status }) => matches(status, desired)) ?? own.find(({ status }) => mayBecome(status, desired))
  const keep = list === undefined ? undefined : best
  const isLayer2Announcer = kind === "layer2" && list !== undefined
  // A node deletes its own unneeded status objects.
  // The node that announces in layer 2 mode also deletes those of other nodes.
  const surplus = objects.filter((object) => object !== keep && (isLayer2Announcer || object.node === label))
  return {
    delete: surplus,
    keep,
    shouldCreate: list !== undefined && keep === undefined,
    ownerReferences: keep && withOwnerReference(keep.ownerReferences, owner),
    shouldWriteStatus: keep !== undefined && !matches(keep.status, desired),
  }
}

export const isEmptyPlan = (plan: StatusPlan): boolean =>
  plan.delete.length === 0 && !plan.shouldCreate && plan.ownerReferences === undefined && !plan.shouldWriteStatus

const mayBecome = ({ node, service }: StatusObject["status"], desired: DesiredStatusObject) =>
  (node === "" || node === desired.nodeName) && (service === "" || service === desired.service)

const matches = ({ node, service, list }: StatusObject["status"], desired: DesiredStatusObject) =>
  node === desired.nodeName && service === desired.service && isSameList(list, desired.list ?? [])

export const isSameList = (a: readonly string[], b: readonly string[]) =>
  a.length === b.length && a.every((item, i) => item === b[i])

export function buildStatusLabels({ nodeName, service }: DesiredStatusObject): Readonly<Record<string, string>> {
  const [namespace = "", name = ""] = service.split("/")
  return {
    [statusLabels.node]: toLabelValue(nodeName),
    [statusLabels.name]: name,
    [statusLabels.namespace]: namespace,
  }
}

export function buildStatusAnnotations({ service }: DesiredStatusObject): Record<string, string> | undefined {
  const [, , address] = service.split("/")
  return address === undefined ? undefined : { [addressAnnotation]: address }
}

export function buildStatusFields({ kind, nodeName, service, list = [] }: DesiredStatusObject): JsonObject {
  const [serviceNamespace, serviceName] = service.split("/")
  const more =
    kind === "bgp" ? { peers: list } : { interfaces: list.length > 0 ? list.map((name) => ({ name })) : null }
  return { node: nodeName, serviceName, serviceNamespace, ...more }
}

/** Parses a ServiceL2Status or ServiceBGPStatus. Returns undefined if the label for the node or the Service is missing. */
export function parseStatusObject(kind: ServiceStatusKind, object: ApiObject): StatusObject | undefined {
  const labels = object.metadata?.labels ?? {}
  const node = labels[statusLabels.node]
  const name = labels[statusLabels.name]
  const namespace = labels[statusLabels.namespace]
  if (!node || !name || !namespace) return undefined
  const status = getObjectAt(object, "status")
  const { serviceName, serviceNamespace } = status
  const list =
    kind === "bgp"
      ? asStringArray(status["peers"])
      : asObjectArray(status["interfaces"]).map((entry) => asString(entry["name"]))
  const address = object.metadata?.annotations?.[addressAnnotation]
  const suffix = address === undefined ? "" : `/${address}`
  const service =
    serviceName || serviceNamespace ? `${asString(serviceNamespace)}/${asString(serviceName)}${suffix}` : ""
  return {
    name: getName(object),
    uid: getUid(object),
    resourceVersion: getResourceVersion(object),
    node,
    service: `${namespace}/${name}${suffix}`,
    ownerReferences: asObjectArray(object.metadata?.ownerReferences),
    status: { node: asString(status["node"]), service, list },
  }
}
