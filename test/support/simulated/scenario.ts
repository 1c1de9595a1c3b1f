import type { Ip } from "../../../protocols/ip.ts"
import type { TrafficKind } from "../../../supervision/simulator/environment.ts"
import { ip } from "../announcer/objects.ts"
import { fixedRandom } from "../gossip/random.ts"
import { hostNames } from "../liveness/cluster.ts"

/** A cluster and its faults, as plain data. The same scenario gives the same run, and any fault can be removed. */
export interface Scenario {
  /** Seeds the network's delays and losses, and the scheduling order. */
  readonly seed: number
  readonly hosts: number
  readonly addresses: readonly Ip[]
  /** The loss rate of all frames and packets. */
  readonly loss: number
  /** Hosts whose speaker behaves like MetalLB's. While there is one, gossip alone decides. */
  readonly plainHosts: readonly string[]
  /** The election policy. If absent, MetalLB's hash decides. */
  readonly policy?: "sticky" | "spread"
  /** The speakers have the shortest detection time and no restart time. */
  readonly isQuick?: true
  readonly faults: readonly TimedFault[]
  /** The time at which the last fault ends. */
  readonly endMs: number
}

export type TimedFault = Fault & { readonly atMs: number; readonly forMs: number }

export type Fault =
  | { readonly kind: HostFault; readonly host: string }
  /** A partition into groups. */
  | {
      readonly kind: "split"
      readonly planes: readonly TrafficKind[]
      readonly groups: readonly (readonly string[])[]
    }
  /** Loss in one direction. */
  | { readonly kind: "bad-cable"; readonly from: string; readonly to: string; readonly share: number }
  | { readonly kind: "api-gone" }
  /** The Service with this address is deleted and recreated. */
  | { readonly kind: "service-gone"; readonly ip: Ip }
  | { readonly kind: "kill-actor"; readonly host: string; readonly path: string }
  /** The wall clock jumps. The monotonic clock is not affected. */
  | { readonly kind: "clock-jump"; readonly host: string; readonly byMs: number }

/** A host never has two of these faults at the same time. */
type HostFault = (typeof severe)[number] | (typeof planned)[number] | "short-pause"

const severe = [
  /** The speaker's process dies; its kernel refuses connections. */
  "crash",
  /** The machine loses power. */
  "power-off",
  /** The speaker's process is paused. */
  "hang",
  /** The machine is paused. */
  "suspend",
  /** The speaker shuts down gracefully. */
  "leave",
  /** The interface loses carrier, while gossip uses a separate network. */
  "link-down",
  /** The interface loses carrier, which also cuts gossip. */
  "cable-out",
  /** Kubernetes reports the node's network as unavailable. */
  "unavailable",
] as const

/** Ways to drain a node. MetalLB's speakers support none of them. */
const planned = ["drain-command", "drain-taint", "out-of-service"] as const

/** Shorter than any pause that may move an address. */
export const maxShortPauseMs = 300

const actorPaths = [
  "/speaker/cluster",
  "/speaker/layer2",
  "/speaker/layer2/eth0",
  "/speaker/layer2/eth0/watch",
  "/speaker/announcer",
  "/speaker/announcer/default~web-0",
  "/speaker/announcer/api",
  "/speaker/bgp",
] as const

/** By this time all speakers have started and joined the ring. */
export const settledMs = 15_000

/**
 * Generates a scenario from a seed. Most clusters are small, which is realistic and fast. Four in ten get only faults that
 * must move nothing: loss, short pauses, actor crashes, API server outages and clock jumps.
 */
export function generateScenario(seed: number, largest = 50): Scenario {
  const random = new SeededRandom(seed)
  const hosts = random.chance(0.7)
    ? random.between(3, 5)
    : random.chance(0.8)
      ? random.between(6, 12)
      : random.chance(0.8)
        ? random.between(13, Math.min(25, largest))
        : random.between(Math.min(26, largest), largest)
  const names = hostNames(hosts)
  const addresses = Array.from({ length: random.between(1, 4) }, (_, i) =>
    random.chance(0.2) ? ip(`2001:db8::${(16 + i).toString(16)}`) : ip(`192.0.2.${10 + random.between(0, 60) * 4 + i}`),
  )
  const mild = random.chance(0.4)
  const plainHosts = random.chance(0.06) ? [random.pick(names)] : []
  const sticky = plainHosts.length === 0 && random.chance(0.2)
  const faults: TimedFault[] = []
  const busyUntilMs = new Map<string, number>()
  const gapMs = (random.chance(0.5) ? 9000 : 3000) / Math.max(1, hosts / 10)
  let [atMs, splitUntilMs, endMs] = [settledMs, 0, settledMs]
  const count = random.between(2, hosts > 12 ? 6 : 9)
  for (let i = 0; i < count; i++) {
    atMs += Math.round(random.between(0, gapMs))
    const fault =
      !mild && random.chance(0.75)
        ? severeFault(random, names, addresses, plainHosts.length > 0)
        : mildFault(random, names)
    if ("host" in fault && fault.kind !== "kill-actor" && fault.kind !== "clock-jump") {
      if ((busyUntilMs.get(fault.host) ?? 0) > atMs) continue
      busyUntilMs.set(fault.host, atMs + fault.forMs + 1000)
    }
    if (fault.kind === "service-gone" || fault.kind === "api-gone") {
      const subject = fault.kind === "api-gone" ? "api" : fault.ip
      if ((busyUntilMs.get(subject) ?? 0) > atMs) continue
      busyUntilMs.set(subject, atMs + fault.forMs)
    }
    if (fault.kind === "split") {
      if (splitUntilMs > atMs) continue
      splitUntilMs = atMs + fault.forMs
    }
    faults.push({ ...fault, atMs })
    endMs = Math.max(endMs, atMs + fault.forMs)
  }
  const loss = random.chance(0.4) ? 0 : random.between(1, 50) / 1000
  const spread = plainHosts.length === 0 && !sticky && random.chance(0.2)
  return {
    seed,
    hosts,
    addresses: [...new Set(addresses)],
    loss,
    plainHosts,
    ...((sticky || spread) && { policy: sticky ? "sticky" : "spread" }),
    faults,
    endMs,
  }
}

