import type { IpFamily } from "../../../protocols/ip.ts"
import type { Site } from "./network.ts"

/** The settings of a session, on the speaker and on the router. */
export interface Variant {
  readonly families: readonly IpFamily[]
  readonly over: IpFamily
  /**
   * `ipv6`: the speaker has no IPv4 address on the link. `unnumbered`: it has only a link-local one, and uses Router
   * Advertisements.
   */
  readonly link?: "ipv6" | "unnumbered"
  readonly password?: string
  readonly ttlSecurity?: true
  /** The router keeps the speaker's routes during a restart. */
  readonly gracefulRestart?: true
  /** The router has no 4-octet AS numbers. */
  readonly fourOctetAs?: false
  /** The router also initiates connections. */
  readonly dials?: true
  /** The speaker accepts connections, either exclusively or in addition to connecting. */
  readonly listens?: "only" | "too"
  readonly bfd?: true
  /** Non-default AS numbers. */
  readonly ourAsn?: number
  readonly theirAsn?: number
  /** The speaker is configured with `internal` or `external` instead of the router's AS number. */
  readonly anyAsn?: true
  /** The router's hold time. */
  readonly holdSeconds?: number
  /** The variant applies only to eBGP. */
  readonly only?: "external"
}

/** A session from the router's view, identified by the speaker's address. */
export interface Neighbor extends Variant {
  readonly name: string
  readonly variant: string
  readonly internal: boolean
  /** For an unnumbered session, the interface name. */
  readonly ourAddress: string
  readonly theirAddress: string
  readonly ourAsn: number
  readonly theirAsn: number
  /** The speaker's port, to which the router connects. */
  readonly ourPort: number
  /** A unique index below 256, from which the prefixes are derived. */
  readonly index: number
}

/** A route in the router's table. */
export interface SeenRoute {
  readonly nextHop: string
  /** `64512 64512`; empty from an internal peer. */
  readonly asPath: string
  readonly localPref?: number
  readonly med?: number
  /** `65000:1` */
  readonly communities: readonly string[]
  readonly large: readonly string[]
  /** `rt:65000:1` */
  readonly extended: readonly string[]
}

export type RouterName = "BIRD" | "FRR" | "GoBGP" | "OpenBGPD"

/** A real router in its own network namespace, with one neighbor per session. */
export interface Router {
  readonly name: RouterName
  readonly site: Site
  /** Returns the reason if the router does not support the variant. */
  lacks(variant: Variant): string | undefined
  start(neighbors: readonly Neighbor[]): Promise<void>
  /** Returns undefined if the router has no such route. */
  route(prefix: string): SeenRoute | undefined
  count(family: IpFamily): number
  /** Sends a ROUTE-REFRESH to the neighbor. Omitted if the router has no command for it. */
  requestRefresh?(neighbor: Neighbor): void
  /** Closes the session with a Shutdown Communication (RFC 8203). */
  disable(neighbor: Neighbor, message: string): void
  /** Returns the router's full output about the neighbor. */
  describe(neighbor: Neighbor): string
  /** Returns true if the router's BFD session with the neighbor is up. */
  bfdUp?(neighbor: Neighbor): boolean
  signal(signal: NodeJS.Signals): void
  stop(): Promise<void>
}
