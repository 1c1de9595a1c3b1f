import { isDeepStrictEqual } from "node:util"
import { orderAdoptions } from "../../../actors/allocator/allocator-state.ts"
import { needsReconcile } from "../../../actors/allocator/allocator.ts"
import { readAssignment } from "../../../actors/allocator/service.ts"
import { compileConfiguration, omitSpeakerConfig } from "../../../config/compile.ts"
import type { ConfigResources, ParsedService, ServiceKey } from "../../../config/objects.ts"
import type { ValidationError } from "../../../config/validation-error.ts"
import type { Pool } from "../../../config/snapshot.ts"
import { AllocationTable } from "../../../decisions/allocation/allocation-table.ts"
import { restoreQuietMs } from "../../../decisions/allocation/claim.ts"
import { groupKept } from "../../../decisions/allocation/may-have.ts"
import { decideAllocation } from "../../../decisions/allocation/decide.ts"
import { releasesAddress } from "../../../decisions/allocation/sharing.ts"
import { buildDesiredStatus, applyPendingWrite } from "../../../decisions/allocation/pending-write.ts"
import { findConfiguredAddresses, findServiceAddresses } from "../../../decisions/allocation/addresses-in-use.ts"
import { type AllocationVerdict, awaitsSharers } from "../../../decisions/allocation/outcome.ts"
import { ReconcileQueue } from "../../../decisions/allocation/reconcile-queue.ts"
import { parseCurrentAddresses } from "../../../decisions/allocation/request.ts"
import type { ClaimTable } from "../../../decisions/allocation/claim-table.ts"
import { listOpenClaims, type OpenClaim } from "../../../decisions/allocation/open-claims.ts"
import { type News, WaitList } from "../../../decisions/allocation/wait-list.ts"
import { loadClaims } from "../claims.ts"
import type { ObjectSet } from "../manifests/objects.ts"

/** The controller's allocation decision from one simulated reconcile of a Service. */
export interface SimulatedReconcile {
  readonly key: ServiceKey
  readonly verdict: AllocationVerdict
}

interface SimulatedService {
  /** The Service, with the status and annotations from its latest simulated reconcile. */
  service: ParsedService
  last: AllocationVerdict | undefined
}

interface SimulationOptions {
  readonly loadBalancerClass: string
  readonly namespace: string
  /** The cluster's objects, including the controller's ConfigMap of address records. */
  readonly objects?: ObjectSet
  /** The time at which claims are judged, in Unix milliseconds. By default, now. */
  readonly nowMs?: number
}

/** The maximum number of reconciles per Service in a simulated allocation, so that Services cannot requeue each other forever. */
const maxReconcilesPerService = 50

/**
 * Simulates the controller's IP address allocation in memory. It calls the controller's own allocation functions in the same
 * order.
 */
export class AllocationSimulator {
  readonly #services = new Map<ServiceKey, SimulatedService>()
  readonly #options: SimulationOptions
  readonly #claims: ClaimTable
  readonly #queue: ReconcileQueue
  readonly #holding = new Set<ServiceKey>()
  readonly #waiting = new WaitList()
  /** The Services that keep an address in case its other Services get the same edit. */
  readonly #awaiting = new Set<ServiceKey>()
  /** The controller decides again after its own write. That matters to a Service with a further claim. */
  readonly #written = new Set<SimulatedService>()
  #nowMs: number
  #pools: ReadonlyMap<string, Pool> | undefined
  #table = new AllocationTable(new Map())

  constructor(options: SimulationOptions) {
    this.#options = options
    this.#nowMs = options.nowMs ?? Date.now()
    this.#claims = loadClaims(options.objects, options.namespace, this.#nowMs)
    this.#queue = new ReconcileQueue(this.#claims.retention)
  }

  /** Loads the Services and the configuration, as the controller does at startup. Returns the validation errors of the pools. */
  start(services: Iterable<ParsedService>, configuration: ConfigResources): readonly ValidationError[] {
    for (const service of services) this.updateService(service)
    return this.configure(configuration)
  }

