import { omitUndefined } from "../../../common/omit-undefined.ts"
import { rankCandidates } from "../../../decisions/announcement/election.ts"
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
  readonly policy?: "spread"
  /** With `externalTrafficPolicy: Local`, the hosts that have a ready Pod of each Service. */
  readonly pods?: readonly string[]
  /** One Service has all IPv4 addresses: the first as its main one, and the others as additional ones. */
  readonly isJoined?: true
  /** The nodes have addresses in the pools' subnets. It allows nine nodes at most. */
  readonly isOnLink?: true
  /** The speakers have the shortest detection time and no restart time. */
  readonly isQuick?: true
  readonly faults: readonly TimedFault[]
}

export type TimedFault = Fault & { readonly atMs: number; readonly forMs: number }

type Fault =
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
  /** One speaker gets no news from the API server. It notices that after 40 s. */
  | { readonly kind: "api-cut"; readonly host: string }
  /** One speaker gets its news late, and does not notice. */
  | { readonly kind: "api-lag"; readonly host: string; readonly byMs: number }
  /** The host's Pods are not ready. It needs `pods`. */
  | { readonly kind: "pods-gone"; readonly host: string }
  /** The Service with this address is deleted and recreated. */
  | { readonly kind: "service-gone"; readonly ip: Ip }
  | { readonly kind: "kill-actor"; readonly host: string; readonly path: string }
  /** The wall clock jumps. The monotonic clock is not affected. */
  | { readonly kind: "clock-jump"; readonly host: string; readonly byMs: number }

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
  /** The speaker's Pod is replaced. */
  "upgrade",
  /** The interface loses carrier, while gossip uses a separate network. */
  "link-down",
  /** The interface loses carrier, which also cuts gossip. */
  "cable-out",
  /** Kubernetes reports the node's network as unavailable. */
  "unavailable",
  /** The node has the label that excludes it from load balancers. */
  "excluded",
] as const

/** Ways to drain a node. MetalLB's speakers support none of them. */
const planned = ["drain-command", "drain-taint", "out-of-service"] as const

/** A machine can also fail while its speaker is away. Only that machine's silence then ends a stand-in. */
const absences: readonly Fault["kind"][] = ["crash", "hang", "leave", "upgrade"]
const outages = ["power-off", "link-down", "cable-out"] as const

/** Shorter than any pause that may move an address. */
const maxShortPauseMs = 300

/**
 * A scenario is data that exists before any tree, so it names the actors that take part in a failover. The test of all actors,
 * with the root, is `test/simulation/actors/speaker/crashes.test.ts`.
 */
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
 * Generates a scenario from a seed. Most clusters are small, which is realistic and fast. One in four gets only faults that
 * must move nothing: loss, short pauses, actor crashes, a missing API server and clock jumps.
 */
export function generateScenario(seed: number): Scenario {
  const random = new SeededRandom(seed)
  const hosts = random.chance(0.75)
    ? random.between(2, 5)
    : random.chance(0.8)
      ? random.between(6, 12)
      : random.chance(0.8)
        ? random.between(13, 25)
        : random.between(26, 50)
  const names = hostNames(hosts)
  const addresses = Array.from({ length: random.between(1, 4) }, (_, i) =>
    random.chance(0.2) ? ip(`2001:db8::${(16 + i).toString(16)}`) : ip(`192.0.2.${10 + random.between(0, 60) * 4 + i}`),
  )

  const isMild = random.chance(0.25)
  const plainHosts = random.chance(0.06) ? [random.pick(names)] : []
  const policy = plainHosts.length === 0 && random.chance(0.18) ? "spread" : undefined
  const isLocal = policy !== "spread" && random.chance(0.35)
  const pods = isLocal ? [...new Set([random.pick(names), ...names.filter(() => random.chance(0.6))])] : undefined
  // Otherwise a node cannot tell by gossip that its link is down, and a lone speaker that has never met it must leave it be.
  const isOnLink = hosts <= 3 || (hosts <= 9 && seed % 2 === 0) || undefined
  const loss = random.chance(0.4) ? 0 : random.between(1, 50) / 1000
  const cluster = omitUndefined<Omit<Scenario, "faults">>({
    seed,
    hosts,
    addresses: [...new Set(addresses)],
    loss,
    plainHosts,
    policy,
    pods,
    isOnLink,
    isJoined: (plainHosts.length === 0 && seed % 3 === 0) || undefined,
  })

  // In a large cluster, most nodes have nothing to do with these addresses.
  const involved = addresses.flatMap((address) =>
    rankCandidates(pods ?? names, address, () => 0)
      .slice(0, 3)
      .map(({ node }) => node),
  )

  const faults: TimedFault[] = []
  const busyUntilMs = new Map<string, number>()
  const gapMs = random.pick([3000, 9000, 30_000]) / Math.max(1, hosts / 10)
  let atMs = settledMs
  const add = (fault: FaultWithDuration) => {
    const subject = getSubject(fault)
    if (subject !== undefined && (busyUntilMs.get(subject) ?? 0) > atMs) return
    busyUntilMs.set(subject ?? "", atMs + fault.forMs + 1000)
    faults.push({ ...fault, atMs })
  }

  for (let left = random.between(2, hosts > 12 ? 6 : 9); left > 0; left--) {
    atMs += Math.round(random.between(0, gapMs))
    const host = random.pick(random.chance(0.5) ? involved : names)
    const fault = !isMild && random.chance(0.7) ? severeFault(random, cluster, host) : mildFault(random, host)
    add(fault)
    if (!absences.includes(fault.kind) || random.chance(0.5)) continue
    atMs += random.between(0, Math.min(fault.forMs, 20_000))
    add({ kind: random.pick(outages), host, forMs: pickDuration(random) })
  }
  return { ...cluster, faults }
}

