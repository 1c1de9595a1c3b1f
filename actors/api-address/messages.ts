import type { Offer, Others } from "../../decisions/api-address/offer.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { Topic } from "../../supervision/topics.ts"

export const apiFactsTopic: Topic<ApiFacts> = { name: "api-facts" }
export const apiOfferTopic: Topic<ApiOffer> = { name: "api-offer", isDurable: true }

/** What the announcer knows for the actor `api-address`. */
export interface ApiFacts {
  readonly kind: "api-facts"
  /** This Node's InternalIP in the family of the address. */
  readonly target: Ip | undefined
  readonly others: Others
}

export interface ApiOffer {
  readonly kind: "api-offer"
  /** It is `none` until the kernel has the rules. */
  readonly offer: Offer
  /** It is `unready` only once that has lasted, and `stopped` only if this speaker has seen it run. */
  readonly server: "ready" | "unready" | "stopped" | "absent"
  /** Whether the server's certificate names the address. Absent without a server. */
  readonly certified?: boolean
  /** An interface of this node that has the address. */
  readonly interface?: string
  /** Why this node cannot lead the address to its server. */
  readonly problem?: string
}

/** What a speaker tells `troupe status` about the API server's address. */
export interface ApiAddressStatus extends Omit<ApiOffer, "kind"> {
  readonly ip: string
  readonly ports: readonly number[]
  readonly announced: boolean
  /** The name of the BGPAdvertisement. Absent for layer 2. */
  readonly advertisement?: string
  /** A Service that has it too. */
  readonly service?: string
}

/** The API server on this node. */
export interface OwnServer {
  /** Asks for /readyz. Resolves to the HTTP status, to undefined if the connection has failed, or to `late`. */
  ask(timeoutMs: number): Promise<number | undefined | "late">
  /** The addresses in the certificate with which it has last answered. */
  listCertified(): readonly Ip[]
  /** While it is shunned, the speaker's own requests try the cluster IP first. */
  shun(isShunned: boolean): void
}
