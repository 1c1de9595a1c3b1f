import { parseDurationMs } from "../../common/duration.ts"
import { asStringMap } from "../../common/json.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { parseAddressHistory, type Tenure } from "../../config/address-history.ts"
import { parseAddressRecords, retentionConfigMap } from "../../config/address-records.ts"
import type { ConfigMapData } from "../../config/config-map-store.ts"
import { parseStoredClaims } from "../../config/stored-claims.ts"
import { parseService } from "../../kubernetes/client/watch/parse/service.ts"
import { ClaimTable } from "../../decisions/allocation/claim-table.ts"
import { historyMs } from "../../decisions/allocation/tenure-log.ts"
import type { Ip } from "../../protocols/ip.ts"
import { type ObjectSet, toObjectKey } from "./manifests/objects.ts"

/** Returns the controller's ConfigMap of address records, if it is among the objects. */
export const findRecords = (objects: ObjectSet | undefined, namespace: string) =>
  objects?.get(toObjectKey({ kind: "ConfigMap", namespace, name: retentionConfigMap }))

/** Returns the claims as the controller would load them from the records among these objects. */
export function loadClaims(objects: ObjectSet | undefined, namespace: string, nowMs: number): ClaimTable {
  const stored = asStringMap(findRecords(objects, namespace)?.["data"])
  // Without the key, assume the controller's default of 7 days. It writes `0s` if it keeps no records.
  const claims = new ClaimTable(parseDurationMs(stored["retention"] ?? "168h") ?? 0)
  claims.retention.merge(new Map(), parseStoredClaims(stored), nowMs)
  // A displaced claim binds only while its Service exists.
  for (const key of parseAddressRecords(stored["displaced"] ?? "").records.keys()) {
    const [serviceNamespace = "", name = ""] = key.split("/")
    const service = objects?.get(toObjectKey({ kind: "Service", namespace: serviceNamespace, name }))
    claims.retention.observe(key, service && parseService(service))
  }
  return claims
}

/** Lists the Services that have had an address in the last 30 days, oldest first. */
export function listTenures(
  { history = "", assignments = "" }: ConfigMapData,
  address: Ip,
  nowMs: number,
): readonly Tenure[] {
  const logged = parseAddressHistory(history).tenures.filter((tenure) => tenure.address === address)
  // The log leaves out a tenure that began before it did. An awaited Service has not had the address in this cluster.
  const recorded = [...parseAddressRecords(assignments).records].flatMap(([service, record]) => {
    const { addresses, releasedAtMs: untilMs, isAwaited } = record
    const isLogged = logged.some(
      (one) => one.service === service && (untilMs !== undefined || one.untilMs === undefined),
    )
    return addresses.includes(address) && !isAwaited && !isLogged
      ? omitUndefined<Tenure>({ address, service, untilMs })
      : []
  })
  return [...logged, ...recorded]
    .filter(({ untilMs = nowMs }) => nowMs - untilMs < historyMs)
    .sort((a, b) => (a.untilMs ?? nowMs) - (b.untilMs ?? nowMs) || (a.fromMs ?? 0) - (b.fromMs ?? 0))
}
