import type { Member } from "../../cluster/messages.ts"
import type { WitnessCommand, WitnessReport } from "../../cluster/witness/messages.ts"
import type { Log } from "../../supervision/actor.ts"
import { selectAddressesToYield, type SplitBrainAction, splitBrainYieldDelayMs } from "./yield-to-witness.ts"
import type { Layer2TableState } from "./layer2-table.ts"

/**
 * The last exchange with the witness (the external store that detects split brains), and the addresses that this node
 * yields as a result.
 */
export interface WitnessSyncState {
  readonly report: WitnessReport | undefined
  readonly lastSent: WitnessCommand | undefined
  /** Addresses that this node leads but yields to a node with a newer claim. */
  readonly yielded: ReadonlySet<string>
  /** The time since which each conflicting node has been alive in gossip, by address and node. */
  readonly aliveSinceMs: ReadonlyMap<string, number>
}

export const initialWitnessSyncState: WitnessSyncState = {
  report: undefined,
  lastSent: undefined,
  yielded: new Set(),
  aliveSinceMs: new Map(),
}

/**
 * Recomputes the yielded addresses. An unchanged set keeps its identity. `dueMs` is the time of the next check, or
 * infinity.
 */
export function withWitnessYields(
  witness: WitnessSyncState,
  by: { readonly self: string; readonly onSplit: SplitBrainAction; readonly members: ReadonlyMap<string, Member> },
  nowMs: number,
): { readonly next: WitnessSyncState; readonly dueMs: number } {
  const conflicts = witness.report?.conflicts ?? []
  const since = new Map<string, number>()
  for (const { ip, node } of conflicts) {
    // A suspect member may already be partitioned from this node.
    if (by.members.get(node)?.state !== "alive") continue
    const pair = `${ip} ${node}`
    since.set(pair, witness.aliveSinceMs.get(pair) ?? nowMs)
  }
  const yielded = selectAddressesToYield(witness.yielded, conflicts, {
    self: by.self,
    onSplit: by.onSplit,
    getAliveMs({ ip, node }) {
      const sinceMs = since.get(`${ip} ${node}`)
      return sinceMs === undefined ? undefined : nowMs - sinceMs
    },
  })
  const isSame = yielded.symmetricDifference(witness.yielded).size === 0
  return {
    next: { ...witness, aliveSinceMs: since, yielded: isSame ? witness.yielded : yielded },
    dueMs: Math.min(...[...since.values()].map((ms) => ms + splitBrainYieldDelayMs).filter((ms) => ms > nowMs)),
  }
}

/** Logs the addresses that this node starts or stops yielding. */
export function logWitnessYields(before: WitnessSyncState, { yielded, report }: WitnessSyncState, log: Log): void {
  for (const ip of yielded.difference(before.yielded)) {
    const { node, epoch } = report?.conflicts.find((conflict) => conflict.ip === ip) ?? {}
    log.warn("yielding the address to a node with a newer claim", { event: "witnessYield", ip, node, epoch })
  }
  for (const ip of before.yielded.difference(yielded)) {
    log.info("no longer yielding the address", { event: "witnessResume", ip })
  }
}

/** Builds the command that lists this node's addresses for the witness. Returns undefined before the first table. */
export function buildWitnessCommand(
  witness: WitnessSyncState,
  { table, report }: Layer2TableState,
): WitnessCommand | undefined {
  if (!table.isPublished) return undefined
  const macs = report?.macs ?? []
  const yielded = new Set(report?.liveness?.yielded)
  const answered = [...table.entries].flatMap(([ip, { role }]) => (role === "own" && !yielded.has(ip) ? [ip] : []))
  return {
    kind: "announced",
    macs,
    // A node without a usable interface announces nothing.
    claim: macs.length === 0 ? [] : [...new Set([...answered, ...(report?.liveness?.taken ?? [])])].sort(),
    watch: [...witness.yielded],
  }
}
