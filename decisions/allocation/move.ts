import { omitUndefined } from "../../common/omit-undefined.ts"
import { listAdditional } from "../../config/additional-ips.ts"
import type { ParsedService } from "../../config/objects.ts"
import type { Pool } from "../../config/snapshot.ts"
import type { StoredClaim } from "../../config/stored-claims.ts"
import type { Ip } from "../../protocols/ip.ts"
import { findPool } from "./pool-index.ts"
import { isVolatile } from "./renumber.ts"
import { digestRequest, getRequestedIps } from "./request.ts"
import { getStrength, markRequest } from "./strength.ts"

/** What one decision has done to a Service's addresses. The functions below say what that does to its claims. */
interface Move {
  readonly service: ParsedService
  /** Its claims before the decision. */
  readonly before: readonly StoredClaim[]
  readonly has: readonly Ip[]
  /** The addresses that it has given up, apart from those of `first`. */
  readonly left: readonly Ip[]
  /** A Service that is displaced again still wants the addresses of this claim back. */
  readonly first: StoredClaim | undefined
  /** True if it has an address of a pool whose ranges are meant to change. */
  readonly isFollowing: boolean
  /** True if it would not return to a former address that it does not name. */
  readonly isSettled: boolean
  readonly isOutside: (ip: Ip) => boolean
}

export function describeMove(
  service: ParsedService,
  before: readonly StoredClaim[],
  had: readonly Ip[],
  has: readonly Ip[],
  pools: ReadonlyMap<string, Pool>,
): Move {
  const first = before.find((claim) => getStrength(claim, service, pools) === "displaced")
  const left = had.filter((ip) => !has.includes(ip) && !first?.addresses.includes(ip))
  const isFollowing = has.some((ip) => isVolatile(ip, pools))
  const isSettled = isFollowing || (has.length > 0 && getRequestedIps(service).length > 0)
  return { service, before, has, left, first, isFollowing, isSettled, isOutside: (ip) => !findPool(pools, [ip]) }
}

const findOrigin = ({ before, left }: Move): StoredClaim | undefined =>
  before.find(({ addresses }) => addresses.some((ip) => left.includes(ip)))

/** Returns true if the Service has just lost its main addresses with their range. */
function isDisplaced(move: Move): boolean {
  const { service, left, first, isOutside } = move
  const [listed, request] = [listAdditional(service), digestRequest(service)]
  return (
    service.type === "LoadBalancer" &&
    // With a new request, it has not waited for the range to return.
    (findOrigin(move)?.request ?? request) === request &&
    left.some((ip) => !listed.includes(ip) && isOutside(ip)) &&
    (first?.addresses ?? []).every((ip) => listed.includes(ip))
  )
}

/** Returns the claim on the addresses that the Service misses for lack of their range. It has none if the Service misses none. */
export function displace(move: Move, nowMs: number): StoredClaim {
  const { service, before, has, left, first, isSettled, isOutside } = move
  const listed = listAdditional(service)
  const named = [...listed, ...getRequestedIps(service)]
  const lost = [...(first?.addresses ?? []), ...(isDisplaced(move) ? left : [])]
  // An additional address is missed even if the main ones are settled, and if a restore has yet to create its pool.
  const awaited = has.length > 0 ? before.flatMap(({ cause, addresses }) => (cause === "awaited" ? addresses : [])) : []
  const digest = isSettled || awaited.length > 0 ? digestRequest(service) : findOrigin(move)?.request
  return omitUndefined<StoredClaim>({
    cause: "displaced",
    addresses: [
      ...lost.filter((ip) => !isSettled || (named.includes(ip) && !has.includes(ip))),
      ...[...left, ...awaited].filter((ip) => listed.includes(ip) && isOutside(ip)),
    ],
    sinceMs: first?.sinceMs ?? nowMs,
    request: first && !isSettled ? first.request : digest && markRequest(digest, service),
  })
}

/** Returns the addresses to retain. The former prefixes of a pool that follows its source never come back. */
export const listRetained = ({ left, isFollowing, isOutside }: Move): readonly Ip[] =>
  left.filter((ip) => !(isFollowing && isOutside(ip)))

/** Returns true if an earlier claim is only retained from now on. `displaced` is the result of `displace`. */
export function isOver({ cause, isAwaited }: StoredClaim, { has, isSettled }: Move, displaced: StoredClaim): boolean {
  if (cause === "awaited" || isAwaited) return has.length > 0
  return cause === "displaced" && (isSettled || displaced.addresses.length > 0)
}
