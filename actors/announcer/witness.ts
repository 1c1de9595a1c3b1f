import type { GossipMember } from "../../cluster/messages.ts"
import type { SplitBrainDetectorCommand, SplitBrainDetectorStatusReport } from "../../cluster/witness/messages.ts"
import type { Log } from "../../supervision/actor.ts"
import {
  selectIpsToWithdrawForSplitBrain,
  type ReactionToSplitBrain,
  delayBeforeWithdrawingIpInSplitBrainMs,
} from "./yield-to-witness.ts"
import type { ArpNdpResponderState } from "./layer2-table.ts"

/**
 * The last messages exchanged with the witness, the external store that detects split brains. Also holds the addresses that this
 * node stopped announcing to end a split brain.
 */
export interface SplitBrainDetectionState {
  readonly report: SplitBrainDetectorStatusReport | undefined
  readonly lastSent: SplitBrainDetectorCommand | undefined
  /** The addresses that this node withdrew to end a split brain. */
  readonly yielded: ReadonlySet<string>
  /** When each address conflict with a live node began. The key is `<address> <other node's name>`. */
  readonly aliveSinceMs: ReadonlyMap<string, number>
}

export const initialSplitBrainTrackingState: SplitBrainDetectionState = {
  report: undefined,
  lastSent: undefined,
  yielded: new Set(),
  aliveSinceMs: new Map(),
}

/**
 * Recomputes which addresses this node must stop announcing because another node announces them too (a split brain).
 * The returned `dueMs` is the time at which to call this function again, or infinity if no call is needed.
 */
export function selectIpsToWithdrawDuringSplitBrain(
  splitBrain: SplitBrainDetectionState,
  inputs: {
    readonly self: string
    readonly onSplit: ReactionToSplitBrain
    readonly members: ReadonlyMap<string, GossipMember>
  },
  nowMs: number,
): { readonly next: SplitBrainDetectionState; readonly dueMs: number } {
  const conflicts = splitBrain.report?.conflicts ?? []
  const since = new Map<string, number>()
  for (const { ip, node } of conflicts) {
    // Measure a conflict's duration only while gossip lists the other node as alive. Any other state may mean a network
    // partition.
    if (inputs.members.get(node)?.state !== "alive") continue
    const pair = `${ip} ${node}`
    since.set(pair, splitBrain.aliveSinceMs.get(pair) ?? nowMs)
  }
  const yielded = selectIpsToWithdrawForSplitBrain(splitBrain.yielded, conflicts, {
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
    dueMs: Math.min(
      ...[...since.values()].map((ms) => ms + delayBeforeWithdrawingIpInSplitBrainMs).filter((ms) => ms > nowMs),
    ),
  }
}

/** Logs each address that this node withdraws to end a split brain, and each address that it may announce again. */
export function logIpsWithdrawnDuringSplitBrain(
  before: SplitBrainDetectionState,
  { yielded, report }: SplitBrainDetectionState,
  log: Log,
): void {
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
 * Builds the message that lists this node's announced addresses for the split-brain detector. Returns undefined until the layer 2
 * thread has been sent its addresses.
 */
export function buildMessageForSplitBrainDetector(
  splitBrain: SplitBrainDetectionState,
  responder: ArpNdpResponderState,
): SplitBrainDetectorCommand | undefined {
  const { table, report } = responder
  if (!table.isPublished) return undefined
  const macs = report?.macs ?? []
  const yielded = new Set(report?.liveness?.yielded)
  const answered = [...table.entries].flatMap(([ip, { role }]) => (role === "own" && !yielded.has(ip) ? [ip] : []))
  return {
    kind: "track-addresses",
    macs,
    // List the addresses that this node answers ARP or NDP for. There are none if no interface has a usable MAC
    // address.
    announcedIps: macs.length === 0 ? [] : [...new Set([...answered, ...(report?.liveness?.taken ?? [])])].sort(),
    withdrawnIps: [...splitBrain.yielded],
  }
}
