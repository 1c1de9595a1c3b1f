import type { FindingReason, ServiceFinding } from "../../config/cluster-api.ts"
import type { ServiceKey } from "../../config/facts.ts"
import { firstLine, notAnswering, repliesLost, requestsLost, type Said } from "../../diagnosis/first-line.ts"
import { reachable } from "../../decisions/service-conditions.ts"
import type { KnownService, Neighbours } from "./messages.ts"

/** What this node had counted when a Service began to say that nobody hears this node. */
export type Beginnings = ReadonlyMap<ServiceKey, Counted>

interface Counted {
  readonly atMs: number
  readonly requests: number
  readonly replies: number
}

/** So long this node counts before it says anything. */
const leastMs = 20_000
/** Where many addresses are concerned, this node's monitor asks for each of them once in so many times this. */
const forEachMs = 2_000

/** Returns true if this node announces the Service and other nodes report that they get no reply. */
export const isReportedUnreachable = (service: KnownService | undefined): boolean =>
  service?.conditions?.[reachable.type]?.status === reachable.status && service.layer2?.interfacesMissing === false

/**
 * Others hear no answer of this node. This node alone knows whether it got their requests, and whether it replied: so it says
 * where the way is broken.
 */
export function leaderFindings(
  before: Beginnings,
  /** The Services for which `isReportedUnreachable` holds. */
  concerned: ReadonlyMap<ServiceKey, KnownService>,
  { asked }: Pick<Neighbours, "asked">,
  self: string,
  nowMs: number,
): { readonly beginnings: Beginnings; readonly findings: readonly ServiceFinding[] } {
  const sum = (counts: Readonly<Record<string, number>>, ips: readonly string[]) =>
    ips.reduce((total, ip) => total + (counts[ip] ?? 0), 0)
  const beginnings = new Map<ServiceKey, Counted>()
  const findings: ServiceFinding[] = []
  for (const [service, { uid, ips, conditions }] of concerned) {
    const now = { atMs: nowMs, requests: sum(asked.requests, ips), replies: sum(asked.replies, ips) }
    const known = before.get(service)
    // Fewer than before: the thread that counts has begun anew.
    const began = known !== undefined && known.requests <= now.requests ? known : now
    beginnings.set(service, began)
    if (nowMs - began.atMs < leastMs + forEachMs * concerned.size) continue
    const message = conditions?.[reachable.type]?.message ?? ""
    const address = ips.find((ip) => message.includes(` ${ip}:`)) ?? ips[0] ?? ""
    const [reason, said] = wordOn(address, self, now.requests - began.requests, now.replies - began.replies)
    findings.push({ service, uid, reason, message: firstLine(service, said) })
  }
  return { beginnings, findings }
}

function wordOn(address: string, self: string, requests: number, replies: number): readonly [FindingReason, Said] {
  if (requests === 0) return ["RequestsLost", requestsLost(address, self)]
  if (replies === 0) return ["NotAnswering", notAnswering(address, self)]
  return ["RepliesLost", repliesLost(address, self, true)]
}
