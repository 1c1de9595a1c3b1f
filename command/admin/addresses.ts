import { noLog } from "../../common/log.ts"
import { UserError } from "../../common/user-error.ts"
import {
  type AddressRecord,
  type AddressRecords,
  formatAddressRecords,
  isNewerFormat,
  maxRecordBytes,
  maxStoredBytes,
  parseAddressRecords,
  retentionConfigMap,
} from "../../config/address-records.ts"
import type { ConfigMapData, ConfigMapStore } from "../../config/config-map-store.ts"
import type { ServiceKey } from "../../config/objects.ts"
import { hasSameAddresses } from "../../decisions/allocation/families.ts"
import { parseCurrentAddresses } from "../../decisions/allocation/request.ts"
import type { ApiClient } from "../../kubernetes/client/connection/api-client.ts"
import { serviceCollection } from "../../kubernetes/client/connection/collections.ts"
import { openConfigMapStore } from "../../kubernetes/client/writers/config-map-store.ts"
import { parseService } from "../../kubernetes/client/watch/parse/service.ts"
import type { Ip } from "../../protocols/ip.ts"
import { listCollection } from "./manifests/cluster.ts"

const maxAttempts = 5

/**
 * Returns the addresses of all LoadBalancer Services, and the addresses that are still retained for deleted Services. Also works
 * on a cluster that runs MetalLB.
 * @throws {UserError} if the cluster cannot be read.
 */
export async function exportAddresses(cluster: ApiClient, namespace: string): Promise<AddressRecords> {
  const { records } = await readRecords(openConfigMapStore(cluster, namespace, retentionConfigMap, noLog))
  for (const [key, addresses] of await listAssignments(cluster)) records.set(key, { addresses })
  return records
}

export interface ImportResult {
  /** A message for each Service that was skipped because of a conflict. */
  readonly skipped: readonly string[]
}

/**
 * Keeps the IP addresses in `backup` for their Services.
 * @throws {UserError} if retention is off, the records are too large, or the cluster cannot be read or written.
 */
export async function importAddresses(
  cluster: ApiClient,
  namespace: string,
  backup: AddressRecords,
  /** The current time, in Unix milliseconds. The expiry of each restored record counts from this time. */
  nowMs: number,
): Promise<ImportResult> {
  const assigned = await listAssignments(cluster)
  const conflicts = findConflicts(backup, assigned)
  const accepted = [...backup].filter(([key]) => !conflicts.has(key) && !assigned.has(key))
  const claimed = new Set(accepted.flatMap(([, { addresses }]) => addresses))

  // The import writes only the ConfigMap of address records. It never modifies a Service.
  const store = openConfigMapStore(cluster, namespace, retentionConfigMap, noLog)
  for (let attempt = 1; ; attempt++) {
    const { records, unknown, stored } = await readRecords(store)
    if (isNewerFormat(stored?.data))
      throw new UserError(
        `Nothing was imported. A later release of Troupe has written ConfigMap ${namespace}/${retentionConfigMap}. Import with the command of that release.`,
      )
    const retention = stored?.data["retention"]
    if (retention === "0s")
      throw new UserError(
        "Nothing was imported. The controller runs with --address-retention=0, so it does not reserve addresses for Services. Set the Helm value controller.addressRetention to a duration such as 7d, and import again.",
      )

    for (const [key, { addresses }] of records)
      if (!assigned.has(key) && addresses.some((ip) => claimed.has(ip))) records.delete(key)
    for (const [key, record] of renewRecords(accepted, nowMs)) records.set(key, record)
    const assignments = formatAddressRecords(records, unknown)
    if (assignments.length > maxRecordBytes)
      throw new UserError(
        `Nothing was imported. The address records would not fit into ConfigMap ${namespace}/${retentionConfigMap} (limit: ${maxRecordBytes} bytes).`,
      )

    const written = await store.apply(makeRoom({ ...stored?.data, assignments }), stored?.resourceVersion)
    if (written.ok) return { skipped: [...conflicts.values()] }
    if (written.error !== "conflict" || attempt === maxAttempts)
      throw new UserError(`Cannot write ConfigMap ${namespace}/${retentionConfigMap}: ${written.error}`)
  }
}

/**
 * Lets the retention of each record begin anew. A full pool must still reuse the addresses in the order of the old cluster, so the
 * deleted Services keep their order, and the others are awaited.
 */
function renewRecords(records: readonly (readonly [ServiceKey, AddressRecord])[], nowMs: number): AddressRecords {
  const newestFirst = records.toSorted(([, a], [, b]) => (b.releasedAtMs ?? nowMs) - (a.releasedAtMs ?? nowMs))
  const renewed = new Map<ServiceKey, AddressRecord>()
  for (const [place, [key, { addresses, releasedAtMs, isAwaited }]] of newestFirst.entries()) {
    if (releasedAtMs === undefined || isAwaited) renewed.set(key, { addresses, releasedAtMs: nowMs, isAwaited: true })
    else renewed.set(key, { addresses, releasedAtMs: nowMs - place })
  }
  return renewed
}

function findConflicts(imported: AddressRecords, assigned: ReadonlyMap<ServiceKey, readonly Ip[]>) {
  // Map each address to the Service that currently has it, to detect conflicts with the backup that is being imported.
  const holders = new Map<Ip, ServiceKey>()
  // Skip an address if the backup gives it to that same Service.
  // Any other Service with that address in the backup then shares the address, which is no conflict.
  for (const [key, addresses] of assigned)
    for (const ip of addresses) if (!imported.get(key)?.addresses.includes(ip)) holders.set(ip, key)
  const conflicts = new Map<ServiceKey, string>()
  for (const [key, { addresses }] of imported) {
    const current = assigned.get(key)
    const taken = addresses.find((ip) => holders.has(ip))
    if (current !== undefined && !hasSameAddresses(current, addresses))
      conflicts.set(key, `Skipped ${key}: it already has ${current.join(", ")}, not ${addresses.join(", ")}.`)
    else if (current === undefined && taken !== undefined)
      conflicts.set(key, `Skipped ${key}: ${taken} is assigned to ${holders.get(taken)}.`)
  }
  return conflicts
}

async function readRecords(store: ConfigMapStore) {
  const result = await store.read()
  if (!result.ok) throw new UserError(`Cannot read ConfigMap ${retentionConfigMap}: ${result.error}`)
  const { records, unknown } = parseAddressRecords(result.value?.data["assignments"] ?? "")
  return { stored: result.value, records: new Map(records), unknown }
}

/** Empties the history and the lesser claims if the ConfigMap would be too large. A running controller writes back as much as fits. */
function makeRoom(data: ConfigMapData): ConfigMapData {
  const bytes = Object.values(data).reduce((sum, { length }) => sum + length, 0)
  return bytes > maxStoredBytes ? { ...data, history: "", claims: "" } : data
}

async function listAssignments(cluster: ApiClient): Promise<ReadonlyMap<ServiceKey, readonly Ip[]>> {
  const result = await listCollection(cluster, serviceCollection)
  if ("failure" in result) throw new UserError(`Cannot list Services: ${result.failure}`)
  const all = result.objects.map(parseService).map((service) => [service.key, parseCurrentAddresses(service)] as const)
  // Troupe assigns at most two addresses, so a Service with more belongs to another load balancer.
  return new Map(all.filter(([, { length }]) => length === 1 || length === 2))
}