type FaultWithDuration = Fault & { readonly forMs: number }

function severeFault(
  random: SeededRandom,
  names: readonly string[],
  addresses: readonly Ip[],
  plain: boolean,
): FaultWithDuration {
  const host = random.pick(names)
  const forMs = random.chance(0.3) ? random.between(50, 2000) : random.between(2000, 40_000)
  if (!plain && random.chance(0.2)) return { kind: random.pick(planned), host, forMs }
  const what = random.between(0, 13)
  if (what < severe.length) {
    const kind = severe[what] ?? "crash"
    // A severe pause must last longer than a short one.
    return { kind, host, forMs: kind === "hang" || kind === "suspend" ? Math.max(forMs, maxShortPauseMs + 1) : forMs }
  }
  if (what < 12) {
    const planes = random.pick<readonly TrafficKind[]>([["tcp-udp"], ["raw-ethernet"], ["tcp-udp", "raw-ethernet"]])
    const groups: string[][] = random.chance(0.8) ? [[], []] : [[], [], []]
    for (const name of names) random.pick(groups).push(name)
    return { kind: "split", planes, groups: groups.filter((group) => group.length > 0), forMs }
  }
  if (what === 12) return { kind: "service-gone", ip: random.pick(addresses), forMs }
  return { kind: "bad-cable", from: host, to: random.pick(names), share: random.between(20, 100) / 100, forMs }
}

function mildFault(random: SeededRandom, names: readonly string[]): FaultWithDuration {
  const host = random.pick(names)
  const what = random.between(0, 9)
  if (what < 4) return { kind: "short-pause", host, forMs: random.between(20, maxShortPauseMs) }
  if (what < 8) return { kind: "kill-actor", host, path: random.pick(actorPaths), forMs: 0 }
  if (what === 8) return { kind: "api-gone", forMs: random.between(1000, 20_000) }
  return { kind: "clock-jump", host, byMs: random.between(-86_400_000, 86_400_000), forMs: 0 }
}

class SeededRandom {
  readonly #random: { u32(): number }

  constructor(seed: number) {
    this.#random = fixedRandom(seed)
    for (let skip = 0; skip < 32; skip++) this.#random.u32()
  }

  /** Returns an integer between `low` and `high`, inclusive. */
  between(low: number, high: number): number {
    return low + (this.#random.u32() % (Math.floor(high - low) + 1))
  }

  chance(share: number): boolean {
    return this.#random.u32() / 2 ** 32 < share
  }

  pick<T>(from: readonly T[]): T {
    const picked = from[this.#random.u32() % from.length]
    if (picked === undefined) throw new Error("nothing to choose from")
    return picked
  }
}

export function describeFault(fault: TimedFault): string {
  const { atMs, forMs, kind } = fault
  const when = `${(atMs / 1000).toFixed(2)} s`.padStart(9)
  const lasting = forMs > 0 ? ` for ${(forMs / 1000).toFixed(2)} s` : ""
  return `${when}  ${kind} ${subject(fault)}${lasting}`
}

function subject(fault: Fault): string {
  if ("host" in fault && fault.kind !== "kill-actor" && fault.kind !== "clock-jump") return `of ${fault.host}`
  switch (fault.kind) {
    case "split":
      return `of ${fault.planes.join(" and ")}: ${fault.groups.map((group) => group.join(" ")).join(" | ")}`
    case "bad-cable":
      return `${fault.from} to ${fault.to}, ${Math.round(fault.share * 100)} % lost`
    case "api-gone":
      return ""
    case "service-gone":
      return fault.ip
    case "kill-actor":
      return `${fault.path} of ${fault.host}`
    case "clock-jump":
      return `of ${fault.host} by ${fault.byMs} ms`
    default:
      return fault satisfies never
  }
}
