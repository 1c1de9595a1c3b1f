import type { Log } from "../../common/log.ts"
import type { Member } from "../../cluster/messages.ts"
import type { WitnessCommand, WitnessReport } from "../../cluster/witness/messages.ts"
import { selectAddressesToYield, type SplitBrainAction, yieldDelayMs } from "./yield-to-witness.ts"
import type { Layer2TableState } from "./layer2-table.ts"

/** This node's state for detecting and ending a split brain, in which two nodes announce the same address. */
export interface WitnessSyncState {
  /** The latest report from the actor that detects split brains through Redis. */
  readonly report: WitnessReport | undefined
  /** The list of this node's addresses that was last sent to the split-brain detector. */
  readonly lastSent: WitnessCommand | undefined
  /** The addresses that this node withdrew to end a split brain. */
  readonly yielded: ReadonlySet<string>
  /** When each address conflict with a live node began. The key is `<address> <other node's name>`. */
  readonly aliveSinceMs: ReadonlyMap<string, number>
}

export const initialWitnessSyncState: WitnessSyncState = {
  report: undefined,
  lastSent: undefined,
  yielded: new Set(),
  aliveSinceMs: new Map(),
}

/**
 * Recomputes which addresses this node must stop announcing because another node announces them too (a split brain).
 * The returned `dueMs` is the time at which to call this function again, or infinity if no call is needed.
 */
export function withWitnessYields(
  splitBrain: WitnessSyncState,
  inputs: {
    readonly self: string
    readonly onSplit: SplitBrainAction
    readonly members: ReadonlyMap<string, Member>
  },
  nowMs: number,
): { readonly next: WitnessSyncState; readonly dueMs: number } {
  const conflicts = splitBrain.report?.conflicts ?? []
  const since = new Map<string, number>()
  for (const { ip, node } of conflicts) {
    // Start the countdown to withdraw a duplicate address only if gossip lists the other node as alive.
    // In a network partition, both nodes may need to announce it.
    if (inputs.members.get(node)?.state !== "alive") continue
    const pair = `${ip} ${node}`
    since.set(pair, splitBrain.aliveSinceMs.get(pair) ?? nowMs)
  }
  const yielded = selectAddressesToYield(splitBrain.yielded, conflicts, {
    self: inputs.self,
    onSplit: inputs.onSplit,
    getAliveMs({ ip, node }) {
      const sinceMs = since.get(`${ip} ${node}`)
      return sinceMs === undefined ? undefined : nowMs - sinceMs
    },
  })
  const isSame = yielded.symmetricDifference(splitBrain.yielded).size === 0
  return {
    next: { ...splitBrain, aliveSinceMs: since, yielded: isSame ? splitBrain.yielded : yielded },
    dueMs: Math.min(...[...since.values()].map((ms) => ms + yieldDelayMs).filter((ms) => ms > nowMs)),
  }
}

/** Logs each address that this node withdraws to end a split brain, and each address that it may announce again. */
export function logWitnessYields(before: WitnessSyncState, { yielded, report }: WitnessSyncState, log: Log): void {
  for (const ip of yielded.difference(before.yielded)) {
    const { node, epoch } = report?.conflicts.find((conflict) => conflict.ip === ip) ?? {}
    log.warn(
      "this node stops announcing the address to end a split brain: Redis (--witness) shows that another node started announcing it more recently",
      {
        event: "witnessYield",
        ip,
        node,
        epoch,
      },
    )
  }
  for (const ip of before.yielded.difference(yielded)) {
    log.info("this node is allowed to announce the address again, after withdrawing it to end a split brain", {
      event: "witnessResume",
      ip,
    })
  }
}

/**
 * Builds the message that sends this node's announced addresses to the split-brain detector. Returns undefined until
 * they are known.
 */
export function buildWitnessCommand(
  splitBrain: WitnessSyncState,
  responder: Layer2TableState,
): WitnessCommand | undefined {
  const { table, report } = responder
  if (!table.isPublished) return undefined
  const macs = report?.macs ?? []
  const yielded = new Set(report?.liveness?.yielded)
  const answered = [...table.entries].flatMap(([ip, { role }]) => (role === "own" && !yielded.has(ip) ? [ip] : []))
  return {
    kind: "track-addresses",
    macs,
    // A node without a usable MAC address cannot announce any address.
    announcedIps: macs.length === 0 ? [] : [...new Set([...answered, ...(report?.liveness?.taken ?? [])])].sort(),
    withdrawnIps: [...splitBrain.yielded],
  }
}
