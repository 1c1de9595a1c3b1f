import { isDeepStrictEqual } from "node:util"
import { compareText } from "../../../common/collections.ts"
import { asString, getObjectAt, type JsonObject } from "../../../common/json.ts"
import type { ConfigResources } from "../../../config/objects.ts"
import { listBlocks, parsePools } from "../../../config/pools.ts"
import type { ValidationError } from "../../../config/validation-error.ts"
import { poolAnnotation } from "../../../decisions/allocation/request.ts"
import { listServiceAddresses } from "../../../diagnosis/text.ts"
import type { ParsedCluster } from "../manifests/parse-objects.ts"
import { countPoolCapacity } from "../../../decisions/allocation/capacity.ts"
import { parseIp } from "../../../protocols/ip.ts"
import { prefixContains } from "../../../protocols/prefix.ts"

/* While a pool is invalid, the controller keeps its last valid pools. It writes the status only of those, which tells them apart. */

type PoolResource = ConfigResources["pools"][number]

/** What a pool's status says of one family. */
interface ReportedUsage {
  readonly family: "IPv4" | "IPv6"
  readonly size: number
  readonly assigned: number
  readonly free: number
}

export interface PoolsInEffect {
  /** Those in effect first, and then the oldest, so that an overlap is blamed on the other pool. */
  readonly ordered: readonly PoolResource[]
  /** The pools that the controller does not use as they are written, with the usage of the version that it does use, if any. */
  readonly ignored: ReadonlyMap<string, readonly ReportedUsage[]>
}

const families = ["IPv4", "IPv6"] as const

function readUsage(object: JsonObject | undefined): readonly ReportedUsage[] {
  const status = getObjectAt(object, "status")
  return families.flatMap((family) => {
    const [assigned = 0, free = 0] = ["assigned", "available"].map((name) => Number(status[name + family] ?? 0))
    return assigned + free > 0 ? { family, size: assigned + free, assigned, free } : []
  })
}

/** Call it only if the pools are invalid. `objects` are the IPAddressPools as they are stored. */
export function findPoolsInEffect(
  { pools, namespaces }: ConfigResources,
  objects: readonly JsonObject[],
  services: readonly { readonly pool?: string | undefined; readonly addresses: readonly string[] }[],
): PoolsInEffect {
  const stored = new Map(objects.map((object) => [getObjectAt(object, "metadata")["name"], object]))
  const users = Map.groupBy(services, ({ pool }) => pool)
  const isInEffect = (resource: PoolResource) => {
    const pool = parsePools([resource], namespaces, []).get(resource.name)
    const usage = readUsage(stored.get(resource.name))
    if (pool === undefined) return false
    const blocks = listBlocks(pool)
    const { ipv4, ipv6 } = countPoolCapacity({ ...pool, blocks })
    // An excluded address that is in use counts as assigned.
    const hasSize = families.every((name, i) => {
      const { free = 0, size = 0 } = usage.find(({ family }) => family === name) ?? {}
      const capacity = Number([ipv4, ipv6][i])
      return free <= capacity && capacity <= size
    })
    const addresses = (users.get(resource.name) ?? []).flatMap(({ addresses: [ip = ""] }) => parseIp(ip) ?? [])
    return hasSize && addresses.every((ip) => blocks.some((block) => prefixContains(block, ip)))
  }

  const getCreation = ({ name }: PoolResource) =>
    asString(getObjectAt(stored.get(name), "metadata")["creationTimestamp"])
  const oldestFirst = pools.toSorted((a, b) => compareText(getCreation(a), getCreation(b)))
  // Without any status, as under an old MetalLB, nothing says what is in effect.
  const isKnown = objects.some((object) => readUsage(object).length > 0)
  const { used = [], others = [] } = Object.groupBy(oldestFirst, (pool) =>
    !isKnown || isInEffect(pool) ? "used" : "others",
  )
  return {
    ordered: [...used, ...others],
    ignored: new Map(others.map(({ name }) => [name, readUsage(stored.get(name))])),
  }
}

/** Call it only if the pools are invalid. A pool of which the controller uses an earlier version stays, because nobody else knows that version. */
export function omitIgnoredPools(
  { configuration, services }: ParsedCluster,
  stored: readonly JsonObject[],
): ConfigResources {
  const users = Array.from(services.values(), (service) => ({
    pool: service.annotations[poolAnnotation],
    addresses: listServiceAddresses({ service }),
  }))
  const { ignored } = findPoolsInEffect(configuration, stored, users)
  return { ...configuration, pools: configuration.pools.filter(({ name }) => ignored.get(name)?.length !== 0) }
}

/** Of two pools that overlap, the later by name gets the error. This gives it to the one that is not `inEffect` as it is written. */
export function blameLaterPools(
  errors: readonly ValidationError[],
  inEffect: readonly PoolResource[],
  { pools, namespaces }: ConfigResources,
): readonly ValidationError[] {
  const isOverlap = ({ object, other }: ValidationError) => object.kind === "IPAddressPool" && other !== undefined
  if (!errors.some(isOverlap)) return errors
  const isNew = ({ name, spec }: PoolResource) =>
    Number(!inEffect.some((pool) => pool.name === name && isDeepStrictEqual(pool.spec.addresses, spec.addresses)))
  const reordered: ValidationError[] = []
  parsePools(
    pools.toSorted((a, b) => isNew(a) - isNew(b) || compareText(a.name, b.name)),
    namespaces,
    reordered,
  )
  return [...errors.filter((error) => !isOverlap(error)), ...reordered.filter(isOverlap)]
}
