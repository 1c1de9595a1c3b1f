import type { DesiredServiceStatusObjects } from "../../config/cluster-api.ts"
import type { ServiceKey } from "../../config/objects.ts"
import { type JsonObject, asArray, getObjectAt, asStringMap, asString, asStringArray, asObjectArray } from "./json.ts"
import { replacePodOwnerReference, type OwnerReference, getUid, getResourceVersion } from "./metadata.ts"

/** The kind of a status object: `layer2` for ServiceL2Status, and `bgp` for ServiceBGPStatus. */

export type L2OrBgpStatusKind = DesiredServiceStatusObjects["kind"]

export const announcementStatusLabelKeys = {
  node: "metallb.io/node",
  name: "metallb.io/service-name",
  namespace: "metallb.io/service-namespace",
} as const

/** A parsed ServiceL2Status or ServiceBGPStatus. */
export interface ServiceAnnouncementStatusObject {
  readonly name: string
  readonly uid: string
  readonly resourceVersion: string
  /** The node's name, from the labels of the ServiceL2Status or ServiceBGPStatus. */
  readonly node: string
  readonly service: ServiceKey
  readonly ownerReferences: readonly unknown[]
  readonly status: { readonly node: string; readonly service: ServiceKey; readonly list: readonly string[] }
}

export interface StatusObjectsToCreateUpdateAndDelete {
  readonly delete: readonly ServiceAnnouncementStatusObject[]
  /** The existing ServiceL2Status or ServiceBGPStatus that this node reuses instead of creating a new one, if any. */
  readonly keep: ServiceAnnouncementStatusObject | undefined
  readonly shouldCreate: boolean
  readonly ownerReferences: readonly unknown[] | undefined
  readonly shouldWriteStatus: boolean
}

export interface DesiredAnnouncementStatusOfService {
  readonly kind: L2OrBgpStatusKind
  readonly nodeName: string
  readonly service: ServiceKey
  /** The interfaces (layer 2) or BGP peers through which this node announces the Service, or undefined if it does not. */
  readonly list: readonly string[] | undefined
}

/** Decides which ServiceL2Status or ServiceBGPStatus objects of one Service this node creates, updates or deletes. */
export function planAnnouncementStatusWrites(
  desired: DesiredAnnouncementStatusOfService,
  objects: readonly ServiceAnnouncementStatusObject[],
  owner: OwnerReference | undefined,
): StatusObjectsToCreateUpdateAndDelete {
  const { kind, nodeName, list } = desired
  const own = objects.filter(({ node }) => node === nodeName).sort((a, b) => (a.name < b.name ? -1 : 1))
  // Choose the existing ServiceL2Status or ServiceBGPStatus to update, preferring one that is already correct.
  // Skip objects whose `status` names another node or Service, because those fields are immutable.
  const best =
    own.find(({ status }) => matches(status, desired)) ?? own.find(({ status }) => mayBecome(status, desired))
  const keep = list === undefined ? undefined : best
  const isLayer2Announcer = kind === "layer2" && list !== undefined
  // A node deletes its own unneeded status objects.
  // The node that announces in layer 2 mode also deletes those of other nodes.
  const surplus = objects.filter((object) => object !== keep && (isLayer2Announcer || object.node === nodeName))
  return {
    delete: surplus,
    keep,
    shouldCreate: list !== undefined && keep === undefined,
    ownerReferences: keep && replacePodOwnerReference(keep.ownerReferences, owner),
    shouldWriteStatus: keep !== undefined && !matches(keep.status, desired),
  }
}

export const isAnnouncementStatusUpToDate = (plan: StatusObjectsToCreateUpdateAndDelete): boolean =>
  plan.delete.length === 0 && !plan.shouldCreate && plan.ownerReferences === undefined && !plan.shouldWriteStatus

const mayBecome = (
  { node, service }: ServiceAnnouncementStatusObject["status"],
  desired: DesiredAnnouncementStatusOfService,
) => (node === "" || node === desired.nodeName) && (service === "" || service === desired.service)

const matches = (
  { node, service, list }: ServiceAnnouncementStatusObject["status"],
  desired: DesiredAnnouncementStatusOfService,
) => node === desired.nodeName && service === desired.service && areStringListsEqual(list, desired.list ?? [])

export const areStringListsEqual = (a: readonly string[], b: readonly string[]) =>
  a.length === b.length && a.every((item, i) => item === b[i])

export function buildAnnouncementStatusLabels({
  nodeName,
  service,
}: DesiredAnnouncementStatusOfService): Readonly<Record<string, string>> {
  const [namespace = "", name = ""] = service.split("/")
  return {
    [announcementStatusLabelKeys.node]: nodeName,
    [announcementStatusLabelKeys.name]: name,
    [announcementStatusLabelKeys.namespace]: namespace,
  }
}

export function buildAnnouncementStatusFields({
  kind,
  nodeName,
  service,
  list = [],
}: DesiredAnnouncementStatusOfService): JsonObject {
  const [serviceNamespace, serviceName] = service.split("/")
  const more =
    kind === "bgp" ? { peers: list } : { interfaces: list.length > 0 ? list.map((name) => ({ name })) : null }
  return { node: nodeName, serviceName, serviceNamespace, ...more }
}

/** Parses a ServiceL2Status or ServiceBGPStatus. Returns undefined if the label for the node or the Service is missing. */
export function parseServiceAnnouncementStatus(
  kind: L2OrBgpStatusKind,
  object: JsonObject,
): ServiceAnnouncementStatusObject | undefined {
  const metadata = getObjectAt(object, "metadata")
  const labels = asStringMap(metadata["labels"])
  const [node, name, namespace] = [
    labels[announcementStatusLabelKeys.node],
    labels[announcementStatusLabelKeys.name],
    labels[announcementStatusLabelKeys.namespace],
  ]
  if (!node || !name || !namespace) return undefined
  const status = getObjectAt(object, "status")
  const { serviceName, serviceNamespace } = status
  const list =
    kind === "bgp"
      ? asStringArray(status["peers"])
      : asObjectArray(status["interfaces"]).map((entry) => asString(entry["name"]))
  const service = serviceName || serviceNamespace ? `${asString(serviceNamespace)}/${asString(serviceName)}` : ""
  return {
    name: asString(metadata["name"]),
    uid: getUid(object),
    resourceVersion: getResourceVersion(object),
    node,
    service: `${namespace}/${name}`,
    ownerReferences: asArray(metadata["ownerReferences"]),
    status: { node: asString(status["node"]), service, list },
  }
}
