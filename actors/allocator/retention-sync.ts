import { isDeepStrictEqual } from "node:util"
import { computeBackoffMs } from "../../common/backoff.ts"
import { err, ok, type Result } from "../../common/result.ts"
import { parseAddressHistory } from "../../config/address-history.ts"
import {
  isNewerFormat,
  parseAddressRecords,
  type ParsedRecords,
  retentionConfigMap,
} from "../../config/address-records.ts"
import type { ConfigMapStore, StoredConfigMap } from "../../config/config-map-store.ts"
import type { ParsedService, ServiceKey } from "../../config/objects.ts"
import { parseStoredClaims } from "../../config/stored-claims.ts"
import { formatStoredRecords } from "../../decisions/allocation/stored-records.ts"
import { parseCurrentAddresses } from "../../decisions/allocation/request.ts"
import type { RetentionTable } from "../../decisions/allocation/retention-table.ts"
import type { AllocatorContext } from "./messages.ts"

/**
 * How long changes are batched before the ConfigMap is written. To limit the load on etcd, the delay grows by 1 ms for every
 * `bytesPerMs` bytes in the ConfigMap.
 */
const batchMs = 1_000
const bytesPerMs = 30
/** How often to check whether records have expired. Also caps the backoff after a failed ConfigMap request. */
const idleMs = 30_000
/** A ConfigMap stores each Service's previous addresses. After this many failed reads, allocation starts without that data. */
const maxInitialReads = 3
const fields = { op: "addressRetention", configMap: retentionConfigMap }

/** What the records are compared with when they are loaded. */
interface ClusterState {
  /** True if a controller has assigned an address before, and so should have left records. */
  readonly hasAssigned: boolean
  readonly findService: (key: ServiceKey) => ParsedService | undefined
  /** Called for a Service that has gone while no controller watched it. */
  readonly onMissing: (key: ServiceKey, ips: readonly string[], nowMs: number) => void
}

/**
 * Stores the previous addresses of Services in a ConfigMap, and loads them after a restart. Address allocation
 * continues if a request fails.
 */
export class RetentionStore {
  /** True once the ConfigMap with each Service's last addresses has been read, or reading it has failed repeatedly. */
  isLoaded = false
  /** Counts errors with the ConfigMap that stores each Service's last addresses: failed requests, and missing or damaged data. */
  errors = 0
  readonly #table: RetentionTable
  readonly #store: ConfigMapStore
  readonly #cluster: ClusterState
  readonly #context: AllocatorContext
  readonly #watch: { stop(): Promise<void> }
  #stored: StoredConfigMap | undefined
  /** The lines of `assignments` in `#stored` that are a later release's. */
  #unknown: ParsedRecords["unknown"] = []
  /** The same for `history`. */
  #unknownHistory: readonly string[] = []
  #hasRead = false
  #isExpected: boolean
  #isStale = true
  #canWrite = false
  /**
   * The `resourceVersion` from the ConfigMap's latest unhandled watch event, if any.
   * Empty if the ConfigMap was deleted.
   */
  #watchedVersion: string | undefined
  #savedRevision = -1
  #failures = 0
  #dueMs = Number.POSITIVE_INFINITY
  #running: Promise<void> | undefined

