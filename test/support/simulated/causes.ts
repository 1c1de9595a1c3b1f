import type { Ip } from "../../../protocols/ip.ts"
import { isOneService, type Scenario, type TimedFault } from "./scenario.ts"

/** A fault that may move an address. */
export interface Cause {
  readonly fault: TimedFault
  /** The hosts from or to which it may move one. Absent for all. */
  readonly hosts?: readonly string[]
  /** When the fault has ended, and all speakers can know that. */
  readonly untilMs: number
  /** How long after that the address may move back. */
  readonly settleMs: number
}

const reunionMs = 60_000
const firstHoldDownMs = 30_000
const silences = new Set<TimedFault["kind"]>(["power-off", "suspend", "link-down", "cable-out", "split", "bad-cable"])

/** Gossip has to reunite, and a hold-down has to end. That doubles each time the same node is cut off. */
function getSettleMs(fault: TimedFault, faults: readonly TimedFault[]): number {
  const earlier = faults.filter(({ kind, atMs }) => silences.has(kind) && atMs < fault.atMs)
  const count = (host: string) => earlier.filter((each) => listAffected(each, faults).includes(host)).length
  const flaps = silences.has(fault.kind) ? Math.max(...listAffected(fault, faults).map(count)) : 0
  return reunionMs + firstHoldDownMs * Math.min(16, 2 ** flaps)
}

/** Lists the faults that may move the address by themselves. Short pauses, killed actors, clock jumps and a missing API server may not. */
export function listCauses({ faults, policy, isJoined }: Scenario, address: Ip): readonly Cause[] {
  return faults.flatMap((fault): Cause[] => {
    const hosts = listAffected(fault, faults)
    const untilMs = untilInformed(fault.atMs + fault.forMs, faults)
    const cause = { fault, untilMs, settleMs: getSettleMs(fault, faults) }
    if (fault.kind === "service-gone")
      return isOneService(isJoined, fault.ip, address) || policy === "spread" ? [cause] : []
    // It takes two cuts to make three parts. `spread` distributes anew for each node that gossip gives up.
    if (fault.kind === "split") {
      const lost = hosts.length - Math.min(...fault.groups.map((group) => group.length))
      const isRespread = policy === "spread" && fault.planes.includes("tcp-udp")
      return Array.from({ length: isRespread ? lost : fault.groups.length - 1 }, () => ({ ...cause, hosts }))
    }
    return hosts.length === 0 ? [] : [{ ...cause, hosts }]
  })
}

function listAffected(fault: TimedFault, faults: readonly TimedFault[]): readonly string[] {
  if (fault.kind === "split") return fault.groups.flat()
  if (fault.kind === "bad-cable") return [fault.from, fault.to]
  if (fault.kind === "kill-actor") return looksDead(fault, faults) ? [fault.host] : []
  const isHarmless = fault.kind === "short-pause" || fault.kind === "clock-jump" || fault.kind.startsWith("api-")
  return "host" in fault && !isHarmless ? [fault.host] : []
}

/** Returns the first time from `fromMs` on at which no speaker lacks the API server. */
function untilInformed(fromMs: number, faults: readonly TimedFault[]): number {
  const away = faults.find(
    ({ kind, atMs, forMs }) => kind.startsWith("api-") && atMs <= fromMs && fromMs < atMs + forMs,
  )
  return away === undefined ? fromMs : untilInformed(away.atMs + away.forMs, faults)
}

/** A crashed actor restarts within this time. */
const restartMs = 100

/**
 * Returns true if the process pauses before its killed gossip actor has restarted. It then answers no packet and its gossip
 * port refuses connections, just like a dead process.
 */
function looksDead(killed: TimedFault & { readonly kind: "kill-actor" }, faults: readonly TimedFault[]): boolean {
  const overlaps = (fault: TimedFault) =>
    fault.kind === "short-pause" &&
    fault.host === killed.host &&
    fault.atMs - restartMs <= killed.atMs &&
    killed.atMs <= fault.atMs + fault.forMs
  return killed.path === "/speaker/cluster" && faults.some(overlaps)
}
