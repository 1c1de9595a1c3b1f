import { hashName, noPassGroup } from "../../cluster/node-meta.ts"
import type { ClusterView } from "../announcement/cluster-view.ts"
import type { LinkStatus } from "./status.ts"

/** What a node tells the others about its connection draining. */
export interface PassGroup {
  /** See `NodeMeta.passGroup`. */
  readonly id: number
  /** The monotonic time before which the node joins no group. */
  readonly barredMs: number
}

export const initialPassGroup: PassGroup = { id: noPassGroup, barredMs: 0 }

/** A problem of a further interface shows only while this node announces there. Without a wait, the address would swing. */
const barMs = 600_000

/** Returns the node's group after a round of probes. One silent peer ends the membership, because it may have the next Pod. */
export function updatePassGroup(
  before: PassGroup,
  links: readonly LinkStatus[],
  subnet: string | undefined,
  nowMs: number,
): PassGroup {
  const faulty = links.filter(({ problem, silent }) => (problem ? problem.rule !== "starting" : silent.length > 0))
  const barredMs = faulty.some(({ addresses }) => addresses !== undefined) ? nowMs + barMs : before.barredMs
  if (subnet === undefined || faulty.length > 0 || nowMs < barredMs) return { id: noPassGroup, barredMs }
  return links.some(({ problem }) => problem !== undefined) ? before : { id: hashName(subnet) || 1, barredMs }
}

/** Returns true if connections survive a move between any two of these nodes. Those without a live speaker do not count. */
export function canPassBetween(
  nodes: Iterable<string>,
  { passGroups, speakers }: Pick<ClusterView, "passGroups" | "speakers">,
): boolean {
  const live = [...nodes].filter((node) => typeof speakers === "string" || speakers.has(node))
  const groups = new Set(live.map((node) => passGroups?.get(node)))
  return groups.size === 1 && !groups.has(undefined)
}
