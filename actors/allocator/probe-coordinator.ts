import { memoize, setOrDelete } from "../../common/collections.ts"
import {
  type AddressProbeRequest,
  decodeProbeResult,
  encodeProbeRequest,
  probeConfigMap,
} from "../../config/address-probes.ts"
import { compileConfiguration, omitSpeakerConfig } from "../../config/compile.ts"
import type { ConfigMapData, ConfigMapStore } from "../../config/config-map-store.ts"
import type { ConfigResources, ParsedNode, ServiceKey } from "../../config/objects.ts"
import type { Pool } from "../../config/snapshot.ts"
import type { ProbeStatus } from "../../decisions/allocation/address-candidate.ts"
import { findPool } from "../../decisions/allocation/pool-index.ts"
import type { Reservations } from "../../decisions/allocation/reservations.ts"
import { getIpFamily, type Ip, ipToNumber } from "../../protocols/ip.ts"
import type { AllocatorContext } from "./messages.ts"

const timeoutMs = 2_000
/** The most that a slow API server adds to the timeout. A speaker gives its write up after that. */
const maxAllowanceMs = 30_000
const maxNodes = 3
/** How long the result of an address conflict probe stays valid, for a free address and for one in use. */
const validForMs = { free: 10_000, conflict: 60_000 } as const
/** Caps the stored results of address conflict probes. With proxy ARP, every address of a pool could yield a conflict. */
const maxResults = 4_096

/**
 * The result of an ARP or NDP probe that checked whether an address is in use, and the Services that waited for the result. If
 * a device on the network answered, `mac` is its MAC address.
 */
export interface FinishedProbe {
  readonly address: Ip
  readonly services: readonly ServiceKey[]
  readonly mac?: string
}

/**
 * Asks speakers to check by ARP or NDP that an address is unused before it is assigned (`troupe.dev/probe-before-assign`). Only
 * one address is probed at a time.
 */
export class ProbeScheduler {
  readonly counts = { free: 0, conflict: 0, timeout: 0 }
  readonly #store: ConfigMapStore
  readonly #reservations: Reservations
  readonly #context: AllocatorContext
  readonly #waiting = new Map<ServiceKey, Ip>()
  readonly #timedOut = new Set<ServiceKey>()
  readonly #results = new Map<Ip, { readonly status: ProbeStatus; readonly untilMs: number }>()
  /**
   * For each node, when its last address conflict probe was inconclusive, on the monotonic clock. Other nodes are preferred for
   * the next probe.
   */
  readonly #inconclusiveAtMs = new Map<string, number>()
  #configuration: ConfigResources | undefined
  #watch: { stop(): Promise<void> } | undefined
  #request: AddressProbeRequest | undefined
  #data: ConfigMapData = {}
  #hasChanges = false
  #writing: Promise<void> | undefined

  constructor(store: ConfigMapStore, reservations: Reservations, context: AllocatorContext) {
    this.#store = store
    this.#reservations = reservations
    this.#context = context
  }

