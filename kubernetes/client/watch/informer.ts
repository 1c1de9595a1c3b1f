import { type Log, quietStartMs } from "../../../common/log.ts"
import type { Collection } from "../connection/collections.ts"
import { Reflector, type ReflectorOptions } from "./reflector.ts"
import type { ObjectOf } from "../../objects.ts"

/** A cached collection with one watch and many listeners, like client-go's shared informer. */
export interface Informer<T> {
  readonly values: ReadonlyMap<string, T>
  /** True once the first list of the collection is complete. */
  readonly isListed: boolean
  readonly connection: InformerConnection
  /** True if the last request found that the CRD is not installed. */
  readonly isCrdMissing: boolean
  /** Lists the collection again, and resolves when the cache has been updated. */
  relist(): Promise<void>
  /** Adds a listener. It cannot be removed, and lives as long as the informer. */
  listen(listener: InformerListener<T>): void
  stop(): Promise<void>
}

export type InformerConnection =
  { readonly kind: "connecting" | "connected" } | { readonly kind: "lost"; readonly reason: string }

export interface InformerListener<T> {
  changed?(key: string, value: T | undefined): void
  listed?(): void
  restored?(): void
  connection?(): void
}

export interface InformerOptions<T, Kind extends string = string> extends Omit<ReflectorOptions<T, Kind>, "on"> {
  readonly log: Log
}

/** Starts to list and watch a collection. Logs changes of the connection state. */
export function startInformer<T, Kind extends string>({ log, ...options }: InformerOptions<T, Kind>): Informer<T> {
  const { collection, time } = options
  const listeners: InformerListener<T>[] = []
  let isListed = false
  let isCrdMissing = false
  let hasWarnedOfCrd = false
  let hasWarnedOfWatch = false
  const quietUntilMs = time.monotonicMs() + quietStartMs
  let wasStarting = false
  let connection: InformerConnection = { kind: "connecting" }
  const { resource, kind, apiVersion, installedBy } = collection

  const reflector: Reflector<T, Kind> = new Reflector({
    ...options,
    on: {
      changed: (key, value) => notifyAll((listener) => listener.changed?.(key, value)),
      listed() {
        isCrdMissing = false
        if (isListed) return
        isListed = true
        notifyAll((listener) => listener.listed?.())
      },
      restored: () => notifyAll((listener) => listener.restored?.()),

      missing() {
        isCrdMissing = true
        if (hasWarnedOfCrd) return
        hasWarnedOfCrd = true
        const install = installedBy === undefined ? "Apply the CRDs of this release" : `Install ${installedBy}`
        log.warn(`The cluster has no CRD for ${kind} (${apiVersion}). ${install}.`, { resource })
      },

      unwatchable(reason) {
        if (hasWarnedOfWatch) return
        hasWarnedOfWatch = true
        log.warn(`RBAC does not allow watching ${resource}, so they are polled once a minute`, { reason })
      },

      connected() {
        if (connection.kind === "connected") return
        if (connection.kind === "lost") log.info(`watching ${resource} again`)
        connection = { kind: "connected" }
        notifyAll((listener) => listener.connection?.())
      },

      disconnected(reason) {
        // The API server can list a new CRD's objects before it can watch them.
        const isStarting = time.monotonicMs() < quietUntilMs
        if (connection.kind === "lost" && connection.reason === reason && isStarting === wasStarting) return
        connection = { kind: "lost", reason }
        wasStarting = isStarting
        if (isStarting) log.info(`waiting for the API server to serve ${resource}`, { reason })
        else log.warn(`cannot watch ${resource}, so the cached objects may be out of date`, { reason })
        notifyAll((listener) => listener.connection?.())
      },
    },
  })

  function notifyAll(notify: (listener: InformerListener<T>) => void): void {
    for (const listener of listeners) notify(listener)
  }

  return {
    values: reflector.values,
    get isListed() {
      return isListed
    },
    get connection() {
      return connection
    },
    get isCrdMissing() {
      return isCrdMissing
    },
    listen(listener) {
      listeners.push(listener)
    },
    relist: () => reflector.relist(),
    stop: () => reflector.stop(),
  }
}

/** Starts an informer that ends when the `ClusterApi` is stopped. */
export type StartInformer = <T, Kind extends string>(
  collection: Collection<Kind>,
  keep: (object: ObjectOf<Kind>) => T | undefined,
) => Informer<T>
