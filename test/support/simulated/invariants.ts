import type { Ip } from "../../../protocols/ip.ts"
import { settledMs, type TimedFault } from "./scenario.ts"
import type { Fleet } from "./fleet.ts"

/**
 * Convergence bounds in milliseconds of virtual time. Within them, two nodes or none may answer. Beyond them it is a
 * violation.
 */
export const bounds = {
  /** Two connected nodes answer for one address, because the old leader answers until it receives the new one's announcement. */
  twoMs: 2500,
  /** The same with frame loss. */
  twoWithLossMs: 6000,
  /** The same if gossip alone decides. */
  twoByGossipMs: 90_000,
  /** No node answers although a candidate is alive, after a fault of one node. */
  unansweredMs: 3500,
  /** The same after faults of several nodes or of the network, which gossip has to detect. */
  unansweredByGossipMs: 60_000,
  /** After this time, a fault no longer affects any node. */
  calmMs: 20_000,
  /** A node answers although it is no longer a candidate, or although no Service has the address. */
  wrongMs: 2000,
  /** A drained node answers until its successor announces, but no longer than this. */
  handoverMs: 4000,
  /** How long after a fault an address may still move away from its holder, or to a node that was isolated. */
  causeMs: 45_000,
  /** How long after its return a preferred node may still take its address back. */
  returnMs: 90_000,
  /** The time to converge after the last fault has ended. */
  healedMs: 90_000,
}

export interface Violation {
  readonly invariant: "one" | "some" | "no-move-without-cause" | "only-candidates" | "heals" | "crashed"
  readonly atMs: number
  readonly text: string
}

/** The duration of each period in which two connected nodes answered, and in which none did. */
export interface Observed {
  readonly twoMs: number[]
  readonly unansweredMs: number[]
  moves: number
}

interface Span {
  readonly fromMs: number
  readonly version: number
}

/** Samples which nodes answer, and reports violations of the invariants. */
export class Invariants {
  readonly observed: Observed = { twoMs: [], unansweredMs: [], moves: 0 }
  readonly #fleet: Fleet
  /** For each host, the periods of the faults that may move addresses. */
  readonly #faultSpans = new Map<string, { readonly fromMs: number; readonly untilMs: number }[]>()
  readonly #two = new Map<string, Span>()
  readonly #unanswered = new Map<string, Span>()
  readonly #wrong = new Map<string, number>()
  readonly #holders = new Map<Ip, Map<string, number>>()
  readonly #serviceChangedMs = new Map<Ip, number>()
  #components: { readonly version: number; readonly groups: readonly (readonly string[])[] } | undefined

  constructor(fleet: Fleet) {
    this.#fleet = fleet
  }

  /** Registers all faults of the scenario in advance. */
  recorded(faults: readonly TimedFault[]): void {
    for (const fault of faults) this.#record(fault, faults)
  }