/** Faults with the same subject never overlap. A host is several subjects: its speaker, power, link, Node, Pods and API connection. */
function getSubject(fault: Fault): string | undefined {
  if (fault.kind === "kill-actor" || fault.kind === "clock-jump") return undefined
  if (fault.kind === "bad-cable") return `${fault.from} ${fault.to}`
  if (fault.kind === "api-cut" || fault.kind === "api-lag") return `api ${fault.host}`
  if (fault.kind === "pods-gone" || fault.kind === "power-off") return `${fault.kind} ${fault.host}`
  if (fault.kind === "link-down" || fault.kind === "cable-out") return `link ${fault.host}`
  if ("host" in fault && ["unavailable", "excluded", "drain-taint", "out-of-service"].includes(fault.kind))
    return `node ${fault.host}`
  return "host" in fault ? fault.host : "ip" in fault ? fault.ip : fault.kind
}

type FaultWithDuration = Fault & { readonly forMs: number }

const pickDuration = (random: SeededRandom): number =>
  random.chance(0.25)
    ? random.between(50, 2000)
    : random.chance(0.8)
      ? random.between(2000, 40_000)
      : random.between(60_000, 180_000)

function severeFault(random: SeededRandom, cluster: Omit<Scenario, "faults">, host: string): FaultWithDuration {
  const [names, forMs] = [hostNames(cluster.hosts), pickDuration(random)]
  if (cluster.pods?.includes(host) === true && random.chance(0.3)) return { kind: "pods-gone", host, forMs }
  if (cluster.plainHosts.length === 0 && random.chance(0.2)) return { kind: random.pick(planned), host, forMs }
  if (random.chance(0.6)) {
    const kind = random.pick(severe)
    // A severe pause must last longer than a short one.
    return { kind, host, forMs: kind === "hang" || kind === "suspend" ? Math.max(forMs, maxShortPauseMs + 1) : forMs }
  }
  if (random.chance(0.7)) {
    const planes = random.pick<readonly TrafficKind[]>([["tcp-udp"], ["raw-ethernet"], ["tcp-udp", "raw-ethernet"]])
    const groups: string[][] = random.chance(0.8) ? [[], []] : [[], [], []]
    for (const name of names) random.pick(groups).push(name)
    return { kind: "split", planes, groups: groups.filter((group) => group.length > 0), forMs }
  }
  if (random.chance(0.5)) return { kind: "service-gone", ip: random.pick(cluster.addresses), forMs }
  const to = random.pick(names.filter((name) => name !== host))
  return { kind: "bad-cable", from: host, to, share: random.between(20, 100) / 100, forMs }
}

function mildFault(random: SeededRandom, host: string): FaultWithDuration {
  const what = random.between(0, 13)
  if (what < 3) return { kind: "short-pause", host, forMs: random.between(20, maxShortPauseMs) }
  if (what < 7) return { kind: "kill-actor", host, path: random.pick(actorPaths), forMs: 0 }
  if (what < 10) return { kind: "api-cut", host, forMs: random.between(5000, 120_000) }
  if (what < 12)
    return { kind: "api-lag", host, byMs: random.between(200, 20_000), forMs: random.between(5000, 60_000) }
  if (what === 12) return { kind: "api-gone", forMs: pickDuration(random) }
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
  if (fault.kind === "split")
    return `of ${fault.planes.join(" and ")}: ${fault.groups.map((group) => group.join(" ")).join(" | ")}`
  if (fault.kind === "bad-cable") return `${fault.from} to ${fault.to}, ${Math.round(fault.share * 100)} % lost`
  if (fault.kind === "kill-actor") return `${fault.path} of ${fault.host}`
  if ("byMs" in fault) return `of ${fault.host} by ${fault.byMs} ms`
  return "host" in fault ? `of ${fault.host}` : "ip" in fault ? fault.ip : ""
}

export const isOneService = (isJoined: Scenario["isJoined"], a: Ip, b: Ip): boolean =>
  a === b || (isJoined === true && !a.includes(":") && !b.includes(":"))
