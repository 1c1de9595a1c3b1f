import type { Member } from "../../cluster/messages.ts"
import type { WitnessCommand, WitnessReport } from "../../cluster/witness/messages.ts"
import type { Log } from "../../supervision/actor.ts"
import { toYield, type OnSplit, settleAfterMs } from "./yield-to-witness.ts"
import type { Layer2 } from "./layer2-table.ts"

/** What the witness has found and was told, and which addresses this node leaves to others because of that. */
export interface Witness {
  readonly report: WitnessReport | undefined
  readonly told: WitnessCommand | undefined
  /** Addresses that this node leads, and leaves to another node with a newer claim. */
  readonly yielded: ReadonlySet<string>
  /** Since when gossip reaches the nodes that announce the same, by address and node. */
  readonly reachedSince: ReadonlyMap<string, number>
}

export const nothingWitnessed: Witness = {
  report: undefined,
  told: undefined,
  yielded: new Set(),
  reachedSince: new Map(),
}

/**
 * Which addresses this node leaves to others; asked whenever the witness or gossip has news. `yielded` stays the same object
 * when it does not change. `dueMs`: when to ask again although there is no news; infinity: never.
 */
export function withYielded(
  witness: Witness,
  by: { readonly self: string; readonly onSplit: OnSplit; readonly members: ReadonlyMap<string, Member> },
  nowMs: number,
): { readonly next: Witness; readonly dueMs: number } {
  const conflicts = witness.report?.conflicts ?? []
  const since = new Map<string, number>()
  for (const { ip, node } of conflicts) {
    // A suspect may be cut off already.
    if (by.members.get(node)?.state !== "alive") continue
    const pair = `${ip} ${node}`
    since.set(pair, witness.reachedSince.get(pair) ?? nowMs)
  }
  const yielded = toYield(witness.yielded, conflicts, {
    self: by.self,
    onSplit: by.onSplit,
    reachedMs({ ip, node }) {
      const sinceMs = since.get(`${ip} ${node}`)
      return sinceMs === undefined ? undefined : nowMs - sinceMs
    },
  })
  const isSame = yielded.symmetricDifference(witness.yielded).size === 0
  return {
    next: { ...witness, reachedSince: since, yielded: isSame ? witness.yielded : yielded },
    dueMs: Math.min(...[...since.values()].map((ms) => ms + settleAfterMs).filter((ms) => ms > nowMs)),
  }
}

export function logYielded(before: Witness, { yielded, report }: Witness, log: Log): void {
  for (const ip of yielded.difference(before.yielded)) {
    const { node, epoch } = report?.conflicts.find((conflict) => conflict.ip === ip) ?? {}
    log.warn("address is left to a node with a newer claim", { event: "leftByWitness", ip, node, epoch })
  }
  for (const ip of before.yielded.difference(yielded)) {
    log.info("address is not left to another node any more", { event: "backByWitness", ip })
  }
}

/** What this node announces, for the witness. Undefined: the layer 2 thread was told nothing yet. */
export function announcedTo(witness: Witness, { table, report }: Layer2): WitnessCommand | undefined {
  if (!table.isPublished) return undefined
  const macs = report?.macs ?? []
  const yielded = new Set(report?.wire?.yielded)
  const answered = [...table.entries].flatMap(([ip, { role }]) => (role === "own" && !yielded.has(ip) ? [ip] : []))
  return {
    kind: "announced",
    macs,
    // Without an interface that can answer nothing is announced, whatever the table says.
    claim: macs.length === 0 ? [] : [...new Set([...answered, ...(report?.wire?.taken ?? [])])].sort(),
    watch: [...witness.yielded],
  }
}
