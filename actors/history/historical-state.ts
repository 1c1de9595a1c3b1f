import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ServiceKey } from "../../config/objects.ts"
import type { SourcedHistoryEntry } from "./merge.ts"
import { Replay } from "./replay.ts"
import { markStandIns } from "./stand-ins.ts"

/** Describes a moment in the past: which nodes announced each Service address, and which BGP sessions were up. */
export interface HistoricalState {
  /** The nodes that announce each address. Addresses are in order of first appearance. */
  readonly addresses: ReadonlyMap<string, AnnouncedAddress>
  readonly sessions: readonly { readonly node: string; readonly peer: string; readonly isUp: boolean }[]
  /** The nodes that did not respond. Their routes and sessions are unknown, and left out. */
  readonly silent: readonly string[]
}

interface AnnouncedAddress {
  readonly services: readonly ServiceKey[]
  /** The node that answers ARP or NDP for the address, if any. */
  readonly layer2?: string
  /** The nodes that announce the address by BGP. */
  readonly bgp: readonly string[]
}

/** Reconstructs the announcements and BGP sessions at `atMs` (Unix milliseconds) from history entries, sorted oldest first. */
export function reconstructState(entries: Iterable<SourcedHistoryEntry>, atMs: number): HistoricalState {
  const replay = new Replay()
  for (const entry of markStandIns(entries)) if (entry.atMs <= atMs) replay.apply(entry)
  const silent = replay.silent.list()
  const responds = (node: string) => !silent.includes(node)

  const addresses = replay.addresses.entries().map(([ip, { services, layer2, bgp }]) => {
    return [
      ip,
      omitUndefined<AnnouncedAddress>({ services: [...services], layer2, bgp: [...bgp].filter(responds) }),
    ] as const
  })
  const sessions = [...replay.sessions].flatMap(([node, peers]) =>
    responds(node) ? Array.from(peers, ([peer, isUp]) => ({ node, peer, isUp })) : [],
  )
  return { addresses: new Map(addresses), sessions, silent }
}