  /**
   * Enables address conflict probes, or updates their configuration. The first call starts watching a ConfigMap for the speakers'
   * probe results. Call this method only if a pool enables the probes.
   */
  configure(configuration: ConfigResources): void {
    this.#configuration = configuration
    for (const node of this.#inconclusiveAtMs.keys())
      if (!configuration.nodes.some(({ name }) => name === node)) this.#inconclusiveAtMs.delete(node)
    if (this.#watch !== undefined) return
    const context = this.#context
    this.#watch = this.#store.watch((stored) =>
      context.send(context.self, { kind: "probe-results", data: stored?.data ?? {} }),
    )
    context.timers.every("probe-expiry", 1_000, { kind: "probe-expiry" })
    // Rewrite the ConfigMap that asks speakers to check addresses for conflicts. It may still hold outdated requests.
    this.#hasChanges = true
  }

  /** Records that a Service waits for an ARP or NDP check that `address` is unused. Pass undefined to end the wait. */
  setWaiting(key: ServiceKey, address: Ip | undefined): void {
    // A Service that asks for another address goes to the back of the queue.
    if (this.#waiting.get(key) !== address) this.#waiting.delete(key)
    setOrDelete(this.#waiting, key, address)
  }

  /** Returns true if the address conflict probe for this Service timed out. Clears that flag, so the next call returns false. */
  takeTimeout(key: ServiceKey): boolean {
    return this.#timedOut.delete(key)
  }

  /**
   * Records a Service's current address as free of conflicts, so that it gets no ARP or NDP probe if it is reassigned
   * soon. A speaker may still answer for the address just after the Service releases it. A probe would mistake that
   * answer for another host that uses the address.
   */
  exempt(address: Ip): void {
    this.#setResult(address, { kind: "free" })
  }

  /** Asks the speakers to check whether the next queued address is already in use, unless such a check is running. */
  advance(): void {
    const context = this.#context
    const [address] = this.#waiting.values()
    if (this.#request === undefined && address !== undefined) {
      this.#request = { id: context.environment.random.u32().toString(16), address, nodes: this.#selectNodes(address) }
      this.#hasChanges = true
    }
    // Write the probe request and the known address conflicts to the ConfigMap that the speakers watch.
    if (!this.#hasChanges || this.#writing !== undefined) return
    this.#hasChanges = false
    const conflicts = new Map<Ip, string>()
    for (const [ip, { status }] of this.#results) if (status.kind === "conflict") conflicts.set(ip, status.mac)
    const request = this.#request
    const { clock } = context.environment
    const sentMs = clock.monotonicMs()
    this.#writing = this.#store.apply(encodeProbeRequest(request, conflicts)).then((result) => {
      // The speakers answer through the same API server, so their write is about as slow as this one.
      const allowanceMs = result.ok ? Math.min(2 * (clock.monotonicMs() - sentMs), maxAllowanceMs) : 0
      if (request !== undefined && request === this.#request)
        context.timers.set("probe", timeoutMs + allowanceMs, { kind: "probe-timeout" })
      if (!result.ok)
        context.log.warn("cannot write the ConfigMap that asks speakers to probe for address conflicts", {
          configMap: probeConfigMap,
          error: result.error,
        })
      this.#writing = undefined
      context.send(context.self, { kind: "wake" })
    })
  }

  /**
   * Returns the result of the running address conflict probe once it has finished. Pass the speakers' latest replies,
   * or "timeout" to stop waiting.
   */
  evaluate(data: ConfigMapData | "timeout"): FinishedProbe | undefined {
    if (data !== "timeout") this.#data = data
    const request = this.#request
    if (request === undefined) return undefined
    const results = request.nodes.flatMap((node) => decodeProbeResult(this.#data, request, node) ?? [])
    const conflict = results.find((result) => result.kind === "conflict")
    if (conflict !== undefined) return { ...this.#finish(request, conflict), mac: conflict.mac }
    if (results.some(({ kind }) => kind === "free")) return this.#finish(request, { kind: "free" })
    if (data !== "timeout" && results.length < request.nodes.length) return undefined
    for (const node of request.nodes) this.#inconclusiveAtMs.set(node, this.#context.environment.clock.monotonicMs())
    return this.#finish(request, results.some(({ kind }) => kind === "off-link") ? { kind: "free" } : undefined)
  }

  /** Removes expired results of address conflict probes. Returns true if a removed result was a conflict. */
  expire(): boolean {
    // While a Service searches for an unused address, results stay longer, or it would probe the same addresses again. The
    // extension has a limit, because a tenant can keep a search going.
    const isSearching = this.#request !== undefined || this.#waiting.size > 0
    const nowMs = this.#context.environment.clock.monotonicMs()
    const expired = [...this.#results].filter(
      ([, { status, untilMs }]) => untilMs + (isSearching ? 10 * validForMs[status.kind] : 0) <= nowMs,
    )
    for (const [address] of expired) this.#setResult(address, undefined)
    return expired.some(([, { status }]) => status.kind === "conflict")
  }

  async stop(): Promise<void> {
    await Promise.all([this.#watch?.stop(), this.#writing])
  }

  /** Ends the check whether an address is already in use, and returns the Services that can stop waiting. */
  #finish(
    { address }: AddressProbeRequest,
    /** The result of the address conflict probe. Undefined if no speaker could run the probe. */
    status: ProbeStatus | undefined,
  ): FinishedProbe {
    this.#request = undefined
    this.#context.timers.cancel("probe")
    this.counts[status?.kind ?? "timeout"]++
    this.#setResult(address, status)
    // Select the Services that wait for this address's conflict check.
    // If no speaker could run the check, select all that wait for the same pool, so that they do not time out one by one.
    const isAffected = (ip: Ip) =>
      ip === address || (status === undefined && this.#findPool(ip)?.name === this.#findPool(address)?.name)
    const services = [...this.#waiting].flatMap(([key, ip]) => (isAffected(ip) ? key : []))
    for (const key of services) {
      this.#waiting.delete(key)
      if (status === undefined) this.#timedOut.add(key)
    }
    return { address, services }
  }

  #setResult(address: Ip, status: ProbeStatus | undefined): void {
    this.#hasChanges ||= status?.kind === "conflict" || this.#results.get(address)?.status.kind === "conflict"
    this.#results.delete(address)
    this.#reservations.setProbeStatus(address, status)
    if (status === undefined) return
    const untilMs = this.#context.environment.clock.monotonicMs() + validForMs[status.kind]
    this.#results.set(address, { status, untilMs })
    const [oldest] = this.#results.keys()
    if (this.#results.size > maxResults && oldest !== undefined) this.#setResult(oldest, undefined)
  }

  #findPool(address: Ip): Pool | undefined {
    const compiled = this.#configuration && compilePools(this.#configuration)
    return compiled?.ok ? findPool(compiled.value.pools, [address]) : undefined
  }

  /**
   * Selects the nodes that check by ARP or NDP whether an address is already in use. The candidates are the nodes that the pool's
   * L2Advertisements select, or all nodes if they select none.
   */
  #selectNodes(address: Ip): readonly string[] {
    const resources = this.#configuration
    if (resources === undefined) return []
    const pool = this.#findPool(address)
    const covered = resources.nodes.filter(({ name }) => pool?.l2Advertisements.some(({ nodes }) => nodes.has(name)))
    const getLastFailureMs = ({ name }: ParsedNode) => this.#inconclusiveAtMs.get(name) ?? -1
    return (covered.length > 0 ? covered : resources.nodes)
      .toSorted(
        (a, b) =>
          getLastFailureMs(a) - getLastFailureMs(b) || countDistanceBits(a, address) - countDistanceBits(b, address),
      )
      .slice(0, maxNodes)
      .map(({ name }) => name)
  }
}

const compilePools = memoize((resources: ConfigResources) =>
  compileConfiguration({ ...omitSpeakerConfig(resources), l2Advertisements: resources.l2Advertisements }),
)

/**
 * Returns the distance in bits from `address` to the node's closest internal IP. A small distance suggests that both
 * are in the same subnet.
 */
function countDistanceBits({ internalIPs }: ParsedNode, address: Ip): number {
  const own = internalIPs.filter((ip) => getIpFamily(ip) === getIpFamily(address))
  // The distance between two IP addresses is the address length minus the length of their common prefix.
  return Math.min(128, ...own.map((ip) => (ipToNumber(ip) ^ ipToNumber(address)).toString(2).length))
}
