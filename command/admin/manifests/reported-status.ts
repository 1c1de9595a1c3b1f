import { addressAnnotation } from "../../../kubernetes/client/writers/service-status-plan.ts"
import { formatPartKey, type PartKey } from "../../../decisions/announcement/parts.ts"
import {
  type Collection,
  metallbCollection,
  sessionStateCollection,
  silentNodeCollection,
} from "../../../kubernetes/client/connection/collections.ts"
import { type JsonObject, getObjectAt, asString, asStringArray } from "../../../common/json.ts"
import type { NodeSession } from "../../../diagnosis/input.ts"
import { parseSessionState } from "../status/node-sessions.ts"

/**
 * The BGP sessions and announcements that speakers report in status resources. They reflect the configuration that the speakers
 * use, which may be older than the one in the cluster.
 */
export interface ReportedStatus {
  readonly sessions: readonly NodeSession[]
  readonly announced: ReadonlyMap<PartKey, ReportedAnnouncements>
}

/** The nodes that report announcing a Service. */
export interface ReportedAnnouncements {
  /** The nodes that answer ARP and NDP for the Service's addresses. There is usually one. */
  readonly layer2: readonly string[]
  readonly bgp: readonly { readonly node: string; readonly peers: readonly string[] }[]
}

/** Returns the API collections of the status resources that speakers write, such as BGPSessionState. */
export const listStatusCollections = (installNamespace: string): readonly Collection[] => [
  sessionStateCollection(installNamespace),
  metallbCollection(installNamespace, "servicel2statuses", "ServiceL2Status"),
  metallbCollection(installNamespace, "servicebgpstatuses", "ServiceBGPStatus"),
]

/** Returns the status resources, and the reports that show failed nodes and an invalid configuration. */
export const listHealthCollections = (installNamespace: string): readonly Collection[] => [
  ...listStatusCollections(installNamespace),
  silentNodeCollection(installNamespace),
]

/** Collects sessions and announcements from status objects. Other kinds are ignored. */
export function readReportedStatus(objects: Iterable<JsonObject>): ReportedStatus {
  const sessions: NodeSession[] = []
  const entries: ServiceEntry[] = []
  for (const object of objects) {
    const { kind } = object
    if (kind === "BGPSessionState") sessions.push(parseSessionState(object))
    else if (kind === "ServiceL2Status" || kind === "ServiceBGPStatus") entries.push(readAnnouncement(object))
  }
  const byService = Map.groupBy(entries, ({ key }) => key)
  return { sessions, announced: new Map(byService.entries().map(([key, own]) => [key, mergeAnnouncements(own)])) }
}

interface ServiceEntry {
  readonly key: PartKey
  readonly reported: ReportedAnnouncements
}

/** Caches parsed status objects by identity. The dashboard rereads up to ten thousand objects after each change. */
const known = new WeakMap<JsonObject, ServiceEntry>()

/** Returns the part of a Service that a ServiceL2Status or ServiceBGPStatus is about. */
export function readPartKey(object: JsonObject): PartKey {
  const { serviceNamespace, serviceName } = getObjectAt(object, "status")
  const address = asString(getObjectAt(object, "metadata", "annotations")[addressAnnotation]) || undefined
  return formatPartKey(`${asString(serviceNamespace)}/${asString(serviceName)}`, address)
}

function readAnnouncement(object: JsonObject): ServiceEntry {
  const before = known.get(object)
  if (before !== undefined) return before
  const { node: name, peers } = getObjectAt(object, "status")
  const node = asString(name)
  const reported: ReportedAnnouncements =
    object["kind"] === "ServiceL2Status"
      ? { layer2: [node], bgp: [] }
      : { layer2: [], bgp: [{ node, peers: asStringArray(peers) }] }
  const entry = { key: readPartKey(object), reported }
  known.set(object, entry)
  return entry
}

const mergeAnnouncements = (entries: readonly ServiceEntry[]): ReportedAnnouncements =>
  (entries.length === 1 && entries[0]?.reported) || {
    layer2: entries.flatMap(({ reported }) => reported.layer2).sort(),
    bgp: entries.flatMap(({ reported }) => reported.bgp),
  }
