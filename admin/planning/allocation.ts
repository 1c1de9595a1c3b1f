import { isDeepStrictEqual } from "node:util"
import { sortServicesByAddressCount } from "../../actors/allocator/allocator-state.ts"
import { needsAllocationReconcile } from "../../actors/allocator/allocator.ts"
import { readAddressAssignment } from "../../actors/allocator/service.ts"
import { parseDurationMs } from "../../common/duration.ts"
import { decodeDetectedAddressConflicts, addressConflictProbeConfigMapName } from "../../config/address-probes.ts"
import { parseIpReservationsByService, serviceIpReservationsConfigMapName } from "../../config/address-records.ts"
import { compileConfiguration, omitSpeakerOnlyConfiguration } from "../../config/compile.ts"
import type { MetallbConfigResources, ParsedService, ServiceKey } from "../../config/objects.ts"
import type { ValidationError } from "../../config/validation-error.ts"
import type { ValidatedAddressPool } from "../../config/snapshot.ts"
import { IpAllocationTable } from "../../decisions/allocation/allocation-table.ts"
import { groupAddressesByPermittedPool } from "../../decisions/allocation/assign.ts"
import { decideAllocation, hasReleasedAddressOrPort } from "../../decisions/allocation/decide.ts"
import { buildDesiredServiceStatus, applyPendingServiceStatusWrite } from "../../decisions/allocation/pending-write.ts"
import {
  findIpsTakenByNodesAndBgpPeers,
  findPotentialIpConflictsWithService,
} from "../../decisions/allocation/addresses-in-use.ts"
import type { AllocationDecisionWithReasons } from "../../decisions/allocation/outcome.ts"
import { ServiceReconcileQueue } from "../../decisions/allocation/reconcile-queue.ts"
import { parseServiceStatusAddresses } from "../../decisions/allocation/request.ts"
import { AddressReservationTracker } from "../../decisions/allocation/reservations.ts"
import { asStringMap } from "../../kubernetes/client/json.ts"
import { toKubernetesObjectKey, type KubernetesObjectMap } from "../manifests/objects.ts"

/** The controller's allocation decision from one simulated reconcile of a Service. */
export interface IpAllocationDryRunResult {
  readonly key: ServiceKey
  readonly verdict: AllocationDecisionWithReasons
}

interface SimulatedService {
  /** The Service, with the status and annotations from its latest simulated reconcile. */
  service: ParsedService
  last: AllocationDecisionWithReasons | undefined
}

interface SimulationOptions {
  readonly loadBalancerClass: string
  readonly namespace: string
  /** The cluster's objects, including the controller's ConfigMaps of reserved and conflicting addresses. */
  readonly objects?: KubernetesObjectMap
}

/** The maximum number of reconciles per Service in a simulated allocation, so that Services cannot requeue each other forever. */
const maxReconcilesPerService = 50
/** The clock of the allocation dry run. It is far in the future, so simulated events sort after all real events. */
const nowMs = Number.MAX_SAFE_INTEGER

/**
 * Simulates the controller's IP address allocation in memory. It calls the controller's own allocation functions in the same
 * order.
 */
export class IpAllocationDryRun {
  readonly #services = new Map<ServiceKey, SimulatedService>()
  readonly #options: SimulationOptions
  readonly #reservations: AddressReservationTracker
  readonly #queue: ServiceReconcileQueue
  #pools: ReadonlyMap<string, ValidatedAddressPool> | undefined
  #table = new IpAllocationTable(new Map())

  constructor(options: SimulationOptions) {
    const { namespace, objects } = options
    const readConfigMap = (name: string) =>
      asStringMap(objects?.get(toKubernetesObjectKey({ kind: "ConfigMap", namespace, name }))?.["data"])
    // Read the controller's address reservations.
    // `troupe addresses import` stores no retention period, so assume the controller's default of 7 days.
    const { assignments = "", retention = assignments === "" ? "0" : "168h" } = readConfigMap(
      serviceIpReservationsConfigMapName,
    )
    this.#options = options
    this.#reservations = new AddressReservationTracker(parseDurationMs(retention) ?? 0)
    this.#reservations.retention.merge(new Map(), parseIpReservationsByService(assignments).records, nowMs)
    for (const [address, mac] of decodeDetectedAddressConflicts(readConfigMap(addressConflictProbeConfigMapName)))
      this.#reservations.setProbeStatus(address, { kind: "conflict", mac })
    this.#queue = new ServiceReconcileQueue(this.#reservations.retention)
  }

  /** Loads the Services and the configuration, as the controller does at startup. Returns the validation errors of the pools. */
  start(services: Iterable<ParsedService>, configuration: MetallbConfigResources): readonly ValidationError[] {
    for (const service of services) this.updateService(service)
    return this.configure(configuration)
  }

