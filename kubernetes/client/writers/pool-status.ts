import type { Log } from "../../../common/log.ts"
import { setLruEntry } from "../../../common/collections.ts"
import type { PoolStatus } from "../../../config/cluster-api.ts"
import type { ApiClient } from "../connection/api-client.ts"
import { metallbCollection } from "../connection/collections.ts"
import { isNotFound } from "../connection/failure.ts"
import { getObjectAt } from "../../../common/json.ts"
import { getName } from "../connection/metadata.ts"
import { toReconcileResult, type ReconcileResult, startReconciler } from "./reconciler.ts"
import type { Time } from "../connection/time.ts"
import type { ApiObject } from "../../objects.ts"
import { requestObject } from "../connection/requests.ts"

const counters = ["assignedIPv4", "assignedIPv6", "availableIPv4", "availableIPv6"] as const
const maxPools = 10_000

/** Reconciles the counters in the status of IPAddressPools. Uses PUT, because MetalLB's role does not allow a patch. */
export function createPoolStatusWriter(cluster: ApiClient, namespace: string, log: Log, time: Time) {
  const desiredByPool = new Map<string, PoolStatus>()
  const pools = metallbCollection(namespace, "ipaddresspools", "IPAddressPool")
  const reconciler = startReconciler({ description: "IPAddressPool statuses", workers: 2, reconcile, log, time })

  async function reconcile(name: string, signal: AbortSignal): Promise<ReconcileResult> {
    const desired = desiredByPool.get(name)
    if (desired === undefined) return { kind: "done", hasWritten: false }
    const fetched = await requestObject(cluster, pools, { verb: "get", name, hasExactIntegers: true, signal })
    // A deleted pool needs no retry. If the pool is recreated, the watch requeues it.
    if (!fetched.ok)
      return isNotFound(fetched.error) ? { kind: "done", hasWritten: false } : toReconcileResult(fetched.error)
    const pool = fetched.value
    if (hasStatus(pool, desired, (present, wanted) => present === wanted)) return { kind: "done", hasWritten: false }
    const { name: _, ...status } = desired
    const put = await requestObject(cluster, pools, {
      verb: "update",
      name,
      subresource: "status",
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
    remove(name: string): void {
      desiredByPool.delete(name)
    },
    /**
     * Queues a status update for an IPAddressPool if a watch event shows a status other than the desired one. Small differences
     * in address counts above 2⁵³ go unnoticed, because such numbers are rounded when the event is parsed.
     */
    observe(pool: ApiObject): void {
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
  pool: ApiObject,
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
