import type { ClusterApi, ClusterHandlers, WatchSelection } from "../../../config/cluster-api.ts"
import type { ParsedNode, ParsedService, ServiceEndpoints, ServiceKey } from "../../../config/objects.ts"
import type { MemoryClusterApi } from "../memory-cluster-api.ts"

/** The time in which the client gives up a connection whose packets are dropped. */
const lostAfterMs = 40_000

/** One speaker's connection to the API server. It can lag or be cut, and records what the speaker has heard. */
export class ApiView {
  readonly services = new Map<ServiceKey, ParsedService | undefined>()
  readonly endpoints = new Map<ServiceKey, ServiceEndpoints>()
  readonly nodes = new Map<string, ParsedNode | undefined>()
  /** The current watch has listed everything. */
  isSynced = false
  /** The speaker has been told that the connection is lost. */
  isLost = false
  #lagMs = 0
  #lostMs = Infinity
  #handlers: ClusterHandlers | undefined
  #queue: { readonly atMs: number; readonly run: () => void }[] = []
  readonly #nowMs: () => number

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs
  }

  /** Delays all news. `Infinity` cuts the connection, and 0 mends it. */
  setLag(lagMs: number): void {
    this.#lagMs = lagMs
    this.#lostMs = lagMs === Infinity ? this.#nowMs() + lostAfterMs : Infinity
    this.deliver()
  }

  /** Delivers the news that is due. */
  deliver(): void {
    const nowMs = this.#nowMs()
    while (this.#queue.length > 0 && nowMs - (this.#queue[0]?.atMs ?? 0) >= this.#lagMs) this.#queue.shift()?.run()
    if (this.isLost === nowMs >= this.#lostMs) return
    this.isLost = !this.isLost
    this.#handlers?.connection?.(!this.isLost, "simulated")
  }

  /** Returns the client for a new speaker process. */
  connect(server: MemoryClusterApi): ClusterApi {
    this.#forget()
    for (const objects of [this.services, this.endpoints, this.nodes]) objects.clear()
    const own: Partial<ClusterApi> = {
      // Only the announcer watches endpoints, and only what it hears decides who answers.
      watch: (wanted, handlers) =>
        wanted.endpoints ? this.#watch(server, wanted, handlers) : server.watch(wanted, handlers),
      recordEvent: (event) => void (this.#lagMs === Infinity || server.recordEvent(event)),
    }
    return new Proxy(server, {
      get: (_, name: keyof ClusterApi) => own[name] ?? server[name].bind(server),
    })
  }

  #forget(): void {
    this.#queue = []
    this.#handlers = undefined
    this.isSynced = this.isLost = false
  }

  #watch(server: MemoryClusterApi, wanted: WatchSelection, handlers: ClusterHandlers) {
    const recording: ClusterHandlers = {
      service: (key, service) => this.services.set(key, service),
      endpoints: (key, endpoints) => this.endpoints.set(key, endpoints),
      node: (name, node) => this.nodes.set(name, node),
      synced: () => (this.isSynced = true),
    }
    const delay =
      (name: keyof ClusterHandlers) =>
      (...values: unknown[]) => {
        const run = () => {
          for (const each of this.#handlers === handlers ? [recording, handlers] : [])
            (each[name] as ((...values: unknown[]) => void) | undefined)?.(...values)
        }
        this.#queue.push({ atMs: this.#nowMs(), run })
        this.deliver()
      }
    this.#forget()
    this.#handlers = handlers
    const names = Object.keys(handlers) as (keyof ClusterHandlers)[]
    return server.watch(wanted, {
      synced: delay("synced"),
      ...Object.fromEntries(names.map((name) => [name, delay(name)])),
    })
  }
}
