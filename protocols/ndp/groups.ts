import { type Ip, ipFromBytes, ipToBytes } from "../ip.ts"

/** The all-nodes multicast address (RFC 4291 §2.7.1). */
export const allNodesMulticast = "ff02::1" as Ip

const solicitedNodePrefix = [0xff, 0x02, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0xff]

/** Returns the solicited-node multicast address of an IPv6 address (RFC 4291 §2.7.1). */
export function getSolicitedNodeGroup(ip: Ip): Ip {
  return ipFromBytes(Uint8Array.from([...solicitedNodePrefix, ...ipToBytes(ip).subarray(13)])) as Ip
}

/** Returns the Ethernet address of an IPv6 multicast group (RFC 2464 §7). */
export function toMulticastMac(group: Ip): Uint8Array {
  return Uint8Array.from([0x33, 0x33, ...ipToBytes(group).subarray(12)])
}