  /** Applies a configuration. If the pools are invalid, returns their errors and keeps the previous pools. */
  configure(configuration: MetallbConfigResources): readonly ValidationError[] {
    this.#reservations.setKnownUses("configuration", findIpsTakenByNodesAndBgpPeers(configuration))
    const compiled = compileConfiguration(omitSpeakerOnlyConfiguration(configuration), {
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
    this.#reservations.setKnownUses(key, findPotentialIpConflictsWithService(service, loadBalancerClass))
    if (
      (service.loadBalancerClass ?? "") !== loadBalancerClass ||
      (entry === undefined && !needsAllocationReconcile(service))
    ) {
      this.#services.delete(key)
      this.#reservations.retention.release(key, nowMs)
      if (this.#table.release(key)) this.#requeueWaiting()
      return
    }
    this.#services.set(key, { service, last: entry?.last })
    this.#queue.add(service)
  }

  /**
   * Allocates addresses to the queued Services, and returns the decisions.
   * @param options.expectsPools True if the caller may add more IPAddressPools later.
   */
  settle({ expectsPools = false } = {}): readonly IpAllocationDryRunResult[] {
    const results: IpAllocationDryRunResult[] = []
    const deferred: ParsedService[] = []
    const pools = this.#pools
    if (pools === undefined) return results
    for (let remaining = maxReconcilesPerService * (this.#services.size + 1); remaining > 0; remaining--) {
      const [key] = this.#queue
      if (key === undefined) break
      this.#queue.delete(key)
      const entry = this.#services.get(key)
      if (entry === undefined) continue
      // No pool contains the Service's previous address. A later manifest may add such a pool, so allocate later.
      if (expectsPools && this.#reservations.isRetainedPoolMissing(entry.service, pools)) {
        deferred.push(entry.service)
        continue
      }
      const before = this.#table.getAssignment(key)
      const verdict = this.#decide(entry.service)
      entry.last = verdict
      entry.service = applyVerdict(entry.service, verdict)
      this.#reservations.retention.update(entry.service, parseServiceStatusAddresses(entry.service), pools, nowMs)
      results.push({ key, verdict })
      if (hasReleasedAddressOrPort(before, this.#table.getAssignment(key))) this.#requeueWaiting()
    }
    for (const service of deferred) this.#queue.add(service)
    return results
  }

  /** Returns the addresses that the controller would allocate to a Service, with the reasons. The allocation is not kept. */
  preview(service: ParsedService): AllocationDecisionWithReasons {
    const assignment = this.#table.getAssignment(service.key)
    const verdict = this.#decide(service)
    this.#table.release(service.key)
    if (assignment !== undefined) this.#table.adopt(assignment)
    return verdict
  }

  /** The active pools by name. Undefined until a configuration is valid. */
  get pools(): ReadonlyMap<string, ValidatedAddressPool> | undefined {
    return this.#pools
  }

  keys(): Iterable<ServiceKey> {
    return this.#services.keys()
  }

  /** Returns the Service's current state in the allocation simulation, or undefined if the controller does not manage it. */
  service(key: ServiceKey): ParsedService | undefined {
    return this.#services.get(key)?.service
  }

  #decide(service: ParsedService): AllocationDecisionWithReasons {
    this.#table.reserve(this.#reservations.takeChanges(this.#table.pools))
    return decideAllocation(service, this.#table, this.#reservations.getHints(service))
  }

  #requeueWaiting(): void {
    const waiting = [...this.#services.values()].filter(({ last }) => last?.decision.isWaitingForRelease)
    for (const { service } of waiting.sort((a, b) => (a.service.key < b.service.key ? -1 : 1))) this.#queue.add(service)
  }

  /** Switches to new pools. Keeps the existing address assignments, and queues every Service for a reconcile. */
  #replacePools(pools: ReadonlyMap<string, ValidatedAddressPool>): void {
    const before = this.#table
    this.#table = new IpAllocationTable(pools)
    this.#pools = pools
    this.#reservations.markAllChanged()
    this.#queue.clear()
    for (const key of sortServicesByAddressCount(
      [...this.#services].map(([key, { service }]) => [
        key,
        { service, last: { assignment: before.getAssignment(key) } },
      ]),
    )) {
      const service = this.service(key)
      if (service === undefined) continue
      this.#queue.add(service)
      const assignment = before.getAssignment(key) ?? readAddressAssignment(service)
      if (assignment !== undefined && groupAddressesByPermittedPool(service, pools, assignment.addresses).ok)
        this.#table.adopt(assignment)
    }
  }
}

function applyVerdict(service: ParsedService, { decision }: AllocationDecisionWithReasons): ParsedService {
  const desired = decision.hasChanged ? buildDesiredServiceStatus(service, service, decision, false) : undefined
  return desired === undefined ? service : applyPendingServiceStatusWrite(service, { desired })
}
