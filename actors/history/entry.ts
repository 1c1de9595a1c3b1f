import type { ServiceKey } from "../../config/objects.ts"
import type { AnnouncementProtocol } from "../../decisions/announcement/transition.ts"
import { parseIp } from "../../protocols/ip.ts"
import { parsePrefix, prefixContains } from "../../protocols/prefix.ts"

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
  | StateEntry
  /** The link of the gossip address has gone down, or is back. */
  | { readonly type: "link-down" | "link-up" }
  /** The speaker was running. Only the last one before a start is kept. */
  | { readonly type: "alive" }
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

/** A change of what a speaker does for clients. The other entries are events, which say why. */
export type StateEntry = {
  readonly atMs: number
  readonly reason?: string
  /** Set if it only repeats the state, in place of older entries that are gone. */
  readonly repeated?: true
} & (
  | {
      /** From an empty state, the entries that follow tell all changes, until the recording or the speaker ends. */
      readonly type: "recording-started" | "recording-ended"
    }
  | {
      readonly type: "answers-started" | "answers-ended"
      readonly ips: readonly string[]
      /** The node whose MAC the replies have, if this one only stands in. */
      readonly owner?: string
    }
  | {
      readonly type: "prefixes-sent" | "prefixes-withdrawn"
      readonly peer: string
      readonly prefixes: readonly string[]
    }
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
  /** `routes` is the number of prefixes now advertised to the peer. Only releases before 0.3.0 write this. */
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
  "recording-started": [],
  "recording-ended": [],
  "answers-started": ["ips"],
  "answers-ended": ["ips"],
  "prefixes-sent": ["peer", "prefixes"],
  "prefixes-withdrawn": ["peer", "prefixes"],
  "link-down": [],
  "link-up": [],
  alive: [],
}

const nameFields = new Set(["service", "peer", "address", "from", "to", "node", "mac", "owner"])
const textFields = [...nameFields, "reason", "overwrittenBy", "protocol", "trigger", "actor", "version"]

/** Validates parsed JSON from a file or another daemon. Returns undefined for an unknown kind of entry, and keeps unknown fields. */
export function parseHistoryEntry(value: unknown): HistoryEntry | undefined {
  if (typeof value !== "object" || value === null) return undefined
  const entry = value as Readonly<Record<string, unknown>>
  const { atMs, type, ips = [], prefixes = [], routes = 0, deleted = true, repeated = true } = entry
  if (typeof type !== "string" || !Object.hasOwn(fields, type) || !Number.isFinite(atMs)) return undefined
  const isValid =
    fields[type as HistoryEntry["type"]].every((field) => Object.hasOwn(value, field)) &&
    typeof routes === "number" &&
    deleted === true &&
    repeated === true &&
    textFields.every((name) => entry[name] === undefined || typeof entry[name] === "string") &&
    [ips, prefixes].every((list) => Array.isArray(list) && list.every((item) => typeof item === "string"))
  return isValid ? (value as HistoryEntry) : undefined
}

export const isStateEntry = (entry: HistoryEntry): entry is StateEntry =>
  /^(?:recording|answers|prefixes)-/.test(entry.type)

/** Returns true for an entry that tells people nothing new. */
export const isBookkeeping = (entry: HistoryEntry): boolean =>
  "repeated" in entry || entry.type === "recording-started" || entry.type === "alive"

/** Returns true for the events behind a change of the node that answers. */
export const isLayer2Step = (entry: HistoryEntry): boolean =>
  ["taken-over", "handed-back", "handed-over"].includes(entry.type) ||
  ("protocol" in entry && entry.protocol === "layer2")

/** Returns the addresses or prefixes of an entry. */
export const listItems = (entry: HistoryEntry): readonly string[] =>
  "ips" in entry ? entry.ips : "prefixes" in entry ? entry.prefixes : []

/** Returns the addresses, prefixes, Services, nodes and peers that an entry mentions. */
export const listMentionedNames = (entry: HistoryEntry): readonly string[] => [
  ...listItems(entry),
  ...Object.entries(entry).flatMap(([field, value]) => (nameFields.has(field) ? String(value) : [])),
]

/**
 * Returns the entry if it mentions one of these names. A Service also matches without its namespace, and an address also its
 * prefixes. A change of state keeps only the addresses and prefixes that match, unless its peer or owner does.
 */
export function selectMentions<Entry extends HistoryEntry>(
  entry: Entry,
  subjects: readonly string[],
): Entry | undefined {
  const known: HistoryEntry = entry
  const isNamed = (name: string | undefined) => name !== undefined && subjects.includes(name)
  if ("prefixes" in known && !isNamed(known.peer)) {
    const prefixes = known.prefixes.filter((prefix) => isNamed(prefix) || coversAny(prefix, subjects))
    return prefixes.length > 0 ? { ...entry, prefixes } : undefined
  }
  if (isStateEntry(known) && "ips" in known && !isNamed(known.owner)) {
    const ips = known.ips.filter(isNamed)
    return ips.length > 0 ? { ...entry, ips } : undefined
  }
  const shortName = "service" in known ? known.service.slice(known.service.indexOf("/") + 1) : undefined
  return isNamed(shortName) || listMentionedNames(known).some(isNamed) ? entry : undefined
}

/** Returns true if one of the names is an address in the prefix. */
export function coversAny(text: string, names: readonly string[]): boolean {
  // Nearly all prefixes are single addresses, which need no parsing.
  const [address = "", length] = text.split("/")
  if (length === (address.includes(":") ? "128" : "32")) return names.includes(address)
  const prefix = parsePrefix(text)
  return prefix !== undefined && names.flatMap((name) => parseIp(name) ?? []).some((ip) => prefixContains(prefix, ip))
}
