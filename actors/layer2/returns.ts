import type { LivenessEvent } from "../../cluster/liveness/state.ts"
import type { Ip } from "../../protocols/ip.ts"
import { includesInterface } from "./answers.ts"
import type { Layer2Address } from "./messages.ts"
import type { SharedLayer2Resources } from "./node-resources.ts"

type Return = LivenessEvent & { readonly kind: "returned" }

/** The recent returns from a silence, by interface. Mutated in place. */
export type RecentReturns = Map<string, { readonly atMs: number; readonly wasReplaced: boolean }>

interface ReturnsState {
  readonly returns: RecentReturns
  /** The interfaces with other speakers. */
  readonly monitoredNodes: ReadonlyMap<string, unknown>
  readonly table: { readonly entries: ReadonlyMap<Ip, Layer2Address> }
  readonly resources: SharedLayer2Resources
}

const sameReturnMs = 3000

/**
 * Records that one interface is back from a silence. Returns the event for the whole node once all segments that may have
 * clients have reported theirs. A hold-down after a fault of one segment would move the addresses on the healthy ones.
 */
export function mergeReturns(state: ReturnsState, name: string, event: Return, nowMs: number): Return | undefined {
  const { returns, monitoredNodes, table, resources } = state
  for (const [other, { atMs }] of returns) if (nowMs - atMs > sameReturnMs) returns.delete(other)
  returns.set(name, { atMs: nowMs, wasReplaced: event.wasReplaced || returns.get(name)?.wasReplaced === true })
  const mayHaveClients = (link: string) =>
    table.entries
      .entries()
      .some(([ip, { interfaces }]) => includesInterface(interfaces, link) && resources.isOnLink(ip, link))
  if (monitoredNodes.keys().some((link) => !returns.has(link) && mayHaveClients(link))) return undefined
  return { kind: "returned", wasReplaced: returns.values().some(({ wasReplaced }) => wasReplaced) }
}
