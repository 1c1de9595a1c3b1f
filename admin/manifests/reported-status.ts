import type { ServiceKey } from "../../config/objects.ts"
import {
  type ApiResourceCollection,
  metallbCollection,
  bgpSessionStateCollection,
} from "../../kubernetes/client/collections.ts"
import { type JsonObject, getObjectAt, asString, asStringArray } from "../../kubernetes/client/json.ts"

/**
 * The BGP sessions and announcements that speakers report in status resources. They reflect the configuration that the speakers
 * use, which may be older than the one in the cluster.
 */
export interface StatusReportedBySpeakers {
  readonly sessions: readonly SpeakerReportedBgpSession[]
  readonly announced: ReadonlyMap<ServiceKey, NodesReportingServiceAnnouncement>
}

/** A BGP session as its BGPSessionState reports it. */
export interface SpeakerReportedBgpSession {
  readonly node: string
  /** Name of the BGPPeer. */
  readonly peer: string
  readonly address: string
  /** The state as in BGPSessionState, such as `Established`. */
  readonly state: string
  readonly lastError: string
}

/** The nodes that report announcing a Service. */
export interface NodesReportingServiceAnnouncement {
  /** The nodes that answer ARP and NDP for the Service's addresses. There is usually one. */
  readonly layer2: readonly string[]
  readonly bgp: readonly { readonly node: string; readonly peers: readonly string[] }[]
}

/** Returns the API collections of the status resources that speakers write, such as BGPSessionState. */
export const listApiResourcesWrittenBySpeakers = (installNamespace: string): readonly ApiResourceCollection[] => [
  bgpSessionStateCollection(installNamespace),
  metallbCollection(installNamespace, "servicel2statuses", "ServiceL2Status"),
  metallbCollection(installNamespace, "servicebgpstatuses", "ServiceBGPStatus"),
]

/** Collects sessions and announcements from status objects. Other kinds are ignored. */
export function readBgpSessionsAndAnnouncingNodes(objects: Iterable<JsonObject>): StatusReportedBySpeakers {
  const sessions: SpeakerReportedBgpSession[] = []
  const announced = new Map<ServiceKey, NodesReportingServiceAnnouncement>()
  for (const object of objects) {
    const { kind } = object
    if (kind === "BGPSessionState") sessions.push(readSession(getObjectAt(object, "status")))
    else if (kind === "ServiceL2Status" || kind === "ServiceBGPStatus") {
      const { key, reported } = readAnnouncement(object)
      const others = announced.get(key)
      announced.set(key, others === undefined ? reported : mergeAnnouncements(others, reported))
    }
  }
  return { sessions, announced }
}

interface ServiceEntry {
  readonly key: ServiceKey
  readonly reported: NodesReportingServiceAnnouncement
}

/** Caches parsed status objects by identity. The dashboard rereads up to ten thousand objects after each change. */
const known = new WeakMap<JsonObject, ServiceEntry>()

function readAnnouncement(object: JsonObject): ServiceEntry {
  const before = known.get(object)
  if (before !== undefined) return before
  const { node: name, serviceNamespace, serviceName, peers } = getObjectAt(object, "status")
  const node = asString(name)
  const reported: NodesReportingServiceAnnouncement =
    object["kind"] === "ServiceL2Status"
      ? { layer2: [node], bgp: [] }
      : { layer2: [], bgp: [{ node, peers: asStringArray(peers) }] }
  const entry = { key: `${asString(serviceNamespace)}/${asString(serviceName)}`, reported }
  known.set(object, entry)
  return entry
}

const mergeAnnouncements = (
  a: NodesReportingServiceAnnouncement,
  b: NodesReportingServiceAnnouncement,
): NodesReportingServiceAnnouncement => ({
  layer2: [...a.layer2, ...b.layer2].sort(),
  bgp: [...a.bgp, ...b.bgp],
})

const readSession = (status: JsonObject): SpeakerReportedBgpSession => ({
  node: asString(status["node"]),
  peer: asString(status["peerName"]),
  address: asString(status["peer"]),
  state: asString(status["bgpStatus"]),
  lastError: asString(status["lastError"]),
})
