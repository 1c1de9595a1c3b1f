import type { ServiceFinding } from "../../config/cluster-api.ts"
import type { ServiceKey } from "../../config/objects.ts"
import type { Layer2Event } from "../layer2/messages.ts"
import { toServiceKey } from "../../decisions/announcement/parts.ts"
import { splitBrainCondition } from "../../decisions/service-conditions.ts"
import type { ReportedService, Layer2NetworkState } from "./messages.ts"
import { describeWitnessConflict, describeGossipSplit, type SplitBrainRecord } from "./split-texts.ts"

/**
 * The detected split brains, in which this node and another node announce the same address. There is one entry per
 * address, other node and detection method.
 */
export type SplitBrains = ReadonlyMap<string, SplitBrainRecord>

const maxSplits = 4096
/** The time without new evidence after which a split brain counts as ended. */
const expiryMs = 30_000

const getSplitKey = ({ reason, ip, node }: Pick<SplitBrainRecord, "reason" | "ip" | "node">): string =>
  `${reason} ${ip} ${node}`

/** Records a split brain if an event from the layer 2 thread shows that another node announces the same address. */
export function recordSplitBrain(
  splitBrains: SplitBrains,
  { event, interface: name, mac: ownMac }: Layer2Event,
  { liveMembers }: Layer2NetworkState,
  self: string,
  nowMs: number,
): SplitBrains {
  if (event.kind === "split-brain") {
    const { ip, node, mac } = event
    const message = describeGossipSplit(self, { ip, node, mac, interface: name, ownMac })
    return addSplits(splitBrains, [{ ip, node, reason: "GossipSplit", message, lastSeenMs: nowMs }])
  }
  if (event.kind !== "contested" && event.kind !== "yielded") return splitBrains
  const node = event.kind === "contested" ? event.by : event.to
  const before = splitBrains.get(getSplitKey({ reason: "GossipSplit", ip: event.ip, node }))
  return before === undefined || liveMembers.has(node)
    ? splitBrains
    : addSplits(splitBrains, [{ ...before, lastSeenMs: nowMs }])
}

function addSplits(known: SplitBrains, more: readonly SplitBrainRecord[]): SplitBrains {
  const splits = new Map(known)
  for (const split of more) {
    const key = getSplitKey(split)
    if (splits.has(key) || splits.size < maxSplits) splits.set(key, split)
  }
  return splits
}

/** Updates the list of split brains: renews those that `evidence` still shows, and removes those that have expired. */
export function renewSplitBrains(
  before: SplitBrains,
  evidence: Layer2NetworkState,
  ownNodeName: string,
  nowMs: number,
): SplitBrains {
  const { conflicts, macs, yielded, liveMembers } = evidence
  const byWitness = conflicts.flatMap((conflict): readonly SplitBrainRecord[] => {
    const { ip, node } = conflict
    return [
      {
        ip,
        node,
        reason: "BothAnnounce",
        message: describeWitnessConflict(ownNodeName, macs, conflict),
        lastSeenMs: nowMs,
      },
    ]
  })
  const yieldedAddresses = new Set(yielded)
  const ongoing = [...before.values()].flatMap((split) =>
    split.reason === "GossipSplit" && yieldedAddresses.has(split.ip) && !liveMembers.has(split.node)
      ? [{ ...split, lastSeenMs: nowMs }]
      : [],
  )
  return new Map(
    [...addSplits(before, [...byWitness, ...ongoing])].filter(([, { lastSeenMs }]) => nowMs - lastSeenMs < expiryMs),
  )
}

/** Returns a problem report for each Service with an address that two nodes announce (a split brain). */
export function toSplitBrainFindings(
  splitBrains: SplitBrains,
  services: ReadonlyMap<ServiceKey, ReportedService>,
  networkState: Layer2NetworkState,
): readonly ServiceFinding[] {
  const yielded = new Set(networkState.yielded)
  if (splitBrains.size === 0 && yielded.size === 0) return []
  const splits = Map.groupBy(splitBrains.values(), ({ ip }) => ip)
  return [...services].flatMap(([key, service]) => {
    const split = service.ips.flatMap((ip) => splits.get(ip) ?? [])[0] ?? buildFindingFromCondition(service, yielded)
    return split === undefined
      ? []
      : [{ service: toServiceKey(key), uid: service.uid, reason: split.reason, message: split.message }]
  })
}

/** Reads an ongoing split brain from the Service's status, so that a restarted speaker continues to report it. */
function buildFindingFromCondition(
  { conditions, ips }: ReportedService,
  yielded: ReadonlySet<string>,
): Pick<ServiceFinding, "reason" | "message"> | undefined {
  const present = conditions?.[splitBrainCondition.type]
  // The Service's SplitBrain condition may be out of date, so check that the split brain continues.
  // It does while this node is elected for one of the addresses, but stays silent because another host announces it.
  if (present?.status !== splitBrainCondition.status || !ips.some((ip) => yielded.has(ip))) return undefined
  return { reason: "GossipSplit", message: present.message }
}
