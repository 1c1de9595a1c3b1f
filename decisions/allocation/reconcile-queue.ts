import { listAdditional } from "../../config/additional-ips.ts"
import type { ParsedService, ServiceKey } from "../../config/objects.ts"
import { readNote } from "./note.ts"
import { getRequestedIps } from "./request.ts"
import type { RetentionTable } from "./retention-table.ts"

/**
 * A priority queue of Services to reconcile. Services that request a specific address come first, then Services whose previous
 * address is retained for them, then all others. Services of equal priority are processed first in, first out.
 */
export class ReconcileQueue {
  readonly #classes = [new Set<ServiceKey>(), new Set<ServiceKey>(), new Set<ServiceKey>()] as const
  readonly #retention: RetentionTable

  constructor(retention: RetentionTable) {
    this.#retention = retention
  }

  /** With `isLast`, the Service has no priority. */
  add(service: ParsedService, isLast = false): void {
    const { key } = service
    const isRetained = this.#retention.isReturning(key) || Boolean(readNote(service)?.length)
    const hasRequest = getRequestedIps(service).length + listAdditional(service).length > 0
    const keys = this.#classes[isLast ? 2 : hasRequest ? 0 : isRetained ? 1 : 2]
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
