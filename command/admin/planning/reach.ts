import { listParts } from "../../../decisions/announcement/parts.ts"
import { isDeepStrictEqual } from "node:util"
import { memoize } from "../../../common/collections.ts"
import { asString } from "../../../common/json.ts"
import type { ParsedService, ServiceKey } from "../../../config/objects.ts"
import type { Pool } from "../../../config/snapshot.ts"
import { findServicePool } from "../../../decisions/announcement/service-pool.ts"
import { parseCurrentAddresses } from "../../../decisions/allocation/request.ts"
import { isSameObject } from "../manifests/apply.ts"
import type { ObjectSet } from "../manifests/objects.ts"
import type { ClusterSide } from "./risks.ts"

/** The kinds that affect a Service only through that Service, its endpoints or its compiled pool. Any other may affect all. */
const narrowKinds = new Set([
  "Service",
  "EndpointSlice",
  "Namespace",
  "IPAddressPool",
  "L2Advertisement",
  "BGPAdvertisement",
  "Community",
])

/**
 * Returns a function that tells whether a Service's announcements can differ between two sides.
 * @param getPlanned Returns a Service as the simulated controller leaves it.
 */
export function createReachTest(
  [present, planned]: readonly [ObjectSet, ObjectSet],
  [before, after]: readonly [ClusterSide, ClusterSide],
  getPlanned: (key: ServiceKey) => ParsedService | undefined,
): (key: ServiceKey) => boolean {
  const isNarrow = (key: string) => {
    const [was, is] = [present.get(key), planned.get(key)]
    return was === is || narrowKinds.has(asString((was ?? is)?.["kind"])) || (was && is && isSameObject(was, is))
  }
  const isValid = [before, after].every(({ active }) => active.errors.length === 0)
  // A Secret that the user may not read is in neither set of objects.
  if (!isValid || after.unreadSecrets?.length || ![...present.keys(), ...planned.keys()].every(isNarrow))
    return () => true

  const isSamePool = memoize((was: Pool) => memoize((is: Pool) => isDeepStrictEqual(was, is)))
  function hasSameInputs(key: ServiceKey): boolean {
    const [was, is] = [before.cluster.services.get(key), getPlanned(key)]
    if (was === undefined || is === undefined || !isDeepStrictEqual(omitStatus(was), omitStatus(is))) return false
    if (!isDeepStrictEqual(before.cluster.endpoints.get(key), after.cluster.endpoints.get(key))) return false
    return listParts(was).every((part) => {
      const [oldPool, newPool] = [before, after].map(
        ({ active: { clusterWide } }) => clusterWide && findServicePool(parseCurrentAddresses(part), clusterWide, part),
      )
      return oldPool && newPool ? isSamePool(oldPool)(newPool) : oldPool === newPool
    })
  }

  // The Services of one address have one election.
  const reached = new Set<ServiceKey>()
  for (const key of new Set([...before.cluster.services.keys(), ...after.cluster.services.keys()])) {
    if (hasSameInputs(key)) continue
    reached.add(key)
    for (const service of [before.cluster.services.get(key), getPlanned(key)])
      for (const { active } of [before, after])
        for (const sharer of service ? active.listSharers(service) : []) reached.add(sharer.service.key)
  }
  return (key) => reached.has(key)
}

/** Leaves out what the controller writes besides the addresses and the annotations. */
const omitStatus = (service: ParsedService) => ({ ...service, conditions: undefined })
