import type { ServiceKey } from "../../config/facts.ts"
import { type Collection, metallbCollection, sessionStateCollection } from "../../kubernetes/client/collections.ts"
import { type JsonObject, objectAt, textOf, textsOf } from "../../kubernetes/client/json.ts"

/** What speakers have written down of themselves: it tells what is in force, whatever the newest configuration is. */
export interface Said {
  readonly sessions: readonly SaidSession[]
  readonly announced: ReadonlyMap<ServiceKey, SaidAnnouncements>
}

export interface SaidSession {
  readonly node: string
  /** Name of the BGPPeer. */
  readonly peer: string
  readonly address: string
  /** As BGPSessionState has it: `Established`. */
  readonly state: string
  readonly lastError: string
}

export interface SaidAnnouncements {
  /** Nodes that answer ARP and NDP: usually one. */
  readonly layer2: readonly string[]
  readonly bgp: readonly { readonly node: string; readonly peers: readonly string[] }[]
}

export const saidCollections = (home: string): readonly Collection[] => [
  sessionStateCollection(home),
  metallbCollection(home, "servicel2statuses", "ServiceL2Status"),
  metallbCollection(home, "servicebgpstatuses", "ServiceBGPStatus"),
]

export function saidIn(objects: Iterable<JsonObject>): Said {
  const sessions: SaidSession[] = []
  const announced = new Map<ServiceKey, SaidAnnouncements>()
  for (const object of objects) {
    const { kind } = object
    if (kind === "BGPSessionState") sessions.push(sessionIn(objectAt(object, "status")))
    else if (kind === "ServiceL2Status" || kind === "ServiceBGPStatus") {
      const { key, said } = announcementIn(object)
      const others = announced.get(key)
      announced.set(key, others === undefined ? said : both(others, said))
    }
  }
  return { sessions, announced }
}

interface SaidOfOne {
  readonly key: ServiceKey
  readonly said: SaidAnnouncements
}

/** The dashboard reads up to ten thousand objects again after each change. An object that has not changed gives the same value. */
const known = new WeakMap<JsonObject, SaidOfOne>()

function announcementIn(object: JsonObject): SaidOfOne {
  const before = known.get(object)
  if (before !== undefined) return before
  const { node: name, serviceNamespace, serviceName, peers } = objectAt(object, "status")
  const node = textOf(name)
  const said: SaidAnnouncements =
    object["kind"] === "ServiceL2Status"
      ? { layer2: [node], bgp: [] }
      : { layer2: [], bgp: [{ node, peers: textsOf(peers) }] }
  const one = { key: `${textOf(serviceNamespace)}/${textOf(serviceName)}`, said }
  known.set(object, one)
  return one
}

const both = (a: SaidAnnouncements, b: SaidAnnouncements): SaidAnnouncements => ({
  layer2: [...a.layer2, ...b.layer2].sort(),
  bgp: [...a.bgp, ...b.bgp],
})

const sessionIn = (status: JsonObject): SaidSession => ({
  node: textOf(status["node"]),
  peer: textOf(status["peerName"]),
  address: textOf(status["peer"]),
  state: textOf(status["bgpStatus"]),
  lastError: textOf(status["lastError"]),
})
