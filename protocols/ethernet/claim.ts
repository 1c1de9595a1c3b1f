import type { Ip } from "../ip.ts"

/** An IP-to-MAC binding from an ARP packet or a Neighbor Advertisement. */
export interface NeighborClaim {
  readonly ip: Ip
  /** The MAC that claims the address. It shares memory with the received frame. */
  readonly mac: Uint8Array
  /** True for a gratuitous ARP packet or an unsolicited Neighbor Advertisement. */
  readonly gratuitous: boolean
}