  #record(fault: TimedFault, faults: readonly TimedFault[]): void {
    for (const host of this.#affectedBy(fault, faults)) {
      const list = this.#faultSpans.get(host) ?? []
      this.#faultSpans.set(host, list)
      list.push({ fromMs: fault.atMs, untilMs: untilInformed(fault, faults) })
    }
    if (fault.kind === "service-gone") this.#serviceChangedMs.set(fault.ip, fault.atMs + fault.forMs)
  }

  /** Returns the hosts that a fault affects. It is empty for faults that must not move an address. */
  #affectedBy(fault: TimedFault, faults: readonly TimedFault[]): readonly string[] {
    if (fault.kind === "split") return fault.groups.flat()
    if (fault.kind === "bad-cable") return [fault.from, fault.to]
    if (fault.kind === "kill-actor") return looksDead(fault, faults) ? [fault.host] : []
    const isAffected = "host" in fault && fault.kind !== "short-pause" && fault.kind !== "clock-jump"
    return isAffected ? [fault.host] : []
  }

  /** Returns the first violation, or undefined if there is none. */
  check(): Violation | undefined {
    const nowMs = this.#fleet.nowMs()
    for (const address of this.#fleet.scenario.addresses) {
      const answering = this.#fleet.hosts.filter((host) => this.#fleet.answers(host, address))
      const found =
        this.#oneAmong(address, answering, nowMs) ??
        this.#someIn(address, answering, nowMs) ??
        this.#rightful(address, answering, nowMs) ??
        this.#moved(address, answering, nowMs)
      if (found !== undefined) return found
    }
    return undefined
  }

  #oneAmong(address: Ip, answering: readonly string[], nowMs: number): Violation | undefined {
    const fleet = this.#fleet
    const seen = new Set<string>()
    for (const [i, a] of answering.entries()) {
      for (const b of answering.slice(i + 1)) {
        if (!fleet.canCommunicate(a, b) || !this.#agree(a, b)) continue
        const key = `${address} ${a} ${b}`
        seen.add(key)
        const { fromMs } = this.#span(this.#two, key, nowMs)
        if (nowMs - fromMs > this.#twoBoundMs())
          return {
            invariant: "one",
            atMs: nowMs,
            text: `${a} and ${b} both answer for ${address} since ${secs(fromMs)}`,
          }
      }
    }
    for (const [key, { fromMs }] of this.#two) {
      if (!key.startsWith(`${address} `) || seen.has(key)) continue
      this.#two.delete(key)
      this.observed.twoMs.push(nowMs - fromMs)
    }
    return undefined
  }

  #twoBoundMs(): number {
    const { plainHosts, loss } = this.#fleet.scenario
    return plainHosts.length > 0 ? bounds.twoByGossipMs : loss > 0 ? bounds.twoWithLossMs : bounds.twoMs
  }

  /** With a MetalLB-like speaker in the ring there are no heartbeats, so gossip must be connected too. */
  #agree(a: string, b: string): boolean {
    return this.#fleet.scenario.plainHosts.length === 0 || this.#fleet.reach("tcp-udp", a, b)
  }

  #someIn(address: Ip, answering: readonly string[], nowMs: number): Violation | undefined {
    const seen = new Set<string>()
    const boundMs = this.#isEasy(address, nowMs) ? bounds.unansweredMs : bounds.unansweredByGossipMs
    for (const group of nowMs < settledMs ? [] : this.#groups()) {
      const candidates = group.filter((host) => this.#isCandidate(host, address))
      if (
        candidates.length === 0 ||
        group.some((host) => answering.includes(host) || this.#fleet.standsIn(host, address))
      )
        continue
      const key = `${address} ${candidates.join()}`
      seen.add(key)
      const { fromMs } = this.#span(this.#unanswered, key, nowMs)
      if (nowMs - fromMs > boundMs)
        return {
          invariant: "some",
          atMs: nowMs,
          text: `no node answers for ${address} since ${secs(fromMs)}, though ${candidates.join(", ")} could`,
        }
    }
    for (const [key, { fromMs }] of this.#unanswered) {
      if (!key.startsWith(`${address} `) || seen.has(key)) continue
      this.#unanswered.delete(key)
      this.observed.unansweredMs.push(nowMs - fromMs)
    }
    return undefined
  }

  /**
   * Returns true if heartbeats alone can detect the failure: only one node had a recent fault, there is no partition, and the
   * Service is not new as well. A speaker is not monitored for a new address that it never announced.
   */
  #isEasy(address: Ip, nowMs: number): boolean {
    const changedMs = this.#serviceChangedMs.get(address) ?? Number.NEGATIVE_INFINITY
    const isNew = nowMs >= changedMs && nowMs - changedMs < bounds.calmMs
    if (this.#fleet.scenario.plainHosts.length > 0) return false
    const affected = [...this.#faultSpans.values()].filter((list) =>
      list.some(({ fromMs, untilMs }) => nowMs >= fromMs && nowMs - untilMs <= bounds.calmMs),
    )
    return affected.length + (isNew ? 1 : 0) <= 1
  }

  #isCandidate(host: string, address: Ip): boolean {
    const fleet = this.#fleet
    const { available, leaving, isInformed } = fleet.condition(host)
    if (!fleet.exists(address) || !fleet.isKnown(address) || !fleet.isKnown(host)) return false
    return fleet.isAlive(host) && available && isInformed && !leaving
  }

  /** Returns the groups of nodes that are connected by gossip or by frames, directly or indirectly. */
  #groups(): readonly (readonly string[])[] {
    const fleet = this.#fleet
    if (this.#components?.version === fleet.version) return this.#components.groups
    const left = new Set(fleet.hosts.filter((host) => fleet.condition(host).runs && fleet.condition(host).moves))
    const groups: string[][] = []
    for (const first of left) {
      const group = [first]
      left.delete(first)
      for (const one of group) {
        for (const other of left) {
          if (!fleet.reach("raw-ethernet", one, other) && !fleet.reach("tcp-udp", one, other)) continue
          left.delete(other)
          group.push(other)
        }
      }
      groups.push(group)
    }
    this.#components = { version: fleet.version, groups }
    return groups
  }

  #rightful(address: Ip, answering: readonly string[], nowMs: number): Violation | undefined {
    const fleet = this.#fleet
    for (const host of fleet.hosts) {
      const key = `${address} ${host}`
      const { available, handsOver } = fleet.condition(host)
      const boundMs = handsOver && fleet.exists(address) ? bounds.handoverMs : bounds.wrongMs
      const wrong = answering.includes(host) && fleet.apiConnected && (!available || !fleet.exists(address))
      if (!wrong) this.#wrong.delete(key)
      else {
        const fromMs = this.#wrong.get(key) ?? nowMs
        this.#wrong.set(key, fromMs)
        const reason = fleet.exists(address) ? "though it is not a candidate" : "which no Service has"
        if (nowMs - fromMs > boundMs)
          return { invariant: "only-candidates", atMs: nowMs, text: `${host} answers for ${address} ${reason}` }
      }
    }
    return undefined
  }

  #moved(address: Ip, answering: readonly string[], nowMs: number): Violation | undefined {
    const holders = this.#holders.get(address) ?? new Map<string, number>()
    this.#holders.set(address, holders)
    const before = [...holders.keys()]
    for (const host of answering) {
      const isNew = !holders.has(host)
      holders.set(host, nowMs)
      if (!isNew || nowMs < settledMs) continue
      this.observed.moves++
      const from = before.filter((name) => !answering.includes(name))
      if (before.length > 0 && !this.#hasCause(address, host, before, nowMs))
        return {
          invariant: "no-move-without-cause",
          atMs: nowMs,
          text: `${host} answers for ${address} now, which was ${before.join(", ")}'s (${from.length > 0 ? "silent" : "still answering"}), and nothing had happened to either`,
        }
    }
    // A live holder has lost the address if it has not answered for a while and another node does.
    for (const [host, lastAnswerMs] of holders)
      if (answering.length > 0 && nowMs - lastAnswerMs > 1000 && this.#fleet.isAlive(host)) holders.delete(host)
    return undefined
  }

  #hasCause(address: Ip, to: string, from: readonly string[], nowMs: number): boolean {
    const { policy, addresses } = this.#fleet.scenario
    // With `spread`, a fault that affects one address may move another.
    const involved = policy === "spread" ? addresses : [address]
    if (involved.some((one) => nowMs - (this.#serviceChangedMs.get(one) ?? Number.NEGATIVE_INFINITY) < bounds.causeMs))
      return true
    const order = this.#fleet.order(address)
    // An isolated node's own gossip may have made it the leader.
    const suspects = policy === "spread" ? this.#fleet.hosts : [to, ...from]
    if (suspects.some((host) => this.#wasAffected(host, nowMs, bounds.causeMs))) return true
    if (policy === "sticky") return false
    const comesFirst = from.every((host) => order.indexOf(to) < order.indexOf(host))
    if (comesFirst && this.#wasAffected(to, nowMs, bounds.returnMs)) return true
    // If two nodes fail at once, the next candidate may never have received the second one's heartbeats, and ignores its
    // silence. A later candidate then answers until gossip detects the failure.
    const ahead = order.slice(0, order.indexOf(to))
    return comesFirst && ahead.length > 1 && ahead.every((host) => this.#wasAffected(host, nowMs, bounds.causeMs))
  }

  #wasAffected(host: string, nowMs: number, withinMs: number): boolean {
    return (this.#faultSpans.get(host) ?? []).some(
      ({ fromMs, untilMs }) => nowMs >= fromMs && nowMs - untilMs <= withinMs,
    )
  }

  #span(spans: Map<string, Span>, key: string, nowMs: number): Span {
    const { version } = this.#fleet
    const known = spans.get(key)
    // A change restarts the convergence period.
    const span = known?.version === version ? known : { fromMs: nowMs, version }
    spans.set(key, span)
    return span
  }

  /** Returns true if exactly one node answers for each address. Unless the policy is sticky, it must be the first candidate. */
  healed(): boolean {
    return this.#fleet.scenario.addresses.every((address) => this.#isHealed(address))
  }

  #isHealed(address: Ip): boolean {
    const fleet = this.#fleet
    const answering = fleet.hosts.filter((host) => fleet.answers(host, address))
    if (answering.length !== 1) return false
    return fleet.scenario.policy === "sticky" || answering[0] === fleet.order(address)[0]
  }

  notHealed(): Violation {
    const fleet = this.#fleet
    const wrong = fleet.scenario.addresses
      .filter((address) => !this.#isHealed(address))
      .map((address) => {
        const answering = fleet.hosts.filter((host) => fleet.answers(host, address))
        const leader = fleet.scenario.policy === "sticky" ? "any node" : fleet.order(address)[0]
        return `${address} should be ${leader}'s and ${answering.join(", ") || "no node"} answers`
      })
    return { invariant: "heals", atMs: fleet.nowMs(), text: wrong.join("; ") }
  }
}

/**
 * Returns the effective end of a fault. A speaker that restarts during an API server outage recovers only when the outage
 * ends.
 */
function untilInformed({ atMs, forMs }: TimedFault, faults: readonly TimedFault[]): number {
  const backMs = atMs + forMs
  const away = faults.find((one) => one.kind === "api-gone" && one.atMs <= backMs && backMs <= one.atMs + one.forMs)
  return away === undefined ? backMs : away.atMs + away.forMs
}

const secs = (ms: number): string => `${(ms / 1000).toFixed(2)} s`

/**
 * Returns true if the process pauses before its killed gossip actor has restarted. It then answers no packet and its gossip
 * port refuses connections, just like a dead process.
 */
function looksDead(killed: TimedFault & { readonly kind: "kill-actor" }, faults: readonly TimedFault[]): boolean {
  const ends = killed.path === "/speaker" || killed.path === "/speaker/cluster"
  return (
    ends &&
    faults.some(
      (fault) =>
        fault.kind === "short-pause" &&
        fault.host === killed.host &&
        fault.atMs - restartMs <= killed.atMs &&
        killed.atMs <= fault.atMs + fault.forMs,
    )
  )
}

/** A crashed actor restarts within this time. */
const restartMs = 100