  /** Applies a configuration. If the pools are invalid, returns their errors and keeps the previous pools. */
  configure(configuration: ConfigResources): readonly ValidationError[] {
    this.#claims.setKnownUses("configuration", findConfiguredAddresses(configuration))
    const compiled = compileConfiguration(omitSpeakerConfig(configuration), {
      namespace: this.#options.namespace,
    })
    if (!compiled.ok) return compiled.error
    if (!isDeepStrictEqual(this.#pools, compiled.value.pools)) this.#replacePools(compiled.value.pools)
    return []
  }

  /** Adds or updates a Service in the simulation, and queues it. The next call of `settle` reconciles it. */
  updateService(service: ParsedService): void {
    const { key } = service
    const { loadBalancerClass } = this.#options
    const entry = this.#services.get(key)
    this.#claims.setKnownUses(key, findServiceAddresses(service, loadBalancerClass))
    if ((service.loadBalancerClass ?? "") !== loadBalancerClass || (entry === undefined && !needsReconcile(service))) {
      this.#services.delete(key)
      this.#waiting.delete(key)
      this.#claims.retention.release(key, this.#nowMs)
      if (this.#table.release(key)) this.#requeueWaiting([key])
      return
    }
    this.#claims.observe(service, this.#nowMs)
    this.#services.set(key, { service, last: entry?.last })
    this.#queue.add(service)
  }

  /**
   * Allocates addresses to the queued Services, and returns the decisions.
   * @param options.expectsPools True if the caller may make further changes before a Service's grace is over.
   */
  settle({ expectsPools = false } = {}): readonly SimulatedReconcile[] {
    const results = this.#drain(expectsPools, true)
    if (expectsPools || this.#awaiting.size === 0) return results
    for (const key of this.#awaiting) this.#requeue(key)
    return [...results, ...this.#drain(false, false)]
  }

  #drain(expectsPools: boolean, expectsSharers: boolean): readonly SimulatedReconcile[] {
    const results: SimulatedReconcile[] = []
    const deferred: ParsedService[] = []
    const pools = this.#pools
    if (pools === undefined) return results

    for (let remaining = maxReconcilesPerService * (this.#services.size + 1); remaining > 0; remaining--) {
      // Once the queue is empty, the writes catch up. That can free addresses, and so queue Services again.
      const [next] = this.#queue
      if (next === undefined) this.#confirmWrites()
      const [key] = this.#queue
      if (key === undefined) break
      this.#queue.delete(key)
      const entry = this.#services.get(key)
      if (entry === undefined) continue

      if (expectsPools && this.#claims.findGraceEnd(entry.service, this.#nowMs) !== undefined) {
        // It still shows its addresses, whatever else is written.
        this.#holding.delete(key)
        deferred.push(entry.service)
        continue
      }

      const before = this.#table.getAssignment(key)
      const verdict = this.#decide(entry.service, expectsSharers)
      if (this.#awaiting.delete(key)) this.#holding.add(key)
      this.#holdLost(entry.service)
      if (awaitsSharers(verdict)) {
        this.#holding.delete(key)
        this.#awaiting.add(key)
      }
      entry.last = verdict
      this.#waiting.set(entry.service, verdict)
      this.#claims.record(entry.service, verdict, this.#nowMs)
      entry.service = applyVerdict(entry.service, verdict)
      results.push({ key, verdict })
      if (verdict.decision.hasChanged && this.#claims.retention.isReturning(key)) this.#written.add(entry)
      if (releasesAddress(before, this.#table.getAssignment(key))) this.#requeueWaiting([key])
    }

    for (const service of deferred) {
      this.#queue.add(service)
      this.#holding.add(service.key)
    }
    return results
  }

  /** Like `updateService`, for a Service that is created now. A restored one waits from this time on. */
  createService(service: ParsedService): void {
    this.updateService({ ...service, createdAtMs: this.#nowMs })
  }

  /** Like `settle`, and then lets the few seconds pass after which a restore counts as over. */
  finish(): readonly SimulatedReconcile[] {
    const results = this.settle()
    const isRestoring = ({ last }: SimulatedService) =>
      last?.reasons.some((reason) => "refusal" in reason && reason.refusal.kind === "restore-running")
    if (!this.#services.values().some(isRestoring)) return results
    this.#nowMs += restoreQuietMs
    this.#requeueWaiting("all")
    return [...results, ...this.settle()]
  }

  /** Returns the addresses that the controller would allocate to a Service, with the reasons. The allocation is not kept. */
  preview(service: ParsedService): AllocationVerdict {
    const assignment = this.#table.getAssignment(service.key)
    const verdict = this.#decide(service, false)
    this.#table.release(service.key)
    if (assignment !== undefined) this.#table.adopt(assignment)
    return verdict
  }

  /** The active pools by name. Undefined until a configuration is valid. */
  get pools(): ReadonlyMap<string, Pool> | undefined {
    return this.#pools
  }

  /** Lists the addresses that no Service uses, but that one has a claim on. */
  listOpenClaims(): readonly OpenClaim[] {
    const shown = new Map(this.#services.entries().map(([key, { service }]) => [key, parseCurrentAddresses(service)]))
    return listOpenClaims(this.#table.pools, this.#claims.retention, shown)
  }

  keys(): Iterable<ServiceKey> {
    return this.#services.keys()
  }

  /** Returns the Service's current state in the allocation simulation, or undefined if the controller does not manage it. */
  service(key: ServiceKey): ParsedService | undefined {
    return this.#services.get(key)?.service
  }

  /** Returns the latest decision for a Service. */
  verdict(key: ServiceKey): AllocationVerdict | undefined {
    return this.#services.get(key)?.last
  }

  #decide(service: ParsedService, expectsSharers: boolean): AllocationVerdict {
    this.#table.reserve(this.#claims.takeChanges())
    const hints = this.#claims.getHints(service, this.#nowMs)
    const { mayAwaitSharers: _, ...final } = hints
    return decideAllocation(service, this.#table, expectsSharers ? hints : final)
  }

  /** An address stays unavailable until its holder's status is written. The controller decides faster than it writes. */
  #holdLost(service: ParsedService): void {
    const assigned = this.#table.getAssignment(service.key)?.addresses ?? []
    const shown = parseCurrentAddresses(service)
    if (shown.every((address) => assigned.includes(address))) return
    this.#claims.hold(service, shown, assigned)
    this.#holding.add(service.key)
  }

  #confirmWrites(): void {
    const released = [...this.#holding].filter((key) => this.#claims.unhold(key))
    this.#holding.clear()
    for (const { service } of this.#written) this.#queue.add(service)
    this.#written.clear()
    const news = this.#claims.takeNews()
    if (news !== undefined || released.length > 0) this.#requeueWaiting(news === "all" ? news : released)
  }

  #requeueWaiting(cause: News | readonly ServiceKey[]): void {
    for (const key of this.#waiting.list(cause)) this.#requeue(key)
  }

  #requeue(key: ServiceKey): void {
    const service = this.service(key)
    if (service !== undefined) this.#queue.add(service)
  }

  /** Switches to new pools. Keeps the existing address assignments, and queues every Service for a reconcile. */
  #replacePools(pools: ReadonlyMap<string, Pool>): void {
    const before = this.#table
    this.#claims.setPools(pools)
    this.#table = new AllocationTable(pools)
    this.#pools = pools
    this.#claims.markAllChanged()
    this.#queue.clear()

    const candidates = [...this.#services].map(
      ([key, { service }]) => [key, { service, last: { assignment: before.getAssignment(key) } }] as const,
    )
    for (const key of orderAdoptions(candidates)) {
      const service = this.service(key)
      if (service === undefined) continue
      this.#queue.add(service)
      const assignment = before.getAssignment(key) ?? readAssignment(service)
      if (assignment !== undefined && groupKept(service, pools, assignment.addresses)) this.#table.adopt(assignment)
      this.#holdLost(service)
    }
  }
}

function applyVerdict(service: ParsedService, { decision }: AllocationVerdict): ParsedService {
  const desired = decision.hasChanged ? buildDesiredStatus(service, service, decision, false) : undefined
  return desired === undefined ? service : applyPendingWrite(service, { desired })
}