  /** Starts to load the ConfigMap that stores the previous addresses of Services. */
  constructor(table: RetentionTable, store: ConfigMapStore, cluster: ClusterState, context: AllocatorContext) {
    this.#table = table
    this.#store = store
    this.#cluster = cluster
    this.#isExpected = cluster.hasAssigned
    this.#context = context
    this.#watch = store.watch((stored) => {
      this.#watchedVersion = stored?.resourceVersion ?? ""
      context.send(context.self, { kind: "wake" })
    })
    this.sync()
  }

  /**
   * Schedules the next read or write of the ConfigMap that stores Services' previous addresses. Call it after each
   * message to the allocator.
   */
  schedule(canWrite: boolean): void {
    // The caller allows writes to the ConfigMap only once all Services are reconciled.
    // An earlier write would save an incomplete list of addresses.
    this.#canWrite = canWrite
    if (this.#running !== undefined) return
    this.#isStale ||=
      this.#watchedVersion !== undefined && this.#watchedVersion !== (this.#stored?.resourceVersion ?? "")
    this.#watchedVersion = undefined
    const delayMs = this.#computeDelayMs()
    const dueMs = this.#context.environment.clock.monotonicMs() + delayMs
    if (dueMs >= this.#dueMs) return
    this.#dueMs = dueMs
    this.#context.timers.set("retention", delayMs, { kind: "retention-due" })
  }

  /** Starts to synchronize the previous addresses of Services with their ConfigMap, in the background. */
  sync(): void {
    this.#dueMs = Number.POSITIVE_INFINITY
    this.#running ??= (this.#isStale ? this.#read() : this.#write()).finally(() => {
      this.#running = undefined
      this.#context.send(this.#context.self, { kind: "wake" })
    })
  }

  /** Stops watching the ConfigMap of retained addresses, and writes any unsaved changes to it. */
  async stop(): Promise<void> {
    await Promise.all([this.#watch.stop(), this.#running])
    if (!this.#isStale) await this.#write()
    // The ConfigMap has changed, as the watch or the conflict of that write has shown.
    if (this.#isStale && this.#canWrite && this.#savedRevision !== this.#revision) {
      await this.#read()
      if (!this.#isStale) await this.#write()
    }
  }

  #computeDelayMs(): number {
    if (this.#failures > 0) return computeBackoffMs({ minMs: 100, maxMs: idleMs }, this.#failures)
    if (this.#isStale) return 0
    if (!this.#canWrite || this.#savedRevision === this.#revision) return idleMs
    return batchMs + Object.values(this.#stored?.data ?? {}).reduce((sum, { length }) => sum + length, 0) / bytesPerMs
  }

  get #revision(): number {
    return this.#table.revision + this.#table.history.revision
  }

  async #read(): Promise<void> {
    const result = await this.#store.read()
    const nowMs = this.#context.environment.clock.wallMs()
    if (result.ok) this.#merge(result.value, nowMs)
    else
      this.#fail(
        "cannot read the ConfigMap that stores the previous addresses of Services, so a Service may not get its address back",
        result.error,
      )
    this.#table.prune(nowMs)
    this.isLoaded ||= result.ok || this.#failures >= maxInitialReads
  }

  #merge(stored: StoredConfigMap | undefined, nowMs: number): void {
    const [table, before, data] = [this.#table, this.#stored?.data, stored?.data]
    const { records, unknown, damagedLines } = parseAddressRecords(data?.["assignments"] ?? "")
    const isIntact = data?.["assignments"] !== undefined && damagedLines.length === 0
    // Deleting a line cancels its claim. That is not so if the ConfigMap is damaged or deleted, or the line only unknown.
    const mentioned = new Set(unknown.map(({ key }) => key))
    const claims = parseStoredClaims(data)
    const base = [...parseStoredClaims(before)].filter(([key]) => records.has(key) || (isIntact && !mentioned.has(key)))
    table.merge(new Map(base), claims, nowMs, this.#hasRead || !this.#describesCluster(records))
    const history = parseAddressHistory(data?.["history"] ?? "")
    table.history.merge(history.tenures)
    const missing = table.history.endMissing((key) => this.#cluster.findService(key) !== undefined, nowMs)
    for (const [key, ips] of missing) this.#cluster.onMissing(key, ips, nowMs)
    this.#unknown = unknown
    this.#unknownHistory = history.unknown
    this.#hasRead = true

    if (isNewerFormat(data) && !isNewerFormat(before)) {
      const message = `a later release has written the ConfigMap that stores the previous addresses of Services. The controller reads what it knows of it, and saves no change`
      this.#context.log.warn(message, { ...fields, version: data?.["version"] })
    }
    // Warn if the ConfigMap of Services' previous addresses is damaged, or is missing although it should exist (for
    // example, from an earlier run).
    if (!isIntact && !isNewerFormat(data) && table.retentionMs > 0 && (stored !== undefined || this.#isExpected)) {
      this.errors++
      const problem = stored === undefined ? "missing" : "damaged"
      const message = `the ConfigMap that stores the previous addresses of Services is ${problem}, so the controller rebuilds it from memory`
      this.#context.log.warn(message, { ...fields, invalidLines: damagedLines.length })
    }
    this.#stored = stored
    this.#isExpected = stored !== undefined
    this.#isStale = false
    this.#savedRevision = -1
    this.#failures = 0
  }

  /** Returns true if the records are this cluster's own. A missing Service was then deleted while no controller ran. */
  #describesCluster(records: ParsedRecords["records"]): boolean {
    return records.entries().some(([key, { addresses, releasedAtMs }]) => {
      const service = releasedAtMs === undefined ? this.#cluster.findService(key) : undefined
      return service !== undefined && parseCurrentAddresses(service).some((ip) => addresses.includes(ip))
    })
  }

  async #write(): Promise<void> {
    const table = this.#table
    table.prune(this.#context.environment.clock.wallMs())
    const revision = this.#revision
    if (!this.#canWrite || revision === this.#savedRevision) return
    const stored = this.#stored?.data
    const data = formatStoredRecords(table, stored, this.#unknown, this.#unknownHistory)
    // A backup tool skips a ConfigMap that exists, so there is none until it has something to say. That includes `0s`, so that
    // `troupe addresses import` can refuse.
    const isNeeded = stored !== undefined || table.claims.size > 0 || table.retentionMs === 0
    if (isNeeded && !isNewerFormat(stored) && !isDeepStrictEqual(data, stored)) {
      // The write fails if another writer has changed the ConfigMap. The next read then merges that writer's changes.
      const version = this.#stored === undefined ? await this.#create() : ok(this.#stored.resourceVersion)
      const result = version.ok ? await this.#store.apply(data, version.value) : version
      this.#isStale = !result.ok && result.error === "conflict"
      if (this.#isStale) return
      if (!result.ok)
        return this.#fail(
          "cannot save the ConfigMap that stores the previous addresses of Services. After a controller restart, a recreated Service may not get its address back",
          result.error,
        )
      this.#stored = { data, resourceVersion: result.value }
      if (this.#unknown.length > 0) this.#unknown = parseAddressRecords(data["assignments"] ?? "").unknown
      if (this.#unknownHistory.length > 0) this.#unknownHistory = parseAddressHistory(data["history"] ?? "").unknown
      this.#isExpected = true
    }
    this.#savedRevision = revision
    this.#failures = 0
  }

  /** Creates an empty ConfigMap and returns its version. Records are never written without one, because a write can arrive late. */
  async #create(): Promise<Result<string, string>> {
    const created = await this.#store.apply({})
    if (!created.ok) return created
    const read = await this.#store.read()
    if (!read.ok) return read
    return read.value && read.value.data["assignments"] === undefined ? ok(read.value.resourceVersion) : err("conflict")
  }

  #fail(message: string, error: string): void {
    this.errors++
    if (this.#failures++ === 0) this.#context.log.warn(message, { ...fields, error })
  }
}
