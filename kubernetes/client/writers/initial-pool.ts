import type { JsonObject } from "../../../common/json.ts"
import type { Log } from "../../../common/log.ts"
import { parsePools } from "../../../config/pools.ts"
import type { ValidationError } from "../../../config/validation-error.ts"
import type { ApiClient } from "../connection/api-client.ts"
import { addressSourceCollection, type Collection } from "../connection/collections.ts"
import { requestList, requestObject } from "../connection/requests.ts"
import { type Time, waitWithTimeout } from "../connection/time.ts"
import { configurationCollections } from "../watch/parse/configuration.ts"
import { openConfigMapStore } from "./config-map-store.ts"
import { type ReconcileResult, startReconciler } from "./reconciler.ts"

/*
 * The L2Advertisement is written first, then the pool or the AddressSource, and then the ConfigMap. A leader that finds any
 * pool writes only the ConfigMap, and one that finds the ConfigMap creates nothing. An invalid value writes none of them,
 * and appears in the controller's ConfigurationState.
 */

interface InitialPoolOptions {
  readonly cluster: ApiClient
  readonly namespace: string
  /** Ranges with commas between them, or `dhcp`. */
  readonly addresses: string
  /** True if the controller serves AddressSources. Each one counts as a pool, because it is about to get one. */
  readonly hasSources: boolean
  readonly mayWrite: () => Promise<boolean>
  /** Receives the reason why the pool is missing, or undefined once it is no longer needed. */
  readonly reportError: (error: string | undefined) => void
  readonly log: Log
  readonly time: Time
}

interface InitialPoolWriter {
  /** Begins the work, and resolves when the allocator may start. Without a pool, it would clear the addresses that Services show. */
  ensure(): Promise<void>
  /** Returns true while the pool is on its way. The API server needs this controller's webhook to accept it. */
  isCreating(): boolean
  stop(): Promise<void>
}

/** The name of the first pool or AddressSource, and of its L2Advertisement. */
export const initialName = "initial"
/** This ConfigMap exists once there has been a pool. Helm does not own it, so no rollback or reinstallation resets it. */
export const initialPoolConfigMap = "troupe-initial-pool"
/** A new pool waits for the webhook, and so for kube-proxy. */
const poolWithinMs = 60_000

const done: ReconcileResult = { kind: "done", hasWritten: false }
const retry = (reason: string): ReconcileResult => ({ kind: "failed", reason, isPermanent: false })

/**
 * Creates the first pool and its L2Advertisement, once, if there is no pool yet. It never changes a resource. Helm cannot do
 * this itself in the release that installs the CRDs and the webhook.
 */
export function createInitialPoolWriter(options: InitialPoolOptions): InitialPoolWriter {
  const { cluster, namespace, addresses, hasSources, mayWrite, reportError, log, time } = options
  const { pools, l2Advertisements } = configurationCollections(namespace)
  const sources = addressSourceCollection(namespace)
  const record = openConfigMapStore(cluster, namespace, initialPoolConfigMap, log)
  const reconciler = startReconciler({ description: "initial pool", workers: 1, reconcile, log, time })
  const settled = Promise.withResolvers<void>()
  let isCreating = false

  async function reconcile(_key: string, signal: AbortSignal): Promise<ReconcileResult> {
    for (const collection of hasSources ? [pools, sources] : [pools]) {
      const found = await requestList(cluster, collection, { query: { limit: 1 }, signal })
      if (!found.ok) return retry(found.error.message)
      if (found.value.items.length > 0) return finish()
    }

    const recorded = await record.read()
    if (!recorded.ok) return fail(recorded.error)
    return recorded.value === undefined ? create(signal) : finish()
  }

  async function create(signal: AbortSignal): Promise<ReconcileResult> {
    // The webhook may be turned off, and an invalid pool would use up the one creation.
    const spec = { addresses: addresses.split(",") }
    const errors: ValidationError[] = []
    if (addresses !== "dhcp") parsePools([{ name: initialName, labels: {}, spec }], [], errors)
    if (errors[0] !== undefined) {
      settled.resolve()
      return fail(errors[0].text)
    }

    // The pool comes last, so that a crash in between leaves only an advertisement, and the next leader goes on.
    const resources: readonly (readonly [Collection, JsonObject])[] = [
      [l2Advertisements, { ipAddressPools: [initialName] }],
      addresses === "dhcp" ? [sources, { dhcp: {} }] : [pools, spec],
    ]
    isCreating = true
    for (const [collection, fields] of resources) {
      if (!(await mayWrite())) return retry("this controller is not the leader")
      const body = {
        apiVersion: collection.apiVersion,
        kind: collection.kind,
        metadata: { name: initialName },
        spec: fields,
      }
      const created = await requestObject(cluster, collection, { verb: "create", body, signal })
      if (created.ok) log.info(`created ${collection.kind} ${initialName}`)
      else if (created.error.kind !== "refused" || created.error.status !== 409) return fail(created.error.message)
    }
    return finish()
  }

  /** The retry also notices a pool that the operator creates meanwhile. */
  function fail(reason: string): ReconcileResult {
    reportError(`the Helm value initialAddresses has created no pool: ${reason}`)
    return retry(reason)
  }

  async function finish(): Promise<ReconcileResult> {
    isCreating = false
    reportError(undefined)
    settled.resolve()
    const written = await record.apply({ note: "While this ConfigMap exists, initialAddresses creates no pool." })
    return written.ok ? done : retry(written.error)
  }

  return {
    async ensure() {
      reconciler.enqueue(initialName)
      await waitWithTimeout(time, poolWithinMs, settled.promise)
    },
    isCreating: () => isCreating,
    async stop() {
      settled.resolve()
      await reconciler.stop()
    },
  }
}
