import type { ParsedService, ServiceKey } from "../../../config/objects.ts"
import type { Pool } from "../../../config/snapshot.ts"
import { describeAllocationReason } from "../../../decisions/allocation/reasons.ts"
import { getSharingConstraints, parseCurrentAddresses } from "../../../decisions/allocation/request.ts"
import { describeOverruled, listReserved } from "../../../decisions/allocation/reserved.ts"
import { checkSharing } from "../../../decisions/allocation/sharing.ts"
import type { AllocationSimulator } from "./allocation.ts"

type Pools = ReadonlyMap<string, Pool>

/** What the reservations fail to do for each Service. A problem has an `id` that does not change with its wording. */
export type ReservationProblems = ReadonlyMap<ServiceKey, readonly { readonly id: string; readonly text: string }[]>

/** Finds the Services that lack their reserved address, that have another's, or that a reservation leaves behind. */
export function findReservationProblems(allocation: AllocationSimulator): ReservationProblems {
  const { pools } = allocation
  if (!pools?.values().some(({ reservations }) => reservations)) return new Map()
  const services = [...allocation.keys()].flatMap((key) => allocation.service(key) ?? [])
  const balancers = services.filter(({ type }) => type === "LoadBalancer")
  const owners = Map.groupBy(
    balancers.filter(({ key }) => listReserved(key, pools).length > 0),
    (owner) => getSharingConstraints(owner).sharing,
  )
  const find = (service: ParsedService) => {
    const { sharing } = getSharingConstraints(service)
    const reasons = allocation.verdict(service.key)?.reasons ?? []
    const unmet = reasons.find(({ kind }) => kind === "claim-unmet" || kind === "not-assigned")
    return [
      ...listReserved(service.key, pools)
        .filter((address) => !parseCurrentAddresses(service).includes(address))
        .map((address) => {
          const cause = describeOverruled(service, address, pools) ?? (unmet && describeAllocationReason(unmet))
          return {
            id: `lacks ${address}`,
            text: `it does not get its reserved address ${address}${cause ? `: ${cause}` : ""}`,
          }
        }),
      ...reasons.flatMap((reason) =>
        reason.kind === "reserved-for-other"
          ? { id: `has ${reason.address}`, text: describeAllocationReason(reason) }
          : [],
      ),
      ...(sharing === "" ? [] : findLeftBehind(service, owners.get(sharing) ?? [], pools)),
    ]
  }
  return new Map(balancers.map((service) => [service.key, find(service)]))
}

/** `owners` have the Service's sharing key, and a reservation. */
function findLeftBehind(service: ParsedService, owners: readonly ParsedService[], pools: Pools) {
  if (listReserved(service.key, pools).length > 0) return []
  const terms = getSharingConstraints(service)
  const has = parseCurrentAddresses(service)
  if (owners.some((owner) => parseCurrentAddresses(owner).some((address) => has.includes(address)))) return []
  for (const owner of owners)
    for (const address of listReserved(owner.key, pools)) {
      if (!parseCurrentAddresses(owner).includes(address)) continue
      if (checkSharing(terms, address, [getSharingConstraints(owner)])) continue
      const text = `it has the sharing key of ${owner.key}, but not its reserved address ${address}. To keep them together, reserve the address for both`
      return [{ id: `apart from ${address}`, text }]
    }
  return []
}

/** Returns the texts of a Service's problems that it did not have `before`. */
export const listNewProblems = (key: ServiceKey, before: ReservationProblems, after: ReservationProblems): string[] =>
  (after.get(key) ?? []).flatMap(({ id, text }) => (before.get(key)?.some((old) => old.id === id) ? [] : text))
