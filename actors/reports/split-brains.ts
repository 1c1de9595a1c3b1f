import type { ServiceFinding } from "../../config/cluster-api.ts"
import type { ServiceKey } from "../../config/facts.ts"
import type { Layer2Happened } from "../layer2/messages.ts"
import { splitBrain } from "../../decisions/service-conditions.ts"
import type { KnownService, Neighbours } from "./messages.ts"
import { bothAnnounce, gossipSplit, type Split } from "./split-texts.ts"

/** Addresses that another node has as well. */
export type SplitBrains = ReadonlyMap<string, Split>

const mostSplits = 4096
/** A split is over when there was no sign of it for so long. A node that contests an address says so every ten seconds. */
const overAfterMs = 30_000

const keyOf = ({ reason, ip, node }: Pick<Split, "reason" | "ip" | "node">): string => `${reason} ${ip} ${node}`

/** Takes note of a sign of a split on the wire. */
export function noteSplit(
  known: SplitBrains,
  { happening, interface: name, mac: ownMac }: Layer2Happened,
  { living }: Neighbours,
  self: string,
  nowMs: number,
): SplitBrains {
  if (happening.what === "split-brain") {
    const { ip, node, mac } = happening
    const message = gossipSplit(self, { ip, node, mac, interface: name, ownMac })
    return seen(known, [{ ip, node, reason: "GossipSplit", message, seenMs: nowMs }])
  }
  if (happening.what !== "contested" && happening.what !== "yielded") return known
  const node = happening.what === "contested" ? happening.by : happening.to
  const before = known.get(keyOf({ reason: "GossipSplit", ip: happening.ip, node }))
  return before === undefined || living.has(node) ? known : seen(known, [{ ...before, seenMs: nowMs }])
}

function seen(known: SplitBrains, more: readonly Split[]): SplitBrains {
  const splits = new Map(known)
  for (const split of more) {
    const key = keyOf(split)
    if (splits.has(key) || splits.size < mostSplits) splits.set(key, split)
  }
  return splits
}

/** What lasts is a new sign at each look. What had no sign for long is forgotten. */
export function renewed(
  before: SplitBrains,
  { conflicts, macs, yielded, living }: Neighbours,
  self: string,
  nowMs: number,
): SplitBrains {
  const byWitness = conflicts.flatMap((conflict): readonly Split[] => {
    if (conflict.ownEpoch === undefined) return []
    const { ip, node } = conflict
    return [{ ip, node, reason: "BothAnnounce", message: bothAnnounce(self, macs, conflict), seenMs: nowMs }]
  })
  const left = new Set(yielded)
  const lasting = [...before.values()].flatMap((split) =>
    split.reason === "GossipSplit" && left.has(split.ip) && !living.has(split.node)
      ? [{ ...split, seenMs: nowMs }]
      : [],
  )
  return new Map([...seen(before, [...byWitness, ...lasting])].filter(([, { seenMs }]) => nowMs - seenMs < overAfterMs))
}

/** The Services concerned. */
export function splitFindings(
  known: SplitBrains,
  services: ReadonlyMap<ServiceKey, KnownService>,
  neighbours: Neighbours,
): readonly ServiceFinding[] {
  const yielded = new Set(neighbours.yielded)
  if (known.size === 0 && yielded.size === 0) return []
  const splits = Map.groupBy(known.values(), ({ ip }) => ip)
  return [...services].flatMap(([key, service]) => {
    const split = service.ips.flatMap((ip) => splits.get(ip) ?? [])[0] ?? saidBefore(service, yielded)
    return split === undefined ? [] : [{ service: key, uid: service.uid, reason: split.reason, message: split.message }]
  })
}

/** An earlier life has seen the split, and this node still leaves the address to the other one: the Service has the words. */
function saidBefore(
  { conditions, ips }: KnownService,
  yielded: ReadonlySet<string>,
): Pick<ServiceFinding, "reason" | "message"> | undefined {
  const present = conditions?.[splitBrain.type]
  if (present?.status !== splitBrain.status || !ips.some((ip) => yielded.has(ip))) return undefined
  return { reason: "GossipSplit", message: present.message }
}
