import { hash } from "node:crypto"
import { listAdditional } from "../../config/additional-ips.ts"
import type { ParsedService } from "../../config/objects.ts"
import type { Pool } from "../../config/snapshot.ts"
import type { StoredClaim } from "../../config/stored-claims.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { ClaimKind } from "./claim.ts"
import { checkPoolAccess, isEligible } from "./compatibility.ts"
import { findPool } from "./pool-index.ts"
import { digestRequest, getRequestedIps, noRequest } from "./request.ts"

export const hasDeadline = ({ cause }: StoredClaim): boolean => cause !== "held" && cause !== "retained"

/** Returns what is left of a claim if those have ended that began by `endedMs`. */
export function ageClaim(claim: StoredClaim, endedMs: number): StoredClaim | undefined {
  const { cause, addresses, sinceMs } = claim
  if (!hasDeadline(claim) || sinceMs > endedMs) return claim
  return cause === "noted"
    ? undefined
    : { cause: "retained", addresses, sinceMs, ...(cause === "awaited" && { isAwaited: true }) }
}

/**
 * Returns the `request` of a displaced claim. Without a request, only the very Service that had the address returns to a pool with
 * `autoAssign: false`, and not one that is created in its place.
 */
export const markRequest = (digest: string, { uid }: ParsedService): string =>
  digest === noRequest ? `${noRequest}:${hash("sha256", uid).slice(0, 8)}` : digest

/**
 * Returns what a recorded claim counts as. `service` is undefined while it does not exist. A claim is only retained while the Service
 * has another request. If the Service has left the address because of that request, undoing it does not make the claim bind again.
 */
export function getStrength(
  { cause, addresses, request }: StoredClaim,
  service: ParsedService | undefined,
  pools: ReadonlyMap<string, Pool>,
): ClaimKind {
  if (cause === "held" || cause === "retained") return "retained"
  const [digest] = request?.split(":") ?? []
  if (service !== undefined && digest !== undefined && digest !== digestRequest(service)) return "retained"
  if (cause !== "displaced") return cause
  // MetalLB's own tests give the range of a deleted Service, or of one that the new pool does not admit, to the next Service.
  if (service === undefined) return "retained"
  const mayUse = (address: Ip) => {
    const pool = findPool(pools, [address])
    const isWanted =
      (digest !== undefined && request === markRequest(digest, service)) ||
      [...getRequestedIps(service), ...listAdditional(service)].includes(address)
    return pool === undefined || (isWanted ? checkPoolAccess(pool, service) === undefined : isEligible(pool, service))
  }
  return addresses.every(mayUse) ? "displaced" : "retained"
}
