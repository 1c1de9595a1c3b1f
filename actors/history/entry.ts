import type { ServiceKey } from "../../config/objects.ts"
import type { AnnouncementProtocol } from "../../decisions/announcement/transition.ts"

export type HistoryEntry = {
  /** The time of the event, in Unix milliseconds on the recording host's clock. */
  readonly atMs: number
  readonly reason?: string
} & (
  | AddressEntry
  | AnnouncementEntry
  | Layer2HistoryEntry
  | SessionEntry
  | ConfigurationEntry
  /** The machine of `node` has stopped responding to this speaker, or responds again. */
  | { readonly type: "node-silent" | "node-responds"; readonly node: string }
  /** This node has begun or ceased to keep new connections from the Pods of `node`. */
  | { readonly type: "pods-avoided" | "avoidance-ended"; readonly node: string }
  /** An actor crashed and will be restarted. */
  | { readonly type: "actor-crashed"; readonly actor: string }
  /** The controller or speaker started. Any announcement that it recorded before this event counts as ended. */
  | { readonly type: "started"; readonly version: string }
  /** The process shut down gracefully. */
  | { readonly type: "stopped" }
)

/** A history entry that records that the controller assigned, kept, released or refused a Service's addresses. */
type AddressEntry =
  | {
      readonly type: "address-assigned" | "address-kept" | "address-released"
      readonly service: ServiceKey
      /** The field manager that overwrote the Service's status, or empty if unknown. Absent if it was not overwritten. */
      readonly overwrittenBy?: string
      /** Set if the Service is gone, so that a later one of its name is another Service. */
      readonly deleted?: true
      readonly ips: readonly string[]
    }
  | { readonly type: "address-refused"; readonly service: ServiceKey }

/** A speaker started or stopped announcing a Service. */
type AnnouncementEntry =
  | {
      readonly type: "announcement-started"
      readonly service: ServiceKey
      readonly ips: readonly string[]
      readonly protocol: AnnouncementProtocol
    }
  | {
      readonly type: "announcement-ended"
      readonly service: ServiceKey
      readonly ips: readonly string[]
      readonly protocol: AnnouncementProtocol
      /** The node that is now elected for the address, if any. This node answers ARP and NDP until that node takes over. */
      readonly to?: string
    }

/** A layer 2 failover or conflict that a speaker observed. */
type Layer2HistoryEntry =
  /** This node began to answer ARP and NDP for the addresses, because the elected node `from` stopped responding. */
  | { readonly type: "taken-over"; readonly ips: readonly string[]; readonly from: string }
  /** This node stopped answering for the addresses, because the node `to` ranks higher in the election and announces them. */
  | { readonly type: "handed-back"; readonly ips: readonly string[]; readonly to: string }
  /** This node stopped answering ARP and NDP for the addresses after a leader change. `to` is absent if no takeover was seen. */
  | { readonly type: "handed-over"; readonly ips: readonly string[]; readonly to?: string }
  /** This node began to answer with the MAC of `node`, whose speaker is gone. The traffic stays on `node`. */
  | { readonly type: "stood-in"; readonly ips: readonly string[]; readonly node: string }
  /** A host that is not a speaker claims an address that this node announces. */
  | { readonly type: "conflict"; readonly ips: readonly string[]; readonly mac: string }
  /** Another node, `node`, also answers ARP or NDP for the addresses, although gossip reports that node as dead. */
  | { readonly type: "split-brain"; readonly ips: readonly string[]; readonly node: string }

/** A change in a speaker's BGP or BFD sessions. */
type SessionEntry =
  | {
      /** A session is wanted from when its BGPPeer applies to the node, whether or not it ever comes up. */
      readonly type: "session-up" | "session-down" | "session-wanted" | "session-unwanted"
      /** Name of the BGPPeer. */
      readonly peer: string
      readonly address: string
    }
  /** `routes` is the number of prefixes now advertised to the peer. */
  | { readonly type: "routes-sent"; readonly peer: string; readonly address: string; readonly routes: number }
  | { readonly type: "path-up" | "path-down"; readonly address: string }

interface ConfigurationEntry {
  readonly type: "configuration-adopted" | "configuration-refused"
  /** Set if the daemon read the configuration because it started or began to lead, and not because it changed. */
  readonly trigger?: "start"
}

/** The required fields of each type of history entry. */
const fields: Readonly<Record<HistoryEntry["type"], readonly string[]>> = {
  started: ["version"],
  stopped: [],
  "address-assigned": ["service", "ips"],
  "address-kept": ["service", "ips"],
  "address-released": ["service", "ips"],
  "address-refused": ["service"],
  "announcement-started": ["service", "ips", "protocol"],
  "announcement-ended": ["service", "ips", "protocol"],
  "taken-over": ["ips", "from"],
  "handed-back": ["ips", "to"],
  "handed-over": ["ips"],
  "stood-in": ["ips", "node"],
  conflict: ["ips", "mac"],
  "split-brain": ["ips", "node"],
  "session-up": ["peer", "address"],
  "session-down": ["peer", "address"],
  "session-wanted": ["peer", "address"],
  "session-unwanted": ["peer", "address"],
  "routes-sent": ["peer", "address", "routes"],
  "path-up": ["address"],
  "path-down": ["address"],
  "configuration-adopted": [],
  "configuration-refused": [],
  "node-silent": ["node"],
  "node-responds": ["node"],
  "pods-avoided": ["node"],
  "avoidance-ended": ["node"],
  "actor-crashed": ["actor"],
}

const nameFields = new Set(["service", "peer", "address", "from", "to", "node", "mac"])
const textFields = [...nameFields, "reason", "overwrittenBy", "protocol", "trigger", "actor", "version"]

/** Validates parsed JSON from a file or another daemon. Returns undefined for an unknown kind of entry, and keeps unknown fields. */
export function parseHistoryEntry(value: unknown): HistoryEntry | undefined {
  if (typeof value !== "object" || value === null) return undefined
  const entry = value as Readonly<Record<string, unknown>>
  const { atMs, type, ips, routes = 0, deleted = true } = entry
  if (typeof type !== "string" || !Object.hasOwn(fields, type) || !Number.isFinite(atMs)) return undefined
  const isValid =
    fields[type as HistoryEntry["type"]].every((field) => Object.hasOwn(value, field)) &&
    typeof routes === "number" &&
    deleted === true &&
    textFields.every((name) => entry[name] === undefined || typeof entry[name] === "string") &&
    (ips === undefined || (Array.isArray(ips) && ips.every((ip) => typeof ip === "string")))
  return isValid ? (value as HistoryEntry) : undefined
}

/** Returns the addresses, Services, nodes and peers that an entry mentions. */
export const listMentionedNames = (entry: HistoryEntry): readonly string[] => [
  ...("ips" in entry ? entry.ips : []),
  ...Object.entries(entry).flatMap(([field, value]) => (nameFields.has(field) ? String(value) : [])),
]

/** Returns true if the entry mentions one of these names. A Service also matches without its namespace. */
export const mentionsAny = (entry: HistoryEntry, subjects: readonly string[]): boolean =>
  listMentionedNames(entry).some((name) => subjects.includes(name)) ||
  ("service" in entry && subjects.includes(entry.service.slice(entry.service.indexOf("/") + 1)))
