import { setOrDelete } from "../../common/collections.ts"
import {
  type AddressProbeRequest,
  decodeProbeResult,
  encodeProbeRequest,
  probeConfigMap,
} from "../../config/address-probes.ts"
import { compileConfiguration, selectAllocationFacts } from "../../config/compile.ts"
import type { ConfigMapData, ConfigMapStore } from "../../config/config-map-store.ts"
import type { ConfigurationFacts, NodeFacts, ServiceKey } from "../../config/facts.ts"
import type { ProbeStatus } from "../../decisions/allocation/address-candidate.ts"
import { findPool } from "../../decisions/allocation/pool-index.ts"
import type { Reservations } from "../../decisions/allocation/reservations.ts"
import { getIpFamily, type Ip, ipToNumber } from "../../protocols/ip.ts"
import type { AllocatorContext } from "./messages.ts"

const timeoutMs = 2_000
const maxNodes = 3
/** The minimum time for which the result of a conflict probe is reused, by result. */
const validForMs = { free: 10_000, conflict: 60_000 } as const
/**
 * The maximum number of stored probe results. It bounds memory and the ConfigMap if a host answers for a whole pool, as
 * with proxy ARP.
 */
const maxResults = 4_096

/** A probe that has ended, with the Services to reconcile again. `mac` is that of the host that answered. */
export interface FinishedConflictProbe {
  readonly address: Ip
  readonly services: readonly ServiceKey[]
  readonly mac?: string
}

/** The allocator's side of `troupe.dev/probe-before-assign`. Has speakers probe one address at a time. */
export class ConflictProbeCoordinator {
  readonly counts = { free: 0, conflict: 0, timeout: 0 }
  readonly #store: ConfigMapStore
  readonly #reservations: Reservations
  readonly #context: AllocatorContext
  readonly #waiting = new Map<ServiceKey, Ip>()
  readonly #timedOut = new Set<ServiceKey>()
  readonly #results = new Map<Ip, { readonly status: ProbeStatus; readonly untilMs: number }>()
  /** When each node last returned no conclusive result, on the monotonic clock. Other nodes are tried first. */
  readonly #inconclusiveAtMs = new Map<string, number>()
  #configuration: ConfigurationFacts | undefined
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

  /** Sets a configuration in which at least one pool enables probes. Before the first call, this class makes no API request. */
  configure(configuration: ConfigurationFacts): void {
    this.#configuration = configuration
    for (const node of this.#inconclusiveAtMs.keys())
      if (!configuration.nodes.some(({ name }) => name === node)) this.#inconclusiveAtMs.delete(node)
    if (this.#watch !== undefined) return
    const context = this.#context
    this.#watch = this.#store.watch((stored) =>
      context.send(context.self, { kind: "probe-results", data: stored?.data ?? {} }),
    )
    context.timers.every("probe-expiry", 1_000, { kind: "probe-expiry" })
    this.#hasChanges = true // Clears the entries of the previous controller.
  }

  /** Sets the address whose probe result a Service waits for. Undefined ends the wait. */
  setWaiting(key: ServiceKey, address: Ip | undefined): void {
    setOrDelete(this.#waiting, key, address)
  }

  /** Returns true if the Service's probe has timed out, so that its next decision need not wait. Clears that flag. */
  takeTimeout(key: ServiceKey): boolean {
    return this.#timedOut.delete(key)
  }

  /** Skips the probe for an address that is about to be released, because Troupe's own speaker could still answer it. */
  exempt(address: Ip): void {
    this.#setResult(address, { kind: "free" })
  }

  /** Starts the next probe and writes pending changes. Does not block the actor. */
  advance(): void {
    const context = this.#context
    const [address] = this.#waiting.values()
    if (this.#request === undefined && address !== undefined) {
      this.#request = { id: context.environment.random.u32().toString(16), address, nodes: this.#selectNodes(address) }
      this.#hasChanges = true
      context.timers.set("probe", timeoutMs, { kind: "probe-timeout" })
    }
    if (!this.#hasChanges || this.#writing !== undefined) return
    this.#hasChanges = false
    const conflicts = new Map<Ip, string>()
    for (const [ip, { status }] of this.#results) if (status.kind === "conflict") conflicts.set(ip, status.mac)
    this.#writing = this.#store.apply(encodeProbeRequest(this.#request, conflicts)).then((result) => {
      if (!result.ok)
        context.log.warn("cannot request an address probe", { configMap: probeConfigMap, error: result.error })
      this.#writing = undefined
      context.send(context.self, { kind: "wake" })
    })
  }

  /** Evaluates the ConfigMap's new content, or with `timeout` its last one. Returns undefined if no probe has ended. */
  evaluate(data: ConfigMapData | "timeout"): FinishedConflictProbe | undefined {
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

  /** Drops old results, but not during a series of probes, which might then never end. Returns true if a conflict expired. */
  expire(): boolean {
    if (this.#request !== undefined || this.#waiting.size > 0) return false
    const nowMs = this.#context.environment.clock.monotonicMs()
    const expired = [...this.#results].filter(([, { untilMs }]) => untilMs <= nowMs)
    for (const [address] of expired) this.#setResult(address, undefined)
    return expired.some(([, { status }]) => status.kind === "conflict")
  }

  async stop(): Promise<void> {
    await Promise.all([this.#watch?.stop(), this.#writing])
  }

  /** Ends a probe. If no speaker could run it (no status), all waiting Services proceed, so that their timeouts do not add up. */
  #finish({ address }: AddressProbeRequest, status: ProbeStatus | undefined): FinishedConflictProbe {
    this.#request = undefined
    this.#context.timers.cancel("probe")
    this.counts[status?.kind ?? "timeout"]++
    this.#setResult(address, status)
    const services = [...this.#waiting].flatMap(([key, ip]) => (status === undefined || ip === address ? key : []))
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

  /**
   * Selects the nodes that probe an address: from those of the pool's L2Advertisements, or from all if there are none.
   */
  #selectNodes(address: Ip): readonly string[] {
    const facts = this.#configuration
    if (facts === undefined) return []
    const compiled = compileConfiguration({ ...selectAllocationFacts(facts), l2Advertisements: facts.l2Advertisements })
    const pool = compiled.ok ? findPool(compiled.value.pools, [address]) : undefined
    const covered = facts.nodes.filter(({ name }) => pool?.l2Advertisements.some(({ nodes }) => nodes.has(name)))
    const getLastFailureMs = ({ name }: NodeFacts) => this.#inconclusiveAtMs.get(name) ?? -1
    return (covered.length > 0 ? covered : facts.nodes)
      .toSorted(
        (a, b) =>
          getLastFailureMs(a) - getLastFailureMs(b) || countDistanceBits(a, address) - countDistanceBits(b, address),
      )
      .slice(0, maxNodes)
      .map(({ name }) => name)
  }
}

/**
 * Returns how many bits follow the common prefix of `address` and the node's closest address. A node with a small
 * result is probably in the same subnet.
 */
function countDistanceBits({ internalIPs }: NodeFacts, address: Ip): number {
  const own = internalIPs.filter((ip) => getIpFamily(ip) === getIpFamily(address))
  return Math.min(128, ...own.map((ip) => (ipToNumber(ip) ^ ipToNumber(address)).toString(2).length))
}
