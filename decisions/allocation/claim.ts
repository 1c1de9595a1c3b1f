import type { ServiceKey } from "../../config/objects.ts"
import type { Ip } from "../../protocols/ip.ts"

/*
 * A Service can have a claim on an address that it does not use. Strongest first:
 *
 * - awaited:   the Service had the address in a backup, and has not got it back yet. No claim takes what a Service has.
 * - reserved:  the pool's annotation names the Service.
 * - displaced: the Service lost the address with its range.
 * - retained:  the Service has left the address in any other way.
 * - noted:     a restored Service says that it had the address. Its owner can write that, so it counts against nobody.
 *
 * The first three bind: no Service with a weaker claim gets the address, whatever it requests. A retained address is only
 * avoided (`address-candidate.ts`). `strength.ts` says when a claim counts for less. Other Services share a claimed address
 * only once its owner has it.
 */
const kinds = ["awaited", "reserved", "displaced", "retained", "noted"] as const

export type ClaimKind = (typeof kinds)[number]

export interface Claim {
  readonly kind: ClaimKind
  readonly service: ServiceKey
}

/** A claim as its Service sees it. */
export interface OwnClaim {
  readonly kind: ClaimKind
  readonly addresses: readonly Ip[]
  /** Until when the Service waits for the pool of these addresses, in Unix milliseconds. Absent if it does not. */
  readonly waitsUntilMs?: number
}

/** How long an awaited or displaced Service has a binding claim, and a late pool brings a noted address back. */
export const claimMs = 3_600_000

/** How long a Service keeps an address that is in no pool, or that it can no longer share. MetalLB's tests wait 30 s for the move. */
export const graceMs = 20_000

/** How long after its creation a restored Service without a record waits at most. */
export const noteWaitMs = 300_000

/** A restore counts as running for this long after it has created a Service. Without records, a Service that needs a new address waits for its end. */
export const restoreQuietMs = 10_000

const getRank = ({ kind }: Pick<Claim, "kind">): number => kinds.indexOf(kind)

export const isBinding = (claim: Pick<Claim, "kind">): boolean => getRank(claim) < kinds.indexOf("retained")

/** Returns the strongest of an address's claims. */
export const findStrongest = <C extends Claim>(claims: readonly C[]): C | undefined =>
  claims.toSorted((a, b) => getRank(a) - getRank(b))[0]

/**
 * Returns the claim that keeps the Service `key` from an address. The claim of a Service that has the address in use is met, and
 * leaves the matter to the rules of sharing. So do two claims of one kind, because their Services have shared the address.
 */
export function findWinningClaim(
  key: ServiceKey,
  claims: readonly Claim[],
  users: readonly { readonly key: ServiceKey }[],
): Claim | undefined {
  const ownRank = Math.min(...claims.filter(({ service }) => service === key).map(getRank))
  const isOpen = ({ service }: Claim) => !users.some((user) => user.key === service)
  return findStrongest(claims.filter((claim) => isBinding(claim) && getRank(claim) < ownRank && isOpen(claim)))
}

/** Describes a claim after the address and "is", such as "reserved for Service dns/pihole". */
export function describeClaim({ kind, service }: Claim): string {
  switch (kind) {
    case "reserved":
      return `reserved for Service ${service}`
    case "awaited":
      return `kept for Service ${service}, which is awaited after a restore, for at most an hour`
    case "displaced":
      return `kept for Service ${service}, which lost it with its range, for at most an hour`
    case "retained":
    case "noted":
      return `retained for Service ${service}, which had it before`
  }
}
