import type { ServiceFacts, ServiceKey } from "../../config/facts.ts"
import { getValidRequestedAddresses } from "./request.ts"
import type { AddressRetentionTable } from "./retention-table.ts"

/**
 * Services that wait to be reconciled. Those that request an address come first, then those that have a retained
 * address, then all others. Within each class the order is first in, first out.
 */
export class ServiceReconcileQueue {
  readonly #classes = [new Set<ServiceKey>(), new Set<ServiceKey>(), new Set<ServiceKey>()] as const
  readonly #retention: AddressRetentionTable

  constructor(retention: AddressRetentionTable) {
    this.#retention = retention
  }

  add(service: ServiceFacts): void {
    const { key } = service
    const isRetained = this.#retention.records.get(key)?.releasedAtMs !== undefined
    const keys = this.#classes[getValidRequestedAddresses(service).length > 0 ? 0 : isRetained ? 1 : 2]
    if (!keys.has(key)) this.delete(key)
    keys.add(key)
  }

  has(key: ServiceKey): boolean {
    return this.#classes.some((keys) => keys.has(key))
  }

  delete(key: ServiceKey): void {
    for (const keys of this.#classes) keys.delete(key)
  }

  clear(): void {
    for (const keys of this.#classes) keys.clear()
  }

  *[Symbol.iterator](): Iterator<ServiceKey> {
    for (const keys of this.#classes) yield* keys
  }
}
