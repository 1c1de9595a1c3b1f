import type { Log } from "../../../common/log.ts"
import { setLruEntry } from "../../../common/collections.ts"
import type { PoolStatus } from "../../../config/cluster-api.ts"
import type { ApiClient } from "../connection/api-client.ts"
import { metallbCollection } from "../connection/collections.ts"
import { isNotFound } from "../connection/failure.ts"
import { type JsonObject, getObjectAt } from "../../../common/json.ts"
import { getName } from "../connection/metadata.ts"
import { toReconcileResult, type ReconcileResult, startReconciler } from "./reconciler.ts"
import type { Time } from "../connection/time.ts"

const counters = ["assignedIPv4", "assignedIPv6", "availableIPv4", "availableIPv6"] as const
const maxPools = 10_000

/** Reconciles the counters in the status of IPAddressPools. Uses PUT, because MetalLB's role does not allow a patch. */
export function createPoolStatusWriter(cluster: ApiClient, namespace: string, log: Log, time: Time) {
  const desiredByPool = new Map<string, PoolStatus>()
  const { path, resource } = metallbCollection(namespace, "ipaddresspools", "IPAddressPool")
  const reconciler = startReconciler({ description: "IPAddressPool statuses", workers: 2, reconcile, log, time })

  async function reconcile(name: string, signal: AbortSignal): Promise<ReconcileResult> {
    const desired = desiredByPool.get(name)
    if (desired === undefined) return { kind: "done", hasWritten: false }
    const fetched = await cluster.request({
      verb: "get",
      path: `${path}/${name}`,
      resource,
      hasExactIntegers: true,
      signal,
    })
    // A deleted pool needs no retry. If the pool is recreated, the watch requeues it.
    if (!fetched.ok)
      return isNotFound(fetched.error) ? { kind: "done", hasWritten: false } : toReconcileResult(fetched.error)
    const pool = getObjectAt(fetched.value)
    if (hasStatus(pool, desired, (present, wanted) => present === wanted)) return { kind: "done", hasWritten: false }
    const { name: _, ...status } = desired
    const put = await cluster.request({
      verb: "update",
      path: `${path}/${name}/status`,
      resource: `${resource}/status`,
      body: { ...pool, status },
      signal,
    })
    return put.ok ? { kind: "done", hasWritten: true } : toReconcileResult(put.error)
  }

  return {
    reconciler,
    write(status: PoolStatus): void {
      setLruEntry(desiredByPool, status.name, status, maxPools)
      reconciler.enqueue(status.name)
    },
    /**
     * Queues a status update for an IPAddressPool if a watch event shows a status other than the desired one. Small differences
     * in address counts above 2⁵³ go unnoticed, because such numbers are rounded when the event is parsed.
     */
    observe(pool: JsonObject): void {
      const name = getName(pool)
      const desired = desiredByPool.get(name)
      if (desired !== undefined && !hasStatus(pool, desired, (present, wanted) => Number(present) === Number(wanted)))
        reconciler.add(name)
    },
    forget(): void {
      desiredByPool.clear()
      reconciler.forget()
    },
  }
}

function hasStatus(
  pool: JsonObject,
  desired: PoolStatus,
  isEqual: (present: bigint, wanted: bigint) => boolean,
): boolean {
  const status = getObjectAt(pool, "status")
  return counters.every((name) => {
    const present = status[name]
    return (
      (typeof present === "bigint" || Number.isInteger(present)) && isEqual(BigInt(present as number), desired[name])
    )
  })
}
