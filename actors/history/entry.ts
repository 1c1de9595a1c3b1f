import type { ServiceKey } from "../../config/facts.ts"
import type { Protocol } from "../../decisions/announcement/transition.ts"

/** Something that a controller or a speaker has done or seen. */
export type Entry = {
  /** Unix milliseconds, by the clock of that host. */
  readonly atMs: number
  /** In words. Absent: there is no more to say. */
  readonly because?: string
} & (
  | AddressEntry
  | AnnouncementEntry
  | WireEntry
  | SessionEntry
  | ConfigurationEntry
  /** Its supervisor starts it again. */
  | { readonly what: "actor-crashed"; readonly actor: string }
  /** The process began. What an earlier life of it had announced is over. */
  | { readonly what: "started"; readonly version: string }
  /** The process ends on purpose, and has handed over what it announced. */
  | { readonly what: "stopped" }
)

/** From the controller: which addresses a Service has. */
type AddressEntry =
  | {
      readonly what: "address-given" | "address-kept" | "address-freed"
      readonly service: ServiceKey
      /** Set if another program had overwritten the status: its field manager, or empty if that is not known. */
      readonly overwrittenBy?: string
      readonly ips: readonly string[]
    }
  | { readonly what: "address-refused"; readonly service: ServiceKey }

/** From a speaker: what its node announces. With layer 2 that means: it leads, and answers for the addresses. */
type AnnouncementEntry =
  | {
      readonly what: "announcement-begun"
      readonly service: ServiceKey
      readonly ips: readonly string[]
      readonly protocol: Protocol
    }
  | {
      readonly what: "announcement-ended"
      readonly service: ServiceKey
      readonly ips: readonly string[]
      readonly protocol: Protocol
      /** The node that leads now. This one goes on answering until it hears that one. Absent: none does. */
      readonly to?: string
    }

/** From a speaker: what happened among those who answer by ARP and NDP. */
type WireEntry =
  /** This node answers in place of the leader `from`, which is silent. */
  | { readonly what: "taken-over"; readonly ips: readonly string[]; readonly from: string }
  /** This node does not answer any more: it has heard `to`, which comes before it. */
  | { readonly what: "given-back"; readonly ips: readonly string[]; readonly to: string }
  /** This node has stopped answering, since another one leads. Without `to` nobody was heard to take the address. */
  | { readonly what: "handed-over"; readonly ips: readonly string[]; readonly to?: string }
  /** Somebody who is no speaker claims an address of this node. */
  | { readonly what: "conflict"; readonly ips: readonly string[]; readonly mac: string }
  /** `node` answers for the address as well, and gossip calls that node dead. */
  | { readonly what: "split-brain"; readonly ips: readonly string[]; readonly node: string }

/** From a speaker: its BGP sessions, and the paths that BFD watches. */
type SessionEntry =
  | {
      readonly what: "session-up" | "session-down"
      /** Name of the BGPPeer. */
      readonly peer: string
      readonly address: string
    }
  /** The peer has so many routes of this node now. */
  | { readonly what: "routes-sent"; readonly peer: string; readonly address: string; readonly routes: number }
  | { readonly what: "path-up" | "path-down"; readonly address: string }

/** Which resources are in force. Those that are refused change nothing. */
interface ConfigurationEntry {
  readonly what: "configuration-adopted" | "configuration-refused"
}

/** By what happened, the fields that every such entry has. */
const fields: Readonly<Record<Entry["what"], readonly string[]>> = {
  started: ["version"],
  stopped: [],
  "address-given": ["service", "ips"],
  "address-kept": ["service", "ips"],
  "address-freed": ["service", "ips"],
  "address-refused": ["service"],
  "announcement-begun": ["service", "ips", "protocol"],
  "announcement-ended": ["service", "ips", "protocol"],
  "taken-over": ["ips", "from"],
  "given-back": ["ips", "to"],
  "handed-over": ["ips"],
  conflict: ["ips", "mac"],
  "split-brain": ["ips", "node"],
  "session-up": ["peer", "address"],
  "session-down": ["peer", "address"],
  "routes-sent": ["peer", "address", "routes"],
  "path-up": ["address"],
  "path-down": ["address"],
  "configuration-adopted": [],
  "configuration-refused": [],
  "actor-crashed": ["actor"],
}

/** A line of a file, or what a daemon of another version has sent. Undefined: this program cannot read it. */
export function entryFrom(value: unknown): Entry | undefined {
  if (typeof value !== "object" || value === null) return undefined
  const { atMs, what, ips, ...others } = value as Readonly<Record<string, unknown>>
  if (typeof what !== "string" || !Object.hasOwn(fields, what) || !Number.isFinite(atMs)) return undefined
  const isRight =
    fields[what as Entry["what"]].every((field) => Object.hasOwn(value, field)) &&
    Object.values(others).every((one) => typeof one === "string" || typeof one === "number") &&
    (ips === undefined || (Array.isArray(ips) && ips.every((ip) => typeof ip === "string")))
  return isRight ? (value as Entry) : undefined
}

const naming = new Set(["service", "peer", "address", "from", "to", "node", "mac"])

/** The addresses, Services, nodes and peers that the entry names. */
export const namesIn = (entry: Entry): readonly string[] => [
  ...("ips" in entry ? entry.ips : []),
  ...Object.entries(entry).flatMap(([field, value]) => (naming.has(field) ? String(value) : [])),
]

/** A Service goes by its name alone, too. */
export const isAbout = (entry: Entry, about: readonly string[]): boolean =>
  namesIn(entry).some((name) => about.includes(name)) ||
  ("service" in entry && about.includes(entry.service.slice(entry.service.indexOf("/") + 1)))
